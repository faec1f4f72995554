package web

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/ha/doozerd/internal/past"
	"github.com/ha/doozerd/store"
)

// This file reads from the journal what has left the history: trees, and the events that led to them.

const (
	maxOldTrees = 2           // that are kept, because a page asks for the same one many times
	oldTreeTime = time.Minute // for which one is kept
)

// An oldTreeKey names a tree. It has only what its reader may see.
type oldTreeKey struct {
	cluster, rights string
	rev             int64
}

type oldTree struct {
	key  oldTreeKey
	tree *store.Snapshot
}

// oldTrees has the last trees that were built from the journal.
type oldTrees struct {
	mu    sync.Mutex
	trees []*oldTree
}

func (o *oldTrees) get(key oldTreeKey) *store.Snapshot {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, t := range o.trees {
		if t.key == key {
			return t.tree
		}
	}
	return nil
}

func (o *oldTrees) put(key oldTreeKey, tree *store.Snapshot) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.trees) == maxOldTrees {
		o.trees = slices.Delete(o.trees, 0, 1)
	}
	o.trees = append(o.trees, &oldTree{key, tree})
	time.AfterFunc(oldTreeTime, func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.trees = slices.DeleteFunc(o.trees, func(t *oldTree) bool { return t.key == key })
	})
}

// treeAt returns the version of a rev from the journal, for reading p. It lacks /ctl.
func (v *View) treeAt(ctx context.Context, rev int64, p string) (*store.Snapshot, error) {
	if !v.past.HasJournal() || store.IsInCtl(p) {
		return nil, errRevUnavailable
	}
	key := oldTreeKey{v.config.ClusterID(), v.rights.User() + " " + v.rights.Describe(), rev}
	if tree := v.oldTrees.get(key); tree != nil {
		return v.history.View(tree), nil
	}
	tree, err := v.past.For(v.rights.User()).TreeAt(ctx, v.selectionOf("/"), rev)
	if errors.As(err, new(*past.Refusal)) {
		return nil, errRevUnavailable
	}
	if err != nil {
		return nil, err
	}
	v.oldTrees.put(key, tree)
	return v.history.View(tree), nil
}

var errRead = errors.New("enough is read")

// eventInJournal returns the change of a rev, and whether the journal has one that the client may see.
func (v *View) eventInJournal(ctx context.Context, rev int64) (found store.Event, isKnown bool) {
	if !v.past.HasJournal() {
		return found, false
	}
	// After an error, the event counts as unknown.
	_ = v.past.For(v.rights.User()).Changes(ctx, v.selectionOf("/"), past.Span{After: rev - 1}, func(e past.Entry) error {
		found = e.Event
		return errRead
	})
	return found, found.Rev == rev
}

// recentInJournal returns the last MaxRecent changes below dir up to a rev and a time, the newest first.
func (v *View) recentInJournal(ctx context.Context, dir string, rev int64, at time.Time) ([]eventView, error) {
	changes, span := []eventView{}, past.Span{Until: at.Add(time.Millisecond)}
	err := v.past.For(v.rights.User()).Changes(ctx, v.selectionOf(dir), span, func(e past.Entry) error {
		if e.Edge == nil && e.Rev <= rev && e.Path != dir && !isHiddenIn(dir, e.Path) {
			changes = append(changes[max(0, len(changes)-MaxRecent+1):], eventViewOf(e.Event))
		}
		return nil
	})
	slices.Reverse(changes)
	return changes, err
}
