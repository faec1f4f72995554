package journal_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/store"
)

var everyFile, dataFiles = store.MustParseGlob("/**"), store.MustParseGlob("/k/*")

// changeAtRandom sets and deletes files, alone, in transactions and with a session. Some changes fail.
func changeAtRandom(r *rand.Rand, s *store.Store, count int) {
	change := func() store.Change {
		c := store.Change{Op: store.Del, Path: fmt.Sprint("/k/", r.IntN(5)), Guard: store.Clobber}
		if r.IntN(3) > 0 {
			c.Op, c.Body, c.Session = store.Set, fmt.Append(nil, r.Int()), []string{"", "S"}[r.IntN(2)]
		}
		return c
	}
	for range count {
		session := store.Change{Op: []store.Op{store.Set, store.Set, store.Del}[r.IntN(3)], Path: store.SessionDir + "S", Guard: store.Clobber}
		s.Apply([]store.Transaction{{change()}, {change(), change()}, {session}}[r.IntN(3)].Append(nil))
	}
}

// segmentOf returns a file with the snapshot and the history of s, and with the changes that work makes.
func segmentOf(t *testing.T, s *store.Store, work func()) *journal.State {
	var file bytes.Buffer
	w, err := journal.NewWriter(&file, journal.Record{})
	assert.Equal(t, nil, err)
	write := func(kind journal.Kind, e store.Event) {
		assert.Equal(t, nil, w.Write(journal.Record{Kind: kind, Rev: e.Rev, Path: e.Path, Body: e.Body, Session: e.Session, More: e.More}))
	}
	rev := s.Snapshot().Rev()
	for e := range s.Snapshot().Files(0) {
		write(journal.File, e)
	}
	write(journal.StateEnd, store.Event{Rev: rev, Body: journal.EncodeUndoLog(s.UndoLog(rev, 1000, 1<<20))})
	s.Watch(everyFile, rev+1, func(events []store.Event, _ error) {
		for _, e := range events {
			write(map[store.Op]journal.Kind{store.Set: journal.Set, store.Del: journal.Del}[e.Op], e)
		}
	})
	work()
	assert.Equal(t, nil, w.Flush())
	state, err := journal.ReadState(bytes.NewReader(file.Bytes()), journal.Latest)
	assert.Equal(t, nil, err)
	return state
}

// seenFrom returns the files at rev and the events from there on, or "" if that is too late.
func seenFrom(s *store.Store, g *store.Glob, rev int64) string {
	events, _, err := s.Events(g, rev, s.Snapshot().Rev(), 1<<20)
	if err != nil {
		return ""
	}
	tree, _ := s.FilesAt(rev)
	return fmt.Sprint(slices.Collect(tree.All(dataFiles)), events)
}

// Each recovery has only the segment that began after the one before. A limit shortens the history, but never changes it.
func TestHistorySurvivesRecoveriesInARow(t *testing.T) {
	for _, limit := range []struct{ changes, bytes int }{{1000, 1 << 20}, {5, 1 << 20}, {1000, 200}} {
		for seed := range uint64(20) {
			r, s := rand.New(rand.NewPCG(seed, 0)), store.New(1000)
			for epoch := range int64(3) {
				changeAtRandom(r, s, 1+r.IntN(5))
				b, err := segmentOf(t, s, func() { changeAtRandom(r, s, r.IntN(12)) }).Builder(nil, limit.changes, limit.bytes)
				assert.Equal(t, nil, err)
				assert.Equal(t, nil, b.SkipTo((epoch+1)*store.JumpSize))
				next := store.New(1000)
				assert.Equal(t, nil, next.Install(b))
				assert.Equal(t, nil, next.Check())
				for i, e := range slices.Collect(s.LastChanges(s.Snapshot().Rev())) {
					for _, g := range []*store.Glob{everyFile, dataFiles} {
						isDue := limit.changes*limit.bytes == 1000<<20 || limit.changes == 5 && i == 0 && g == dataFiles
						if got := seenFrom(next, g, e.Rev); got != "" || isDue {
							assert.Equal(t, seenFrom(s, g, e.Rev), got, limit, seed, e.Rev)
						}
					}
				}
				s = next
			}
		}
	}
}

// A client must learn the outcome of its write from a node that has only its journal.
func TestJournalBringsTheReceiptsBack(t *testing.T) {
	for _, isOfEarlierRelease := range []bool{false, true} {
		s := store.New(100)
		s.Apply(store.RaiseLevel().Append(nil))
		write := func(seq int32) store.Event {
			by := store.Envelope{Author: store.Author{Addr: "client:1", Client: 7}, Ticket: store.Ticket{Seq: seq, Since: 1}}
			return s.Apply(store.Mutation{Op: store.Set, Path: "/a", Guard: store.Clobber}.Append(by.Append(nil)))
		}
		before := write(1)
		var file bytes.Buffer
		w, err := journal.NewWriterFor(&file, journal.Record{}, store.LevelKeys)
		assert.Equal(t, nil, err)
		for e := range s.Snapshot().Files(0) {
			assert.Equal(t, nil, w.Write(journal.FileOf(&e)))
		}
		assert.Equal(t, nil, w.Write(journal.Record{Kind: journal.StateEnd, Rev: before.Rev, Body: journal.EncodeUndoLog(s.UndoLog(before.Rev, 100, 1<<20))}))
		after := write(2)
		change := journal.RecordOf(&after)
		if isOfEarlierRelease {
			change.Client, change.Seq = 0, 0
		}
		assert.Equal(t, []error{nil, nil}, []error{w.Write(change), w.Flush()})

		loaded, err := journal.Load(&file, journal.Latest, journal.LoadConfig{MaxChanges: 100, MaxBytes: 1 << 20})
		assert.Equal(t, nil, err)
		b, err := loaded.Builder()
		assert.Equal(t, nil, err)
		next := store.New(100)
		assert.Equal(t, nil, next.Install(b))
		receipt := func(seq int32) int64 {
			return next.Receipt(store.AdminName, 7, store.Ticket{Seq: seq, Since: 1}, after.Rev)
		}
		if isOfEarlierRelease {
			assert.Equal(t, after.Rev, next.ReceiptsSince())
		} else {
			assert.Equal(t, []any{true, before.Rev, after.Rev}, []any{next.ReceiptsSince() <= 1, receipt(1), receipt(2)})
		}
	}
}
