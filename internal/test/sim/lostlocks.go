package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// In a lost-locks drill, all hosts but one are killed at once, and started again. Some clients have long sessions. The last host may have
// been cut off before, so it may not have their locks. Some processes may be of a release that does not support the limit of ttls.

const (
	lostLocksShare = 8 // one seed in lostLocksShare may become such a drill
	lostLocksLoad  = 80 * time.Second
	longTTL        = 30 * time.Second
)

func (p *plan) planLostLocks(r *rand.Rand) {
	if r.IntN(lostLocksShare) > 0 || p.drill != "" || p.releases || p.wrongSecrets > 0 {
		return
	}
	p.becomeTargeted("lost-locks", r)
	p.voters = pick(r, 2, 3, 3, 3, 5)
	p.slots, p.clients, p.keys, p.think = p.voters, 1, 1, 400*time.Millisecond
	p.window, p.latency, p.timeout, p.pulse = pick(r, 16, 1024), pick(r, "lan", "lan", "wan"), pick(r, shortTimeout, time.Minute), time.Second
	p.closesLinks, p.retries, p.faultTime = true, true, lostLocksLoad-10*time.Second
	p.lockers, p.loseLocks, p.transactors, p.restarts = 1+r.IntN(3), false, 0, 0
	p.mixesLimits = r.IntN(3) == 0
}

// keepsLock returns how often a client does something until it gives its lock back, on average.
func (p *plan) keepsLock() int {
	if p.drill == "lost-locks" || p.isJournaled {
		return 5
	}
	return 40
}

// killAllButOne lets the hosts fail from time to time.
func (w *world) killAllButOne() {
	d := w.comebacks
	var fail func()
	fail = func() {
		if w.now-w.foundedAt > w.plan.faultTime-10*time.Second {
			return
		}
		survivor := pick(d.r, w.hostList...)
		others := slices.DeleteFunc(slices.Clone(w.hostList), func(addr string) bool { return addr == survivor })
		if w.plan.mixesLimits && w.plan.voters > 3 {
			d.kill(others[0]) // perhaps another release takes its place
		}
		cut := []link{}
		if d.r.IntN(4) > 0 {
			for _, addr := range others {
				cut = append(cut, link{survivor, addr}, link{addr, survivor})
			}
		}
		w.trace("%s will survive, and is cut off: %v", survivor, len(cut) > 0)
		d.cut(cut, 1)
		for range d.r.IntN(3) {
			w.after(between(d.r, 0, 6*time.Second), func() { w.startLocker(longTTL) })
		}
		w.after(between(d.r, 0, 12*time.Second), func() {
			for _, addr := range others {
				d.kill(addr)
			}
			d.cut(cut, -1)
			w.after(between(d.r, 5*time.Second, 40*time.Second), fail)
		})
	}
	w.after(between(d.r, 8*time.Second, 20*time.Second), fail)
	w.after(w.plan.faultTime, d.end)
}

// noteSuspension notes how long sessions are suspended in a cluster that goes on.
func (w *world) noteSuspension(tree *store.Snapshot) {
	if body, _, _ := tree.Get(store.SuspendedPath); ctl.LongestBefore(body) > ctl.DefaultTTL {
		w.trace("sessions are suspended for a long time")
		return
	}
	w.trace("sessions are suspended for a short time")
}
