package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/peer"
)

// In a rolling restart, an operator restarts one host after the other, or all at once, and does not look at the cluster in between. In the
// first case, the hosts are busy, so their processes stand still now and then. All time limits are those of production. Nothing that was acknowledged may be lost.

const (
	longestStutter = 700 * time.Millisecond // of a process on a busy host
	servesWithin   = 2500 * time.Millisecond
)

func planRollingRestart(p *plan, r *rand.Rand) {
	planUnattended(p, r)
	p.voters, p.atOnce, p.handsOver = pick(r, 3, 3, 3, 5), oneIn(r, 2), true
	p.timeout, p.pulse, p.writeTimeout, p.patience = peer.DefaultTimeout, peer.DefaultPulse, peer.DefaultWriteTimeout, 0
	if p.atOnce {
		p.window, p.spares = consensus.DefaultWindow, r.IntN(3)
	}
	if oneIn(r, 3) {
		p.grow(r)
		p.listsOthers = oneIn(r, 2)
		p.listsFirst = !p.listsOthers && oneIn(r, 2)
	}
	p.closesLinks = p.closesLinks || p.atOnce || p.listsFirst
}

func (w *world) restartWithoutPauses() {
	d := w.comebacks
	if w.plan.atOnce {
		w.restartAtOnce()
		return
	}
	hosts := slices.Clone(w.hostList)
	d.r.Shuffle(len(hosts), func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
	for range pick(d.r, 0, 1, 2) { // again and again
		hosts = append(hosts, hosts[:len(w.hostList)]...)
	}
	if d.r.IntN(3) > 0 && !w.plan.listsFirst {
		w.stutterAll(between(d.r, 50*time.Millisecond, time.Second))
	}
	var next func()
	next = func() {
		if len(hosts) > 0 && w.now < w.loadEnd {
			addr := hosts[0]
			hosts = hosts[1:]
			d.restart(addr, next)
		}
	}
	next()
}

// restartAtOnce asks all processes to end, as an operator does who restarts all hosts, and starts each again as soon as it has ended. The
// first new ones get their data from members that are ending.
func (w *world) restartAtOnce() {
	d := w.comebacks
	hosts := slices.Clone(w.hostList)
	for range w.plan.spares {
		addr := w.newAddr()
		hosts = append(hosts, addr)
		w.startListed(addr)
	}
	w.after(between(d.r, 0, w.plan.faultTime/2), func() {
		for _, addr := range hosts {
			d.restart(addr, func() { w.expectService(w.at[addr]) })
		}
	})
}

// expectService fails the run if n does not serve clients soon.
func (w *world) expectService(n *node) {
	begun := w.now
	w.when(tickEvery, func() bool { return n.dead || n.stepper.HasJoined() || w.now-begun > servesWithin }, func() {
		if !n.dead && !n.stepper.HasJoined() && w.plan.latency == "lan" {
			w.fail("%s does not serve clients %v after its start", n.id, servesWithin)
		}
	})
}

// checkRollingRestart checks that the members have handed over to each other. If they had to found another cluster, writes stood still. That
// may happen only if the time of a process was up.
func (c *checker) checkRollingRestart() {
	if w := c.w; w.plan.handsOver && w.escapes > 0 && !w.comebacks.hurried {
		w.fail("all hosts were restarted, and the cluster did not go on without a recovery")
	}
}

// stutterAll pauses random processes for a moment, again and again until the load ends.
func (w *world) stutterAll(every time.Duration) {
	d := w.comebacks
	w.after(between(d.r, 0, 2*every), func() {
		if w.now < w.loadEnd {
			if n := pick(d.r, w.alive()...); !n.paused {
				n.pauseFor(between(d.r, 0, longestStutter))
			}
			w.stutterAll(every)
		}
	})
}
