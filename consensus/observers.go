package consensus

import (
	"slices"
	"time"
)

// observer is a node that votes in no instance of our window and has chosen us as its upstream. We send it the log
// as we apply it. It may also be an evicted voter that does not know yet that it is one.
type observer struct {
	id         string
	statusSent time.Duration // its clock in its newest Status
	statusAt   time.Duration // our clock when that arrived
	applied    uint64        // as of its newest Status
	progressAt time.Duration // our clock when applied last grew, or when we sent it the next instance after it had all
	next       uint64        // the next instance to send
}

func (e *Engine) observer(id string) *observer {
	for _, o := range e.observers {
		if o.id == id {
			return o
		}
	}
	return nil
}

// noteObserver handles the Status of a node that is not a voter, and answers it.
func (e *Engine) noteObserver(m *Message) {
	o := e.observer(m.From)
	if m.Answer { // two engines that take each other for observers must not answer each other without end
		return
	}
	if o == nil {
		if len(e.observers) == MaxFollowers {
			return
		}
		o = &observer{id: m.From, progressAt: e.now, applied: m.Applied, next: m.Applied + 1}
		e.observers = append(e.observers, o)
	}
	if m.Sent < o.statusSent {
		return
	}
	o.statusSent, o.statusAt = m.Sent, e.now
	switch {
	case m.Applied > o.applied:
		o.applied, o.progressAt = m.Applied, e.now
		o.next = max(o.next, m.Applied+1)
	case m.Receiving: // heartbeats overtake a large part of the log
		o.progressAt = e.now
	case m.Echo > o.progressAt && e.now-o.progressAt > e.timeout(): // it has received a later message of ours, so the log that we sent was lost
		o.progressAt = e.now
		o.next = o.applied + 1
	}
	e.sendStatus(o.id, true)
}

// maxLogsPerTurn is how many Log messages an observer is sent in each turn. A busy cluster uses up ten thousands of
// instances in a second, most of them as no-ops, and observers must keep up.
const maxLogsPerTurn = 8

// maxMutationsPerTurn is after how many mutations an observer is sent no other Log message in the same turn. Proposals wait
// for the end of the turn, and a node that has just joined has missed tens of thousands of mutations.
const maxMutationsPerTurn = 1024

// feedObservers sends the observers what we have applied since the last turn. An observer is never sent more than a
// window beyond what it has applied.
func (e *Engine) feedObservers() {
	for _, o := range e.observers {
		mutations := 0
		for range maxLogsPerTurn {
			batches := e.feed(o)
			for k := range batches {
				mutations += len(batches[k].Mutations)
			}
			if len(batches) == 0 || mutations >= maxMutationsPerTurn {
				break
			}
		}
	}
}

// feed sends o the next part of the log and returns it. It is empty if there is none to send now.
func (e *Engine) feed(o *observer) []Batch {
	ahead := o.next - o.applied - 1
	if o.next > e.window.applied || ahead >= e.window.size {
		return nil
	}
	batches, ok := e.log.from(o.next, int(min(MaxLogBatches, e.window.size-ahead)), MaxMessageSize)
	if !ok {
		return nil // it will pull, and be told to take a snapshot
	}
	if ahead == 0 {
		o.progressAt = e.now
	}
	hi := o.next + uint64(len(batches))
	e.send(Message{Kind: Log, To: o.id, Range: Range{o.next, hi}, Batches: batches, Applied: e.window.applied})
	o.next = hi
	return batches
}

// dropObservers forgets the observers that have been silent for long.
func (e *Engine) dropObservers() {
	e.observers = slices.DeleteFunc(e.observers, func(o *observer) bool {
		return e.now-o.statusAt > observerTimeout*e.cfg.FillDelay
	})
}

// removeObserver forgets an observer because it has become a voter. It returns the highest instance that it has
// applied.
func (e *Engine) removeObserver(id string) uint64 {
	o := e.observer(id)
	if o == nil {
		return 0
	}
	e.observers = slices.DeleteFunc(e.observers, func(other *observer) bool { return other == o })
	return o.applied
}

// isObserver reports whether we vote in no instance of our window. An observer exchanges heartbeats with its
// upstream only.
func (e *Engine) isObserver() bool { return !e.isVoter }

// Upstream returns the voter that sends the log to this observer. It is "" if there is none yet, if this engine is
// a voter, or if Linger was called.
func (e *Engine) Upstream() string {
	if !e.isObserver() || e.lingers {
		return ""
	}
	return e.upstream
}

// Linger makes an engine that is no longer a voter send heartbeats to every voter and to those of Former. So it
// learns how far each has applied. A node that is about to stop must know whether the others still need it.
func (e *Engine) Linger() { e.lingers = true }

// heartbeatUpstream sends our Status to our upstream. If that is silent or no longer a voter, it chooses another
// one. If the upstream has had no majority for a while, it asks a second voter as well. It switches to that one if
// it has heard a majority since we chose the upstream.
func (e *Engine) heartbeatUpstream() {
	if len(e.peers) == 0 {
		return
	}
	p := e.peer(e.upstream)
	switch {
	case p == nil || e.current().index(p.id) < 0 || p.linkClosed() || e.now-max(p.lastAck, e.upstreamSince) > e.upstreamTimeout(p):
		p = e.switchUpstream(e.otherUpstream())
	case e.now-max(p.heardMajorityAt, e.upstreamSince) > e.upstreamTimeout(p):
		if other := e.otherUpstream(); other.heardMajorityAt <= max(p.heardMajorityAt, e.upstreamSince) {
			e.sendStatus(other.id, false)
		} else {
			p = e.switchUpstream(other)
		}
	}
	e.sendStatus(p.id, false)
}

// switchUpstream makes p our upstream.
func (e *Engine) switchUpstream(p *peer) *peer {
	e.upstream, e.upstreamSince = p.id, e.now
	return p
}

// otherUpstream returns a random current voter. It is not our upstream, unless that is the only one. We are an
// observer, so it is never ourselves. The first choice also passes over a voter whose link was closed. Later ones must not: an observer
// hears only its upstream, so it never learns that such a voter lives.
func (e *Engine) otherUpstream() *peer {
	current := e.current().ids
	k := e.cfg.Rand.IntN(len(current))
	if current[k] == e.upstream || e.upstream == "" && e.peer(current[k]).linkClosed() {
		k = (k + 1) % len(current)
	}
	return e.peer(current[k])
}
