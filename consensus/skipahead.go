package consensus

import (
	"slices"
	"time"
)

// suggestRate measures how many batches the other voters suggest. Our own do not count: how many instances they use
// up depends on the rate, so it would keep rising.
type suggestRate struct {
	since     time.Duration // when count started
	count     int           // suggestions since then
	lastCount int           // suggestions in the interval before
	interval  time.Duration // length of that interval
}

// roll starts a new interval if the current one is at least this long.
func (r *suggestRate) roll(now, span time.Duration) {
	if now-r.since < span {
		return
	}
	r.lastCount, r.interval = r.count, now-r.since
	r.since, r.count = now, 0
}

// during returns how many suggestions to expect in the time d.
func (r *suggestRate) during(d time.Duration) uint64 {
	return uint64(max(r.lastCount, r.count)) * uint64(d) / uint64(max(r.interval, 1))
}

// A voter is slow if its round trip to a majority is more than slowFactor times that of the fastest voter. Round
// trips below FillDelay/fastFraction count as equally fast: they depend on how busy the hosts are, and treating a
// voter as slow makes it send more messages.
const (
	slowFactor   = 3
	fastFraction = 100
)

// skipAhead returns how many instances above highestSuggested we skip, so that the other voters do not have to wait
// for us. It depends on what we do:
//   - An idle voter skips ahead so that nobody waits if it becomes slow or dies. That takes a while to detect.
//   - A fast voter that writes does not skip ahead. Its next batch would have to wait until the others have skipped
//     up to it.
//   - A slow voter skips further ahead than an idle one, also while it writes. Otherwise the next batch of the idle
//     one would have to wait for it.
func (e *Engine) skipAhead() uint64 {
	switch {
	case e.slow:
		n := uint64(len(e.current().ids))
		return min(max(2*e.idleSkipAhead(), e.burstSkipAhead())+4*n, e.maxSkipAhead())
	case e.idle():
		return e.idleSkipAhead()
	}
	return 0
}

// idleSkipAhead returns how far an idle voter skips ahead.
func (e *Engine) idleSkipAhead() uint64 { return e.skipAheadFor(2 * e.timeout()) }

// burstBatches is how many batches a slow voter expects in each fill delay when a burst of writes begins.
const burstBatches = 40

// burstSkipAhead returns how many instances a burst may use up in our round trip. The suggest rate of a quiet cluster
// does not predict a burst, and our first skip after its start takes a round trip. We lag by the result after each
// batch of ours, which must not look like catching up.
func (e *Engine) burstSkipAhead() uint64 {
	n := uint64(len(e.current().ids))
	return min(n*uint64(burstBatches*e.roundTrip/e.cfg.FillDelay), farBehind/2)
}

// skipAheadFor returns twice the number of instances that the others may use up in the time d, at most
// maxSkipAhead.
func (e *Engine) skipAheadFor(d time.Duration) uint64 {
	n := uint64(len(e.current().ids))
	return min(n*(2+2*e.suggestRate.during(d)), e.maxSkipAhead())
}

// maxSkipAhead returns the limit of skipAhead.
func (e *Engine) maxSkipAhead() uint64 { return max(1, e.window.size/2) }

// minSkipAhead returns how much of a skip-ahead may remain before it is renewed.
func minSkipAhead(ahead uint64) uint64 { return ahead - ahead/4 }

// measureSlowness finds out whether our round trip to a majority is far longer than that of the fastest voter.
func (e *Engine) measureSlowness() {
	e.roundTrip = e.majorityRoundTrip()
	if e.roundTrip > 0 && e.Writable() {
		e.majoritySeen = e.now
	}
	fastest := time.Duration(0)
	for _, p := range e.peers {
		if p.majorityTrip > 0 && (fastest == 0 || p.majorityTrip < fastest) && !e.timedOut(p) {
			fastest = p.majorityTrip
		}
	}
	e.slow = fastest > 0 && e.roundTrip > slowFactor*max(fastest, e.cfg.FillDelay/fastFraction)
}

// majorityRoundTrip returns how long the nearest majority of the voters usually takes to answer us. While the voters change, a
// decision may need majorities of several voter sets, and the longest of their times counts. It is 0 if that is unknown, if no majority
// of some set answers, or if we are not a voter. A single voter waits for nobody; its round trip is 1, the shortest that is not 0.
func (e *Engine) majorityRoundTrip() (longest time.Duration) {
	if !e.Writable() {
		return 0
	}
	for voters := range e.Deciding() {
		trip := e.roundTripTo(voters)
		if trip == 0 {
			return 0
		}
		longest = max(longest, trip)
	}
	return longest
}

// roundTripTo is majorityRoundTrip for one voter set.
func (e *Engine) roundTripTo(voters []string) time.Duration {
	var trips [MaxVoters]time.Duration
	n, others := 0, len(voters)/2+1
	for _, v := range voters {
		if v == e.id {
			others--
		} else if p := e.peer(v); p != nil && p.srtt > 0 && e.countsForMajority(p) {
			trips[n] = p.srtt
			n++
		}
	}
	if n < others {
		return 0
	}
	if others == 0 {
		return 1
	}
	slices.Sort(trips[:n])
	return trips[others-1]
}
