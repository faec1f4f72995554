package consensus

import "time"

// ownerWatch tracks the first undecided instance of one owner, and our attempts to revoke its instances.
type ownerWatch struct {
	owner       string
	peer        *peer         // the owner; nil if we are the owner
	first       uint64        // all of the owner's instances below are decided
	since       time.Duration // when we started to wait for first
	retryAt     time.Duration // no revocation before
	pause       time.Duration // after the next rejected revocation; 0 if none was rejected yet
	ballotFloor uint64        // our next ballot must be higher
	revocation  *revocation
}

// ownerWatchOf returns the ownerWatch of a voter of the window, or nil.
func (e *Engine) ownerWatchOf(owner string) *ownerWatch {
	for _, w := range e.owners {
		if w.owner == owner {
			return w
		}
	}
	return nil
}

// checkOwners continues the revocations in progress and starts new ones that are due.
func (e *Engine) checkOwners() {
	for _, w := range e.owners {
		if w.revocation != nil {
			e.continueRevocation(w)
		}
		mayStart := w.revocation == nil && e.now >= w.retryAt
		if inst := e.firstUndecided(w); inst != nil && mayStart && e.revocationDue(w, inst) && e.hearsMajority(inst.voters) {
			e.revoke(w, inst)
		}
	}
}

// hearsMajority reports whether a majority of the voters answers us. Without one, our revocation cannot succeed. Its
// Prepare would only take instances away from owners that the other voters hear, and delay their revocations.
func (e *Engine) hearsMajority(voters *voterSet) bool {
	return e.isMajority(voters, e.countsForMajority)
}

// firstUndecided returns the first undecided instance of w's owner, or nil if the window has none. It restarts the
// wait if that is a new one, or if we do not need it yet.
func (e *Engine) firstUndecided(w *ownerWatch) *instance {
	for inst := range e.window.owned(Range{max(w.first, e.decidedUpTo+1), e.window.end()}, w.owner) {
		if inst.learner.decided {
			continue
		}
		if inst.number != w.first || inst.number > e.requiredUpTo {
			w.first, w.since = inst.number, e.now
		}
		return inst
	}
	return nil
}

// revocationDue decides whether to revoke instances of w's owner, of which inst is the first undecided. Revoking is
// always safe, but it may get in the way of the owner or of another voter that revokes. There are four reasons to
// do it:
//   - We wait for inst, and nothing at all comes from its owner. It may be back in a moment, but the others need not wait for that.
//   - We wait for inst and its owner is silent.
//   - We have waited so long that it does not matter whether the owner is silent. Another voter may have prepared
//     the instances and died. Then neither the owner nor we, if they are ours, can decide them at ballot 0.
//   - The owner is silent, and others suggest at instances close to inst. One voter revokes the owner's instances
//     then, before anyone has to wait for them.
//
// An owner that is slow counts as silent here: see isLate.
func (e *Engine) revocationDue(w *ownerWatch, inst *instance) bool {
	if inst.voters.self < 0 {
		return false
	}
	timeout := e.timeout()
	silent := w.peer != nil && e.isLate(w.peer)
	waited := time.Duration(0)
	if inst.number <= e.requiredUpTo {
		waited = e.now - w.since
		if silent && w.peer.linkClosed() {
			waited += timeout // the closed link proves what the timeout would
		}
	}
	quiet, stall := time.Duration(0), timeout // how long nothing has come while we wait, and how long is too long
	if w.peer != nil {
		quiet, stall = min(waited, e.now-w.peer.heardAt), e.stallTime()
	}
	near := silent && e.highestSuggested > 0 && inst.number <= e.highestSuggested+e.revokeAhead(w.peer) && !e.isSuggesting(w.peer)
	if waited < timeout && quiet < stall && !near {
		return false // whatever our place in the order is
	}
	order := time.Duration(e.revocationOrder(inst))
	ifAlive := revokeEvenIfAlive * timeout
	delay := order * timeout / 2
	stalled := quiet >= (order+1)*stall
	overdue := silent && waited >= timeout+delay || waited >= ifAlive+delay
	early := near && order == 0
	return stalled || overdue || early
}

// untilRevocation returns how long it is until the first owner that we wait for may be revoked, at most FillDelay.
// NextTick must not be later, or all proposals would wait until our next heartbeat.
func (e *Engine) untilRevocation() time.Duration {
	until := e.cfg.FillDelay
	for _, w := range e.owners {
		blocks := w.first > e.decidedUpTo && w.first <= e.requiredUpTo
		if w.peer == nil || w.revocation != nil || !blocks {
			continue
		}
		for _, wait := range []time.Duration{e.stallTime(), e.timeout()} {
			if due := max(w.since+wait, w.retryAt); due > e.now {
				until = min(until, due-e.now)
			}
		}
	}
	return until
}

// revokeUpTo returns the highest instance of a silent owner to revoke before anyone waits for it. It is beyond what
// any voter skips ahead, because an idle voter that starts to write raises highestSuggested by that much at once.
// It is not the end of our window: the windows of voters that have applied less end earlier, and they do not
// promise instances above.
//
// An owner that is only late loses fewer instances. Its next batch moves the log beyond them, and a voter that lags
// can vote only while the log is within its window.
func (e *Engine) revokeUpTo(p *peer) uint64 {
	quarter := max(1, e.window.size/4)
	ahead := e.maxSkipAhead() + quarter
	if !e.isAbsent(p) {
		ahead = min(ahead, 4*e.idleSkipAhead())
	}
	return min(e.highestSuggested+ahead, e.window.applied+3*quarter)
}

// isAbsent reports whether p has been silent for longer than a full link explains. p is nil for ourselves.
func (e *Engine) isAbsent(p *peer) bool {
	if p == nil || e.isArriving(p.id) {
		return false
	}
	return p.linkClosed() || e.now-p.lastAck >= max(2*e.timeoutFor(p), absence*e.cfg.FillDelay)
}

// revokeAhead returns how close highestSuggested may come to an instance of p, which is silent, before we revoke
// it. If we heard from p a moment ago, it may only be late, and it has skipped ahead itself.
func (e *Engine) revokeAhead(p *peer) uint64 {
	if e.isAbsent(p) {
		return e.maxSkipAhead()
	}
	return e.idleSkipAhead() / 2
}

// isSuggesting reports whether other voters have told us lately that p suggests batches, although we do not hear
// from it. Revoking its instances before we need them would only take them away from its batches.
func (e *Engine) isSuggesting(p *peer) bool {
	return p.suggestedAt > 0 && e.now-p.suggestedAt < revokeEvenIfAlive*e.timeoutFor(p)
}

// revocationOrder returns how many voters revoke the instances of inst's owner before we do. These are the voters
// between the owner and us in the rotation that are not silent.
func (e *Engine) revocationOrder(inst *instance) int {
	voters := inst.voters.ids
	n := len(voters)
	order := 0
	for k := range n - 1 {
		v := voters[(int(inst.number%uint64(n))+1+k)%n]
		if v == e.id {
			break
		}
		if p := e.peer(v); p != nil && !e.isLate(p) {
			order++
		}
	}
	return order
}

// yieldTo delays our own revocations for owner, because another voter has prepared its instances at ballot. Two
// voters that do not yield to each other may block each other without end. We yield once for each ballot and for a
// limited time: a voter that can send and not receive repeats its Prepare without end, and must not stop us with it.
func (e *Engine) yieldTo(owner string, ballot uint64) {
	w := e.ownerWatchOf(owner)
	if w == nil || w.revocation != nil && w.revocation.ballot > ballot {
		return
	}
	w.ballotFloor = max(w.ballotFloor, ballot)
	w.revocation = nil
	w.retryAt = max(w.retryAt, e.now+jitter(e.cfg.Rand, e.timeout()))
}

// maxBallotJump limits how much one Reject raises our next ballot. No correct voter is that far ahead of another.
// Without the limit, a faulty voter that claims to have promised maxBallot would leave us no ballot to use.
const maxBallotJump = 1 << 32

// backOff abandons a revocation because of another voter's higher ballot. Each time it waits longer before the next
// one.
func (e *Engine) backOff(w *ownerWatch, ballot uint64) {
	e.counters.Rejected++
	w.revocation = nil
	w.ballotFloor = max(w.ballotFloor, min(ballot, w.ballotFloor+maxBallotJump))
	w.pause = min(max(e.timeout()/2, 2*w.pause), maxBackoff)
	w.retryAt = max(w.retryAt, e.now+jitter(e.cfg.Rand, w.pause))
}
