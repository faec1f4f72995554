package store

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/keyspace"
)

// anyMutation changes files, sessions, pulses, keys, leases or the level. It may fail.
func anyMutation(r *rand.Rand, s *Store) []byte {
	name := fmt.Sprint("k", r.IntN(60))
	set := func(path string) Change {
		return Change{Op: Set, Path: path, Guard: Clobber, Body: fmt.Append(nil, r.Int())}
	}
	bound := set("/etcd/kv/" + name)
	bound.Session = "S"
	key := keyspace.Range{Key: []byte(name)}
	put := keyspace.Op{Kind: keyspace.Put, Range: key, Value: []byte(name), Lease: r.Int64N(2)}
	choices := []interface{ Append([]byte) []byte }{
		Transaction{set("/a/" + name), set("/etcd/kv/" + name)}, Transaction{{Op: Del, Path: "/a/" + name, Guard: Clobber}},
		Transaction{set(SessionDir + "S")}, Transaction{bound}, Transaction{{Op: Del, Path: SessionDir + "S", Guard: Clobber}},
		Mutation{Op: Set, Path: "/ctl/node/A/applied", Guard: Clobber}, RaiseLevel(),
	}
	if v := s.Snapshot().Keys(); v != nil {
		for _, op := range []keyspace.Op{
			put, put, put, put, {Kind: keyspace.Delete, Range: key}, keyspace.Lease{ID: 1, TTL: 600}.Op(keyspace.Grant),
			{Kind: keyspace.Revoke, Lease: 1}, {Kind: keyspace.Compact, Revision: v.Revision() - r.Int64N(40)},
		} {
			choices = append(choices, keyspace.Do(op))
		}
	}
	return choices[r.IntN(len(choices))].Append(nil)
}

// allOf returns what clients can see of a tree.
func allOf(tree *Snapshot) []any {
	all := []any{tree.Size(), slices.Collect(tree.Files(0))}
	if v := tree.Keys(); v != nil {
		changes, _ := v.Changes(v.Compacted())
		all = append(all, v.Compacted(), slices.Collect(v.Ascend(keyspace.Everything())), slices.Collect(changes))
	}
	return all
}

// A replica that only ever gets events has the same data and history. A replay leaves the store as it is.
func TestReplayRepeatsAnotherStore(t *testing.T) {
	const history = 1000
	everything := MustParseGlob("/**")
	for seed := range uint64(20) {
		r, source, replica := rand.New(rand.NewPCG(seed, 2)), New(history), New(history)
		for range 12 {
			for range 1 + r.IntN(1+r.IntN(40)) {
				source.Apply(anyMutation(r, source))
			}
			tree, old := source.Snapshot(), replica.Snapshot()
			before, replay := allOf(old), replica.Replay(history, math.MaxInt)
			events, _, err := source.Events(everything, old.Rev()+1, tree.Rev(), math.MaxInt)
			fork := replay
			for k, e := range events {
				if k == 0 || !events[k-1].More { // a fork must leave the original as it is
					fork = replay.Fork()
				}
				err = errors.Join(err, fork.Apply(e), replay.Apply(e))
			}
			if seed%2 == 0 {
				replay = fork
			}
			b, finishErr := replay.Finish(tree.Rev(), tree.Pulses())
			assert.Equal(t, nil, errors.Join(err, finishErr), seed)
			assert.Equal(t, before, allOf(old), seed)
			assert.Equal(t, nil, errors.Join(replica.Install(b), replica.Check()), seed)
			assert.Equal(t, allOf(tree), allOf(replica.Snapshot()), seed)
			assert.Equal(t, len(source.UndoLog(tree.Rev(), history, math.MaxInt).Changes), len(replica.UndoLog(tree.Rev(), history, math.MaxInt).Changes), seed)
		}
	}
}

// A replay keeps the paths of the changes that its history has no room for. So a reader from any rev gets all of its
// events, and is too late only if one of them has left the history.
func TestReplayKeepsPathsBeyondHistory(t *testing.T) {
	const history = 8
	for seed := range uint64(10) {
		r, source, replica := rand.New(rand.NewPCG(seed, 3)), New(1000), New(1000)
		for range 3 {
			for range 50 {
				source.Apply(anyMutation(r, source))
			}
			source.Apply(Mutation{Op: Set, Path: "/last", Guard: Clobber}.Append(nil)) // a transaction may exceed the whole history
			tree, replay := source.Snapshot(), replica.Replay(history, math.MaxInt)
			events, _, err := source.Events(MustParseGlob("/**"), replica.Snapshot().Rev()+1, tree.Rev(), math.MaxInt)
			for _, e := range events {
				err = errors.Join(err, replay.Apply(e))
			}
			b, finishErr := replay.Fork().Finish(tree.Rev(), tree.Pulses())
			assert.Equal(t, nil, errors.Join(err, finishErr), seed)
			assert.Equal(t, nil, errors.Join(replica.Install(b), replica.Check()), seed)
		}
		newest := source.Snapshot().Rev()
		dropped := replica.UndoLog(newest, math.MaxInt32, math.MaxInt).Since
		assert.T(t, dropped > newest/2, seed, dropped)
		for _, pattern := range []string{"/quiet/**", "/a/k1*", "/a/*", "/etcd/kv/k2*", "/etcd/**"} {
			glob := MustParseGlob(pattern)
			for from := int64(1); from <= newest; from++ {
				want, _, _ := source.Events(glob, from, newest, math.MaxInt)
				got, _, err := replica.Events(glob, from, newest, math.MaxInt)
				isLost := len(want) > 0 && want[0].Rev <= dropped
				assert.Equal(t, isLost, errors.Is(err, ErrTooLate), seed, pattern, from)
				assert.T(t, isLost || slices.EqualFunc(want, got, func(a, b Event) bool { return a.Rev == b.Rev }), seed, pattern, from)
			}
		}
	}
}

func TestReplayRefusesImpossibleEvents(t *testing.T) {
	for name, e := range map[string]Event{
		"old":          {Rev: 1, Op: Set, Path: "/b"},
		"below a file": {Rev: 2, Op: Set, Path: "/a/b"},
		"invalid":      {Rev: 2, Op: Set, Path: "b"},
		"no session":   {Rev: 2, Op: Set, Path: "/b", Session: "S"},
		"incomplete":   {Rev: 2, Op: Set, Path: "/b", More: true},
	} {
		s := New(10)
		s.Apply(Mutation{Op: Set, Path: "/a"}.Append(nil))
		replay := s.Replay(10, math.MaxInt)
		_ = replay.Apply(e) // Finish repeats the error
		_, err := replay.Finish(2, nil)
		assert.T(t, errors.Is(err, ErrBadSnapshot), name, err)
	}
}
