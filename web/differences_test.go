package web

import (
	"errors"
	"net/url"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/store"
)

// changesOf returns what a node says has changed since a time: for each file its path, and its text before and after.
func changesOf(t *testing.T, v *View, dir string, since time.Time) (list []string, set changeSet) {
	t.Helper()
	set = getJSON[changeSet](t, v, "/_/changes?dir="+dir+"&since="+url.QueryEscape(since.Format(time.RFC3339)))
	text := func(f *version) string {
		if f == nil {
			return "-"
		}
		return f.Text
	}
	for _, c := range set.Changes {
		list = append(list, c.Path+" "+text(c.Before)+" "+text(c.After))
	}
	return list, set
}

// A node that has joined has its history from another one, and no time at which it has applied these changes.
func TestChangesAndUndoAfterARestart(t *testing.T) {
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	other := newTree(t, 10)
	for i, path := range []string{"/ctl/name", "/app/a", "/app/b", "/app/port", "/busy"} {
		other.store.SetChanged(start.Add(time.Duration(i) * time.Minute))
		other.set(path, "old")
	}
	tr := newTree(t, 10)
	v := viewOf(t, Config{Node: tr, Writer: tr}) // it has seen the empty tree
	b := store.NewBuilder(5)
	for file := range other.store.Snapshot().Files(0) {
		assert.Equal(t, nil, b.Add(file))
	}
	log := other.store.UndoLog(5, 2, 1<<20)
	b.BeginPast(log.Since, log.CtlSince)
	for _, u := range log.Changes {
		assert.Equal(t, nil, b.AddUndo(u))
	}
	assert.Equal(t, nil, tr.store.Install(b))
	tr.store.SetChanged(start.Add(time.Hour))
	tr.set("/app/port", "new")

	list, _ := changesOf(t, v, "/app", start.Add(30*time.Minute))
	assert.Equal(t, []string{"/app/port old new"}, list)
	p := getJSON[undoPreview](t, v, "/_/undo?path=/app&since=2026-01-01T00:30:00Z")
	assert.Equal(t, []any{1, "old"}, []any{len(p.Changes), p.Changes[0].After.Text})
	assert.Equal(t, 410, get(v, "/_/undo?path=/app&since=2026-01-01T00:01:30Z").Code)
	list, set := changesOf(t, v, "/app", start) // a list begins where the node knows the changes
	assert.Equal(t, []any{[]string{"/app/port old new"}, timeText(start.Add(3 * time.Minute))}, []any{list, set.Since})
	recent := getJSON[recentChanges](t, v, "/_/recent?dir=/&at=2026-01-01T00:03:30Z")
	assert.Equal(t, int64(4), recent.Rev)
}

// A program that embeds the view can give it older trees.
func TestChangesSinceATimeOfConfigPast(t *testing.T) {
	old, now := newTree(t, 10, "/app/a", "1"), newTree(t, 10, "/ctl/x", "", "/app/a", "2", "/app/b", "1")
	lastWeek, from := time.Now().Add(-7*24*time.Hour), time.Now().Add(-6*24*time.Hour)
	var failure error
	v := viewOf(t, Config{Node: now, Past: func(time.Time) (*store.Snapshot, time.Time, error) {
		if failure != nil {
			return nil, time.Time{}, failure
		}
		return old.store.Snapshot(), from, nil
	}})
	list, set := changesOf(t, v, "/app", lastWeek)
	assert.Equal(t, []string{"/app/b - 1", "/app/a 1 2"}, list)
	assert.Equal(t, timeText(from), set.Since)
	failure = errors.New("the disk is broken")
	list, _ = changesOf(t, v, "/app", lastWeek)
	assert.Equal(t, 0, len(list))
}

// While the file system of the journal hangs, pages get what the node has in memory, and only one read is left waiting.
func TestChangesSinceATimeWhileTheJournalHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now, answers := newTree(t, 10), make(chan struct{})
		now.store.SetChanged(time.Now())
		now.set("/app/a", "1")
		defer close(answers)
		var reads atomic.Int64
		v := viewOf(t, Config{Node: now, Past: func(time.Time) (*store.Snapshot, time.Time, error) {
			reads.Add(1)
			select {
			case <-answers:
			case <-time.After(24 * time.Hour):
				t.Error("a page has waited for the journal")
			}
			return nil, time.Time{}, nil
		}})
		pass(time.Hour)
		now.store.SetChanged(time.Now())
		now.set("/app/b", "1")
		for range 2 {
			list, _ := changesOf(t, v, "/app", time.Now().Add(-7*24*time.Hour))
			assert.Equal(t, []string{"/app/b - 1"}, list)
		}
		assert.Equal(t, int64(1), reads.Load())
	})
}

func TestAuthorIsUnknownWhileTheJournalHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answers := make(chan struct{})
		defer close(answers)
		v := viewOf(t, Config{Node: newTree(t, 10), PastAuthor: func(store.Event) *store.Author {
			<-answers
			return &store.Author{}
		}})
		assert.T(t, v.authorOf(t.Context(), store.Event{Path: "/a", Changed: 1}) == nil)
	})
}
