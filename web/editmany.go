package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/store"
)

// transaction returns the changes of an edit that concerns a file or a directory with all that is in it. It copies Source to Path, where
// nothing must be, or deletes Path, unless a file there is newer than Guard.
func (e *editRequest) transaction(snap *store.Snapshot) (t store.Transaction, err error) {
	source := e.Path
	if e.Op == "copy" {
		source = e.Source
		if err := store.CheckPath(e.Path); err != nil {
			return nil, err
		}
		if rev, _ := snap.Stat(e.Path); rev != store.Missing {
			return nil, fmt.Errorf("%s exists already", e.Path)
		}
	}
	if err := store.CheckPath(source); err != nil || source == "/" {
		return nil, errors.Join(err, errors.New("name a file or directory"))
	}
	for f := range filesOf(snap, source) {
		switch {
		case len(t) == store.MaxChanges:
			return nil, fmt.Errorf("%s has more than %d files: use doozer", source, store.MaxChanges)
		case e.Op == "copy":
			t = append(t, store.Change{Op: store.Set, Path: e.Path + strings.TrimPrefix(f.Path, source), Body: f.Body})
		case f.Rev > e.Guard:
			return nil, fmt.Errorf("%s has changed since", f.Path)
		default:
			t = append(t, store.Change{Op: store.Del, Path: f.Path, Guard: f.Rev, Exact: true})
		}
	}
	if len(t) == 0 {
		return nil, fmt.Errorf("there is no %s", source)
	}
	return t, t.Validate()
}

// filesOf yields the file at a path, or all files below it.
func filesOf(snap *store.Snapshot, p string) func(func(store.Event) bool) {
	return func(yield func(store.Event) bool) {
		for _, pattern := range []string{p, p + "/**"} {
			g, err := store.ParseGlob(pattern)
			if err != nil {
				return // the path is so long that nothing can be below it
			}
			for f := range snap.All(g) {
				if !yield(f) {
					return
				}
			}
		}
	}
}

// editMany proposes the changes of [editRequest.transaction].
func (v *View) editMany(ctx context.Context, e *editRequest) (int, editAnswer) {
	t, err := e.transaction(v.history.Snapshot())
	if err != nil {
		return http.StatusConflict, editAnswer{Error: err.Error()}
	}
	return v.transact(ctx, t)
}

// transact proposes t and waits for the outcome.
func (v *View) transact(ctx context.Context, t store.Transaction) (int, editAnswer) {
	return v.await(ctx, func(ctx context.Context, done func(store.Event, error)) error {
		return v.writer.Transact(ctx, t, done)
	})
}

// endSession ends the session of a client, whose files are deleted with it.
func (v *View) endSession(ctx context.Context, path string) (int, editAnswer) {
	if _, ok := leaseAt(v.history.Snapshot(), strings.TrimPrefix(path, keyspace.LeaseDir)); ok {
		return v.await(ctx, func(ctx context.Context, done func(store.Event, error)) error {
			return v.writer.Propose(ctx, store.Mutation{Op: store.Del, Path: path, Guard: store.Clobber}, done)
		})
	}
	id, isSession := strings.CutPrefix(path, store.SessionDir)
	if rev, _ := v.history.Snapshot().Stat(path); !isSession || rev <= store.Missing {
		return http.StatusConflict, editAnswer{Error: "there is no such session"}
	}
	return v.await(ctx, func(_ context.Context, done func(store.Event, error)) error {
		v.writer.EndSession(id, func(err error) { done(store.Event{Rev: v.history.Rev()}, err) })
		return nil
	})
}
