package consensus

import (
	"slices"
	"time"
)

// proposer holds our own proposals until they are decided. A proposal is pending, then part of a suggestion in
// flight. If the instance is decided otherwise, the suggestion waits in toRepropose.
type proposer struct {
	next        uint64 // our own instances below are used or skipped, all others are free
	count       uint64 // of our batches: see nextSeq
	timeOfDay   uint64 // see SetTimeOfDay
	pending     []proposal
	toRepropose []*suggestion // proposed before pending, oldest first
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
	instance uint64
	batch    Batch
	tags     []uint64 // of batch.Mutations
	barriers []uint64
	resend   backoff
	lead     uint64 // how far above highestSuggested it is proposed again; 0 until it has lost an instance
}

func (s *suggestion) lastTag() uint64 { return slices.Max(slices.Concat(s.tags, s.barriers)) }

func newProposer() proposer { return proposer{next: 1} }

// Propose proposes a mutation. The tag is returned in exactly one Decision or Failure, or in neither while no
// majority can be reached. The caller chooses the tag and must not modify the mutation afterwards. If Propose
// returns an error, ErrReadOnly or ErrBusy, nothing was proposed.
func (e *Engine) Propose(tag uint64, mutation []byte) error {
	return e.enqueue(proposal{tag: tag, mutation: mutation})
}

// Barrier asks to be told when everything decided before this call is applied here. The tag is returned like that
// of a proposal, in the Barriers of a Decision. A barrier needs a majority like a mutation. So when it holds, this
// node's state is at least as new as any state that any client had seen before the call.
func (e *Engine) Barrier(tag uint64) error {
	return e.enqueue(proposal{tag: tag, barrier: true})
}

func (e *Engine) enqueue(p proposal) error {
	if !e.Writable() {
		return ErrReadOnly
	}
	if len(e.proposer.pending) >= MaxWaiting {
		return ErrBusy
	}
	e.proposer.pending, e.proposer.lastTag = append(e.proposer.pending, p), p.tag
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
	suggested := false
	for len(p.inFlight) < e.maxInFlight() && len(p.toRepropose)+len(p.pending) > 0 {
		if !e.hasShareFor(p.nextSize(e.cfg.BatchBytes)) {
			break
		}
		if len(p.toRepropose) > 0 && !e.batchesHaveArrived() {
			break
		}
		inst := e.nextOwnInstance()
		if inst == nil {
			e.require(e.window.end() - 1) // the window must move up first
			break
		}
		e.suggest(inst, p.nextBatch(e.cfg.BatchBytes))
		suggested = true
	}
	if suggested {
		e.renewSkipAhead()
	}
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
func (e *Engine) nextOwnInstance() *instance {
	next := e.proposer.next
	for _, p := range e.peers {
		if p.applied > e.decidedUpTo+MaxLogBatches {
			next = max(next, p.applied+1)
		}
	}
	if lost := e.proposer.toRepropose; len(lost) > 0 {
		next = max(next, min(e.highestSuggested+lost[0].lead, e.window.end()-e.window.size/4))
	}
	for inst := range e.window.owned(Range{next, e.window.end()}, e.id) {
		if !inst.learner.decided && inst.acceptor.promised == 0 {
			return inst
		}
	}
	return nil
}

// nextBatch returns the oldest suggestion that has to be proposed again, or else a new batch of pending proposals.
func (p *proposer) nextBatch(maxBytes int) *suggestion {
	if len(p.toRepropose) > 0 {
		s := p.toRepropose[0]
		p.toRepropose = p.toRepropose[1:]
		return s
	}
	taken, mutations := p.fitting(maxBytes)
	s := &suggestion{tags: make([]uint64, 0, mutations), batch: Batch{Seq: p.nextSeq(), Mutations: make([][]byte, 0, mutations)}}
	for _, w := range p.pending[:taken] {
		if w.barrier {
			s.barriers = append(s.barriers, w.tag)
			continue
		}
		s.tags = append(s.tags, w.tag)
		s.batch.Mutations = append(s.batch.Mutations, w.mutation)
	}
	rest := copy(p.pending, p.pending[taken:])
	clear(p.pending[rest:])
	p.pending = p.pending[:rest]
	return s
}

// nextSize returns how many bytes of mutations nextBatch would take.
func (p *proposer) nextSize(maxBytes int) (size int) {
	if len(p.toRepropose) > 0 {
		return p.toRepropose[0].batch.bytes()
	}
	taken, _ := p.fitting(maxBytes)
	for _, w := range p.pending[:taken] {
		size += len(w.mutation)
	}
	return size
}

// fitting returns how many pending proposals fit into one batch, and how many of them are mutations.
func (p *proposer) fitting(maxBytes int) (taken, mutations int) {
	bytes := 0
	for taken < len(p.pending) && taken < MaxBatch {
		if w := p.pending[taken]; !w.barrier {
			if bytes += len(w.mutation); bytes > maxBytes && mutations > 0 {
				break
			}
			mutations++
		}
		taken++
	}
	return taken, mutations
}

// suggest proposes s at our own instance inst. We do so at most once for each instance: that is why ballot 0 needs
// no Prepare. The Suggest also skips our unused instances below inst.
func (e *Engine) suggest(inst *instance, s *suggestion) {
	p := &e.proposer
	skip := e.skipTo(inst.number)
	must(p.next <= inst.number && inst.suggested == nil && !inst.acceptor.hasAccepted, "an own instance is used twice")
	p.next = inst.number + 1
	p.busyUntil = e.now + e.timeout()
	s.instance, s.batch.Proposer = inst.number, e.id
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
	p.toRepropose = append(p.toRepropose, s)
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
	for _, s := range p.toRepropose {
		e.fail(s, ErrReadOnly)
	}
	for _, w := range p.pending {
		e.out.failures = append(e.out.failures, Failure{w.tag, ErrReadOnly})
	}
	clear(p.pending)
	p.toRepropose, p.pending = nil, p.pending[:0]
}

// Withdraw gives up the proposals and barriers with tags up to upTo, as far as it can. It returns the tags of the requests
// that can never take effect.
//
//	the request is                                 withdrawn   tag returned
//	in no batch yet                                yes         yes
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
	p.pending = slices.DeleteFunc(p.pending, func(w proposal) bool {
		if w.tag <= upTo {
			tags = append(tags, w.tag)
		}
		return w.tag <= upTo
	})
	p.toRepropose = slices.DeleteFunc(p.toRepropose, func(s *suggestion) bool {
		if s.lastTag() > upTo {
			return false // a batch is decided or withdrawn as a whole
		}
		tags = append(tags, s.barriers...)
		return true
	})
	return tags
}

func (e *Engine) fail(s *suggestion, err error) {
	for _, tags := range [][]uint64{s.tags, s.barriers} {
		for _, t := range tags {
			e.out.failures = append(e.out.failures, Failure{t, err})
		}
	}
}
