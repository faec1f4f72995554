package web

import (
	"bytes"
	"cmp"
	"iter"
	"net/http"
	"slices"
	"time"

	"github.com/ha/doozerd/store"
)

const (
	// MaxChanged limits the files in a list of changes.
	MaxChanged = 200

	// maxChangedShown limits each value in it, in bytes.
	maxChangedShown = 4 << 10
)

// A difference is a file that differs between two trees. Before is nil if it is new, and after is nil if it was deleted.
type difference struct{ before, after *store.Event }

func (d difference) path() string {
	if d.after != nil {
		return d.after.Path
	}
	return d.before.Path
}

// differences yields the files that match g and differ. It reads only the revs of files that are the same.
func differences(old, newer *store.Snapshot, g *store.Glob) iter.Seq[difference] {
	return func(yield func(difference) bool) {
		same := 0 // files of both trees
		for e := range newer.All(g) {
			if e.Rev <= old.Rev() {
				same++
				continue
			}
			d := difference{after: &e}
			if body, rev, err := old.Get(e.Path); err == nil && rev != store.Missing {
				same++
				d.before = &store.Event{Path: e.Path, Rev: rev, Body: body}
				if bytes.Equal(body, e.Body) {
					continue // all files have the rev of an escape, and some are set to the same value again and again
				}
			}
			if !yield(d) {
				return
			}
		}
		if g == allFiles && same == old.Len() {
			return // nothing was deleted
		}
		for e := range old.All(g) {
			if rev, _ := newer.Stat(e.Path); rev > store.Missing {
				continue
			}
			if !yield(difference{before: &e}) {
				return
			}
		}
	}
}

// A changeSet has the files that have changed since a time, the last change first.
type changeSet struct {
	Since   string       `json:"since"` // the time of the older tree: this node may not know the one that was asked for
	Rev     int64        `json:"rev"`   // the newer tree
	More    bool         `json:"more"`  // there are more than MaxChanged
	Changes []fileChange `json:"changes"`
}

// A fileChange has a file before and after.
type fileChange struct {
	Path   string   `json:"path"`
	Time   string   `json:"time,omitempty"`   // of its last change: see timeOf
	Secret bool     `json:"secret,omitempty"` // see looksSecret
	Before *version `json:"before,omitempty"`
	After  *version `json:"after,omitempty"`
}

// changesSince answers with the files below dir that have changed since a time, with what they were before. It leaves /ctl out, unless
// that is dir. The parameter rev names the newer tree.
func (v *View) changesSince(w http.ResponseWriter, r *http.Request) {
	now, dir, ok := v.snapshotAndPath(w, r, "dir")
	if !ok {
		return
	}
	since, err := time.Parse(time.RFC3339, r.URL.Query().Get("since"))
	g, globErr := store.ParseGlob(globBelow(dir))
	if err = cmp.Or(err, globErr); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	old, at := v.treeAt(since)
	set := changeSet{Since: timeText(at), Rev: now.Rev(), Changes: []fileChange{}}
	if old == nil || old.Rev() >= now.Rev() {
		sendJSON(w, r, http.StatusOK, set)
		return
	}
	last := make(map[string]int64) // the newest rev of each path, as far as the store has the events
	for e := range v.history.LastChanges(now.Rev()) {
		last[e.Path] = max(last[e.Path], e.Rev)
	}
	var found []difference
	for d := range differences(old, now, g) {
		if (!store.IsInCtl(d.path()) || store.IsInCtl(dir)) && !isHiddenIn(dir, d.path()) {
			if d.after != nil {
				last[d.path()] = d.after.Rev
			}
			found = append(found, d)
		}
	}
	slices.SortStableFunc(found, func(a, b difference) int { return cmp.Compare(last[b.path()], last[a.path()]) })
	set.More = len(found) > MaxChanged
	for _, d := range found[:min(len(found), MaxChanged)] {
		at := v.timeOf(last[d.path()])
		if d.after != nil {
			at = v.timeOfFile(*d.after)
		}
		set.Changes = append(set.Changes, fileChange{
			Path: d.path(), Time: at, Secret: looksSecret(d.path()), Before: versionOf(d.before), After: versionOf(d.after),
		})
	}
	sendJSON(w, r, http.StatusOK, set)
}

func versionOf(e *store.Event) *version {
	if e == nil {
		return nil
	}
	return &version{Rev: e.Rev, Size: len(e.Body), preview: previewOf(e.Body, maxChangedShown, maxChangedShown/8)}
}

// treeAt returns the tree at a time, and the time. It is exact as far as the store has the changes since then. Beyond that, it is the
// tree of a moment before, or one from the journal beside this node. If there is none, it is the oldest that this node has.
func (v *View) treeAt(at time.Time) (*store.Snapshot, time.Time) {
	first := int64(0) // the first change after the time
	for e := range v.history.LastChanges(v.history.Rev()) {
		if e.Time.IsZero() {
			break
		}
		if !e.Time.After(at) {
			if first == 0 {
				return v.history.Snapshot(), at
			}
			if tree, err := v.history.FilesAt(first - 1); err == nil {
				return tree, at
			}
			break
		}
		first = e.Rev
	}
	tree, from := v.moments.treeAt(at)
	if tree != nil && !from.After(at) {
		return v.history.View(tree), from
	}
	if older, since := v.journal.read(at); older != nil && (tree == nil || since.Before(from)) {
		return v.history.View(older), since
	}
	return v.history.View(tree), from
}

// timeOfFile returns when a file was set. All nodes know that, unless an earlier release has set it.
func (v *View) timeOfFile(file store.Event) string {
	if file.Changed != 0 {
		return timeText(file.When())
	}
	return v.timeOf(file.Rev)
}

// timeOf returns when the change of a rev was made: as [timeText] does, or without seconds if only the minute is known. It is empty if
// that is unknown, too.
func (v *View) timeOf(rev int64) string {
	if e, _ := v.history.oldEvent(rev); !e.When().IsZero() {
		return timeText(e.When())
	}
	if at := v.moments.timeOf(rev); !at.IsZero() {
		return at.UTC().Format("2006-01-02T15:04Z07:00")
	}
	return ""
}
