package consensus

import (
	"slices"
	"time"
)

// proposer holds our own proposals until they are decided. A proposal is urgent or pending, then part of a suggestion in
// flight. A large batch is offered before that. If the instance is decided otherwise, a small batch waits in
// toRepropose, and a large one is offered again.
//
// No proposal is suggested before an earlier one, except that urgent proposals and toRepropose pass offered and pending.
type proposer struct {
	next        uint64 // our own instances below are used or skipped, all others are free
	count       uint64 // of our batches: see nextSeq
	timeOfDay   uint64 // see SetTimeOfDay
	urgent      []proposal
	pending     []proposal
	offered     []*suggestion // large batches without an instance, proposed before pending, oldest first
	toRepropose []*suggestion // small batches, proposed before all others, oldest first
	inFlight    []*suggestion // undecided, in order of instances
	lastTag     uint64        // of the newest request
	withdrawn   uint64        // batches with no higher tag are not proposed again
	busyUntil   time.Duration // before that time we do not count as idle, because we have suggested lately
}

type proposal struct {
	tag      uint64
	barrier  bool
	mutation []byte
}

// suggestion is a batch of ours and the instance at which we suggested it.
type suggestion struct {
	instance uint64 // 0 if it was never suggested
	batch    Batch
	tags     []uint64 // of batch.Mutations
	barriers []uint64
	resend   backoff
	lead     uint64 // how far above highestSuggested it is proposed again; 0 until it has lost an instance

	keptBy     []string      // the voters that have acknowledged the offer of a large batch
	waitsUntil time.Duration // for the voters beyond a majority; 0 until a majority has the batch
}

func (s *suggestion) lastTag() uint64 { return slices.Max(slices.Concat(s.tags, s.barriers)) }

func newProposer() proposer { return proposer{next: 1} }

// Propose proposes a mutation. The tag is returned in exactly one Decision or Failure, or in neither while no
// majority can be reached. The caller chooses the tag and must not modify the mutation afterwards. If Propose
// returns an error, ErrReadOnly or ErrBusy, nothing was proposed.
func (e *Engine) Propose(tag uint64, mutation []byte) error {
	return e.enqueue(&e.proposer.pending, proposal{tag: tag, mutation: mutation})
}

// ProposeUrgent is Propose for a request that passes those of Propose and Barrier. So it never waits for the bytes of a large
// batch. A mutation of nil stands for a barrier. A mutation of 32 KiB or more is large itself, and passes nothing.
func (e *Engine) ProposeUrgent(tag uint64, mutation []byte) error {
	if len(mutation) >= largeMessage {
		return e.Propose(tag, mutation)
	}
	return e.enqueue(&e.proposer.urgent, proposal{tag: tag, barrier: mutation == nil, mutation: mutation})
}

// Barrier asks to be told when everything decided before this call is applied here. The tag is returned like that
// of a proposal, in the Barriers of a Decision. A barrier needs a majority like a mutation. So when it holds, this
// node's state is at least as new as any state that any client had seen before the call.
func (e *Engine) Barrier(tag uint64) error {
	return e.enqueue(&e.proposer.pending, proposal{tag: tag, barrier: true})
}

func (e *Engine) enqueue(queue *[]proposal, p proposal) error {
	if !e.Writable() {
		return ErrReadOnly
	}
	if len(e.proposer.urgent)+len(e.proposer.pending) >= MaxWaiting {
		return ErrBusy
	}
	*queue = append(*queue, p)
	e.proposer.lastTag = p.tag
	return nil
}

// Voters returns the current voters, sorted. The caller must not modify them.
func (e *Engine) Voters() []string { return e.current().ids }

// Writable reports whether this engine is one of the current voters.
func (e *Engine) Writable() bool { return e.current().self >= 0 }

// suggestPending suggests the pending proposals at our next own instances, as long as fewer than maxInFlight are
// undecided, and our share of the window has room.
func (e *Engine) suggestPending() {
	p := &e.proposer
	if !e.Writable() {
		e.failPending()
		return
	}
	limit, suggested := e.maxInFlight(), false
	for len(p.inFlight) < limit && len(p.toRepropose)+len(p.urgent) > 0 && e.suggestAhead() {
		suggested = true
	}
	if suggested && len(p.pending)+len(p.offered) > 0 {
		limit = max(limit, len(p.inFlight)+1) // urgent proposals can follow each other without end
	}
	e.offerPending()
	for len(p.inFlight) < limit && len(p.toRepropose)+len(p.urgent) == 0 && e.suggestNext() {
		suggested = true
		e.offerPending()
	}
	if suggested {
		e.renewSkipAhead()
	}
}

// suggestAhead suggests a small batch that has lost its instance, or else urgent proposals. It reports whether that was possible.
func (e *Engine) suggestAhead() bool {
	p := &e.proposer
	if len(p.toRepropose) > 0 {
		return e.suggestFirstOf(&p.toRepropose)
	}
	maxBytes := min(e.cfg.BatchBytes, largeMessage-1)
	urgent, size := fitting(p.urgent, maxBytes)
	// Pending proposals share the batch if it stays small, and if they pass nothing.
	pending, more := fitting(p.pending, maxBytes)
	passes := urgent < len(p.urgent) || p.hasLargeUndecided()
	if passes || size+more > maxBytes || urgent+pending > MaxBatch {
		pending, more = 0, 0
	}
	return e.suggestNew(urgent, pending, size+more)
}

// suggestNext suggests the first offered batch, or else pending proposals. It reports whether there was one, and that was possible.
func (e *Engine) suggestNext() bool {
	p := &e.proposer
	if len(p.offered) > 0 {
		return e.maySuggest(p.offered[0]) && e.suggestFirstOf(&p.offered)
	}
	pending, size := fitting(p.pending, e.cfg.BatchBytes) // a small batch, or it would have been offered
	return pending > 0 && !p.hasLargeUndecided() && e.suggestNew(0, pending, size)
}

// hasLargeUndecided reports whether a small batch could pass a large one, which loses its instance if its bytes are late.
func (p *proposer) hasLargeUndecided() bool {
	return len(p.offered) > 0 || slices.ContainsFunc(p.inFlight, func(s *suggestion) bool { return s.batch.isLarge() })
}

// suggestFirstOf suggests the first batch of a queue and removes it, if the window has room.
func (e *Engine) suggestFirstOf(queue *[]*suggestion) bool {
	s := (*queue)[0]
	inst := e.instanceFor(s.batch.bytes(), s.lead)
	if inst != nil {
		*queue = slices.Delete(*queue, 0, 1)
		e.suggest(inst, s)
	}
	return inst != nil
}

// suggestNew suggests a batch of the first urgent and pending proposals, if the window has room for their size.
func (e *Engine) suggestNew(urgent, pending, size int) bool {
	inst := e.instanceFor(size, 0)
	if inst != nil {
		e.suggest(inst, e.newSuggestion(urgent, pending))
	}
	return inst != nil
}

// instanceFor returns the instance for our next batch, or nil if the window has no room for it.
func (e *Engine) instanceFor(size int, lead uint64) *instance {
	if !e.hasShareFor(size) {
		return nil
	}
	inst := e.nextOwnInstance(lead)
	if inst == nil {
		e.require(e.window.end() - 1) // the window must move up first
	}
	return inst
}

// maxInFlight returns how many batches of ours may be undecided at once. A slow voter may have one, because each of
// its batches uses up as many instances as it skips ahead, and observers must keep up with the log. All proposals
// that arrive meanwhile share its next batch.
func (e *Engine) maxInFlight() int {
	if e.slow {
		return 1
	}
	return e.cfg.MaxInFlight
}

// nextOwnInstance returns our first instance in the window that is unused and that we have not promised to another
// voter. If we are far behind, it is above all that another voter has applied. A batch below would lose its instance,
// and be answered with a part of the log from there on, and not from where we have to continue.
func (e *Engine) nextOwnInstance(lead uint64) *instance {
	next := e.proposer.next
	for _, p := range e.peers {
		if p.applied > e.decidedUpTo+MaxLogBatches {
			next = max(next, p.applied+1)
		}
	}
	if lead > 0 {
		next = max(next, min(e.highestSuggested+lead, e.window.end()-e.window.size/4))
	}
	for inst := range e.window.owned(Range{next, e.window.end()}, e.id) {
		if !inst.learner.decided && inst.acceptor.promised == 0 {
			return inst
		}
	}
	return nil
}

// newSuggestion makes a batch of so many of the first urgent and pending proposals.
func (e *Engine) newSuggestion(urgent, pending int) *suggestion {
	p := &e.proposer
	s := &suggestion{tags: make([]uint64, 0, urgent+pending)}
	s.batch = Batch{Proposer: e.id, Seq: p.nextSeq(), Mutations: make([][]byte, 0, urgent+pending)}
	p.urgent = s.take(p.urgent, urgent)
	p.pending = s.take(p.pending, pending)
	return s
}

// take adds the first n proposals of a queue to s, and returns the queue without them.
func (s *suggestion) take(queue []proposal, n int) []proposal {
	for _, w := range queue[:n] {
		if w.barrier {
			s.barriers = append(s.barriers, w.tag)
			continue
		}
		s.tags = append(s.tags, w.tag)
		s.batch.Mutations = append(s.batch.Mutations, w.mutation)
	}
	return slices.Delete(queue, 0, n)
}

// fitting returns how many proposals of a queue fit into one batch, and the size of their mutations. The first mutation always fits.
func fitting(queue []proposal, maxBytes int) (taken, size int) {
	hasMutation := false
	for ; taken < len(queue) && taken < MaxBatch; taken++ {
		w := &queue[taken]
		if w.barrier {
			continue
		}
		if hasMutation && size+len(w.mutation) > maxBytes {
			break
		}
		hasMutation = true
		size += len(w.mutation)
	}
	return taken, size
}

// suggest proposes s at our own instance inst. We do so at most once for each instance: that is why ballot 0 needs
// no Prepare. The Suggest also skips our unused instances below inst.
func (e *Engine) suggest(inst *instance, s *suggestion) {
	p := &e.proposer
	skip := e.skipTo(inst.number)
	must(p.next <= inst.number && inst.suggested == nil && !inst.acceptor.hasAccepted, "an own instance is used twice")
	p.next = inst.number + 1
	p.busyUntil = e.now + e.timeout()
	s.instance = inst.number
	if s.batch.isLarge() {
		e.noteMissed(s)
	}
	s.resend.start(e.now, e.timeout())
	p.inFlight = append(p.inFlight, s)
	inst.suggested = s
	e.window.setBytes(inst, s.batch.bytes())
	accepted := inst.acceptor.accept(0, s.batch)
	must(accepted, "suggested at an instance that is promised to another voter")
	e.learnVote(inst, e.id, 0)
	e.noteSuggested(inst.number)
	e.broadcast(inst.voters, Message{Kind: Suggest, Owner: e.id, Range: one(inst.number), Batch: s.batch, Skip: skip})
	e.sendSkipToOthers(inst.voters, skip)
	e.checkQuorum(inst)
}

// suggestionDecided is called when an instance is decided at which we suggested a batch. If another batch was
// decided, ours is proposed again. A batch that was only rejected must not be: another voter may still choose it,
// and then it would be applied twice.
func (e *Engine) suggestionDecided(inst *instance) {
	p := &e.proposer
	p.inFlight = slices.DeleteFunc(p.inFlight, func(s *suggestion) bool { return s == inst.suggested })
	s := inst.suggested
	if s.batch.Same(&inst.learner.batch) {
		return
	}
	e.counters.Lost++
	if p.withdrawn > 0 && s.lastTag() <= p.withdrawn {
		e.fail(s, ErrUnknown)
		return
	}
	// The others do not wait long for a slow voter. So each attempt is twice as far ahead, until one arrives before
	// they need its instance.
	s.lead = min(max(2*s.lead, e.skipAheadFor(e.timeout())), e.window.size)
	if !s.batch.isLarge() {
		p.toRepropose = append(p.toRepropose, s)
		return
	}
	// Its bytes may have been late. It waits for them again, ahead of the batches that were never suggested.
	s.waitsUntil = 0
	lost := 0
	for lost < len(p.offered) && p.offered[lost].instance > 0 {
		lost++
	}
	p.offered = slices.Insert(p.offered, lost, s)
}

// resendSuggestions repeats undecided suggestions to the voters that have not answered. A voter that missed one
// does not know that there is anything to pull.
func (e *Engine) resendSuggestions() {
	for _, s := range e.proposer.inFlight {
		if !s.resend.due(e.now) {
			continue
		}
		inst := e.window.at(s.instance)
		for k, v := range inst.voters.ids {
			if v != e.id && inst.learner.accepted[k] == 0 {
				e.counters.Resends++
				e.sendSuggestion(v, s)
			}
		}
	}
}

func (e *Engine) sendSuggestion(to string, s *suggestion) {
	e.send(Message{Kind: Suggest, To: to, Owner: e.id, Range: one(s.instance), Batch: s.batch})
}

// failPending ends the proposals that we cannot suggest because we are no longer a voter. Those in flight may still
// be decided.
func (e *Engine) failPending() {
	p := &e.proposer
	for _, s := range slices.Concat(p.toRepropose, p.offered) {
		e.fail(s, ErrReadOnly)
	}
	for _, w := range slices.Concat(p.urgent, p.pending) {
		e.out.failures = append(e.out.failures, Failure{w.tag, ErrReadOnly})
	}
	p.toRepropose = nil
	p.offered = nil
	p.urgent = nil
	p.pending = nil
}

// Withdraw gives up the proposals and barriers with tags up to upTo, as far as it can. It returns the tags of the requests
// that can never take effect.
//
//	the request is                                 withdrawn   tag returned
//	never suggested                                yes         yes
//	a barrier in a batch that lost its instance    yes         yes
//	a mutation in a batch that lost its instance   yes         no
//	in a batch that is still open                  no          no
//
// An open batch that loses its instance later is not proposed again, and its requests fail with ErrUnknown.
//
// The engine reports a withdrawn request in no Decision and no Failure. But a mutation in a lost batch can still take
// effect: a voter that accepted the batch and missed the decision of its instance decides the batch in an escape.
func (e *Engine) Withdraw(upTo uint64) (tags []uint64) {
	p := &e.proposer
	p.withdrawn = max(p.withdrawn, min(upTo, p.lastTag))
	withdrawProposal := func(w proposal) bool {
		if w.tag <= upTo {
			tags = append(tags, w.tag)
		}
		return w.tag <= upTo
	}
	withdrawBatch := func(s *suggestion) bool {
		if s.lastTag() > upTo {
			return false // a batch is decided or withdrawn as a whole
		}
		if s.instance == 0 { // an offer is no vote
			tags = append(tags, s.tags...)
		}
		tags = append(tags, s.barriers...)
		return true
	}
	p.urgent = slices.DeleteFunc(p.urgent, withdrawProposal)
	p.pending = slices.DeleteFunc(p.pending, withdrawProposal)
	p.toRepropose = slices.DeleteFunc(p.toRepropose, withdrawBatch)
	p.offered = slices.DeleteFunc(p.offered, withdrawBatch)
	return tags
}

func (e *Engine) fail(s *suggestion, err error) {
	for _, tags := range [][]uint64{s.tags, s.barriers} {
		for _, t := range tags {
			e.out.failures = append(e.out.failures, Failure{t, err})
		}
	}
}
