package codec

import (
	"errors"
	"slices"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/store"
)

// Releases before 1.3.0 cannot decode the envelope of a mutation (see [store.Envelope]). They get the mutation without
// it, which has the same effect. That is not true if it has a permit. Such a mutation is never sent to them, so they
// cannot apply it differently. Neither is the raise to level 3.

// ErrPermit reports a message that the receiver must not get, because it cannot check a permit in it or follow a raise.
var ErrPermit = errors.New("the receiver cannot check permits")

// SetUnwrap says whether further frames are for a process that cannot decode envelopes.
func (e *Encoder) SetUnwrap(unwrap bool) { e.unwrap = unwrap }

// An unwrapper copies what has envelopes. It never modifies its arguments.
type unwrapper struct{ err error }

func (u *unwrapper) mutations(all [][]byte) [][]byte {
	isCopy := false
	for k, m := range all {
		content, hasPermit := store.Unwrap(m)
		if hasPermit || store.IsRaise(m) {
			u.err = ErrPermit
		}
		if len(content) == len(m) {
			continue
		}
		if !isCopy {
			all, isCopy = slices.Clone(all), true
		}
		all[k] = content
	}
	return all
}

// unwrapMessage returns a copy of m without envelopes. The error is ErrPermit.
func unwrapMessage(m consensus.Message) (*consensus.Message, error) {
	var u unwrapper
	m.Batch.Mutations = u.mutations(m.Batch.Mutations)
	m.Votes, m.Batches = slices.Clone(m.Votes), slices.Clone(m.Batches)
	for k := range m.Votes {
		m.Votes[k].Batch.Mutations = u.mutations(m.Votes[k].Batch.Mutations)
	}
	for k := range m.Batches {
		m.Batches[k].Mutations = u.mutations(m.Batches[k].Mutations)
	}
	return &m, u.err
}

// unwrapNote returns a copy of n without envelopes. Only votes have any.
func unwrapNote(n Note) (*Note, error) {
	if n.Votes == nil {
		return &n, nil
	}
	var u unwrapper
	votes := *n.Votes
	n.Votes, votes.Mutations = &votes, u.mutations(votes.Mutations)
	if u.err != nil || len(votes.Messages) == 0 {
		return &n, u.err
	}
	var err error
	votes.Messages, err = unwrapFrame(votes.Messages, Link{Cluster: votes.Cluster, From: n.From, To: n.To})
	return &n, err
}

// unwrapFrame returns the body of a frame of messages without envelopes.
func unwrapFrame(body []byte, link Link) ([]byte, error) {
	frame, err := Decode(body, link)
	if err != nil {
		return nil, err
	}
	e, err := NewEncoder(link)
	if err != nil {
		return nil, err
	}
	e.SetUnwrap(true)
	body, taken, err := e.Append([]byte{}, frame.Messages)
	if err == nil && taken < len(frame.Messages) { // they have only become smaller
		err = ErrPermit
	}
	return body, err
}
