package consensus

import (
	"testing"

	"github.com/bmizerany/assert"
)

// One voter has accepted the suggestion, and another one the no-op of a later ballot, which may have been chosen. The
// order of their promises must not matter.
func TestRevocationProposesTheVoteOfTheHighestBallot(t *testing.T) {
	suggested := Vote{Instance: 1, Batch: Batch{"b", 1, [][]byte{{1}}}}
	revoked := Vote{Instance: 1, Ballot: 7} // of c
	for _, votes := range [][]Vote{{suggested, revoked}, {revoked, suggested}} {
		e := newEngine(t, "a", "b", "c", "d", "e")
		e.Step(Message{Kind: Prepare, From: "c", To: "a", Owner: "b", Range: one(1), Ballot: revoked.Ballot})
		e.require(1)
		sentDuring(e, 0, 10*delay, Prepare, "c", "d")
		r := e.ownerWatchOf("b").revocation
		assert.T(t, r.ballot > revoked.Ballot, r.ballot)
		for k, from := range []string{"c", "d"} {
			e.Step(Message{Kind: Promise, From: from, To: "a", Owner: "b", Range: one(1), Ballot: r.ballot, Votes: votes[k : k+1]})
		}
		accepts := sent(e, Accept)
		assert.Equal(t, 4, len(accepts))
		assert.Equal(t, Batch{}, accepts[0].Batch)
	}
}
