package sim

import (
	"fmt"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/store"
)

// In the drill "relayed", one or two hosts write large values one after the other. The thin links are their own, those of the
// others, or those of all hosts. So the owners let other voters relay their batches, or at least try that. No write may fail,
// and no session may end beside short queues. In most runs, a fault hits one request to relay.

const (
	// maxWritesInTurn limits the memory of a run in which the last thin host has crashed, since other links have no rate.
	maxWritesInTurn = 20

	// maxSessionQueue is the longest queue beside which sessions must stay. A round trip passes four queues here, so longer ones
	// let a barrier take seconds, with or without relays. The default ttl is too short for that.
	maxSessionQueue = 100 * time.Millisecond
)

func (w *world) startRelaying() {
	r, voters := w.nodesRand, votersOf(w.alive())
	writers := pick(r, 1, 1, 2)
	for _, n := range pick(r, voters[:writers], voters[writers:], voters) {
		n.slowLink = new(w.plan.slowLink)
	}
	l := &siteLoad{w: w}
	w.siteLoad = l
	for _, n := range voters {
		if w.plan.slowLink.queue <= maxSessionQueue {
			l.keepSession(n)
		}
	}
	value := make([]byte, pick(r, 300_000, 500_000, megabyte))
	pause := pick(r, 0, time.Second)
	for _, n := range voters[:writers] {
		w.after(time.Second, func() { l.writeInTurn(n, value, pause, maxWritesInTurn) })
	}
	fault := pick(r, "", "is lost", "finds its link cut", "loses its source", "loses its receiver", "loses its owner")
	w.interceptMessage = func(m *consensus.Message, post func()) {
		if m.Kind == consensus.Offer && m.From != m.Batch.Proposer {
			w.traced["batches from another voter than the owner"]++
		}
		if m.Kind != consensus.Relay || m.To != m.Source || fault == "" {
			post()
			return
		}
		w.trace("a request to relay %s", fault)
		w.disturbRelay(*m, fault)
		if fault != "is lost" {
			post()
		}
		fault = ""
	}
}

// disturbRelay causes a fault during the transfer that m asks for.
func (w *world) disturbRelay(m consensus.Message, fault string) {
	victim := map[string]string{"loses its source": m.Source, "loses its receiver": m.Receiver, "loses its owner": m.From}[fault]
	w.after(between(w.nodesRand, 0, 500*time.Millisecond), func() {
		if fault == "finds its link cut" {
			w.network.cutBoth([]string{m.Receiver}, []string{m.Source}, true)
		}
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
