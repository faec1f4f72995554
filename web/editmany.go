package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// transaction returns the changes of an edit that concerns a file or a directory with all that is in it. It copies Source to Path, where
// nothing must be, or deletes Path, unless a file there is newer than Guard.
//
// held has the files of sessions and leases in a directory, which it leaves out. A deleted lock would have two holders,
// and the copy of a lock would never be released.
func (e *editRequest) transaction(snap *store.Snapshot) (t store.Transaction, held []string, err error) {
	source := e.Path
	if e.Op == "copy" {
		source = e.Source
		if err := store.CheckPath(e.Path); err != nil {
			return nil, nil, err
		}
		if rev, _ := snap.Stat(e.Path); rev != store.Missing {
			return nil, nil, fmt.Errorf("%s exists already", e.Path)
		}
	}
	if err := store.CheckPath(source); err != nil || source == "/" {
		return nil, nil, errors.Join(err, errors.New("name a file or directory"))
	}
	for f := range filesOf(snap, source) {
		switch {
		case f.Path != source && e.leavesOut(snap, f):
			held = append(held, f.Path)
		case len(t) == store.MaxChanges:
			return nil, nil, fmt.Errorf("%s has more than %d files: use doozer", source, store.MaxChanges)
		case e.Op == "copy":
			t = append(t, store.Change{Op: store.Set, Path: e.Path + strings.TrimPrefix(f.Path, source), Body: f.Body})
		case f.Rev > e.Guard:
			return nil, nil, fmt.Errorf("%s has changed since", f.Path)
		default:
			t = append(t, store.Change{Op: store.Del, Path: f.Path, Guard: f.Rev, Exact: true})
		}
	}
	if len(t) == 0 && len(held) > 0 {
		return nil, nil, fmt.Errorf("%s has only locks and other files of sessions or leases: %s", source, nameSome(held))
	}
	if len(t) == 0 {
		return nil, nil, fmt.Errorf("there is no %s", source)
	}
	return t, held, t.Validate()
}

// leavesOut reports whether a file in a directory is neither copied nor deleted.
func (e *editRequest) leavesOut(snap *store.Snapshot, f store.Event) bool {
	if !f.Key.HasLease() {
		return f.Session != ""
	}
	lease, _ := leaseAt(snap, holderOf(f))
	key, _ := etcdfile.KeyOf(f.Path)
	return e.Op == "copy" || !lease.IsForData(key)
}

// maxNamed is how many of the files that it leaves out an edit names.
const maxNamed = 20

func nameSome(paths []string) string {
	names := strings.Join(paths[:min(len(paths), maxNamed)], " ")
	if more := len(paths) - maxNamed; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	return names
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

// maxCopyBytes limits the values of a copy, so that they fit into one frame between members together with their paths.
const maxCopyBytes = wire.MaxFrame - 2*store.MaxChanges*store.MaxPath

// editMany proposes the changes of [editRequest.transaction].
func (v *View) editMany(r *http.Request, e *editRequest) (int, editAnswer) {
	t, held, err := e.transaction(v.history.Snapshot())
	if err != nil {
		return http.StatusConflict, editAnswer{Error: err.Error()}
	}
	size := 0
	for _, c := range t {
		size += len(c.Body)
	}
	share := memory.AtMost(memory.Total(v.config.Memory).Copy(), maxCopyBytes)
	if limit := max(share, int64(v.config.MaxValue)); int64(size) > limit {
		return http.StatusConflict, editAnswer{Error: fmt.Sprintf("%s has more than %s: use doozer", e.Source, memory.Format(limit))}
	}
	pass, err := v.reserve(r, memory.MessageCopies*size)
	if err != nil {
		return http.StatusServiceUnavailable, editAnswer{Error: err.Error()}
	}
	defer pass.Release()
	status, a := v.transact(r.Context(), t)
	if a.Error == "" {
		a.Left = nameSome(held)
	}
	return status, a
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
