package consensus

// When a majority of the voters has ended, the survivors tell each other what they know. Then each of them can Escape, and
// loses nothing that another one had accepted. They must have stopped before: an engine that has given its Votes to another
// one must accept nothing more.

// Votes returns what this engine knows of the instances above a given one: the decisions, and its own votes where it knows no
// decision. The caller fills in To. The result is false if the log does not go back that far. Then the other engine needs a
// snapshot first.
func (e *Engine) Votes(above uint64) (messages []Message, ok bool) {
	for i := above + 1; i <= e.window.applied; {
		batches, ok := e.log.from(i, MaxBatch, MaxMessageSize)
		if !ok {
			return nil, false
		}
		messages = append(messages, Message{Kind: Log, From: e.id, Range: Range{i, i + uint64(len(batches))}, Batches: batches})
		i += uint64(len(batches))
	}
	for i := max(above, e.window.applied) + 1; i < e.window.end(); i++ {
		switch inst := e.window.at(i); {
		case inst.learner.decided:
			messages = append(messages, Message{Kind: Decided, From: e.id, Owner: inst.owner(), Range: one(i), Batch: inst.learner.batch})
		case inst.acceptor.hasAccepted:
			messages = append(messages, Message{Kind: Promise, From: e.id, Owner: inst.owner(), Range: one(i), Votes: inst.votes()})
		}
	}
	return messages, true
}

// Adopt takes in the Votes of another survivor. After that, Escape decides what any survivor knows to be decided, or else the
// vote with the highest ballot. If a batch was chosen and a survivor voted for it, it is that batch. Adopt ignores instances
// beyond the window, so the caller must continue with the survivor that is furthest ahead.
func (e *Engine) Adopt(messages []Message) {
	for _, m := range messages {
		switch m.Kind {
		case Log:
			for k := range m.Batches {
				e.adoptDecision(m.Range.Lo+uint64(k), m.Batches[k])
			}
		case Decided:
			e.adoptDecision(m.Range.Lo, m.Batch)
		case Promise:
			for _, v := range m.Votes {
				e.adoptVote(v)
			}
		}
	}
}

func (e *Engine) adoptDecision(i uint64, batch Batch) {
	if inst := e.window.at(i); inst != nil && inst.validBatch(&batch, e.id) {
		e.decide(inst, batch)
	}
}

func (e *Engine) adoptVote(v Vote) {
	inst := e.window.at(v.Instance)
	if inst == nil || inst.learner.decided || !inst.validBatch(&v.Batch, e.id) {
		return
	}
	if a := &inst.acceptor; !a.hasAccepted || a.ballot < v.Ballot {
		a.promised, a.hasAccepted, a.ballot, a.batch = max(a.promised, v.Ballot), true, v.Ballot, v.Batch
	}
}
