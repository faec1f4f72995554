package codec

import (
	"bytes"
	"errors"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/store"
)

// An earlier release would apply an envelope as a failure, so it must never get one.
func TestEarlierReleaseGetsNoEnvelope(t *testing.T) {
	link := Link{Cluster: "C", From: "A", To: "B"}
	plain := store.Mutation{Op: store.Set, Path: "/a"}.Append(nil)
	for permit, want := range map[store.Permit]error{{}: nil, {Path: "/user", Stamp: "s"}: ErrPermit} {
		wrapped := append((&store.Envelope{Author: store.Author{User: "author"}, Permit: permit}).Append(nil), plain...)
		batch := consensus.Batch{Proposer: "A", Seq: 1, Mutations: [][]byte{wrapped}}
		older, _ := NewEncoder(link)
		older.SetUnwrap(true)
		check := func(body []byte, err error) {
			t.Helper()
			assert.T(t, errors.Is(err, want), err)
			assert.Equal(t, []bool{want == nil, false}, []bool{bytes.Contains(body, plain), bytes.Contains(body, []byte("author"))})
			assert.Equal(t, wrapped, batch.Mutations[0])
		}
		for _, m := range []consensus.Message{
			{Kind: consensus.Suggest, Batch: batch},
			{Kind: consensus.Log, Batches: []consensus.Batch{batch}},
			{Kind: consensus.Promise, Votes: []consensus.Vote{{Instance: 1, Batch: batch}}},
		} {
			m.From, m.To = "A", "B"
			body, _, err := older.Append(nil, []consensus.Message{m})
			check(body, err)
			current, _ := NewEncoder(link)
			votes, _, _ := current.Append(nil, []consensus.Message{m})
			assert.T(t, bytes.Contains(votes, wrapped))
			check(older.AppendNote(nil, &Note{Kind: VotesOf, From: "A", To: "B", Votes: &Votes{Cluster: "C", Total: 1, Messages: votes}}))
		}
		check(older.AppendNote(nil, &Note{Kind: VotesOf, From: "A", To: "B", Votes: &Votes{Cluster: "C", Rev: 1, Total: 1, Mutations: batch.Mutations}}))
	}
}
