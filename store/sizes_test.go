package store

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/test/threshold"
)

// A sizedPair gives commands of very mixed sizes to a store with limits, and to one that forgets nothing. Unlike pair, it
// does not know how far each part of history reaches. It demands that all answers are exact, and agree on what is kept.
type sizedPair struct {
	t       *testing.T
	r       *rand.Rand
	crossed threshold.Record
	store   *Store
	limits  Limits
	whole   *Store
	events  []Event // of whole; that of rev 1 is the first
	ends    []int64 // the last rev of each command
}

func TestHistoryOfMixedSizes(t *testing.T) {
	crossed := threshold.Require(t, "maxSmallTransaction", "end of an overflow by revs", "end of an overflow by bytes",
		"overflow beyond changes", "ring beyond changes", "HistoryBytes", "maxOldValues", "maxCtlLogBytes", "maxPathLogBytes",
		"MaxEventsAtOnce", "maxRun", "maxSpareEvents", "maxAuthors", "MaxSessionFiles", "MaxChanges", "reindexShare",
		"MaxUndoChanges", "MaxUndoBytes", "KeyHistoryBytes", "pathCapacity", "wordBits", "HeldBytes")
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			p := &sizedPair{t: t, r: rand.New(rand.NewPCG(seed, 6)), crossed: crossed, whole: New(1 << 18)}
			p.limits.HistoryBytes = []int64{0, 100 << 10, 1 << 20}[seed%3]
			p.limits.KeyHistoryBytes = p.limits.HistoryBytes
			p.limits.HeldBytes = p.limits.HistoryBytes
			p.store = NewLimited([]int{3, 50, 300, 2000}[seed%4], p.limits)
			p.whole.Watch(MustParseGlob("/**"), 1, func(events []Event, _ error) { p.events = append(p.events, events...) })
			p.apply(RaiseLevel().Append(nil))
			for range 8 {
				held := p.store.Committed().Snapshot()
				hold := p.store.Hold(held)
				for range 5 {
					p.step()
					p.compare()
				}
				tree, err := hold.Snapshot()
				assert.T(t, tree == held || err == ErrTooLate && p.limits.HeldBytes > 0, err)
				crossed.Note("HeldBytes", err != nil)
				hold.Release()
			}
			checked(t, p.store)
		})
	}
}

func (p *sizedPair) count() int {
	if p.r.IntN(25) == 0 {
		return MaxEventsAtOnce + 100
	}
	return []int{1, 1, 2, 5, 70, MaxChanges, maxSmallTransaction, maxSmallTransaction + 1, 400, maxAuthors + 100}[p.r.IntN(10)]
}

// value returns a value for each of so many files.
func (p *sizedPair) value(files int) string {
	return fmt.Sprint(len(p.events), strings.Repeat("v", []int{0, 0, 10_000, 200_000}[p.r.IntN(4)]/files))
}

// command returns the mutations of a random command.
func (p *sizedPair) command() (all [][]byte) {
	n := p.count()
	value, prefix := p.value(n), []string{"a", "b"}[p.r.IntN(2)]
	switch kind := p.r.IntN(9); kind {
	case 0, 1, 2:
		format := []string{"/a/%d", "/ctl/x/%d", "/ctl/node/N%d/applied"}[kind]
		if kind == 0 && p.r.IntN(4) == 0 {
			format += strings.Repeat("/long", pathCapacity/4)
		}
		for i := range n {
			author := &Envelope{Author: Author{Addr: fmt.Sprint("host:", i)}}
			m := Mutation{Op: Set, Path: fmt.Sprintf(format, i%50+len(format)), Guard: Clobber, Body: []byte(value)}
			all = append(all, m.Append(author.Append(nil)))
		}
	case 3:
		var t Transaction
		for i := range min(n, MaxChanges+1) {
			t = append(t, Change{Op: Set, Path: fmt.Sprint("/held/", prefix, i), Guard: Clobber, Body: []byte(value), Session: "S"})
		}
		p.crossed.Note("MaxChanges", len(t) > MaxChanges)
		all = append(all, Mutation{Op: Set, Path: SessionDir + "S"}.Append(nil), t.Append(nil))
	case 4:
		all = append(all, Transaction{{Op: Del, Path: SessionDir + "S", Guard: Clobber}}.Append(nil))
	case 5, 6:
		puts := keyspace.Do()
		for i := range n {
			puts.Then = append(puts.Then, putOp(fmt.Sprint(prefix, "/", i), value, int64(kind-5)))
		}
		all = append(all, keyspace.Do(grantOp(1, 600)).Append(nil), puts.Append(nil))
	case 7:
		keys := keyspace.Range{Key: []byte(prefix + "/"), End: []byte(prefix + "0")}
		all = append(all, keyspace.Do(keyspace.Op{Kind: keyspace.Delete, Range: keys}).Append(nil))
	default:
		all = append(all, keyspace.Do(keyspace.Op{Kind: keyspace.Revoke, Lease: 1}).Append(nil))
	}
	return all
}

func (p *sizedPair) step() {
	for _, s := range []*Store{p.store, p.store.Committed()} {
		s.history().changes.maxSize = 50_000
	}
	if p.r.IntN(8) == 0 {
		p.catchUp()
	} else {
		p.apply(p.command()...)
	}
	p.ends = append(p.ends, int64(len(p.events)))
}

func (p *sizedPair) apply(mutations ...[]byte) {
	h, last := p.store.history(), int64(0)
	before := h.overflow.Load()
	for _, m := range mutations {
		last = int64(len(p.events))
		p.whole.Apply(m)
	}
	p.store.ApplyAll(mutations)
	if changes := int64(len(p.events)) - last; changes > maxSmallTransaction {
		_, err := p.store.FilesAt(last)
		assert.Equal(p.t, nil, err, "the tree before a large transaction")
	}
	hasEnded := before != nil && h.overflow.Load() == nil
	p.crossed.Note("maxSmallTransaction", h.overflow.Load() != nil)
	p.crossed.Note("end of an overflow by revs", hasEnded && p.limits.HistoryBytes == 0)
	p.crossed.Note("end of an overflow by bytes", hasEnded && int64(len(p.events)) <= before.until)
	p.crossed.Note("maxRun", len(mutations) > maxRun && p.store.runLimit() == maxRun)
	p.crossed.Note("maxSpareEvents", len(mutations) > maxSpareEvents)
	p.crossed.Note("maxAuthors", len(mutations) > maxAuthors)
	p.noteLimits(h)
}

func (p *sizedPair) noteLimits(h *history) {
	oldest, isOriginal := h.changes.oldestKept(), h.ctlPathsSince == 0 && h.changes.count.Load() > 1
	isChangesShort := h.changes.oldest > max(1, h.changes.count.Load()-int64(len(h.ring))+1)
	held, _ := p.store.Snapshot().SessionFiles("S")
	p.crossed.Note("overflow beyond changes", h.inOverflow(oldest.snapshot.rev-1) != nil)
	p.crossed.Note("ring beyond changes", h.oldestRev() < oldest.snapshot.rev)
	p.crossed.Note("HistoryBytes", h.garbage.mark > 0)
	p.crossed.Note("maxOldValues", isChangesShort && p.limits.HistoryBytes == 0)
	p.crossed.Note("maxCtlLogBytes", isOriginal && h.ctl.Load().since > 0 && len(h.ctl.Load().events) < len(h.ring))
	p.crossed.Note("maxPathLogBytes", isOriginal && h.paths.Load().since > 0)
	p.crossed.Note("MaxSessionFiles", len(held) == MaxSessionFiles)
}

// catchUp lets the store miss a command, and get its result by a snapshot or by a replay.
func (p *sizedPair) catchUp() {
	known := len(p.events)
	must(doOps(p.whole, putOp("a/1", "missed", 0)))
	p.whole.ApplyAll(p.command())
	tree := p.whole.Snapshot()
	maxChanges, maxBytes := []int{10, 1000}[p.r.IntN(2)], []int{5000, math.MaxInt}[p.r.IntN(2)]
	if p.r.IntN(2) == 0 {
		b, since := carriedWithPast(p.t, p.whole, maxChanges, maxBytes)
		p.crossed.Note("MaxUndoChanges", since > 0 && maxBytes == math.MaxInt)
		p.crossed.Note("MaxUndoBytes", since > p.whole.UndoLog(tree.Rev(), maxChanges, math.MaxInt).Since)
		assert.Equal(p.t, nil, p.store.CatchUp(b))
		return
	}
	replay := p.store.Replay(maxChanges, maxBytes)
	for _, e := range p.events[known:] {
		must(replay.Apply(e))
	}
	if replay.indexed > 0 {
		p.crossed.Note("reindexShare", replay.tree.keys.byKey == nil)
	}
	b, err := replay.Finish(tree.Rev(), tree.Pulses())
	assert.Equal(p.t, nil, err)
	assert.Equal(p.t, nil, p.store.CatchUp(b))
}

func isSameChange(a, b Event) bool {
	return a.Rev == b.Rev && a.Op == b.Op && a.Path == b.Path && a.Session == b.Session && bytes.Equal(a.Body, b.Body)
}

func isCtlEvent(e Event) bool { return IsInCtl(e.Path) }

// compare reads at the oldest rev that has files, and around the ends of the last commands.
func (p *sizedPair) compare() {
	s, newest := p.store.Committed(), int64(len(p.events))
	oldest := newest
	for step := int64(1 << 18); step > 0; step /= 2 {
		if _, err := s.FilesAt(oldest - step); err == nil && oldest > step {
			oldest -= step
		}
	}
	near := p.ends[max(0, len(p.ends)-1-p.r.IntN(4))] + p.r.Int64N(3) - 1
	for _, rev := range []int64{oldest, min(max(near, 1), newest)} {
		p.compareFiles(s, rev, rev >= oldest)
		p.compareEvents(s, rev, rev >= oldest)
	}
	for _, rev := range []int64{newest, oldest + p.r.Int64N(newest-oldest+1)} {
		want := slices.DeleteFunc(slices.Clone(p.events[oldest:rev]), isCtlEvent)
		slices.Reverse(want)
		got := slices.DeleteFunc(slices.Collect(s.LastChanges(rev)), func(e Event) bool { return e.Rev == oldest })
		assert.T(p.t, slices.EqualFunc(want, got, isSameChange), "the changes since the oldest tree", oldest, rev, len(want), len(got))
	}
	p.compareKeys(s.Snapshot().Keys(), p.whole.Snapshot().Keys())
}

func (p *sizedPair) compareFiles(s *Store, rev int64, isKept bool) {
	tree, err := s.FilesAt(rev)
	if !isKept {
		assert.Equal(p.t, ErrTooLate, err, rev)
		return
	}
	whole, wholeErr := p.whole.At(rev)
	assert.Equal(p.t, nil, errors.Join(err, wholeErr), rev)
	want, got := slices.Collect(whole.Without(ctlDir).Files(0)), slices.Collect(tree.Without(ctlDir).Files(0))
	assert.T(p.t, slices.EqualFunc(want, got, isSameChange), "files", rev, len(want), len(got))
	p.crossed.Note("pathCapacity", slices.ContainsFunc(got, func(e Event) bool { return len(e.Path) > pathCapacity }))
}

// compareEvents reads the events after rev, as a watch does. A reader that has read the files of rev must get every event.
func (p *sizedPair) compareEvents(s *Store, rev int64, hasFiles bool) {
	g := MustParseGlob([]string{"/**", "/etcd/**", "/a/**", "/held/*", "/etcd/kv/a:1", "/ctl/x/*", "/a/*1/**/l?ng"}[p.r.IntN(7)])
	pattern := globRegexp(g.String())
	want := slices.DeleteFunc(slices.Clone(p.events[rev:]), func(e Event) bool { return !pattern.MatchString(e.Path) || IsPulse(e.Path) })
	p.crossed.Note("wordBits", strings.Contains(g.String(), "?") && len(want) > 0 && len(want[0].Path) > wordBits)
	for next, newest := rev+1, int64(len(p.events)); next <= newest; {
		got, after, err := s.Events(g, next, newest, 10_000)
		if err != nil {
			assert.T(p.t, !hasFiles || g.MayMatchCtl(), "too late", g, rev, next)
			return
		}
		p.crossed.Note("MaxEventsAtOnce", len(got) > 0 && got[len(got)-1].More)
		got = slices.DeleteFunc(got, func(e Event) bool { return IsPulse(e.Path) })
		assert.T(p.t, len(got) <= len(want) && slices.EqualFunc(want[:len(got)], got, isSameChange), "events", g, rev, next)
		want, next = want[len(got):], after
	}
	assert.Equal(p.t, 0, len(want), "missing events", g, rev)
}

func (p *sizedPair) compareKeys(got, want keyspace.View) {
	assert.Equal(p.t, want.Revision(), got.Revision())
	oldest := min(max(got.Compacted(), 1), got.Revision())
	revision := oldest + p.r.Int64N(got.Revision()-oldest+1)
	some := keyspace.Range{Key: []byte("a/1"), End: []byte("a/2")}
	assert.T(p.t, slices.Equal(keysAt(p.t, want, revision, some), keysAt(p.t, got, revision, some)), "keys", revision)
	p.crossed.Note("KeyHistoryBytes", want.HistoryBytes() > p.store.KeyHistoryBytes())
}
