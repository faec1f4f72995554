package sim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// In the drill "lagging-quorum", two near voters take an import, and leave the third one behind on its thin link. Then
// one of the two crashes, restarts or leaves. The quorum now needs a voter that lags for longer than a ttl, and the
// session must stay, also if another large write follows.

func planLaggingQuorum(p *plan, r *rand.Rand) {
	planLargeWrites(p, r)
	p.voters, p.latency, p.slowLink.queue = 3, "lan", min(p.slowLink.queue, maxSessionQueue)
	p.window, p.retain = consensus.DefaultWindow, consensus.DefaultRetain // a voter that lags by a window cannot vote
	p.timeout = pick(r, p.timeout, 4*time.Second)                         // the second one ends during the lag
}

func (w *world) startLaggingQuorum() {
	const lag = 13 * time.Second
	r, voters := w.rand, votersOf(w.alive())
	r.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
	survivor, victim, thin := voters[0], voters[1], voters[2]
	thin.slowLink = new(w.plan.slowLink)
	l := &siteLoad{w: w}
	w.siteLoad = l
	ttl := ctl.DefaultTTL
	if w.plan.closesLinks && w.plan.slowLink.loss == 0 { // a silent crash or a lost packet takes a timeout
		ttl = ctl.MinTTL
	}
	l.keepSession(survivor, ttl)

	writer := pick(r, survivor, victim)
	value := make([]byte, pick(r, 100_000, megabyte))
	m := store.Mutation{Op: store.Set, Path: fmt.Sprint("/large/", writer.id), Guard: store.Clobber, Body: value}
	writeAgain := func() {
		w.trace("a large write follows beside a voter that lags")
		survivor.propose(m, func(answer) {}) // the lag may outlast the write timeout
	}
	fail := func() {
		w.endBesideLaggingVoter(victim)
		if victim.dead && r.IntN(2) == 0 {
			w.after(between(r, time.Second, 2*time.Second), writeAgain) // a silent crash is detected by then
		}
	}
	written := func(a answer) {
		l.waiting--
		if a.err != nil {
			w.fail("a large write at %s ends with %v", writer.id, a.err)
		}
		if l.waiting == 0 {
			w.after(between(r, 0, 3*time.Second), fail)
		}
	}
	w.after(between(r, 0, 2*time.Second), func() {
		l.waiting = int(w.plan.slowLink.rate*lag.Seconds()) / len(value)
		for range l.waiting {
			writer.propose(m, written)
		}
	})
}

func (w *world) endBesideLaggingVoter(victim *node) {
	if w.rand.IntN(4) == 0 {
		w.trace("a voter leaves beside a voter that lags")
		w.victim = victim
		w.leave(victim)
		return
	}
	leader, _, _ := victim.core.Store().Snapshot().Get(store.KeeperPath)
	if string(leader) == victim.id {
		w.trace("the session leader crashes beside a voter that lags")
	}
	w.victim = victim
	victim.kill()
	if w.rand.IntN(2) == 0 {
		w.trace("a voter restarts beside a voter that lags")
		w.after(between(w.rand, 0, 2*time.Second), func() { w.restart(victim) })
	}
}
