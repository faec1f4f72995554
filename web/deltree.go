package web

import (
	"errors"
	"fmt"
	"iter"
	"net/http"

	"github.com/ha/doozerd/internal/copyplan"
	"github.com/ha/doozerd/store"
)

// planDeltree returns the changes that delete a file, or a directory with all that is in it, unless a file there is newer
// than guard. held has the files that it leaves out: a deleted lock would have two holders.
func (v *View) planDeltree(snap *store.Snapshot, p string, guard int64) (t store.Transaction, held []string, err error) {
	if err := store.CheckPath(p); err != nil || p == "/" {
		return nil, nil, errors.Join(err, errors.New("name a file or directory"))
	}
	for f := range filesOf(snap, p) {
		switch {
		case isHeld(snap, f):
			held = append(held, f.Path)
		case len(t) == store.MaxChanges: // the path is valid, so it needs no quotes
			return nil, nil, &commandError{fmt.Sprintf("%s has more than %d files", p, store.MaxChanges), v.commandPrefix() + " del -r " + p}
		case f.Rev > guard:
			return nil, nil, fmt.Errorf("%s has changed since, so nothing was deleted", f.Path)
		default:
			t = append(t, store.Change{Op: store.Del, Path: f.Path, Guard: f.Rev, Exact: true})
		}
	}
	if len(t) == 0 && len(held) > 0 {
		return nil, nil, fmt.Errorf("%s has only locks and other files of sessions or leases: %s", p, copyplan.Some(held))
	}
	if len(t) == 0 {
		return nil, nil, fmt.Errorf("there is no %s", p)
	}
	return t, held, t.Validate()
}

// filesOf yields the file at a path, or all files below it.
func filesOf(snap *store.Snapshot, p string) iter.Seq[store.Event] {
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

// maxNamed is how many files the preview of a deltree lists.
const maxNamed = 20

// A deltreePreview is what the reader learns before a deltree.
type deltreePreview struct {
	Rev   int64    `json:"rev"`  // its guard
	Plan  string   `json:"plan"` // see digestOf
	Files int      `json:"files"`
	First []string `json:"first"`          // at most maxNamed
	Left  string   `json:"left,omitempty"` // see editAnswer
}

// previewDeltree responds with what a deltree would do to p, or with the reason why it would fail.
func (v *View) previewDeltree(w http.ResponseWriter, r *http.Request, snap *store.Snapshot, p string) {
	t, held, err := v.planDeltree(snap, p, snap.Rev())
	if err != nil {
		refuse(w, err, http.StatusConflict)
		return
	}
	preview := deltreePreview{Rev: snap.Rev(), Plan: digestOf(t), Files: len(t), Left: copyplan.Some(held)}
	for _, c := range t[:min(len(t), maxNamed)] {
		preview.First = append(preview.First, c.Path)
	}
	v.sendJSON(w, r, http.StatusOK, preview)
}

func (v *View) deltree(r *http.Request, e *editRequest) (int, editAnswer) {
	t, held, err := v.planDeltree(v.history.Snapshot(), e.Path, e.Guard)
	if err == nil && e.Plan != "" && e.Plan != digestOf(t) {
		err = fmt.Errorf("a file has left %s since, so nothing was deleted", e.Path)
	}
	if err != nil {
		return http.StatusConflict, editAnswer{Error: err.Error()}
	}
	status, a := v.transact(r.Context(), t)
	if a.Error == "" {
		a.Left = copyplan.Some(held)
	}
	return status, a
}
