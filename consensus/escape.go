package consensus

import "slices"

// Escape makes this engine a cluster of one, after a majority was lost for good. It closes its window by Paxos with
// itself as the only voter. Batches that it has accepted are decided, each once, because they may have been
// acknowledged. All other instances become no-ops. The decisions are in the next Ready, and proposals made here end
// as usual. Batches that only lost voters had accepted are lost. If this engine was behind, so are the decisions that
// it had not learned. The caller must have applied all Decisions before.
//
// Only the operator can know that the other voters are gone for good. If they are not, there are two clusters. So
// the caller must ignore all messages of former members from then on, for instance by giving its cluster a new id.
// The caller's state still names the lost voters. They do not count until the caller has removed them and Applied
// has named this engine alone. The caller must not give a snapshot to anyone before that.
func (e *Engine) Escape() {
	alone := e.newVoterSet(e.window.applied+1, []string{e.id})
	e.voterSets, e.escaped = []*voterSet{alone}, e.window.end()-1
	last := e.lastInstances()
	for i := alone.from; i <= e.escaped; i++ {
		inst := e.window.at(i)
		e.window.setBytes(inst, 0) // it gets another owner
		inst.voters = alone
		switch batch := inst.acceptor.adopted(); {
		case inst.learner.decided:
		case last[batch.id()] > i: // the owner has proposed it again, so the lost voters have decided the no-op here
			e.decide(inst, Batch{})
		default:
			e.decide(inst, batch)
		}
	}
	must(len(e.proposer.inFlight) == 0 && e.decidedUpTo == e.escaped, "Escape left an instance undecided")
	e.proposer.next = e.window.end()
	e.requiredUpTo, e.highestSuggested = e.decidedUpTo, min(e.highestSuggested, e.decidedUpTo)
	e.catchUp, e.out.snapshotFrom, e.upstream = catchUp{}, "", ""
	e.owners, e.observers, e.departed = nil, nil, nil
	e.updatePeers()
}

// lastInstances returns for each batch the highest instance of the window in which it is decided or accepted. An owner
// proposes a batch again only after it has lost its instance, and at a higher one. So only the highest can be chosen.
func (e *Engine) lastInstances() map[batchID]uint64 {
	last := map[batchID]uint64{}
	for i := e.window.applied + 1; i < e.window.end(); i++ {
		batch := e.window.at(i).latestBatch()
		last[batch.id()] = i
	}
	return last
}

// adopted returns the value that a revocation would propose if this acceptor were the only one.
func (a *acceptor) adopted() Batch {
	if !a.hasAccepted {
		return Batch{}
	}
	return a.batch
}

// namesDeparted reports whether voters, as of instance i, still include lost ones after an escape and must be
// ignored. That is so in the instances that Escape closed, and after them until voters is this engine alone for the
// first time.
func (e *Engine) namesDeparted(i uint64, voters []string) bool {
	if e.escaped == 0 {
		return false
	}
	if i <= e.escaped || !slices.Equal(voters, []string{e.id}) {
		return true
	}
	e.escaped = 0
	return false
}

// Escaping reports whether Escape was called and the caller's state still names lost voters: Applied has not named
// this engine alone since, in an instance after those that Escape closed.
func (e *Engine) Escaping() bool { return e.escaped != 0 }
