package consensus

import (
	"iter"
	"slices"
)

// voterSet is the voters of consecutive instances: from the instance from up to the next set.
type voterSet struct {
	from uint64
	ids  []string // sorted, distinct
	self int      // our index in ids, or -1
}

// newVoterSet returns the set of voters, which are sorted and distinct, from instance from on.
func (e *Engine) newVoterSet(from uint64, voters []string) *voterSet {
	return &voterSet{from, voters, slices.Index(voters, e.id)}
}

// owner returns the voter that owns instance i.
func (vs *voterSet) owner(i uint64) string { return vs.ids[i%uint64(len(vs.ids))] }

// index returns the index of id among the voters, or -1.
func (vs *voterSet) index(id string) int { return slices.Index(vs.ids, id) }

// quorum returns the size of a majority. Any two majorities share a voter.
func (vs *voterSet) quorum() int { return len(vs.ids)/2 + 1 }

// maxBallot is higher than any ballot in practice. It prevents overflow in arithmetic on ballots.
const maxBallot = 1 << 62

// ownsBallot reports whether id may prepare ballot. With n voters, the ballots of voter k are k+n, k+2n and so on,
// so no two voters share one.
func (vs *voterSet) ownsBallot(id string, ballot uint64) bool {
	n := uint64(len(vs.ids))
	return ballot >= n && ballot <= maxBallot && vs.ids[ballot%n] == id
}

// validBallot reports whether ballot is 0 or belongs to some voter.
func (vs *voterSet) validBallot(ballot uint64) bool {
	return ballot == 0 || ballot >= uint64(len(vs.ids)) && ballot <= maxBallot
}

// ballotAbove returns the lowest ballot of id that is higher than floor.
func (vs *voterSet) ballotAbove(id string, floor uint64) uint64 {
	n := uint64(len(vs.ids))
	ballot := max(1, floor/n)*n + uint64(vs.index(id))
	if ballot <= floor {
		ballot += n
	}
	return ballot
}

func sortedVoters(ids []string) []string {
	ids = slices.Clone(ids)
	slices.Sort(ids)
	ids = slices.Compact(ids)
	if len(ids) > 0 && ids[0] == "" {
		ids = ids[1:]
	}
	return ids
}

// voterSetAt returns the one of sets that votes in instance i.
func voterSetAt(sets []*voterSet, i uint64) *voterSet {
	vs := sets[0]
	for _, next := range sets[1:] {
		if next.from <= i {
			vs = next
		}
	}
	return vs
}

// current returns the newest voter set. No decision that we have applied replaces it.
func (e *Engine) current() *voterSet { return e.voterSets[len(e.voterSets)-1] }

// Deciding yields the voter sets that the undecided instances of the window need a majority of, oldest first. The
// last one is the current voters. The caller must not modify them.
func (e *Engine) Deciding() iter.Seq[[]string] {
	return func(yield func([]string) bool) {
		for k, vs := range e.voterSets {
			over := k+1 < len(e.voterSets) && e.decidedUpTo+1 >= e.voterSets[k+1].from
			if !over && !yield(vs.ids) {
				return
			}
		}
	}
}

// voterSetAfter returns the voter set of instance i+window, given the voters as of instance i. The delay makes the
// voters of an instance known to everyone who takes part in it.
func (e *Engine) voterSetAfter(i uint64, voters []string) *voterSet {
	current := e.current()
	ids := sortedVoters(voters)
	if e.namesDeparted(i, ids) || len(ids) == 0 || len(ids) > MaxVoters || slices.Equal(ids, current.ids) {
		return current
	}
	next := e.newVoterSet(i+e.window.size, ids)
	e.voterSets = append(e.voterSets, next)
	return next
}

// dropOldVoterSets drops the voter sets that have no instance in the window any more.
func (e *Engine) dropOldVoterSets() {
	for len(e.voterSets) > 1 && e.voterSets[1].from <= e.window.applied+1 {
		e.recordDeparted(e.voterSets[0], e.voterSets[1].from-1)
		e.voterSets = e.voterSets[1:]
		e.updatePeers()
	}
}

// replaceVoterSets replaces our voter sets by those of a snapshot.
func (e *Engine) replaceVoterSets(sets []*voterSet) {
	for k, vs := range e.voterSets {
		until := sets[0].from - 1
		if k+1 < len(e.voterSets) {
			until = min(until, e.voterSets[k+1].from-1)
		}
		if until >= vs.from {
			e.recordDeparted(vs, until)
		}
	}
	e.voterSets = sets
}

// skipToChange brings forward the first instance of the voter set next. Every voter skips its instances below, so
// that the change takes effect now and not after a window of writes.
func (e *Engine) skipToChange(next *voterSet) {
	e.updatePeers()
	first := e.window.applied + e.window.size
	e.require(first - 1)
	e.broadcastSkip(e.skipTo(first))
}

// isMajority reports whether we and the other voters that meet a condition are a majority.
func (e *Engine) isMajority(voters *voterSet, meets func(*peer) bool) bool {
	n := 0
	for _, v := range voters.ids {
		if p := e.peer(v); p == nil || meets(p) {
			n++
		}
	}
	return n >= voters.quorum()
}
