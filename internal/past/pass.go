package past

import (
	"context"
	"errors"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// This file has one replay for many watches.

const (
	// maxWatchesOfPass limits the memory for events that wait for their clients.
	maxWatchesOfPass = 256

	// passPatience is how long a pass waits for all its clients together. Then a client that is slow has to wait for the
	// next pass, so it keeps neither the turn nor a place of MaxReaders.
	passPatience = time.Second

	// passUser is no valid name, so a pass takes none of the places of MaxReadersOfUser.
	passUser = "(watches)"
)

// passes is what the passes of a Reader share.
type passes struct {
	// The next pass receives the waiting watchers. Those whose globs may match in /ctl have other edges, and so their own queue.
	queues map[bool]chan *watcher

	turn      chan struct{} // has an element during a pass, and guards the fields below
	stalledAt int64         // the journal's last rev when a pass waited for more in vain, or -1
	marks     marks
}

func newPasses() *passes {
	queues := map[bool]chan *watcher{false: make(chan *watcher), true: make(chan *watcher)}
	return &passes{queues: queues, turn: make(chan struct{}, 1), stalledAt: -1, marks: marks{}}
}

// A pass is the visitor that gives each of its watchers its own changes. It ends when no watcher is left.
type pass struct {
	watchers []*watcher // that have no result yet
	patience time.Duration
	scratch  []store.Event

	isAll    bool // the replay begins with the oldest segment
	hasBegun bool
}

// runPass gives each watcher its result. The caller has the turn.
func (r *Reader) runPass(watchers []*watcher, hasCtl bool) {
	p := &pass{watchers: watchers, patience: passPatience}
	err := errBusy
	for errors.Is(err, errBusy) && p.each(func(w *watcher) error { return w.ctx.Err() }) == nil { // unlike a person, a watch can wait
		err = p.replay(r.For(passUser), hasCtl)
	}
	for _, w := range p.watchers {
		if err == nil {
			w.reached = w.UpTo
		}
		w.result <- err
	}
}

// each calls step for all watchers, and ends those for which it fails. It returns errDone if none is left.
func (p *pass) each(step func(*watcher) error) error {
	p.watchers = slices.DeleteFunc(p.watchers, func(w *watcher) bool {
		err := step(w)
		if err != nil {
			w.result <- err
		}
		return err != nil
	})
	if len(p.watchers) == 0 {
		return errDone
	}
	return nil
}

func (p *pass) replay(r *Reader, hasCtl bool) error {
	q, err := r.askAbout(context.Background(), unionOf(p.watchers, hasCtl), false)
	defer q.close()
	if err != nil {
		return err
	}
	h := q.history
	err = p.each(func(w *watcher) error {
		if w.After >= max(h.Edge.Rev, h.CtlEdge.Rev) || w.After/store.JumpSize < ctl.FirstKeptEpoch(h.Tree) {
			return ErrGap
		}
		return nil
	})
	if err != nil {
		return err
	}
	q.isPass, q.marks, q.pacer = true, r.passes.marks, newPacer(r.config.Rev)
	q.after, q.stopRev = h.Rev, 0
	for _, w := range p.watchers {
		q.after, q.stopRev = min(q.after, w.After), max(q.stopRev, w.UpTo)
	}
	return q.widen(time.Time{}, func(segments int, isAll bool) error {
		p.isAll = isAll
		_, err := q.replay(segments, p)
		return err
	})
}

func (p *pass) edge(e Edge, _ time.Time) error {
	mayBeginEarlier := !p.hasBegun && !p.isAll
	if mayBeginEarlier && slices.ContainsFunc(p.watchers, func(w *watcher) bool { return w.lacksChangesBefore(e) }) {
		return errEarlier
	}
	p.hasBegun = true
	return p.each(func(w *watcher) error { return w.edge(e) })
}

func (p *pass) transaction(first int64, _ time.Time, changes []Change) error {
	p.scratch = slices.Grow(p.scratch, len(changes))
	deadline := time.Now().Add(p.patience)
	err := p.each(func(w *watcher) error { return w.transaction(first, changes, p.scratch, deadline) })
	p.patience = time.Until(deadline)
	return err
}

// unionOf returns the filter for the files that any watcher's glob matches.
func unionOf(watchers []*watcher, hasCtl bool) Filter {
	var globs []*store.Glob
	var prefixes []string
	for _, w := range watchers {
		if !slices.ContainsFunc(globs, func(g *store.Glob) bool { return g.String() == w.Glob.String() }) {
			globs, prefixes = append(globs, w.Glob), append(prefixes, w.Glob.Prefix())
		}
	}
	has := func(path string) bool {
		return !store.IsPulse(path) && slices.ContainsFunc(globs, func(g *store.Glob) bool { return g.Match(path) })
	}
	return Filter{Glob: allFiles, HasCtl: hasCtl, has: has, prefixes: prefixes}
}

var allFiles = store.MustParseGlob("/**")

// beginsWithAny returns a function that reports whether a path has one of the prefixes, by a binary search.
func beginsWithAny(prefixes []string) func(path []byte) bool {
	var shortest []string // sorted, and none begins with another: so only the last one that is not after a path can fit
	for _, prefix := range slices.Sorted(slices.Values(prefixes)) {
		if len(shortest) == 0 || !strings.HasPrefix(prefix, shortest[len(shortest)-1]) {
			shortest = append(shortest, prefix)
		}
	}
	return func(path []byte) bool {
		i := sort.Search(len(shortest), func(i int) bool { return shortest[i] > string(path) })
		if i == 0 {
			return false
		}
		prefix := shortest[i-1]
		return len(path) >= len(prefix) && string(path[:len(prefix)]) == prefix
	}
}
