package store

import (
	"fmt"
	"sync"
	"testing"

	"github.com/bmizerany/assert"
)

// watched records what a watch gets.
type watched struct {
	groups [][]Event
	err    error
}

func (w *watched) deliver(events []Event, err error) {
	if err != nil {
		w.err = err
		return
	}
	w.groups = append(w.groups, events)
}

// String has the rev of each event. An event that More follows has a plus sign, and there is a space between two groups.
func (w *watched) String() string {
	text := ""
	for _, group := range w.groups {
		text += " " + revsOf(group)
	}
	return text
}

func revsOf(events []Event) string {
	text := ""
	for _, e := range events {
		text += fmt.Sprint(e.Rev)
		if e.More {
			text += "+"
		}
	}
	return text
}

// transaction sets the files, which makes one rev each.
func transaction(s *Store, paths ...string) {
	var t Transaction
	for _, path := range paths {
		t = append(t, Change{Op: Set, Path: path, Guard: Clobber, Body: []byte(path)})
	}
	s.Apply(t.Append(nil))
}

func TestWatchGetsLaterEvents(t *testing.T) {
	s := storeOf(t, "/a /b")
	var all, d, later watched
	_, at := s.Watch(mustGlob(t, "/**"), 1, all.deliver)
	s.Watch(mustGlob(t, "/d/*"), 3, d.deliver)
	s.Watch(mustGlob(t, "/**"), 5, later.deliver)
	assert.Equal(t, int64(2), at.Rev())
	set(s, "/d/x", Clobber, "")
	del(s, "/d/x", Clobber)
	set(s, "/d", Missing, "")
	set(s, "/d", Missing, "") // fails and sets /ctl/err
	assert.Equal(t, " 3 4 5 6", all.String())
	assert.Equal(t, " 3 4", d.String())
	assert.Equal(t, " 5 6", later.String())
	assert.Equal(t, int64(6), s.Delivered())
	assert.Equal(t, ErrRevMismatch, all.groups[3][0].Err)
}

// If a glob matches only a part of a transaction, More refers to the events that match.
func TestMoreRefersToMatchingEvents(t *testing.T) {
	s := checked(t, New(100))
	transaction(s, "/a/1", "/b/1", "/a/2", "/b/2", "/c")
	for glob, want := range map[string]string{"/**": "1+2+3+4+5", "/a/*": "1+3", "/b/*": "2+4", "/b/2": "4", "/c": "5", "/x": ""} {
		var live watched
		s.Watch(mustGlob(t, glob), 1, live.deliver)
		events, next, err := s.Events(mustGlob(t, glob), 1, 5, 1)
		assert.Equal(t, []any{want, int64(6), nil}, []any{revsOf(events), next, err}, glob)

		s = checked(t, New(100))
		s.Watch(mustGlob(t, glob), 1, live.deliver)
		transaction(s, "/a/1", "/b/1", "/a/2", "/b/2", "/c")
		if want != "" {
			want = " " + want
		}
		assert.Equal(t, want, live.String(), glob)
	}
}

// A client may have received only a part of a transaction when it lost its server.
func TestWatchFromTheMiddleOfATransaction(t *testing.T) {
	s := checked(t, New(100))
	var later watched
	s.Watch(mustGlob(t, "/**"), 2, later.deliver)
	transaction(s, "/a", "/b", "/c")
	assert.Equal(t, " 2+3", later.String())
	for _, to := range []int64{2, 3} {
		events, next, err := s.Events(mustGlob(t, "/**"), 2, to, 1)
		assert.Equal(t, []any{"2+3", int64(4), nil}, []any{revsOf(events), next, err})
	}
}

func TestEventsStopsBetweenTransactions(t *testing.T) {
	s := storeOf(t, "/a /b")
	transaction(s, "/c", "/d")
	set(s, "/e", Clobber, "")
	var parts []string
	for next := int64(0); next <= 5; {
		events, after, err := s.Events(mustGlob(t, "/**"), next, 5, 2*eventOverhead)
		assert.Equal(t, nil, err)
		parts, next = append(parts, revsOf(events)), after
	}
	assert.Equal(t, []string{"12", "3+4", "5"}, parts)
}

func TestEventsTooLate(t *testing.T) {
	s := checked(t, New(3))
	transaction(s, "/a", "/b", "/c", "/d")
	for rev := range int64(2) {
		_, _, err := s.Events(mustGlob(t, "/**"), rev, 4, 1)
		assert.Equal(t, ErrTooLate, err)
	}
	events, _, err := s.Events(mustGlob(t, "/**"), 2, 4, 1)
	assert.Equal(t, []any{"2+3+4", nil}, []any{revsOf(events), err})
}

func TestWatchesAcrossInstall(t *testing.T) {
	for _, c := range []struct {
		last  int64 // rev that is installed over rev 5
		known bool  // its event
		rev   int64 // of the watch
		want  string
		err   error
	}{
		{6, true, 1, " 6 7", nil}, {6, true, 6, " 6 7", nil}, {6, true, 7, " 7", nil},
		{6, false, 1, "", ErrTooLate}, {6, false, 6, "", ErrTooLate}, {6, false, 7, " 7", nil},
		{9, true, 1, "", ErrTooLate}, {9, true, 6, "", ErrTooLate}, {9, true, 8, "", ErrTooLate},
		{9, true, 9, " 9 10", nil}, {9, true, 10, " 10", nil},
	} {
		s := checked(t, New(100))
		for range 5 {
			set(s, "/old", Clobber, "x")
		}
		var got watched
		w, _ := s.Watch(mustGlob(t, "/**"), c.rev, got.deliver)
		b := built(t, c.last, "/d/f")
		if c.known {
			assert.Equal(t, nil, b.Add(file("/e", c.last)))
		}
		assert.Equal(t, nil, s.Install(b))
		assert.Equal(t, c.last, s.Delivered())
		set(s, "/new", Clobber, "")
		assert.Equal(t, []any{c.want, c.err}, []any{got.String(), got.err}, c)
		w.Cancel()
		assertNoWaits(t, s)
	}
}

// A watch that needs the next rev has missed nothing. One for a later rev waits for something that never comes. One from rev 0
// needs every version.
func TestWatchesAcrossJump(t *testing.T) {
	for rev, want := range map[int64]error{0: ErrTooLate, 1: nil, 3: nil, 4: ErrTooLate, JumpSize - 1: ErrTooLate, JumpSize: nil, JumpSize + 1: nil} {
		s := storeOf(t, "/a /b")
		var got watched
		s.Watch(mustGlob(t, "/**"), rev, got.deliver)
		s.Jump(nil)
		assert.Equal(t, int64(JumpSize), s.Delivered())
		set(s, "/a", Clobber, "")
		assert.Equal(t, want, got.err, rev)
		assert.Equal(t, want == nil, got.String() == fmt.Sprint(" ", JumpSize+1), rev)
	}
}

// A callback may end any watch, its own too, because the store does not hold its lock then.
func TestCancelWatchInCallback(t *testing.T) {
	s := checked(t, New(10))
	var watchers []*Watcher
	calls := 0
	for range 3 {
		w, _ := s.Watch(mustGlob(t, "/a"), 1, func([]Event, error) {
			calls++
			for _, w := range watchers {
				w.Cancel()
			}
		})
		watchers = append(watchers, w)
	}
	set(s, "/a", Clobber, "")
	set(s, "/a", Clobber, "")
	assert.Equal(t, 3, calls)
	assertNoWaits(t, s)
}

func TestFilesFromARank(t *testing.T) {
	s := storeOf(t, "/a /b/x /b/y /b-c /d").Snapshot()
	for rank, want := range []string{"1/b/x 2/b/y", "1/b/x 2/b/y", "2/b/y", ""} {
		got := ""
		for at, e := range s.From(mustGlob(t, "/b/*"), rank) {
			got += fmt.Sprint(" ", at, e.Path)
		}
		if want != "" {
			want = " " + want
		}
		assert.Equal(t, want, got)
	}
}

// An event is matched once for all watchers of a glob, and they share what they get.
func TestWatchersShareTheirEvents(t *testing.T) {
	const watchers = 1000
	s := checked(t, New(10))
	var first *Event
	for range watchers {
		s.Watch(mustGlob(t, "/a/**"), 1, func(events []Event, _ error) {
			if first == nil {
				first = &events[0]
			}
			assert.T(t, first == &events[0])
		})
	}
	set(s, "/a/b", Clobber, "")

	s = New(10)
	sets := func() float64 {
		return testing.AllocsPerRun(100, func() { set(s, "/a/b", Clobber, "") })
	}
	alone := sets()
	for range watchers {
		s.Watch(mustGlob(t, "/a/**"), 1, func([]Event, error) {})
	}
	if more := sets() - alone; more > 4 {
		t.Errorf("%v allocations for each event and %d watchers", more, watchers)
	}
}

// Each watch begins while the writer writes, and must see every rev from the first one on.
func TestWatchesBeginConcurrently(t *testing.T) {
	s := checked(t, New(concurrentRevs))
	var others sync.WaitGroup
	for range concurrentReaders {
		others.Go(func() {
			for range 20 {
				followAll(t, s)
			}
		})
	}
	writeRevs(s)
	others.Wait()
	assertNoWaits(t, s)
}

func followAll(t *testing.T, s *Store) {
	all, done := mustGlob(t, "/**"), make(chan struct{})
	var live []Event
	w, at := s.Watch(all, 1, func(events []Event, _ error) {
		if live = append(live, events...); events[0].Rev == concurrentRevs {
			close(done)
		}
	})
	defer w.Cancel()
	seen, _, err := s.Events(all, 1, at.Rev(), 1<<30)
	if err != nil {
		t.Errorf("from rev 1 to %d: %v", at.Rev(), err)
		return
	}
	if at.Rev() < concurrentRevs {
		<-done
		seen = append(seen, live...)
	}
	for i, e := range seen {
		if e.Rev != int64(i+1) {
			t.Errorf("rev %d instead of %d", e.Rev, i+1)
			return
		}
	}
	if len(seen) != concurrentRevs {
		t.Errorf("%d of %d revs", len(seen), concurrentRevs)
	}
}
