package consensus

import "iter"

// instance is the state of one instance of the window.
type instance struct {
	number    uint64
	voters    *voterSet
	acceptor  acceptor
	learner   learner
	suggested *suggestion // our own batch, if we own the instance and suggested one at ballot 0
	waiting   *Message    // names a batch that we lack; or nil
	bytes     int         // of the owner's batch, once it was admitted or suggested here
}

func (inst *instance) owner() string { return inst.voters.owner(inst.number) }

// latestBatch returns the decision, or else our vote, or else the no-op.
func (inst *instance) latestBatch() Batch {
	if inst.learner.decided {
		return inst.learner.batch
	}
	return inst.acceptor.adopted()
}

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
	instances []instance     // instance i is instances[i%size]
	bytes     int            // of all instances
	bytesOf   map[string]int // the same by owner; without those that have none
}

func newWindow(size uint64) window {
	return window{size: size, instances: make([]instance, size), bytesOf: map[string]int{}}
}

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
	inst := &w.instances[i%w.size]
	w.setBytes(inst, 0)
	*inst = instance{number: i, voters: voters}
}

// setBytes notes the size of the batch that inst holds.
func (w *window) setBytes(inst *instance, size int) {
	if size == inst.bytes {
		return
	}
	owner := inst.owner()
	w.bytes += size - inst.bytes
	w.bytesOf[owner] += size - inst.bytes
	if w.bytesOf[owner] == 0 {
		delete(w.bytesOf, owner)
	}
	inst.bytes = size
}

// admit reports whether the window has room for a batch at inst, and counts it. An engine that has missed one decision
// can apply nothing while the others continue, and a window of large batches has gigabytes. To ignore a batch is as safe
// as to lose its message. The first undecided instance always has room, so the log keeps moving. So have two batches of each
// owner: hasShareFor always allows one, and we may still hold the one that the owner has just applied.
func (e *Engine) admit(inst *instance, batch *Batch) bool {
	w, size := &e.window, batch.bytes()
	if size <= inst.bytes || inst.learner.decided {
		return true
	}
	ofOthers := w.bytes - w.bytesOf[e.id]
	isFull := e.cfg.WindowBytes > 0 && ofOthers+size > e.cfg.WindowBytes
	if isFull && inst.number > e.decidedUpTo+1 && w.bytesOf[inst.owner()] > size {
		e.require(inst.number)
		return false
	}
	w.setBytes(inst, size)
	return true
}

// hasShareFor reports whether we may suggest a batch of a size. The voters divide WindowBytes among themselves, because a
// batch that a quorum ignores must wait for a timeout, and so must all after it. We use half of our part: a voter that is a moment
// behind still holds the batches that we have just applied.
func (e *Engine) hasShareFor(size int) bool {
	own := e.window.bytesOf[e.id]
	// Small batches that pass a large one must not keep it out for ever.
	hasOnlySmall := size >= largeMessage && own < largeMessage
	return own == 0 || hasOnlySmall || e.fitsShare(own+size)
}

// fitsShare reports whether one voter may have so many bytes undecided.
func (e *Engine) fitsShare(bytes int) bool {
	others := len(e.Voters()) - 1
	return e.cfg.WindowBytes == 0 || 2*bytes*others <= e.cfg.WindowBytes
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
