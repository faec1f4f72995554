package consensus

import (
	"slices"
	"time"
)

// All times of this package depend on F, the FillDelay, and on T, the timeout. T is F unless the round trip to the
// nearest majority is long.
//
//	event                                                  happens after
//	heartbeat                                              F/4; F/3 if quiescent; F if hibernating
//	a quiescent engine hibernates                          F
//	we pull a missing instance                             T/2; T/8 if its owner is silent
//	we ask the next voter for it                           T/2, then pauses that double up to maxBackoff
//	we repeat a Suggest, Prepare or Accept                 T, then pauses that double up to maxBackoff
//	we revoke an instance that we wait for:
//	  nothing at all comes from its owner                  0.4 F or two round trips, and as much for each voter before us
//	  its owner is silent or slow                          T, and T/2 more for each voter whose turn is before ours
//	  the link to its owner was closed                     0, and the same for each voter before us
//	  its owner answers, or we are its owner               revokeEvenIfAlive*T, and the same for each voter before us
//	we revoke again, after another voter's Prepare         T/2 to 3T/2 at random
//	we revoke again, after a Reject                        a random pause around T/2, which doubles up to maxBackoff
//	we repeat an offer of which nothing arrives            maxBackoff
//	we suggest a large batch that a live voter lacks       maxRoundTrip; 0 for a slow link beside a fast majority
//	we pull a large answer again of which nothing arrives  arrivalGap*F
//	an observer leaves a silent upstream                   revokeEvenIfAlive*T, at most maxUpstreamTimeout*F
//	an upstream forgets a silent observer                  observerTimeout*F
//
// They fit together as follows:
//
//   - Two heartbeat intervals and a round trip are shorter than T. So no voter of the nearest majority is late.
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

// timeoutAt returns the timeout for a round trip. That is FillDelay, or twice the round trip where that is longer, so
// that live voters are not revoked over a WAN. The last heartbeat that a voter has echoed may be as old as a round
// trip and two heartbeat intervals.
func (e *Engine) timeoutAt(roundTrip time.Duration) time.Duration {
	return max(e.cfg.FillDelay, 2*roundTrip, roundTrip+3*e.cfg.FillDelay/4)
}

// timeoutFor returns how long p may be silent before we take it for unreachable.
func (e *Engine) timeoutFor(p *peer) time.Duration { return e.timeoutAt(p.roundTrip) }

// timeout returns how long we wait for another voter. The nearest majority sets it, because we can go on without the
// other voters. The round trip of a slow voter may be seconds.
func (e *Engine) timeout() time.Duration { return e.timeoutAt(e.answerTime) }

// stallTime returns how long we wait for an instance of a voter that says nothing at all. A voter answers each batch
// within a round trip, so one that lives is rarely silent for that long while somebody writes.
func (e *Engine) stallTime() time.Duration {
	if e.answerTime == 0 {
		return e.timeout()
	}
	return max(e.cfg.FillDelay*stallPercent/100, 2*e.answerTime)
}

// measureAnswerTime finds out how long the answers of the nearest majority may take. If no majority answers, all voters
// that do answer count. An observer uses its upstream, because its round trips to the others are out of date.
func (e *Engine) measureAnswerTime() {
	e.answerTime = 0
	if p := e.peer(e.upstream); p != nil && e.isObserver() {
		e.answerTime = p.roundTrip
		return
	}
	for _, voters := range e.voterSets {
		trips := make([]time.Duration, 0, MaxVoters)
		for _, v := range voters.ids {
			if p := e.peer(v); p != nil && p.srtt > 0 && !e.timedOut(p) {
				trips = append(trips, p.roundTrip)
			}
		}
		slices.Sort(trips)
		if others := min(voters.quorum()-1, len(trips)); others > 0 {
			e.answerTime = max(e.answerTime, trips[others-1])
		}
	}
}

// isQuiet reports whether p is late, or says nothing at all just now.
func (e *Engine) isQuiet(p *peer) bool {
	return e.isLate(p) || e.now-p.heardAt >= e.stallTime()
}

// timedOut reports whether p has been silent for longer than its own answers usually take.
func (e *Engine) timedOut(p *peer) bool { return e.isSilentFor(p, e.timeoutFor(p)) }

// countsForMajority reports whether p answers us. The round trip is not measured while p catches up, although the log may
// fill the queue of its link. A quorum that needs p must not seem lost then.
func (e *Engine) countsForMajority(p *peer) bool {
	return !e.timedOut(p) || (p.catchesUp && !e.isAbsent(p))
}

// isLate reports whether p has been silent for longer than the answers of a majority take. A distant voter is always
// late.
func (e *Engine) isLate(p *peer) bool { return e.isSilentFor(p, e.timeout()) }

// isSilentFor reports whether p has echoed no heartbeat that is younger than the timeout. While we hibernated, p had to
// answer only now and then. So it gets a full timeout after that, unless it has been silent for hibernationGrace
// fill delays more.
func (e *Engine) isSilentFor(p *peer, timeout time.Duration) bool {
	silence := e.now - p.lastAck
	awake := e.now - e.heartbeat.lastHibernating
	return p.linkClosed() || min(silence, awake) >= timeout || silence >= timeout+hibernationGrace*e.cfg.FillDelay
}

// upstreamTimeout returns how long p may be silent, or have no majority, as our upstream.
func (e *Engine) upstreamTimeout(p *peer) time.Duration {
	return min(revokeEvenIfAlive*e.timeoutFor(p), maxUpstreamTimeout*e.cfg.FillDelay)
}
