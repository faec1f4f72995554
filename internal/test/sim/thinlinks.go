package sim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// In the drill "thin-links", one or two hosts write large values one after the other. The thin links are their own,
// those of the others, or those of all hosts. No write may fail, and no session may end beside short queues. In most
// runs, a fault hits one offer.

const (
	// maxWritesInTurn limits the memory of a run in which the last thin host has crashed, since other links have no rate.
	maxWritesInTurn = 20

	// maxSessionQueue is the longest queue beside which sessions must stay. A round trip passes four queues here, so longer ones
	// let a barrier take seconds. The default ttl is too short for that.
	maxSessionQueue = 100 * time.Millisecond
)

func planThinLinks(p *plan, r *rand.Rand) {
	planLargeWrites(p, r)
	p.voters = pick(r, 3, 5, 5, 7)
}

func (w *world) startThinLinks() {
	r, voters := w.rand, votersOf(w.alive())
	writers := pick(r, 1, 1, 2)
	for _, n := range pick(r, voters[:writers], voters[writers:], voters) {
		n.slowLink = new(w.plan.slowLink)
	}
	l := &siteLoad{w: w}
	w.siteLoad = l
	for _, n := range voters {
		if w.plan.slowLink.queue <= maxSessionQueue {
			l.keepSession(n, ctl.DefaultTTL)
		}
	}
	value := make([]byte, pick(r, 300_000, 500_000, megabyte))
	pause := pick(r, 0, time.Second)
	for _, n := range voters[:writers] {
		w.after(time.Second, func() { l.writeInTurn(n, value, pause, maxWritesInTurn) })
	}
	fault := pick(r, "", "is lost", "loses its receiver", "loses its owner")
	spared := r.IntN(2 * len(voters))
	w.interceptMessage = func(m *consensus.Message, post func()) {
		if m.Kind == consensus.Offer {
			spared--
		}
		if spared >= 0 || fault == "" {
			post()
			return
		}
		w.trace("an offer %s", fault)
		w.disturbOffer(*m, fault)
		if fault != "is lost" {
			post()
		}
		fault = ""
	}
}

// disturbOffer causes a fault during the transfer of m.
func (w *world) disturbOffer(m consensus.Message, fault string) {
	victim := map[string]string{"loses its receiver": m.To, "loses its owner": m.From}[fault]
	w.after(between(w.rand, 0, 500*time.Millisecond), func() {
		for _, n := range w.alive() {
			if n.id == victim {
				w.victim = n
				n.kill()
			}
		}
	})
}

// writeInTurn writes a value so many times, each time after the last answer.
func (l *siteLoad) writeInTurn(n *node, value []byte, pause time.Duration, times int) {
	w := l.w
	if times == 0 || n.dead || w.now >= w.loadEnd {
		return
	}
	l.waiting++
	n.propose(store.Mutation{Op: store.Set, Path: fmt.Sprint("/large/", n.id), Guard: store.Clobber, Body: value}, func(a answer) {
		l.waiting--
		if a.err != nil && !n.dead {
			w.fail("a large write at %s ends with %v", n.id, a.err)
		}
		w.after(pause, func() { l.writeInTurn(n, value, pause, times-1) })
	})
}
