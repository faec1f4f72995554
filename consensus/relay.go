package consensus

import (
	"cmp"
	"slices"
	"time"
)

// An owner behind a thin uplink needs a long time to send a copy to each voter. So it may offer a batch only to a majority, whose
// members then are the sources for the other voters. Relaying is slower if the thin links are those of the receivers. The owner cannot
// see where the bottleneck is, so it measures both routes and takes the faster one.
//
// A relayed batch is an ordinary Offer from another sender. Safety depends on nothing in this file.

const (
	// slowOffer is after how many fill delays an offer counts as slow. A faster one is not worth a second hop.
	slowOffer = 5

	// relayDecay is the factor by which each direct batch lowers the measured cost of relaying. One bad measurement must not
	// count forever. A route that takes twice as long is tried again after 44 batches.
	relayDecay = 63.0 / 64
)

// A route is the way on which a large batch of ours reaches the voters.
type route struct {
	began     time.Duration // when the batch was offered; 0 if the time until its decision is no measure of the route
	isRelayed bool          // only a majority gets the batch from us
	receivers []string      // get the batch from us or from a source; nil once all voters get it from us after all
}

// routeCosts are the seconds per byte from the offer to the decision, of the last batch on each route. They are 0 if unknown.
type routeCosts struct{ direct, relayed float64 }

func (c *routeCosts) measure(s *suggestion, now time.Duration) {
	cost := (now - s.route.began).Seconds() / float64(s.batch.bytes())
	switch {
	case s.route.began == 0:
	case s.route.isRelayed:
		c.relayed = cost
	default:
		c.direct = cost
		c.relayed *= relayDecay
	}
}

// isRelaying reports whether the first offered batch waits to be relayed. No other batch is offered meanwhile, because
// the offers to one voter must arrive in order.
func (p *proposer) isRelaying() bool {
	return len(p.offered) > 0 && p.offered[0].route.receivers != nil
}

// chooseRoute is called for a new batch that waits behind no other. A batch up to maxLagBytes always goes directly: the owner would
// not wait for the second hop, and the voters there would pull further copies.
func (e *Engine) chooseRoute(s *suggestion) {
	size := s.batch.bytes()
	if size <= maxLagBytes {
		return
	}
	s.route.began = e.now
	costs := e.proposer.routeCosts
	isFast := func(p *peer) bool { return p.upload.expected(size) < slowOffer*e.cfg.FillDelay }
	isEarlier := func(p *peer) bool { return !e.knowsNames(p.id) }
	if costs.relayed >= costs.direct || e.isMajority(e.current(), isFast) || slices.ContainsFunc(e.peers, isEarlier) {
		return
	}
	s.route.receivers = e.offerToMajority(&s.batch)
	s.route.isRelayed = s.route.receivers != nil
}

// offerToMajority sends a batch to the fastest live voters that make a majority, and returns their ids. It returns nil if they
// are too few.
func (e *Engine) offerToMajority(b *Batch) (ids []string) {
	size := b.bytes()
	fastest := slices.SortedStableFunc(slices.Values(e.peers), func(p, q *peer) int {
		return cmp.Compare(p.upload.expected(size), q.upload.expected(size))
	})
	for _, p := range fastest {
		if !e.isReadyForOffer(p) {
			continue
		}
		e.sendOffer(p.id, b)
		ids = append(ids, p.id)
		if e.isMajority(e.current(), func(q *peer) bool { return slices.Contains(ids, q.id) }) {
			return ids
		}
	}
	return nil
}

// isReadyForOffer reports whether p is live and no other offer of ours is on its way there.
func (e *Engine) isReadyForOffer(p *peer) bool {
	return !e.timedOut(p) && !p.isLagging() && len(p.upload.offers) == 0
}

// requestRelays assigns a source to each voter that lacks the batch of s. A source serves one voter at a time, because its
// uplink may be as thin as ours.
func (e *Engine) requestRelays(s *suggestion) {
	if e.hasStalled(s) {
		s.route.receivers = nil
		return
	}
	for _, p := range e.peers {
		if slices.Contains(s.keptBy, p.id) || !e.isReadyForOffer(p) {
			continue
		}
		source := e.idleSource(s)
		if source == "" {
			return
		}
		p.upload.add(&s.batch, source, e.now)
		s.route.receivers = append(s.route.receivers, p.id)
		e.sendRelay(s, source, p.id)
	}
}

// idleSource returns a voter that keeps the batch of s and relays it to nobody, or "".
func (e *Engine) idleSource(s *suggestion) string {
	for _, id := range s.keptBy {
		if !slices.ContainsFunc(e.peers, func(p *peer) bool { return p.upload.source() == id }) {
			return id
		}
	}
	return ""
}

// source returns the voter that is relaying an offer of u, or "".
func (u *upload) source() string {
	if len(u.offers) == 0 {
		return ""
	}
	return u.offers[0].source
}

// hasStalled reports whether the batch of s is lost on its way to a voter, or nothing of it has arrived for maxBackoff. A voter may
// have crashed, or the link between two others may be cut.
func (e *Engine) hasStalled(s *suggestion) bool {
	return slices.ContainsFunc(s.route.receivers, func(id string) bool {
		p := e.peer(id)
		if p == nil {
			return true
		}
		isInTransit := p.upload.find(s.batch.Seq) >= 0 && e.now-p.upload.progressAt < maxBackoff
		return !isInTransit && !slices.Contains(s.keptBy, id)
	})
}

// endRelaying is called when s has got its instance. A silent voter may only stand still, and an earlier relay to it may have
// failed. So the batch is relayed there now. Otherwise the voter would pull it, behind our next offers.
func (e *Engine) endRelaying(s *suggestion) {
	if !s.route.isRelayed {
		return
	}
	s.route.receivers = nil
	for _, p := range e.peers {
		p.upload.offers = slices.DeleteFunc(p.upload.offers, func(o offer) bool { return o.source != "" })
		isLeftOut := !slices.Contains(s.keptBy, p.id) && p.upload.find(s.batch.Seq) < 0
		if isLeftOut && len(s.keptBy) > 0 && !p.isLagging() {
			e.sendRelay(s, s.keptBy[len(s.keptBy)-1], p.id)
		}
	}
}

// sendRelay asks source to offer the batch of s to receiver. It also tells receiver, which must report the progress to us.
func (e *Engine) sendRelay(s *suggestion, source, receiver string) {
	name := Batch{Proposer: e.id, Seq: s.batch.Seq}
	for _, to := range [...]string{receiver, source} {
		e.send(Message{Kind: Relay, To: to, Batch: name, Source: source, Receiver: receiver})
	}
}

// onRelay offers the batch if we are the source, or else notes from where it comes.
func (e *Engine) onRelay(m *Message) {
	owner := e.peer(m.From)
	switch {
	case owner == nil:
	case m.Receiver == e.id:
		owner.source = m.Source
	case e.peer(m.Receiver) != nil:
		if b := owner.findKept(&m.Batch); b != nil {
			e.sendOffer(m.Receiver, b)
		}
	}
}
