package past

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/store"
)

// losing returns a reader whose history lacks the change of a rev.
func (h *host) losing(rev int64) *Reader {
	return New(Config{History: func(ctx context.Context, f Filter) (*History, error) {
		history, err := InStore(h.store, nil)(ctx, f)
		history.Changes = slices.DeleteFunc(history.Changes, func(c Change) bool { return c.Rev == rev })
		return history, err
	}})
}

func TestDifferenceMustAgreeWithTheTreeOfItsRev(t *testing.T) {
	s := Selection{Path: "/a"}
	for _, lost := range []string{"/a/x=changed", "/a/x", "/a/y=created"} {
		h := newHost(t, 100)
		h.write("one:1", "/a/x=old")
		h.write("one:2", lost)
		rev := h.store.Snapshot().Rev()
		reader := h.losing(rev)
		_, err := reader.Since(t.Context(), s, Moment{Rev: rev - 1})
		assert.T(t, errors.Is(err, errInexact), lost, err)

		h.pass(time.Minute)
		h.write("one:3", "/a/x=last", "/a/y=last")
		for _, at := range []Moment{{}, {Rev: rev}, {Time: start}} {
			_, err = reader.Since(t.Context(), s, at)
			assert.T(t, errors.Is(err, errInexact), lost, at, err)
		}
		_, err = reader.TreeAt(t.Context(), s, rev)
		assert.T(t, errors.Is(err, errInexact), lost, err)
		_, err = reader.Details(t.Context(), s, DetailsQuery{First: rev + 1, Last: rev + 2, MaxFiles: 9, MaxBytes: 1 << 20})
		assert.T(t, errors.Is(err, errInexact), lost, err)
	}
}

func TestSessionMayEndDuringACommand(t *testing.T) {
	h := newHost(t, 100)
	h.write("", store.SessionDir+"S=")
	h.apply("", store.Mutation{Op: store.Set, Path: "/a/y", Session: "S"}.Append(nil))
	h.write("one:1", "/a/x=new")
	h.apply("", store.Transaction{{Op: store.Del, Path: store.SessionDir + "S", Guard: store.Clobber}}.Append(nil))
	h.write("one:1", "/a/y=new")
	d, err := New(h.config()).Since(t.Context(), Selection{Path: "/a"}, Moment{})
	assert.Equal(t, nil, err)
	assert.Equal(t, map[string]string{}, h.undone(d))
}

// The end of a session deletes the session's file in /ctl first, and that rev shows the result, too.
func TestTransactionMayBeginInCtl(t *testing.T) {
	h := newHost(t, 100)
	h.write("", store.SessionDir+"S=")
	h.apply("", store.Mutation{Op: store.Set, Path: "/a/held", Session: "S"}.Append(nil))
	first := h.store.Snapshot().Rev() + 1
	h.apply("", store.Transaction{{Op: store.Del, Path: store.SessionDir + "S", Guard: store.Clobber}}.Append(nil))
	tree, err := New(h.config()).TreeAt(t.Context(), Selection{Path: "/a"}, first)
	assert.Equal(t, nil, err)
	assert.Equal(t, map[string]string{}, filesIn(tree))
}

// A node catches up while it lists its changes, and the snapshot brings a longer history than the node had.
func TestLongerHistoryArrivesDuringAQuestion(t *testing.T) {
	const writes = 20
	h := newHost(t, 100)
	for i := range writes {
		h.write("one:1", fmt.Sprint("/a/", i, "=1"))
	}
	ahead := h.store
	h.restart(2)
	ahead.Apply(store.Mutation{Op: store.Set, Path: "/b"}.Append(nil))
	catchUp := sync.OnceFunc(func() { must(0, h.store.CatchUp(snapshotOf(ahead, 100))) })
	s := Selection{Path: "/a", Allows: func(string) bool {
		catchUp()
		return true
	}}
	listed := 0
	must(0, New(h.config()).Changes(t.Context(), s, Span{}, func(Entry) error {
		listed++
		return nil
	}))
	assert.Equal(t, writes, listed)
}

func TestKeyMayLoseItsLeaseDuringACommand(t *testing.T) {
	h := newHost(t, 100)
	h.apply("", store.RaiseLevel().Append(nil))
	h.apply("", keyspace.Do(keyspace.Lease{ID: 7, TTL: 1000}.Op(keyspace.Grant)).Append(nil))
	h.apply("one:1", keyChange(keyspace.Put, "/first", "1", 0))
	for i, lease := range []int64{7, 0, 0} {
		h.apply("one:1", keyChange(keyspace.Put, "/job", fmt.Sprint(i), lease))
	}
	keys := Selection{Keys: []byte("/")}
	d, err := New(h.config()).Since(t.Context(), keys, Moment{})
	assert.Equal(t, nil, err)
	assert.Equal(t, map[string]string{"/etcd/kv/:job": "1"}, afterUndo(h, keys, d)) // undo leaves out changes that concern a lease
}
