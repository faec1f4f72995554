package core

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/store"
)

// This file tells a client what has become of a copy whose answer was lost: see doc/dev/tickets.md. Once a move of the
// fence after the copy's Since is committed, the copy can never succeed, and the receipts up to that move are final.

// fenceRest is the least time between two moves of one fence by this node. Each move makes bystanders send their copies
// again.
const fenceRest = 100 * time.Millisecond

type outcomes struct {
	core   *Core
	fences map[string]*fence // that move, rest or have questions; by name
	marks  []receiptMark     // in order; none is before the store's receipts
}

// A fence has the questions that wait for its next move.
type fence struct {
	questions []question
	isMoving  bool
	restUntil time.Duration
}

type question struct {
	backend.Copy
	done func(backend.Outcome, error)
}

// Outcome is [backend.Writer.Outcome] for a Core.
func (c *Core) Outcome(of backend.Copy, done func(backend.Outcome, error)) {
	switch {
	case !c.Joined():
		done(backend.Outcome{}, ErrReadOnly)
	case c.Abstains(): // this Core may get no further tick, so no question may wait
		done(backend.Outcome{}, ErrNoMajority)
	case !c.HasLevel4() || of.Since > c.committed().Rev(): // no move might be after a rev of the future
		done(backend.Outcome{Now: c.committed().Rev()}, nil)
	default:
		c.outcomes.ask(question{of, done})
	}
}

// committed returns the newest tree that clients see.
func (c *Core) committed() *store.Snapshot { return c.store.Committed().Snapshot() }

func (o *outcomes) ask(q question) {
	if moved := o.core.committed().FenceRev(q.Fence); moved > q.Since {
		o.answer(q, moved)
		return
	}
	f := o.fences[q.Fence]
	if f == nil {
		f = new(fence)
		o.fences[q.Fence] = f
	}
	f.questions = append(f.questions, q)
	o.moveIfDue(q.Fence, f)
}

// answer answers a question whose fence has moved at a committed rev.
func (o *outcomes) answer(q question, moved int64) {
	c := o.core
	result := backend.Outcome{Now: c.committed().Rev(), Rev: c.store.Receipt(q.Fence, q.Client, q.Ticket, moved)}
	result.IsCertain = result.Rev > 0 || q.Seq == 0 || c.store.ReceiptsSince() <= q.Since
	if !result.IsCertain {
		result.ReceiptsFor = o.receiptsFor()
	}
	done := func(err error) { q.done(result, noMajorityIf(err)) }
	switch { // without a quorum record, the answer waits for what the answer to the write would have waited for
	case c.disks.Commits():
		done(nil)
	case c.config.Durable:
		c.disks.AwaitWrite(moved, done)
	case c.disks.NeedsConfirmation():
		c.Propose(nil, func(_ store.Event, err error) { done(err) })
	default:
		done(nil)
	}
}

// noMajorityIf returns the error for a question. Whatever has become of the fence, the question has written nothing.
func noMajorityIf(err error) error {
	if err == nil || backend.IsReadOnly(err) {
		return err
	}
	return ErrNoMajority
}

func (o *outcomes) moveIfDue(name string, f *fence) {
	c := o.core
	if f.isMoving || c.now < f.restUntil || len(f.questions) == 0 {
		return
	}
	f.isMoving = true
	c.ProposeWith(Proposal{Mutation: store.MoveFence(name, c.committed().Rev()), Done: func(e store.Event, err error) {
		questions := f.questions
		f.questions, f.isMoving, f.restUntil = nil, false, c.now+fenceRest
		for _, q := range questions {
			switch {
			case err != nil:
				q.done(backend.Outcome{}, noMajorityIf(err))
			case e.Err != nil && e.Err != store.ErrFenced: // a client of an earlier release has put a file in the way
				q.done(backend.Outcome{Now: c.committed().Rev()}, nil)
			default:
				o.ask(q)
			}
		}
	}})
}

// tick moves the fences that have rested.
func (o *outcomes) tick() {
	o.mark()
	if len(o.fences) == 0 {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(o.fences)) {
		f := o.fences[name]
		o.moveIfDue(name, f)
		if !f.isMoving && o.core.now >= f.restUntil {
			delete(o.fences, name)
		}
	}
}

// nextTick returns when a question must stop to wait for a rest.
func (o *outcomes) nextTick() time.Duration {
	next := time.Duration(math.MaxInt64)
	for _, f := range o.fences {
		if !f.isMoving && len(f.questions) > 0 {
			next = min(next, max(f.restUntil-o.core.now, 0))
		}
	}
	return next
}

// abandon answers all questions.
func (o *outcomes) abandon() {
	for _, name := range slices.Sorted(maps.Keys(o.fences)) {
		f := o.fences[name]
		for _, q := range f.questions {
			q.done(backend.Outcome{}, ErrNoMajority)
		}
		f.questions = nil
	}
}

// A receiptMark says that this node had applied a rev at a time. A copy that was sent later can only get a later rev.
type receiptMark struct {
	rev int64
	at  time.Duration // by Core.Clock
}

// Marks are markedRevs apart, and cover four times as many revs as there are receipts.
const (
	markedRevs = 4096
	maxMarks   = 256
)

// mark is called at the beginning of a turn, so that the clock is not behind the store.
func (o *outcomes) mark() {
	c := o.core
	for len(o.marks) > 0 && o.marks[0].rev < c.store.ReceiptsSince() {
		o.marks = o.marks[1:]
	}
	rev, n := c.store.Snapshot().Rev(), len(o.marks)
	isDue := n == 0 || rev >= o.marks[n-1].rev+markedRevs
	if isDue && n < maxMarks {
		o.marks = append(o.marks, receiptMark{rev, c.raw})
	}
}

// receiptsFor returns at least how long ago the store's receipts begin.
func (o *outcomes) receiptsFor() time.Duration {
	for _, m := range o.marks {
		if m.rev >= o.core.store.ReceiptsSince() {
			return o.core.raw - m.at
		}
	}
	return 0
}

// MissesQuorum reports whether this voter has had no answer from a quorum for one timeout of consensus.
func (c *Core) MissesQuorum() bool {
	return c.Writable() && c.engine.MajorityRoundTrip(c.config.ID) == 0
}
