package sim

import (
	"math/rand/v2"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/peer"
)

// In the drills "late-messages" and "late-messages-crash", three durable hosts lack CPU time: each process pauses again and
// again, and messages arrive up to two seconds late. Nothing is lost, and all time limits are those of production. A new epoch
// would be just as slow, so the cluster must mostly keep its epoch, and keep writing.

const (
	starvedPeriod  = 5 * time.Second
	starvedPeriods = 24

	longestDelay = time.Second            // that one host adds to the messages that it sends or receives
	longestStall = 100 * time.Millisecond // of a process
	longestSpell = 3 * time.Second        // between two stalls, during which the delay of a host stays the same

	// Once a ballot has begun, slow hosts need several until their backoff is long enough. So these limits of a single run
	// are wide, and TestSlowClusterKeepsWriting has narrow ones for the mean.
	mostUsedEpochs  = 12
	mostIdlePeriods = 20
)

// The trace entries that are counted.
const (
	idlePeriod = "no write of slow hosts has succeeded in this period"
	usedEpoch  = "slow hosts have used the number of an epoch"
)

func planLateMessages(p *plan, r *rand.Rand) {
	planJournaled(p, r)
	p.voters, p.durable, p.history = 3, true, 20_000
	p.latency, p.closesLinks, p.loss, p.duplication, p.tail = "lan", true, 0, 0, 0
	p.timeout, p.pulse, p.writeTimeout = peer.DefaultTimeout, peer.DefaultPulse, peer.DefaultWriteTimeout
	p.window, p.retain, p.inFlight = 64, consensus.DefaultRetain, consensus.DefaultMaxInFlight
	p.clients, p.think, p.lockers, p.etcdKeys = 1, 300*time.Millisecond, 0, false
}

// starved runs a fault while all hosts lack CPU time.
func starved(fault func(*epochs)) stages {
	return journaled(func(d *epochs) []func() {
		return []func(){d.startLoad, d.resumeWithAll, func() { d.starveAll(fault) }, d.resumeWithAll}
	})
}

// crashOne leaves a bare quorum. In half of the runs, the host returns soon.
func (d *epochs) crashOne() {
	h := pick(d.r, d.hosts...)
	d.kill(h)
	if oneIn(d.r, 2) {
		d.w.trace("a starved host is restarted")
		d.w.after(2*time.Second, func() { d.start(h) })
	}
}

func (d *epochs) starveAll(fault func(*epochs)) {
	w := d.w
	d.runFor(3 * time.Second) // the last host becomes a voter
	end, firstEpoch := w.now+starvedPeriods*starvedPeriod, epochOf(d.seen.rev)
	for _, h := range d.hosts {
		d.starve(h, end)
	}
	w.after(starvedPeriod, func() { fault(d) })
	for w.now < end && !w.failed() {
		before := d.wroteAt
		d.runFor(starvedPeriod)
		if d.wroteAt == before {
			w.trace(idlePeriod)
		}
	}
	d.awaitWrite("the cluster does not write when its hosts are fast again") // the write shows the present epoch
	for range epochOf(d.seen.rev) - firstEpoch {
		w.trace(usedEpoch)
	}
	if w.traced[usedEpoch] > mostUsedEpochs || w.traced[idlePeriod] > mostIdlePeriods {
		w.fail("slow hosts have used %d epochs, and have not written in %d of %d periods", w.traced[usedEpoch], w.traced[idlePeriod], starvedPeriods)
	}
}

// starve pauses the process of a host and draws a new delay for its messages, again and again until end.
func (d *epochs) starve(h *host, end time.Duration) {
	n := h.process.node
	if d.w.now >= end {
		n.slow = 0
		return
	}
	n.slow = between(d.r, 0, longestDelay)
	if !n.dead {
		n.pauseFor(between(d.r, 0, longestStall))
	}
	d.w.after(between(d.r, longestSpell/6, longestSpell), func() { d.starve(h, end) })
}
