package sim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/ha/doozerd/store"
)

// In the drill "long-join", three durable hosts return from a power cut. One has missed so much that its join over a thin link takes
// longer than the timeout of any epoch. Another can only send, or stays off. So the quorum needs that join, and no ballot may abort it.

const (
	missedBytes  = 600_000
	longJoinTime = 20 * time.Second // that the missed bytes need on the thin link
	mostJoins    = 2                // the limit for the outage, in joins

	thirdOnlySends = "the third host can only send"
	missesRevs     = "%v misses %d revs"
)

func planLongJoin(p *plan, r *rand.Rand) {
	planSecondFault(p, r)
	p.voters, p.observers, p.lockers, p.latency = 3, 0, 0, "lan"
}

func longJoinStages(d *epochs) []func() {
	d.calm = true
	f := &secondFault{epochs: d}
	return []func(){f.settle, d.joinSlowly, d.endFaults, d.resumeWithAll}
}

func (d *epochs) joinSlowly() {
	hosts := d.shuffled(d.hosts)
	source, late, third := hosts[0], hosts[1], hosts[2]
	d.kill(late)
	revs := pick(d.r, 30, 1200) // the source gives a slot only to a host that lacks fewer than 1,000
	d.w.trace(missesRevs, late, revs)
	d.writeRandomBytes(source.process, revs, missedBytes/revs)

	d.killAll()
	d.start(source)
	third.isFirewalled = !oneIn(d.r, 4)
	if third.isFirewalled {
		d.w.trace(thirdOnlySends)
		d.start(third)
	}
	d.runFor(between(d.r, 0, 2*time.Second))
	d.start(late)
	late.process.slowLink = &slowLink{rate: missedBytes / longJoinTime.Seconds(), queue: 20 * time.Millisecond}

	since := d.w.now
	d.awaitWrite("a long join does not end")
	if took := d.w.now - since; took < longJoinTime/2 || took > mostJoins*longJoinTime {
		d.w.fail("a join of %v has ended the outage after %v", longJoinTime, took)
	}
}

// writeRandomBytes returns when some files are written that no compression makes smaller.
func (d *epochs) writeRandomBytes(p *process, files, size int) {
	written := 0
	for k := range files {
		body := make([]byte, size)
		for i := range body {
			body[i] = byte(d.r.Uint32())
		}
		p.propose(store.Mutation{Op: store.Set, Path: fmt.Sprint("/bulk/", k), Guard: store.Clobber, Body: body}, func(a answer) {
			if a.err == nil {
				written++
			}
		})
	}
	d.await("the files are not written", func() string { return unless(written == files, "only %d of %d", written, files) })
}
