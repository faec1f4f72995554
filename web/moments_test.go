package web

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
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

// What has changed is known for longer than the store has history, and after 1,000 further changes of another file.
func TestChangesSinceATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTree(t, 10, "/app/old", "1", "/app/a", "1", "/app/b", "1", "/app/same", "1")
		v := viewOf(t, Config{Node: tr})
		pass(time.Hour)
		yesterday := time.Now()
		tr.set("/app/a", "2")
		tr.set("/app/same", "1")
		tr.del("/app/b")
		pass(momentInterval)
		changed := tr.store.Snapshot().Rev() - 1
		for i := range 1000 {
			tr.set("/busy", fmt.Sprint(i))
			tr.set("/ctl/node/x/applied", fmt.Sprint(i))
			pass(momentInterval)
		}
		tr.set("/app/a", "3")
		tr.set("/app/new", "1")
		list, set := changesOf(t, v, "/app", yesterday)
		assert.Equal(t, "/app/new - 1|/app/a 1 3", strings.Join(list[:2], "|"))
		list, _ = changesOf(t, v, "/", yesterday)
		assert.Equal(t, "/app/new - 1|/app/a 1 3|/busy - 999|/app/b 1 -", strings.Join(list, "|"))
		assert.Equal(t, false, set.More)
		assert.Equal(t, yesterday.Add(momentInterval).UTC().Format("2006-01-02T15:04Z"), v.timeOf(changed))
		pass(momentInterval)
		list, _ = changesOf(t, v, "/", time.Now())
		assert.Equal(t, 0, len(list))
		_, set = changesOf(t, v, "/", yesterday.Add(-100*24*time.Hour)) // it knows the tree since its start
		assert.Equal(t, timeText(yesterday.Add(-time.Hour)), set.Since)
	})
}

// A journal beside the node has what was before its start.
func TestChangesSinceATimeOfTheJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, now := newTree(t, 10, "/app/a", "1"), newTree(t, 10, "/ctl/x", "", "/app/a", "2") // revs are higher after a recovery
		lastWeek, from := time.Now().Add(-7*24*time.Hour), time.Now().Add(-6*24*time.Hour)
		var failure error
		reads := 0
		v := viewOf(t, Config{Node: now, Past: func(at time.Time) (*store.Snapshot, time.Time, error) {
			assert.T(t, at.Equal(lastWeek))
			reads++
			if failure != nil {
				return nil, time.Time{}, failure
			}
			return old.store.Snapshot(), from, nil
		}})
		pass(time.Hour)
		now.set("/app/b", "1")
		list, set := changesOf(t, v, "/app", lastWeek)
		assert.Equal(t, []string{"/app/b - 1", "/app/a 1 2"}, list)
		assert.Equal(t, timeText(from), set.Since)
		changesOf(t, v, "/app", lastWeek.Add(time.Hour)) // the page asks again
		assert.Equal(t, 1, reads)
		pass(pastKept)
		failure = errors.New("the disk is broken")
		list, _ = changesOf(t, v, "/app", lastWeek)
		assert.Equal(t, []string{"/app/b - 1"}, list)
	})
}

// While the file system of the journal hangs, pages get what the node has in memory, and only one read is left waiting.
func TestChangesSinceATimeWhileTheJournalHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now, answers := newTree(t, 10, "/app/a", "1"), make(chan struct{})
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
		j := &journal{turn: make(chan struct{}, 1), author: func(store.Event) *store.Author {
			<-answers
			return &store.Author{}
		}}
		assert.T(t, j.authorOf(store.Event{Path: "/a", Changed: 1}) == nil)
	})
}

// The trees of a week are few, and have a limited size even if everything changes all the time.
func TestMomentsAreLimited(t *testing.T) {
	tr := newTree(t, 10)
	m := &moments{history: historyOf(tr.store)}
	now := time.Unix(0, 0)
	trees := func() (n, kept int) {
		for _, t := range m.all {
			if t.tree != nil {
				n++
			}
			kept += t.kept
		}
		return n, kept
	}
	for range 3 * maxMoments / 2 {
		now = now.Add(momentInterval)
		tr.set("/a", now.String())
		m.add(now)
	}
	n, _ := trees()
	assert.Equal(t, maxMoments, len(m.all))
	assert.T(t, n > 20 && n < 150, n)
	large := strings.Repeat("x", maxMomentBytes/8)
	for range 20 {
		now = now.Add(momentInterval)
		tr.set("/a", large+now.String())
		m.add(now)
	}
	n, kept := trees()
	assert.T(t, n > 5 && kept <= maxMomentBytes, n, kept)
	_, from := m.treeAt(time.Unix(0, 0))
	assert.T(t, from.After(now.Add(-20*momentInterval)), from)
	for range 3 {
		m.add(now) // nothing has changed
	}
	assert.Equal(t, now, m.all[len(m.all)-1].at)
}

func TestDifferencesOfTwoTrees(t *testing.T) {
	tr := newTree(t, 10, "/a", "1", "/b/c", "1", "/d", "1")
	old := tr.store.Snapshot()
	tr.del("/b/c")
	tr.set("/b", "a file now")
	tr.del("/d")
	tr.set("/d/e", "in a directory now")
	tr.store.Leap(nil) // gives every file a new rev
	var paths []string
	for d := range differences(old, tr.store.Snapshot(), store.MustParseGlob("/**")) {
		paths = append(paths, fmt.Sprintf("%s %v %v", d.path(), d.before != nil, d.after != nil))
	}
	assert.Equal(t, "/b false true|/d/e false true|/b/c true false|/d true false", strings.Join(paths, "|"))
}
