package recorder

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// A history is the log of a line of epochs.
type history struct {
	cluster string
	store   *store.Store
}

const longHistory = 1000

func newHistory() history {
	h := history{"E0", store.New(longHistory)}
	h.store.Apply(store.RaiseLevel().Append(nil))
	h.set(ctl.QuorumPath, ctl.Quorum{Mode: ctl.QuorumOn, Identity: "E0", Since: 1, Current: []ctl.Disk{{ID: "D", Addr: host}}}.String())
	return h
}

func (h history) rev() int64 { return h.store.Snapshot().Rev() }

func (h history) set(path, body string) int64 {
	return h.store.Apply(store.Mutation{Op: store.Set, Path: path, Guard: store.Clobber, Body: []byte(body)}.Append(nil)).Rev
}

// copy returns the tree of h with some of its changes.
func (h history) copy(changes int) *store.Builder {
	b, _ := h.store.Replay(changes, 1<<20).Finish(h.rev(), nil)
	return b
}

// next returns the history of an epoch that begins with all of h.
func (h history) next(number int64) history {
	b, next := h.copy(longHistory), history{fmt.Sprint("E", number), store.New(longHistory)}
	_, _ = b.SkipTo(number*store.JumpSize), next.store.Install(b)
	origin, _, _ := h.store.Snapshot().Get(ctl.OriginPath)
	next.set(ctl.OriginPath, string(ctl.ParseOrigin(origin).With(h.cluster, h.rev()).Append(nil)))
	return next
}

// A durableNode is a node with a recorder, whose data the test replaces.
type durableNode struct {
	history
	t        *testing.T
	file     string
	reported atomic.Int64 // for a disk that counts
	advice   atomic.Pointer[string]
	stop     func()

	hasNotLoaded bool // its journal, when it starts

	mu      sync.Mutex
	id      string
	fetched journal.Fetched

	// The log needs a mutex of its own: the recorder logs while it holds the disk mark, and join waits for the mark under mu.
	logMu sync.Mutex
	log   []string
}

func startDurable(t *testing.T, h history) *durableNode {
	t.Cleanup(setTendInterval(5 * time.Millisecond))
	n := &durableNode{history: history{store: store.New(longHistory)}, t: t, file: journalIn(t)}
	n.join(h, 0, journal.Fetched{})
	n.start()
	t.Cleanup(func() { n.stop() })
	waitFor(t, func() bool { return n.mark(0).ID != "" })
	n.await()
	return n
}

func (n *durableNode) start() {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	log := func(text string) {
		n.logMu.Lock()
		defer n.logMu.Unlock()
		n.log = append(n.log, text)
	}
	loaded, err := examine(n.file, nil)
	assert.Equal(n.t, nil, err)
	if n.hasNotLoaded {
		loaded = nil
	}
	c := Config{File: n.file, Name: "J", Open: FromNode(n, nil), Log: log, Durable: true, Loaded: func() *Found { return loaded }}
	go func() { ended <- Run(ctx, c) }()
	n.stop = sync.OnceFunc(func() {
		cancel()
		assert.Equal(n.t, nil, <-ended)
		n.fetched = journal.Fetched{}
	})
}

func (n *durableNode) mark(least int64) diskmark.Mark {
	m, err := diskmark.Beside(n.file).UpdateMark(func(m diskmark.Mark) diskmark.Mark {
		if m.Host, m.Least = host, least; m.ID == "" {
			m.ID = "D"
		}
		return m
	})
	assert.Equal(n.t, nil, err)
	return m
}

// join gives the node the tree of h, with some of its changes as history.
func (n *durableNode) join(h history, changes int, fetched journal.Fetched) {
	n.mu.Lock()
	defer n.mu.Unlock()
	fetched.Snapshots = n.fetched.Snapshots
	if fetched.Events == nil {
		fetched.Snapshots++
	}
	n.id, n.cluster, n.fetched = h.cluster, h.cluster, fetched
	assert.Equal(n.t, nil, n.store.Install(h.copy(changes)))
	n.mark(epochOf(h.rev()) * store.JumpSize)
}

// fetch is join for a node that has got the changes after a rev.
func (n *durableNode) fetch(h history, after int64) {
	events, _, err := h.store.Events(allFiles, after+1, h.rev(), 1<<30)
	assert.Equal(n.t, nil, err)
	n.join(h, 0, journal.Fetched{After: after, Rev: h.rev(), Events: events})
}

func (n *durableNode) await() { waitFor(n.t, func() bool { return n.reported.Load() >= n.rev() }) }

// expect waits for the journal, and checks that it has the tree of the node and these further files.
func (n *durableNode) expect(suffixes ...string) {
	n.t.Helper()
	n.await()
	content, err := os.ReadFile(n.file)
	assert.Equal(n.t, nil, err)
	loaded, err := journal.Load(bytes.NewReader(content), journal.Latest, journal.LoadConfig{})
	assert.Equal(n.t, nil, err)
	assert.Equal(n.t, []any{n.cluster, journal.Digest(n.store.Snapshot())}, []any{loaded.End.Cluster, journal.Digest(loaded.Tree.Snapshot())})
	var want []string
	for _, suffix := range suffixes {
		want = append(want, n.file+suffix)
	}
	waitFor(n.t, func() bool {
		names, _ := filepath.Glob(n.file + ".*[0-9]")
		return fmt.Sprint(names) == fmt.Sprint(want)
	})
	mark, err := diskmark.Read(n.file)
	assert.Equal(n.t, []any{nil, "D"}, []any{err, mark.ID})
}

func (n *durableNode) Applied() *store.Store     { return n.store }
func (n *durableNode) LastCommitted() int64      { return 0 }
func (n *durableNode) AwaitSync(done func(bool)) { done(true) }

func (n *durableNode) Tree() (string, *store.Snapshot) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.id, n.store.Snapshot()
}

func (n *durableNode) Fetched() journal.Fetched {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.fetched
}

func (n *durableNode) NoteOwnJournal(r *wire.JournalReport) {
	n.advice.Store(&r.Advice)
	if r.Disk != "" {
		assert.Equal(n.t, fmt.Sprint("E", epochOf(r.Stored)), r.Cluster)
		n.reported.Store(r.Stored)
	}
}

// withAndWithoutRestart runs a test with a recorder that keeps running, and with one that between stops and starts.
func withAndWithoutRestart(t *testing.T, test func(t *testing.T, between func(n *durableNode, change func()))) {
	t.Run("running", func(t *testing.T) { test(t, func(_ *durableNode, change func()) { change() }) })
	t.Run("restarted", func(t *testing.T) {
		test(t, func(n *durableNode, change func()) {
			n.stop()
			change()
			n.start()
		})
	})
}

func TestSegmentContinuesThroughEpochs(t *testing.T) {
	withAndWithoutRestart(t, func(t *testing.T, between func(*durableNode, func())) {
		first := newHistory()
		n := startDurable(t, first)
		after := first.rev()
		first.set("/missed", "in the first epoch")
		second := first.next(1)
		second.set("/etcd/kv/key", "in an epoch that this host has missed")
		third := second.next(4)
		between(n, func() { n.fetch(third, after) })
		n.set("/later", "")
		n.expect()

		content, err := os.ReadFile(n.file)
		assert.Equal(t, nil, err)
		assert.T(t, bytes.HasPrefix(content, []byte("doozer journal 3\n")))
		for _, h := range []history{first, second, third} { // a crash may leave each of these
			s, err := journal.ReadState(bytes.NewReader(content), h.rev())
			assert.Equal(t, []any{nil, h.cluster}, []any{err, s.Header.Cluster})
		}
	})
}

// See ZOOKEEPER-3911 and 4785.
func TestDiskCountsForAnEpochOnlyWithTheFetchedChanges(t *testing.T) {
	var synced atomic.Int64 // the last rev that the file had at a sync
	var hangs atomic.Bool
	waits, answers := make(chan struct{}), make(chan struct{})
	defer replaceDisk(func(f *os.File) error {
		if s, err := journal.ReadState(f, journal.Latest); err == nil {
			if s.Rev > store.JumpSize && hangs.Swap(false) {
				close(waits)
				<-answers
			}
			synced.Store(s.Rev)
		}
		return nil
	})()
	first := newHistory()
	n := startDurable(t, first)
	after := first.rev()
	first.set("/missed", "")
	hangs.Store(true)
	n.fetch(first.next(1), after)
	<-waits
	reported := n.reported.Load()
	close(answers)
	assert.Equal(t, after, reported)
	n.expect()
	assert.T(t, synced.Load() >= n.reported.Load())
	n.stop()
}

// The memory of the node was ahead of its journal, so the fetched changes begin later. See ZOOKEEPER-3642.
func TestNothingIsAppendedBehindAGap(t *testing.T) {
	withAndWithoutRestart(t, func(t *testing.T, between func(*durableNode, func())) {
		first := newHistory()
		n := startDurable(t, first)
		stored, after := first.rev(), first.set("/only/in/memory", "")
		between(n, func() { n.fetch(first.next(1), after) })
		n.expect(fmt.Sprint(".", stored))
	})
}

// The last epoch of the journal is one that the source never had. See KIP-279.
func TestJournalIsCutAtTheCommonPrefix(t *testing.T) {
	withAndWithoutRestart(t, func(t *testing.T, between func(*durableNode, func())) {
		first := newHistory()
		n := startDurable(t, first)
		common := first.rev()
		n.fetch(first.next(1), common)
		lost := n.set("/never/committed", "precious")
		n.await()

		first.set("/adopted", "")
		between(n, func() { n.fetch(first.next(2), common) })
		dropped := fmt.Sprint(droppedInfix, lost)
		n.expect(dropped)
		files, _ := filesOf(t, n.file+dropped, journal.Latest)
		assert.T(t, strings.Contains(files, "precious"), files)
	})
}

func TestJournalWithAnotherDigestIsSetAside(t *testing.T) {
	withAndWithoutRestart(t, func(t *testing.T, between func(*durableNode, func())) {
		first := newHistory()
		n := startDurable(t, first)
		second := first.next(1)
		between(n, func() {
			n.join(second, longHistory, journal.Fetched{After: second.rev(), Rev: second.rev(), IsMismatch: true})
		})
		n.expect(fmt.Sprint(corruptInfix, first.rev()))
	})
}

// The snapshot comes with all changes that the journal lacks. But nobody has compared what the journal had before.
func TestJournalIsNotContinuedAfterASnapshot(t *testing.T) {
	withAndWithoutRestart(t, func(t *testing.T, between func(*durableNode, func())) {
		first := newHistory()
		n := startDurable(t, first)
		between(n, func() { n.join(first.next(1), longHistory, journal.Fetched{}) })
		n.expect(fmt.Sprint(".", first.rev()))
	})
}

// Another process has written it since the node has started.
func TestJournalIsNotContinuedUnlessTheNodeHasLoadedIt(t *testing.T) {
	n := startDurable(t, newHistory())
	n.stop()
	end := n.rev()
	n.hasNotLoaded = true
	n.start()
	n.set("/later", "")
	n.expect(fmt.Sprint(".", end))
}

func TestDamagedSegmentIsReplacedFromMemory(t *testing.T) {
	defer func(before time.Duration) { CheckInterval = before }(CheckInterval)
	CheckInterval = time.Millisecond
	n := startDurable(t, newHistory())
	defer n.stop()
	n.set("/a", "precious")
	rev := n.set("/b", "")
	n.await()
	content, err := os.ReadFile(n.file)
	assert.Equal(t, nil, err)
	file, err := os.OpenFile(n.file, os.O_WRONLY, 0)
	assert.Equal(t, nil, err)
	defer file.Close()
	_, err = file.WriteAt([]byte("v"), int64(bytes.Index(content, []byte("cious"))))
	assert.Equal(t, nil, err)

	waitFor(t, func() bool {
		n.logMu.Lock()
		defer n.logMu.Unlock()
		return strings.Contains(strings.Join(n.log, "|"), "begins again from memory. Check the disk|"+n.file+" begins with rev")
	})
	n.expect(fmt.Sprint(".", rev))
}

func TestFullDiskLosesItsOldestSegment(t *testing.T) {
	var oldest atomic.Pointer[string]
	defer replaceDisk(func(*os.File) error {
		if name := oldest.Load(); name != nil {
			if _, err := os.Stat(*name); err == nil {
				return syscall.ENOSPC
			}
		}
		return nil
	})()
	h := newHistory()
	n := startDurable(t, h)
	defer n.stop()
	var ends []string
	for number := range int64(2) { // each of these is a snapshot without history
		ends = append(ends, fmt.Sprint(".", n.rev()))
		h.set("/missed", "")
		h = h.next(number + 1)
		n.join(h, 0, journal.Fetched{})
		n.expect(ends...)
	}
	oldest.Store(new(n.file + ends[0]))
	n.set("/a", "")
	n.expect(ends[1])
}
