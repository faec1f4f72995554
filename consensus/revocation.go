package consensus

import (
	"cmp"
	"math/bits"
	"slices"
)

// revocation is our attempt to decide the instances of a silent owner. It runs both phases of Paxos at one ballot
// for many instances at once. Each instance proceeds by itself.
type revocation struct {
	voters    *voterSet
	ballot    uint64
	instances []revokedInstance // in order of number
	resend    backoff
}

// revokedInstance is the state of a revocation in one instance.
type revokedInstance struct {
	instance  *instance
	number    uint64 // instance may have been reused for a later one
	promised  uint16 // bit k: voter k promised
	accepting bool   // a majority has promised and value is proposed, so value is final
	hasVote   bool   // a Promise had a vote; ballot and value are those of the highest one
	ballot    uint64
	value     Batch // the no-op unless hasVote
}

func (ri *revokedInstance) isDecided() bool {
	return ri.instance.number != ri.number || ri.instance.learner.decided
}

// find returns instance i of the revocation, or nil.
func (r *revocation) find(i uint64) *revokedInstance {
	k, ok := slices.BinarySearchFunc(r.instances, i, func(r revokedInstance, i uint64) int { return cmp.Compare(r.number, i) })
	if !ok {
		return nil
	}
	return &r.instances[k]
}

// revoke prepares the undecided instances of w's owner from inst on.
func (e *Engine) revoke(w *ownerWatch, inst *instance) {
	span := Range{inst.number, e.revocationEnd(w, inst)}
	if w.owner == e.id {
		e.broadcastSkip(e.skipTo(span.Hi))
	}
	r := e.newRevocation(w, span, inst.voters)
	if len(r.instances) == 0 || r.ballot > maxBallot {
		return
	}
	e.counters.Fills++
	w.revocation, w.ballotFloor = r, r.ballot // a late answer to this revocation must not count for the next one
	r.resend.start(e.now, e.timeout())
	if w.peer != nil {
		w.peer.suggestedAt = 0 // presumed dead until another voter tells of a new suggestion
	}
	for k := range r.instances {
		e.promiseOurselves(r, &r.instances[k])
	}
	e.broadcast(r.voters, Message{Kind: Prepare, Owner: w.owner, Range: r.span(), Ballot: r.ballot})
	e.sendAccepts(w)
}

// revocationEnd returns the end of the range that a revocation starting at inst covers. The range goes far beyond
// the instances that we wait for, so that one timeout serves many of them. If the owner is known to suggest
// batches, it covers no others.
func (e *Engine) revocationEnd(w *ownerWatch, inst *instance) uint64 {
	end := max(e.requiredUpTo, inst.number) + 1
	if w.peer == nil || !e.isSuggesting(w.peer) {
		end = max(end, e.revokeUpTo(w.peer)+1)
	}
	return min(end, e.window.end())
}

// newRevocation returns a revocation of the undecided instances of w's owner in span. Its ballot is our lowest one
// above all that we know of. It ends where the voters change, because the quorum of each instance is a majority of
// its own voters.
func (e *Engine) newRevocation(w *ownerWatch, span Range, within *voterSet) *revocation {
	r := &revocation{voters: within}
	floor := w.ballotFloor
	for inst := range e.window.owned(span, w.owner) {
		if inst.voters != r.voters {
			break
		}
		if !inst.learner.decided {
			r.instances = append(r.instances, revokedInstance{instance: inst, number: inst.number})
			floor = max(floor, inst.acceptor.promised)
		}
	}
	r.ballot = r.voters.ballotAbove(e.id, floor)
	return r
}

// span returns the range from the first to the last instance.
func (r *revocation) span() Range {
	return Range{r.instances[0].number, r.instances[len(r.instances)-1].number + 1}
}

// promiseOurselves gives our own promise, before any Prepare is sent. Our next ballot will be higher than what we
// promised, so this one is never used twice.
func (e *Engine) promiseOurselves(r *revocation, ri *revokedInstance) {
	a := &ri.instance.acceptor
	must(r.ballot > a.promised, "a ballot is used twice")
	a.promise(r.ballot)
	if a.hasAccepted {
		ri.noteVote(a.ballot, a.batch)
	}
	ri.promised |= 1 << r.voters.self
}

// noteVote keeps the vote with the highest ballot. Its value is the only one that may have been chosen below our
// ballot. Once we have proposed a value, it cannot change: a ballot has one value.
func (ri *revokedInstance) noteVote(ballot uint64, value Batch) {
	if !ri.accepting && (!ri.hasVote || ballot > ri.ballot) {
		ri.hasVote, ri.ballot, ri.value = true, ballot, value
	}
}

// isRevoking reports whether a revocation in progress concerns r. w may be nil.
func (w *ownerWatch) isRevoking(r Range) bool {
	return w != nil && w.revocation != nil && w.revocation.concerns(r)
}

// onPromise counts a promise for exactly the instances that it names.
func (e *Engine) onPromise(m *Message) {
	w := e.ownerWatchOf(m.Owner)
	if !w.isRevoking(m.Range) || w.revocation.ballot != m.Ballot {
		return // an answer to an earlier revocation, whose ballot may have been the same for other instances
	}
	r := w.revocation
	voter := r.voters.index(m.From)
	if voter < 0 {
		return // a voter of instances that we have applied since; we no longer know their voters
	}
	for _, v := range m.Votes {
		if ri := r.find(v.Instance); ri != nil {
			ri.noteVote(v.Ballot, v.Batch)
		}
	}
	for k := range r.instances {
		if ri := &r.instances[k]; m.Range.contains(ri.number) {
			ri.promised |= 1 << voter
		}
	}
	e.sendAccepts(w)
}

// sendAccepts starts the second phase in every instance that a majority has promised us. It proposes the value that
// may have been chosen, or else the no-op. A revocation never proposes a batch of its own.
func (e *Engine) sendAccepts(w *ownerWatch) {
	r := w.revocation
	accepts := coalescer{engine: e}
	for k := range r.instances {
		ri := &r.instances[k]
		if ri.accepting || ri.isDecided() || bits.OnesCount16(ri.promised) < r.voters.quorum() {
			continue
		}
		if !ri.instance.acceptor.accept(r.ballot, ri.value) {
			e.backOff(w, ri.instance.acceptor.promised)
			break
		}
		ri.accepting = true
		e.learnVote(ri.instance, e.id, r.ballot)
		accepts.add(ri.instance, Message{Kind: Accept, Ballot: r.ballot, Batch: ri.value})
		e.checkQuorum(ri.instance)
	}
	accepts.flush()
}

// continueRevocation ends a revocation whose instances are all decided. Otherwise it repeats the messages that were
// not answered.
func (e *Engine) continueRevocation(w *ownerWatch) {
	r := w.revocation
	if r.isComplete() {
		w.revocation, w.pause = nil, 0
		return
	}
	if !r.resend.due(e.now) {
		return
	}
	e.counters.Resends++
	for k, v := range r.voters.ids {
		if v != e.id {
			e.resendRevocation(r, k)
		}
	}
}

func (r *revocation) isComplete() bool {
	for k := range r.instances {
		if !r.instances[k].isDecided() {
			return false
		}
	}
	return true
}

func (e *Engine) resendRevocation(r *revocation, voter int) {
	resent := coalescer{engine: e, to: r.voters.ids[voter]}
	for k := range r.instances {
		switch ri := &r.instances[k]; {
		case ri.isDecided():
		case ri.accepting && !ri.instance.learner.hasAccepted(voter, r.ballot):
			resent.add(ri.instance, Message{Kind: Accept, Ballot: r.ballot, Batch: ri.value})
		case !ri.accepting && ri.promised&(1<<voter) == 0:
			resent.add(ri.instance, Message{Kind: Prepare, Ballot: r.ballot})
		}
	}
	resent.flush()
}

// onReject handles the news that the sender has promised a higher ballot. If we own the instances, another voter
// has prepared them: we skip the unused ones and suggest beyond them. If we are revoking them, another
// voter is, too, and we back off.
func (e *Engine) onReject(m *Message) {
	e.skipPrepared(m)
	if w := e.ownerWatchOf(m.Owner); w.isRevoking(m.Range) && m.Ballot > w.revocation.ballot {
		e.backOff(w, m.Ballot)
	}
}

func (r *revocation) concerns(span Range) bool {
	for k := range r.instances {
		if span.contains(r.instances[k].number) {
			return true
		}
	}
	return false
}
