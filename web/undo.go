package web

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/ha/doozerd/internal/etcd/etcdfile"
	"github.com/ha/doozerd/internal/undo"
	"github.com/ha/doozerd/store"
)

// An undoTarget names files, and the state to which they go back: that of a time, or else of a rev.
type undoTarget struct{ path, since, rev string }

// An undoPreview is the difference that the reader sees before an undo. Before is the present state.
type undoPreview struct {
	Rev     int64        `json:"rev"`             // of the old state
	Since   string       `json:"since,omitempty"` // its time, which may be earlier than the one asked for
	Changes []fileChange `json:"changes"`

	// Plan is a digest of the changes with their guards. The undo fails unless it would make exactly these.
	Plan string `json:"plan"`

	transactions []store.Transaction
}

var errTooMuchToUndo = fmt.Errorf("more than %d files differ: use doozer undo", MaxChanged)

// previewUndo responds with what an undo would change.
func (v *View) previewUndo(w http.ResponseWriter, r *http.Request) {
	args := r.URL.Query()
	p, status, err := v.planUndo(undoTarget{args.Get("path"), args.Get("since"), args.Get("rev")})
	if err != nil {
		http.Error(w, err.Error(), status)
		return
	}
	sendJSON(w, r, http.StatusOK, p)
}

// undo makes the changes of a preview.
func (v *View) undo(ctx context.Context, target undoTarget, plan string) (status int, a editAnswer) {
	p, status, err := v.planUndo(target)
	switch {
	case err != nil:
		return status, editAnswer{Error: err.Error()}
	case p.Plan != plan:
		return http.StatusConflict, editAnswer{Error: "something has changed since the difference was shown, so nothing was written"}
	}
	for _, t := range p.transactions { // a refusal must come before the first write
		if err := v.rights.Check(ctx, t...); err != nil {
			return http.StatusForbidden, editAnswer{Error: err.Error()}
		}
	}
	for i, t := range p.transactions {
		if status, a = v.transact(ctx, t); a.Error != "" {
			if i > 0 {
				a.Error = "only some files were put back: " + a.Error
			}
			break
		}
	}
	return status, a
}

func (v *View) planUndo(target undoTarget) (p undoPreview, status int, err error) {
	if err := checkDir(target.path); err != nil {
		return p, http.StatusBadRequest, err
	}
	if store.IsInCtl(target.path) {
		return p, http.StatusBadRequest, errors.New("/ctl belongs to the servers")
	}
	past, since, status, err := v.pastOf(target)
	if err != nil {
		return p, status, err
	}
	plan, err := planBetween(past, v.history.Snapshot(), target.path)
	if err != nil {
		return p, http.StatusConflict, err
	}
	p = undoPreview{Rev: past.Rev(), Since: timeText(since), Changes: []fileChange{}, transactions: undo.Transactions(plan)}
	for _, c := range plan {
		p.Changes = append(p.Changes, fileChange{Path: c.Path, Secret: looksSecret(c.Path), Before: versionOf(c.Now), After: versionOf(c.Past)})
	}
	digest := sha256.New()
	for _, t := range p.transactions {
		digest.Write(t.Append(nil))
	}
	p.Plan = fmt.Sprintf("%x", digest.Sum(nil))
	return p, http.StatusOK, nil
}

// pastOf returns the old state and, if a time names it, its time.
func (v *View) pastOf(target undoTarget) (past *store.Snapshot, since time.Time, status int, err error) {
	if (target.since == "") == (target.rev == "") {
		return nil, since, http.StatusBadRequest, errors.New("give either a time or a rev")
	}
	if target.rev != "" {
		past, err = v.snapshotAt(target.rev, target.path)
		return past, since, http.StatusGone, err
	}
	at, err := time.Parse(time.RFC3339, target.since)
	if err != nil {
		return nil, since, http.StatusBadRequest, err
	}
	past, since = v.treeAt(at)
	if past == nil || since.Truncate(time.Millisecond).After(at) { // pages have times in milliseconds
		return nil, since, http.StatusGone, errors.New("this node has nothing that old")
	}
	return past, since, http.StatusOK, nil
}

// planBetween returns the changes that put the file at p back, or all files below it.
func planBetween(past, now *store.Snapshot, p string) ([]undo.Change, error) {
	patterns := []string{globBelow(p)}
	if !isKeyDir(p) {
		patterns = append(patterns, p)
	}
	var plan []undo.Change
	done := map[string]bool{}
	for _, pattern := range patterns {
		g, err := store.ParseGlob(pattern)
		if err != nil {
			continue // the path is so long that nothing can be below it
		}
		for d := range differences(past, now, g) {
			first := etcdfile.FirstPath(d.path())
			if _, isKey := etcdfile.KeyAt(first); isKey && done[first] {
				continue
			} else if isKey {
				done[first] = true
			}
			if plan = append(plan, undo.Plan(filesNamed(past, first), filesNamed(now, first))...); len(plan) > MaxChanged {
				return nil, errTooMuchToUndo
			}
		}
	}
	return undo.Sorted(plan), nil
}

// filesNamed returns the file at a path and, for an etcd key, the one with its second name.
func filesNamed(snap *store.Snapshot, first string) (files []store.Event) {
	names := []string{first}
	if _, isKey := etcdfile.KeyAt(first); isKey {
		names = append(names, first+etcdfile.OtherName)
	}
	for _, p := range names {
		if f, err := snap.File(p); err == nil && f.Rev != store.Missing {
			files = append(files, f)
		}
	}
	return files
}
