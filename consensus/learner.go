package consensus

// learner counts the votes for one instance, and keeps the decision.
type learner struct {
	accepted [MaxVoters]uint64 // for each voter: 1 + the highest ballot at which it is known to have accepted; 0 if none
	decided  bool
	batch    Batch // valid if decided
}

func (l *learner) noteAccept(voter int, ballot uint64) {
	l.accepted[voter] = max(l.accepted[voter], ballot+1)
}

func (l *learner) hasAccepted(voter int, ballot uint64) bool { return l.accepted[voter] == ballot+1 }

// count returns how many voters are known to have accepted at ballot. A voter that has accepted at a higher ballot
// since is not counted. That may delay a decision, but it cannot change one.
func (l *learner) count(ballot uint64) int {
	n := 0
	for _, b := range l.accepted {
		if b == ballot+1 {
			n++
		}
	}
	return n
}

// learnVote records that the voter id accepted at ballot in inst.
func (e *Engine) learnVote(inst *instance, id string, ballot uint64) {
	voter := inst.voters.index(id)
	must(voter >= 0, "vote of a node that is not a voter of the instance")
	inst.learner.noteAccept(voter, ballot)
}

// checkQuorum decides inst if a majority of its voters accepted at the ballot at which we accepted. We do not know
// the batch of any other ballot; a Pull will return the decision then.
func (e *Engine) checkQuorum(inst *instance) {
	if a := &inst.acceptor; a.hasAccepted && inst.learner.count(a.ballot) >= inst.voters.quorum() {
		e.decide(inst, a.batch)
	}
}

// decide records the decision of inst. A decision never changes.
func (e *Engine) decide(inst *instance, batch Batch) {
	if inst.learner.decided {
		if !inst.learner.batch.Same(&batch) {
			e.drop()
			e.counters.Conflicts++
		}
		return
	}
	if a := &inst.acceptor; a.batch.Same(&batch) {
		batch = a.batch // the window counts only one copy
	}
	inst.learner.decided, inst.learner.batch = true, batch
	inst.waiting = nil
	if !batch.Noop() {
		e.noteSuggested(inst.number)
		if p := e.peer(batch.Proposer); p != nil {
			p.release(&batch)
		}
	}
	if inst.suggested != nil {
		e.suggestionDecided(inst)
	}
	for next := inst; next != nil && next.learner.decided && next.number == e.decidedUpTo+1; next = e.window.at(e.decidedUpTo + 1) {
		e.decidedUpTo++
	}
}

// require records that instance i and all below must be decided: a batch was suggested at i, another engine has
// applied i, or a change of voters begins after i.
func (e *Engine) require(i uint64) {
	if i > e.requiredUpTo {
		e.requiredUpTo = i
		e.wake()
	}
}

// noteSuggested records that a batch was suggested at instance i. Voters skip ahead of the highest such instance.
// Skipped and revoked instances must not raise it, or an idle cluster would use up instances without end.
func (e *Engine) noteSuggested(i uint64) {
	e.highestSuggested = max(e.highestSuggested, i)
	e.require(i)
}

func (e *Engine) onAccepted(m *Message) {
	e.learnSkip(m.From, m.Skip)
	for inst := range e.window.owned(m.Range, m.Owner) {
		if m.Ballot == 0 {
			e.noteSuggested(inst.number)
			if p := e.peer(m.Owner); p != nil {
				p.suggestedAt = e.now
			}
			e.broadcastSkip(e.skipTo(inst.number)) // the owner's Suggest may never reach us, and the owner waits for our instances below
		}
		e.learnVote(inst, m.From, m.Ballot)
		e.checkQuorum(inst)
	}
}

// onDecided learns a decision. Any engine that knows one may send it.
func (e *Engine) onDecided(m *Message) {
	for inst := range e.window.owned(m.Range, m.Owner) {
		if e.admit(inst, &m.Batch) {
			e.decide(inst, m.Batch)
		}
	}
}
