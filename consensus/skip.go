package consensus

// skipTo decides our own unused instances below hi as no-ops. It returns the range that the caller must send to the
// others, which is empty if nothing was skipped. A skip is decided at once, whatever we have promised to other
// voters: only we could have suggested a batch there, and now we never will. A skip always names its range. It must
// not be inferred from a suggestion at a higher instance, because an earlier suggestion may have been lost.
func (e *Engine) skipTo(hi uint64) Range {
	p := &e.proposer
	r := e.window.clip(Range{p.next, hi})
	if r.empty() {
		return Range{}
	}
	p.next = r.Hi
	skipped := false
	for inst := range e.window.owned(r, e.id) {
		must(inst.suggested == nil, "skipped an instance at which we suggested a batch")
		if !inst.learner.decided {
			e.decide(inst, Batch{})
			skipped = true
		}
	}
	if !skipped {
		return Range{}
	}
	return r
}

// skipFor skips instances of ours because another voter suggested a batch at instance i. Everyone waits for our
// unused ones below i. Those above i are skipped ahead, again each time that a quarter of them is used up.
func (e *Engine) skipFor(i uint64) Range {
	ahead := e.skipAhead()
	if e.proposer.next < i+minSkipAhead(ahead) {
		return e.skipTo(i + ahead)
	}
	return Range{}
}

// renewSkipAhead skips ahead again after a suggestion of our own, which is above all that we had skipped.
func (e *Engine) renewSkipAhead() {
	if ahead := e.skipAhead(); ahead > 0 {
		e.broadcastSkip(e.skipTo(e.highestSuggested + ahead))
	}
}

// skipPrepared skips our own unused instances up to the last one that m says is prepared, because a suggestion
// there would be rejected. If all of them are above our window, we do not know whether the sender may prepare them,
// and skip nothing.
func (e *Engine) skipPrepared(m *Message) {
	if m.Owner == e.id && m.Range.Lo < e.window.end() {
		e.broadcastSkip(e.skipTo(m.Range.Hi))
	}
}

// idle reports whether we have nothing to suggest yet, and have suggested nothing lately. An upload may take seconds, so the others
// should not have to wait for our skips meanwhile.
func (e *Engine) idle() bool {
	p := &e.proposer
	hasNext := len(p.pending) > 0 && len(p.offered) == 0
	busy := hasNext || len(p.urgent)+len(p.toRepropose)+len(p.inFlight) > 0
	return !busy && e.now >= p.busyUntil
}

// broadcastSkip sends a skip to every other voter of the window.
func (e *Engine) broadcastSkip(skip Range) {
	if skip.empty() {
		return
	}
	for _, p := range e.peers {
		e.send(Message{Kind: Skip, To: p.id, Skip: skip})
	}
}

// sendSkipToOthers sends a skip to those voters of the window that are not in informed. The voters in informed get
// it with another message.
func (e *Engine) sendSkipToOthers(informed *voterSet, skip Range) {
	if skip.empty() || len(e.voterSets) == 1 {
		return
	}
	for _, p := range e.peers {
		if informed.index(p.id) < 0 {
			e.send(Message{Kind: Skip, To: p.id, Skip: skip})
		}
	}
}

func (e *Engine) onSkip(m *Message) { e.learnSkip(m.From, m.Skip) }

// learnSkip decides the sender's own instances in r as no-ops. It leaves out those where the sender has suggested a
// batch: a correct owner never skips them.
func (e *Engine) learnSkip(from string, r Range) {
	for inst := range e.window.owned(r, from) {
		if !inst.acceptor.batch.Noop() {
			e.drop()
			continue
		}
		e.decide(inst, Batch{})
	}
}
