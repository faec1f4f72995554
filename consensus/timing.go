package consensus

import "time"

// All times of this package depend on F, the FillDelay, and on T, the timeout of a voter: see timeoutFor. T is F unless
// round trips are long.
//
//	event                                                  happens after
//	heartbeat                                              F/4; F/3 if quiescent; F if hibernating
//	a quiescent engine hibernates                          F
//	we pull a missing instance                             T/2; T/8 if its owner is silent, or the link to the voter that we asked was closed
//	we ask the next voter for it                           T/2, then pauses that double up to maxBackoff
//	we repeat a Suggest, Prepare or Accept                 T, then pauses that double up to maxBackoff
//	we revoke an instance that we wait for:
//	  nothing at all comes from its owner                  0.4 F or two round trips, and as much for each voter before us
//	  its owner is silent                                  T, and T/2 more for each voter whose turn is before ours
//	  the link to its owner was closed                     0, and the same for each voter before us
//	  its owner answers                                    revokeEvenIfAlive*T, and the same for each voter before us
//	  we are its owner                                     revokeEvenIfAlive*T/2, and the same for each voter before us
//	  a large batch of its owner has just come too late    lateGrace at least
//	we revoke again, after another voter's Prepare         T/2 to 3T/2 at random
//	we revoke again, after a Reject                        a random pause around T/2, which doubles up to maxBackoff
//	an observer leaves a silent upstream                   revokeEvenIfAlive*T, at most maxUpstreamTimeout*F
//	an upstream forgets a silent observer                  observerTimeout*F
//
// They fit together as follows:
//
//   - Two heartbeat intervals and a round trip are shorter than T. So a live voter does not time out.
//   - T/2 is at least a round trip. So the answer to a pull arrives before T, and a lost message alone does not cause a
//     revocation.
//   - An observer sends a heartbeat at least every F. So its upstream forgets it only after observerTimeout lost ones.
const (
	// revokeEvenIfAlive is after how many timeouts we no longer care whether a voter answers.
	revokeEvenIfAlive = 4

	// stallPercent of the fill delay is how long we wait for a voter that says nothing at all. A quiescent one sends a heartbeat in each third
	// of the fill delay.
	stallPercent = 40

	// hibernationGrace is how many fill delays longer than usual a voter may be silent while all hibernate.
	// Heartbeats are rare then, and several may be lost.
	hibernationGrace = 8

	// maxUpstreamTimeout is in fill delays. Switching the upstream costs little. An observer that waits longer falls
	// behind, and is soon taken for dead.
	maxUpstreamTimeout = 10

	// observerTimeout is in fill delays.
	observerTimeout = 20

	// absence is after how many fill delays without an answer a voter must have stood still or been cut off. What it
	// then answers first was sent meanwhile, and is no measure of a round trip. A host that has little processor time
	// answers more often. Its round trips count, however long they are.
	absence = 10

	// farBehind is how many instances an engine that keeps up with the others never lacks.
	farBehind = 1024

	// maxRoundTrip is the longest round trip that is taken into account. It limits T.
	maxRoundTrip = 5 * time.Second

	// maxBackoff is the longest pause between two attempts.
	maxBackoff = 2 * time.Second
)

// heartbeatInterval returns the time between two heartbeats. Two intervals and a round trip are shorter than the
// timeout, because it can take that long until a heartbeat is echoed. Hibernating engines are an exception.
func (e *Engine) heartbeatInterval() time.Duration {
	switch {
	case e.hibernating():
		return e.cfg.FillDelay
	case e.quiescent():
		return e.cfg.FillDelay / 3
	}
	return e.cfg.FillDelay / 4
}

// timeoutFor returns how long p may be silent before we act without it. That is FillDelay, or twice the round trip
// where that is longer, so that live voters are not revoked over a WAN. The last heartbeat that p has echoed may be
// as old as a round trip and two heartbeat intervals.
func (e *Engine) timeoutFor(p *peer) time.Duration {
	return max(e.cfg.FillDelay, 2*p.roundTrip, p.roundTrip+3*e.cfg.FillDelay/4)
}

// stallTime returns how long we wait for an instance of p while p says nothing at all. A voter answers each batch within a round trip, so
// one that lives is rarely silent for that long while somebody writes.
func (e *Engine) stallTime(p *peer) time.Duration {
	if p.srtt == 0 {
		return e.timeoutFor(p)
	}
	return min(max(e.cfg.FillDelay*stallPercent/100, 2*p.roundTrip), e.timeoutFor(p))
}

// isQuiet reports whether p is silent, or says nothing at all just now.
func (e *Engine) isQuiet(p *peer) bool {
	return e.timedOut(p) || e.now-p.heardAt >= e.stallTime(p)
}

// timeout returns the longest timeout of the voters that are not silent. An observer uses that of its upstream,
// because its round trips to the others are out of date.
func (e *Engine) timeout() time.Duration {
	if e.isObserver() {
		if p := e.peer(e.upstream); p != nil {
			return e.timeoutFor(p)
		}
	}
	d := e.cfg.FillDelay
	for _, p := range e.peers {
		if !e.timedOut(p) {
			d = max(d, e.timeoutFor(p))
		}
	}
	return d
}

// timedOut reports whether p has been silent for longer than an answer should take. While we hibernated, p had to
// answer only now and then. So it gets a full timeout after that, unless it has been silent for hibernationGrace
// fill delays more.
func (e *Engine) timedOut(p *peer) bool {
	timeout, silence := e.timeoutFor(p), e.now-p.lastAck
	return p.linkClosed() || silence >= timeout && e.now-e.heartbeat.lastHibernating >= timeout || silence >= timeout+hibernationGrace*e.cfg.FillDelay
}

// ownerTimeout returns how long we wait for an owner, and whether it is silent. The owner is nil if we are the
// owner.
func (e *Engine) ownerTimeout(owner *peer) (timeout time.Duration, silent bool) {
	if owner == nil {
		return e.timeout(), false
	}
	return e.timeoutFor(owner), e.timedOut(owner)
}

// upstreamTimeout returns how long p may be silent, or have no majority, as our upstream.
func (e *Engine) upstreamTimeout(p *peer) time.Duration {
	return min(revokeEvenIfAlive*e.timeoutFor(p), maxUpstreamTimeout*e.cfg.FillDelay)
}
