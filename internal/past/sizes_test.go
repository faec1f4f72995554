package past

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/test/threshold"
	"github.com/ha/doozerd/store"
)

// A sizedModel makes transactions of very mixed sizes, and keeps the tree after each. With the journal, each answer must be
// exact. Without the journal, it may also be a refusal.
type sizedModel struct {
	*host
	t       *testing.T
	r       *rand.Rand
	crossed threshold.Record
	made    []madeTransaction
}

type madeTransaction struct {
	before, after *store.Snapshot
	events        []store.Event
	time          time.Time
}

func TestPastOfMixedSizes(t *testing.T) {
	crossed := threshold.Require(t, "overflow", "history", "HistoryBytes", "refusal", "maxKeptValue", "maxSampleValue", "maxSamples",
		"maxNamed", "MaxFiles", "MaxBytes", "transaction that begins in /ctl", "ctlBytesAtOnce")
	for seed := range uint64(9) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &sizedModel{host: newHost(t, []int{8, 100, 500}[seed/3%3]), t: t, r: rand.New(rand.NewPCG(seed, 4)), crossed: crossed}
			m.limits.HistoryBytes = []int64{0, 0, 100 << 10}[seed%3]
			m.restart(0)
			m.apply("", store.RaiseLevel().Append(nil))
			m.transact(store.Mutation{Op: store.Set, Path: "/a/first"})
			for range 20 {
				m.step()
				m.compare()
			}
		})
	}
}

// transact makes a transaction that is a command of its own.
func (m *sizedModel) transact(mutation interface{ Append([]byte) []byte }) {
	m.pass(time.Minute)
	made := madeTransaction{before: m.store.Snapshot(), time: m.now}
	watcher, _ := m.store.Watch(everything, 1, func(events []store.Event, _ error) { made.events = events })
	defer watcher.Cancel()
	m.apply(fmt.Sprint("host", len(m.made), ":1"), mutation.Append(nil))
	made.after = m.store.Snapshot()
	m.made = append(m.made, made)
	m.crossed.Note("overflow", len(made.events) > store.MaxSessionFiles+1)
	m.crossed.Note("history", len(made.events) > m.history)
	m.crossed.Note("transaction that begins in /ctl", store.IsInCtl(made.events[0].Path) && len(made.events) > 1)
}

func (m *sizedModel) step() {
	n := []int{1, 1, 3, 20, 257, 258, 600}[m.r.IntN(7)]
	value := fmt.Append(nil, len(m.made), strings.Repeat("v", []int{0, 0, 1000, 100_000}[m.r.IntN(4)]/n))
	m.crossed.Note("HistoryBytes", m.limits.HistoryBytes > 0 && int64(n*(len(value)+store.EntryOverhead)) > m.limits.HistoryBytes)
	sets := func(dir, session string) (all store.Transaction) {
		for i := range min(n, store.MaxChanges) {
			all = append(all, store.Change{Op: store.Set, Path: fmt.Sprint(dir, i), Guard: store.Clobber, Body: value, Session: session})
		}
		return all
	}
	puts := func(prefix string, lease int64) *keyspace.Txn {
		all := keyspace.Do()
		for i := range n {
			key := keyspace.Range{Key: fmt.Append(nil, prefix, i)}
			all.Then = append(all.Then, keyspace.Op{Kind: keyspace.Put, Range: key, Value: value, Lease: lease})
		}
		return all
	}
	switch m.r.IntN(12) {
	case 0:
		m.rotate()
	case 1:
		m.restart(m.r.IntN(3) * m.history)
	case 2, 3:
		m.transact(sets("/a/", ""))
	case 4, 5:
		for _, c := range sets([]string{"/a/", "/ctl/x/"}[m.r.IntN(2)], "")[:min(n, 20)] {
			m.transact(store.Mutation{Op: c.Op, Path: c.Path, Guard: c.Guard, Body: c.Body})
		}
	case 6:
		m.write("", store.SessionDir+"S=")
		m.transact(sets("/a/held/", "S"))
		m.transact(store.Transaction{{Op: store.Del, Path: store.SessionDir + "S", Guard: store.Clobber}})
	case 7:
		m.apply("", keyspace.Do(keyspace.Lease{ID: 7, TTL: 1000}.Op(keyspace.Grant)).Append(nil))
		m.transact(puts("/k/leased/", 7))
		m.transact(keyspace.Do(keyspace.Op{Kind: keyspace.Revoke, Lease: 7}))
	case 8, 9:
		m.transact(puts("/k/", 0))
	default:
		if m.store.Snapshot().Keys().Count(keyspace.Everything()) == 0 {
			m.transact(puts("/k/", 0))
		}
		m.transact(keyspace.Do(keyspace.Op{Kind: keyspace.Delete, Range: keyspace.Everything()}))
	}
}

func (m *sizedModel) compare() {
	config := m.config()
	if m.r.IntN(3) == 0 {
		config.Journal = ""
		config.MaxBytes = m.r.Int64N(2) * 400 * changeMemory
	}
	reader, s := New(config), []Selection{{Path: "/a"}, {Keys: []byte("/k/")}, {Path: "/"}}[m.r.IntN(3)]
	i := max(0, len(m.made)-1-[]int{0, 1, 2, 4, 30}[m.r.IntN(5)])
	then := m.made[i]
	rev := then.events[m.r.IntN(2)*m.r.IntN(len(then.events))].Rev // each rev of a transaction shows its result
	d, err := remote(reader).Since(m.t.Context(), s, []Moment{{Rev: rev}, {Time: then.time}}[m.r.IntN(2)])
	if !m.isRefused(reader, err) {
		m.sameFiles("undo", selected(then.after, s, isPlain), afterUndo(m.host, s, d))
	}
	tree, err := reader.TreeAt(m.t.Context(), s, rev)
	if isAny := func(*store.Event) bool { return true }; !m.isRefused(reader, err) {
		m.sameFiles("old tree", selected(then.after, s, isAny), selected(tree, s, isAny))
	}
	m.compareLog(reader, s, m.made[i:])
	m.compareLastCommand(reader, s)
	if reader.HasJournal() {
		m.compareLog(reader, Selection{Path: "/ctl/x"}, m.made[i:])
	}
}

func (m *sizedModel) isRefused(reader *Reader, err error) bool {
	m.t.Helper()
	assert.T(m.t, err == nil || !reader.HasJournal() && (errors.As(err, new(*Refusal)) || errors.As(err, new(tooLargeError))), err)
	m.crossed.Note("MaxBytes", err != nil && strings.Contains(err.Error(), "lacks the memory"))
	m.crossed.Note("refusal", err != nil)
	return err != nil
}

func (m *sizedModel) sameFiles(what string, want, got map[string]string) {
	m.t.Helper()
	assert.T(m.t, maps.Equal(want, got), what, len(m.made), len(want), len(got))
}

func selected(tree *store.Snapshot, s Selection, counts func(*store.Event) bool) map[string]string {
	filter, files := must(s.Filter()), map[string]string{}
	for file := range tree.All(filter.Glob) {
		if filter.Has(file.Path) && counts(&file) {
			files[file.Path] = string(file.Body)
		}
	}
	return files
}

func (t madeTransaction) changes(s Selection) (all []Change) {
	filter := must(s.Filter())
	for _, e := range t.events {
		c := Change{Event: e}
		if before := must(t.before.File(e.Path)); before.Rev != store.Missing {
			c.Before = &before
		}
		if filter.Has(e.Path) {
			all = append(all, c)
		}
	}
	return all
}

func isSameChange(a, b Change) bool {
	hasSameBefore := a.Before == b.Before || a.Before != nil && b.Before != nil && bytes.Equal(a.Before.Body, b.Before.Body)
	return a.Rev == b.Rev && a.Path == b.Path && a.Op == b.Op && bytes.Equal(a.Body, b.Body) && (hasSameBefore || store.IsInCtl(a.Path))
}

func (m *sizedModel) compareLog(reader *Reader, s Selection, since []madeTransaction) {
	var want, got []Change
	for _, t := range since {
		want = append(want, t.changes(s)...)
	}
	size := 0
	must(0, remote(reader).Changes(m.t.Context(), s, Span{After: since[0].before.Rev(), Before: true}, func(e Entry) error {
		if e.Edge == nil {
			got = append(got, e.Change)
			size += len(e.Body)
			return nil
		}
		assert.T(m.t, !reader.HasJournal(), "a gap", e.Edge)
		want = slices.DeleteFunc(want, func(c Change) bool { return c.Rev <= e.Edge.Rev })
		return nil
	}))
	assert.T(m.t, slices.EqualFunc(want, got, isSameChange), "log", s.Path, len(m.made), len(want), len(got))
	m.crossed.Note("ctlBytesAtOnce", store.IsInCtl(s.Path) && size > ctlBytesAtOnce)
}

func (m *sizedModel) compareLastCommand(reader *Reader, s Selection) {
	for _, t := range slices.Backward(m.made) {
		changes := slices.DeleteFunc(t.changes(s), isBound)
		if len(changes) == 0 {
			continue
		}
		d, err := remote(reader).Since(m.t.Context(), s, Moment{})
		if m.isRefused(reader, err) {
			return
		}
		assert.Equal(m.t, t.before.Rev(), d.Rev)
		m.sameFiles("undo of the last command", selected(t.before, s, isPlain), afterUndo(m.host, s, d))
		review := must(ReviewAfter(m.t.Context(), reader, s, d.Rev, true))
		assert.Equal(m.t, len(changes), review.Changes)
		m.crossed.Note("maxNamed", review.MoreLeftOut)
		m.compareEntry(reader, s, t, changes)
		return
	}
}

// compareEntry compares the newest entry of the page History.
func (m *sizedModel) compareEntry(reader *Reader, s Selection, t madeTransaction, changes []Change) {
	const maxFiles = 300
	c := must(reader.Page(m.t.Context(), s, PageQuery{Limit: 1})).Commands[0]
	assert.Equal(m.t, []int{len(changes), min(len(changes), maxSamples)}, []int{c.Created + c.Changed + c.Deleted, len(c.Samples)})
	assert.T(m.t, !c.Samples[0].IsKnown || bytes.Equal(c.Samples[0].After, changes[0].Body))
	d := must(reader.Details(m.t.Context(), s, DetailsQuery{First: c.First, Last: c.Last, MaxFiles: maxFiles, MaxBytes: math.MaxInt}))
	assert.Equal(m.t, len(changes) > maxFiles, d.HasMore)
	if !d.HasMore {
		m.sameFiles("undo of an entry", selected(t.before, s, isPlain), afterUndo(m.host, s, d.Undo))
	}
	m.crossed.Note("MaxFiles", d.HasMore)
	m.crossed.Note("maxSamples", len(changes) > maxSamples)
	m.crossed.Note("maxSampleValue", !c.Samples[0].IsKnown)
	m.crossed.Note("maxKeptValue", len(changes[0].Body) > maxKeptValue)
}

func TestReviewOfManyBytesIsPartial(t *testing.T) {
	const writes = 40
	h := newHost(t, 100)
	h.stop()
	for i := range writes {
		body := bytes.Repeat([]byte{byte(i)}, maxReviewedBytes/64)
		h.apply("one:1", store.Mutation{Op: store.Set, Path: "/a", Guard: store.Clobber, Body: body}.Append(nil))
	}
	for _, isComplete := range []bool{false, true} {
		review := must(ReviewAfter(t.Context(), New(h.config()), Selection{Path: "/a"}, 1, isComplete))
		assert.Equal(t, []bool{isComplete, isComplete}, []bool{review.Changes == writes, !review.IsPartial})
	}
}

func TestLargeTransactionInTheHistoryCountsTowardTheMemory(t *testing.T) {
	const keys = 1000
	h := newHost(t, 8)
	h.apply("", store.RaiseLevel().Append(nil))
	for i := range keys {
		h.apply("one:1", keyChange(keyspace.Put, fmt.Sprintf("/k/%03d", i), "v", 0))
	}
	before := Moment{Rev: h.store.Snapshot().Rev()}
	h.pass(time.Minute)
	h.apply("one:2", keyspace.Do(keyspace.Op{Kind: keyspace.Delete, Range: keyspace.Everything()}).Append(nil))
	config, all := h.config(), Selection{Keys: []byte("/k/")}
	config.MaxBytes = keys * changeMemory // the changes just fit, and must leave room for the answer
	assert.Equal(t, keys, len(must(New(config).Since(t.Context(), all, Moment{})).Past))

	config.MaxBytes /= 2
	assert.Equal(t, keys, len(must(New(config).Since(t.Context(), all, before)).Past))

	config.Journal = ""
	reader := New(config)
	_, err := reader.Since(t.Context(), all, before)
	assert.T(t, strings.Contains(fmt.Sprint(err), "name a smaller directory or prefix"), err)
	assert.Equal(t, keys/10, len(must(reader.Since(t.Context(), Selection{Keys: []byte("/k/1")}, before)).Past))
	assert.Equal(t, int64(0), reader.limits.bytes.Load())
	assert.Equal(t, int64(0), reader.ofHistory.bytes.Load())
}
