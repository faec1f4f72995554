package consensus

import "iter"

// instance is the state of one instance of the window.
type instance struct {
	number    uint64
	voters    *voterSet
	acceptor  acceptor
	learner   learner
	suggested *suggestion // our own batch, if we own the instance and suggested one at ballot 0
	bytes     int         // of the batches that were admitted
}

func (inst *instance) owner() string { return inst.voters.owner(inst.number) }

// validBatch reports whether a correct voter can have proposed batch at this instance. Only the owner proposes
// batches of its own. All others propose the no-op or a batch that the owner suggested.
func (inst *instance) validBatch(batch *Batch, self string) bool {
	if !batch.WellFormed() {
		return false
	}
	if batch.Noop() {
		return true
	}
	owner := inst.owner()
	if batch.Proposer != owner {
		return false
	}
	return owner != self || inst.suggested != nil && inst.suggested.batch.Same(batch)
}

// window holds the instances after applied, size of them. We know the voters of these instances only, so we
// propose, promise and accept nowhere else.
type window struct {
	size      uint64
	applied   uint64
	instances []instance // instance i is instances[i%size]
	bytes     int        // of all instances
}

func newWindow(size uint64) window { return window{size: size, instances: make([]instance, size)} }

// end returns the first instance above the window.
func (w *window) end() uint64 { return w.applied + w.size + 1 }

// at returns instance i, or nil if it is outside the window.
func (w *window) at(i uint64) *instance {
	if i <= w.applied || i >= w.end() {
		return nil
	}
	inst := &w.instances[i%w.size]
	must(inst.number == i, "the window has another instance in this place")
	return inst
}

// advance moves the window up by one instance, which has these voters.
func (w *window) advance(voters *voterSet) {
	w.applied++
	w.reset(w.applied+w.size, voters)
}

func (w *window) reset(i uint64, voters *voterSet) {
	w.bytes -= w.instances[i%w.size].bytes
	w.instances[i%w.size] = instance{number: i, voters: voters}
}

// admit reports whether the window has room for a batch at inst, and counts it. An engine that has missed one decision
// can apply nothing while the others continue, and a window of large batches has gigabytes. To ignore a batch is as safe
// as to lose its message. The first undecided instance always has room, so the log keeps moving.
func (e *Engine) admit(inst *instance, batch *Batch) bool {
	size := batch.bytes()
	if size == 0 || inst.learner.decided {
		return true
	}
	isFull := e.cfg.WindowBytes > 0 && e.window.bytes+size > e.cfg.WindowBytes
	if isFull && inst.number > e.decidedUpTo+1 {
		e.require(inst.number)
		return false
	}
	inst.bytes += size
	e.window.bytes += size
	return true
}

// clip returns the part of r that is in the window.
func (w *window) clip(r Range) Range {
	return Range{max(r.Lo, w.applied+1), min(r.Hi, w.end())}
}

// owned yields owner's instances in r that are in the window.
func (w *window) owned(r Range, owner string) iter.Seq[*instance] {
	r = w.clip(r)
	return func(yield func(*instance) bool) {
		for i := r.Lo; i < r.Hi; {
			inst := w.at(i)
			if inst.owner() != owner {
				i++
				continue
			}
			if !yield(inst) {
				return
			}
			i = w.nextOfOwner(inst)
		}
	}
}

// nextOfOwner returns the next instance that may have the same owner as inst. That is one rotation further on,
// unless the voters change before it.
func (w *window) nextOfOwner(inst *instance) uint64 {
	n := uint64(len(inst.voters.ids))
	if next := w.at(inst.number + n); next == nil || next.voters != inst.voters {
		return inst.number + 1
	}
	return inst.number + n
}
