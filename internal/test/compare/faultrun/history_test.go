package main

import (
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// make histories runs more operations.
func TestHistory(t *testing.T) {
	for _, h := range []*histories{{operations: 3000, rounds: 1}, {operations: 3000, rounds: 2, durable: true}} {
		r, err := h.run(t.Context(), bins, 1)
		assert.Equal(t, nil, err)
		assert.T(t, h.answered.Load() >= 3000 && len(r.Rounds) >= h.rounds, r)
	}
}

// A trial is a history in which nothing overlaps, unless a test says so.
type trial struct {
	history []*operation
	events  []event
}

func at(ms int) time.Time { return time.UnixMilli(int64(ms)) }

// goodTrial has each kind of operation.
func goodTrial() *trial {
	one := entry{value: "1", changed: 1, created: 1, version: 1}
	leased := entry{value: "2", changed: 2, created: 1, version: 2, lease: 9}
	four := entry{value: "4", changed: 4, created: 4, version: 1}
	six := entry{value: "6", changed: 6, created: 4, version: 2}
	t := &trial{
		history: []*operation{
			{kind: put, value: "1", revision: 1},
			{kind: read, revision: 1, entries: [2]entry{one}},
			{kind: put, value: "2", lease: 9, revision: 2},
			{kind: readBoth, revision: 2, entries: [2]entry{leased}},
			{kind: revoke, lease: 9, revision: 3},
			{kind: replace, value: "4", guard: 0, revision: 4, succeeded: true},
			{kind: replace, value: "5", guard: 2, revision: 4, entries: [2]entry{four, four}},
			{kind: move, value: "6", revision: 6, deleted: 1},
			{kind: read, key: 1, revision: 6, entries: [2]entry{{}, six}},
			{kind: remove, key: 1, revision: 7, deleted: 1},
			{kind: read, key: 1, revision: 7},
		},
		events: []event{
			{key: "a", entry: one}, {key: "a", entry: leased}, {key: "a", revision: 3}, {key: "a", entry: four}, {key: "b", entry: four},
			{key: "a", revision: 6}, {key: "b", entry: six}, {key: "b", revision: 7},
		},
	}
	for k, o := range t.history {
		o.called, o.returned = at(10*k), at(10*k+5)
	}
	for k := range t.events {
		t.events[k].key = prefix + "0/" + t.events[k].key
		t.events[k].at = at(1000)
	}
	return t
}

// check finds each kind of error in a history.
func TestCheck(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir()) // for the pictures
	for _, c := range []struct {
		name  string
		spoil func(*trial)
		want  string // in the error; empty if there is none
	}{
		{"nothing", func(*trial) {}, ""},
		{"a stale read", func(s *trial) { s.history[3].entries = s.history[1].entries }, "not linearizable"},
		{"a read of what overlaps", func(s *trial) {
			s.history[3].entries, s.history[3].called, s.history[3].revision = s.history[1].entries, at(15), 1
		}, ""},
		{"a wrong version", func(s *trial) { s.history[3].entries[0].version = 1 }, "not linearizable"},
		{"a key outlives its lease", func(s *trial) { s.history[5].guard = 2 }, "not linearizable"},
		{"a comparison fails without reason", func(s *trial) { s.history[6].guard = 4 }, "not linearizable"},
		{"nothing was deleted", func(s *trial) { s.history[7].deleted = 0 }, "not linearizable"},
		{"a revision that another client has passed", func(s *trial) { s.history[8].revision = 5 }, "went back"},
		{"a write without an answer", func(s *trial) { s.history[0].unknown, s.history[0].revision = true, 0 }, ""},
		{"a write that has not happened", func(s *trial) {
			s.history = append(s.history, &operation{kind: put, value: "8", unknown: true, called: at(0), returned: at(1)})
		}, ""},
		{"a deletion without an answer", func(s *trial) { s.history[9].unknown, s.history[9].revision = true, 0 }, ""},
		{"a deletion without an answer, and another one right after it", func(s *trial) {
			s.history[9].unknown, s.history[9].revision = true, 0
			s.history = append(s.history, &operation{kind: remove, key: 1, revision: 7, called: at(105), returned: at(106)})
		}, ""},
		{"a deletion that has not happened", func(s *trial) {
			s.history = append(s.history, &operation{kind: remove, unknown: true, called: at(0), returned: at(1)})
		}, ""},
		{"a lease ends without an answer", func(s *trial) { s.history[4].unknown = true }, ""},
		{"a deletion without an answer before the lease ends", func(s *trial) {
			s.history = append(s.history, &operation{kind: remove, unknown: true, called: at(21), returned: at(22)})
			s.history[3].entries, s.history[3].revision = [2]entry{}, 3
			s.events[2].at = at(33)
		}, ""},
		{"the same, and the watch sees it after the lease has ended", func(s *trial) {
			s.history = append(s.history, &operation{kind: remove, unknown: true, called: at(21), returned: at(22)})
			s.history[3].entries, s.history[3].revision = [2]entry{}, 3
		}, ""},
		{"a lease with both keys ends without an answer", func(s *trial) {
			other := event{key: keyOf(0, 1), entry: entry{value: "b", changed: 3, created: 3, version: 1, lease: 9}}
			s.history[3] = &operation{kind: put, key: 1, value: "b", lease: 9, revision: 3, called: at(30), returned: at(35)}
			s.history[4].unknown, s.history = true, s.history[:5]
			s.events = append(s.events[:2], other, event{key: keyOf(0, 0), revision: 4, at: at(50)}, event{key: other.key, revision: 4, at: at(50)})
		}, ""},
		{"many reads overlap during an outage", func(s *trial) {
			for range 60 {
				s.history = append(s.history, &operation{kind: read, revision: 7, called: at(0), returned: at(200)})
			}
		}, ""},
		{"a deletion by nobody", func(s *trial) { s.events = append(s.events, event{key: s.events[0].key, revision: 8}) }, "nobody has done"},
		{"a lost write", func(s *trial) { s.events = s.events[1:] }, "instead of"},
		{"a write that happens twice", func(s *trial) {
			again := s.events[6]
			again.entry.changed = 8
			s.events = append(s.events, again)
		}, "happened at revision 6 and at 8"},
		{"a write of nobody", func(s *trial) { s.history = s.history[1:] }, "nobody wrote"},
		{"events in another order", func(s *trial) { s.events[0], s.events[1] = s.events[1], s.events[0] }, "saw revision 1 after 2"},
	} {
		s := goodTrial()
		c.spoil(s)
		err := check(s.history, s.events)
		assert.T(t, (err == nil) == (c.want == "") && (err == nil || strings.Contains(err.Error(), c.want)), c.name, err)
	}
}
