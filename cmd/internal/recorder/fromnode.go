package recorder

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"math"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// A Node is a node in this process: see package peer.
type Node interface {
	Applied() *store.Store

	// Tree returns the newest tree, and the id of the cluster to which it belongs. The id is "" while the node has no cluster.
	Tree() (cluster string, tree *store.Snapshot)

	// LastCommitted returns the rev of a recent change that a quorum of the disks has, or 0.
	LastCommitted() int64

	// Fetched says how the node has last caught up, until the journal has stored that.
	Fetched() journal.Fetched

	// NoteOwnJournal queues a report for the loop of the node, and waits only if that queue is full. The caller may hold the
	// disk mark, so the loop must not wait for the mark.
	NoteOwnJournal(r *wire.JournalReport)

	AwaitSync(done func(wanted bool))
}

// FromNode returns a function for [Config.Open]: the source is a node in this process. The node never waits for a recorder. Its loop adds
// events to a backlog, and when that is full, the recorder reads them from history later. A node that was restarted has no history of the time
// before. Unless the cluster is durable, others then opens another member, which may have it.
func FromNode(n Node, others func(context.Context) (Source, error)) func(context.Context) (Source, error) {
	return func(context.Context) (Source, error) {
		return &nodeSource{node: n, others: others, arrived: make(chan struct{}, 1)}, nil
	}
}

type nodeSource struct {
	node       Node
	others     func(context.Context) (Source, error)
	cluster    string                  // as Describe has found it
	snapshots  int                     // likewise
	maxHistory atomic.Int64            // bytes of each history in a snapshot; 0 if the volume is no limit
	arrived    chan struct{}           // has an element if there may be events to take
	open       atomic.Pointer[backlog] // the last one that has followed history; nil before the first
}

var errNoCluster = errors.New("the node is looking for its cluster")

func (s *nodeSource) Describe(context.Context) (d Description, err error) {
	cluster, tree := s.node.Tree()
	if cluster == "" {
		return d, errNoCluster
	}
	s.cluster = cluster
	origin, _, _ := tree.Get(ctl.OriginPath)
	name, _, _ := tree.Get(namePath)
	quorum, _, _ := tree.Get(ctl.QuorumPath)
	d = Description{Cluster: cluster, Name: string(name), Origin: ctl.ParseOrigin(origin), Quorum: ctl.ParseQuorum(string(quorum)), Rev: tree.Rev()}
	fetched := s.node.Fetched()
	d.Snapshots = fetched.Snapshots
	d.IsMismatch = fetched.IsMismatch
	s.snapshots = fetched.Snapshots
	return d, nil
}

func (s *nodeSource) Scope(context.Context) (string, error) { return "", nil }

func (s *nodeSource) Rev(context.Context) (int64, error) {
	return s.node.Applied().Snapshot().Rev(), nil
}

// filesAtOnce is after how many files of a snapshot other goroutines may run, so that the node serves its clients meanwhile.
const filesAtOnce = 64

func (s *nodeSource) State(ctx context.Context) iter.Seq2[store.Event, error] {
	return func(yield func(store.Event, error) bool) {
		cluster, tree := s.node.Tree()
		if cluster != s.cluster {
			yield(store.Event{}, errChanging)
			return
		}
		rev, files, held := tree.Rev(), tree.Len(), s.node.Applied().Hold(tree)
		defer held.Release()
		history := s.history(rev)
		if again, _ := s.node.Tree(); again != cluster { // it may be the history of a later epoch
			yield(store.Event{}, errChanging)
			return
		}
		for next := 0; next < files; runtime.Gosched() {
			part, err := filesFrom(held, next)
			if err = cmp.Or(ctx.Err(), err); err != nil {
				yield(store.Event{}, err)
				return
			}
			for _, e := range part {
				if !yield(e, nil) {
					return
				}
			}
			next += len(part)
		}
		if yieldKeyHistory(ctx, held, s.historyLimit(), yield) {
			yield(store.Event{Rev: rev, Body: history}, nil)
		}
	}
}

// yieldKeyHistory reports whether to continue. At the limit, or if the hold is revoked, history is shorter, and the
// files still count.
func yieldKeyHistory(ctx context.Context, held *store.Hold, limit int64, yield func(store.Event, error) bool) bool {
	for offset := 0; ; runtime.Gosched() {
		tree, err := held.Snapshot()
		if err != nil || !tree.HasLevel3() {
			return true
		}
		e, next := journal.KeyHistoryEvent(tree, offset)
		if err := ctx.Err(); !yield(e, err) || err != nil {
			return false
		}
		offset = next
		limit -= int64(len(e.Body))
		if offset == 0 || limit <= 0 {
			return true
		}
	}
}

// history returns the encoded changes that led to rev.
func (s *nodeSource) history(rev int64) []byte {
	applied := s.node.Applied()
	limit := min(store.MaxUndoBytes, applied.HistoryBytes()/4, s.historyLimit())
	return journal.EncodeUndoLog(applied.UndoLog(rev, store.MaxUndoChanges, int(limit)))
}

func (s *nodeSource) historyLimit() int64 { return cmp.Or(s.maxHistory.Load(), math.MaxInt64) }

// errOutpaced means that the node had no memory to keep a snapshot until it was written.
var errOutpaced = errors.New("clients change the files faster than the disk stores them")

// filesFrom returns some files from a rank on. The caller does not keep the whole tree in memory while it waits for the disk.
func filesFrom(held *store.Hold, rank int) ([]store.Event, error) {
	tree, err := held.Snapshot()
	if err != nil {
		return nil, errOutpaced
	}
	part, size := make([]store.Event, 0, filesAtOnce), 0
	for e := range tree.Files(rank) {
		part = append(part, e)
		if size += len(e.Body); len(part) == filesAtOnce || size >= historyPart {
			break
		}
	}
	return part, nil
}

// historyPart is about how many bytes of history Changes yields at a time.
const historyPart = 1 << 20

// Changes yields the events of history. Later ones come to the backlog, and only Take gets them, also after Changes has
// returned. It returns when the backlog is full: take the rest, and call it again to continue with history.
func (s *nodeSource) Changes(ctx context.Context, rev int64, _ bool) iter.Seq2[[]store.Event, error] {
	return func(yield func([]store.Event, error) bool) {
		b := &backlog{arrived: s.arrived, ended: make(chan struct{}), limit: int(min(maxBacklog, s.node.Applied().HistoryBytes()))}
		watcher, now := s.node.Applied().Watch(allFiles, rev, b.add)
		defer watcher.Cancel()
		if s.hasChanged() {
			yield(nil, errChanging)
			return
		}
		for rev <= now.Rev() {
			events, next, err := s.events(rev, now.Rev())
			if errors.Is(err, store.ErrTooLate) && !s.isDurable() {
				if next, err = s.askOthers(ctx, rev, now.Rev(), yield); next == 0 && err == nil {
					return
				}
			}
			if (err != nil || len(events) > 0) && !yield(events, err) || err != nil {
				return
			}
			rev = next
		}
		s.open.Store(b)
		s.signal()
		select {
		case <-b.ended:
		case <-ctx.Done():
		}
		if err := b.end(); err != nil && !s.isDurable() { // otherwise, the next call finds what the node has fetched
			yield(nil, err)
		}
	}
}

// isDurable reports whether the cluster has a disk quorum now. A new one gets that after Describe.
func (s *nodeSource) isDurable() bool {
	record, _, _ := s.node.Applied().Snapshot().Get(ctl.QuorumPath)
	return ctl.ParseQuorum(string(record)).Commits()
}

// hasChanged reports whether the node of a durable cluster has left its epoch, or has installed a snapshot.
func (s *nodeSource) hasChanged() bool {
	if !s.isDurable() {
		return false
	}
	cluster, _ := s.node.Tree()
	return cluster != s.cluster || s.node.Fetched().Snapshots != s.snapshots
}

// events returns some events from one rev up to another, and the rev behind them. A durable cluster needs no log indexes,
// so the history that has come with a snapshot counts, too.
func (s *nodeSource) events(from, to int64) (events []store.Event, next int64, err error) {
	events, next, err = s.node.Applied().OwnEvents(allFiles, from, to, historyPart)
	if err == nil || !s.isDurable() {
		return events, next, err
	}
	fetched := s.node.Fetched()
	if s.hasChanged() {
		return nil, from, errChanging
	}
	if fetched.After < from && from <= fetched.Rev && fetched.Rev <= to {
		k, _ := slices.BinarySearchFunc(fetched.Events, from, func(e store.Event, rev int64) int { return cmp.Compare(e.Rev, rev) })
		return fetched.Events[k:], fetched.Rev + 1, nil
	}
	return s.node.Applied().Events(allFiles, from, to, historyPart)
}

// askPatience is how long another member may take to send what the history of this node lacks.
const askPatience = 10 * time.Second

// askOthers yields the events from one rev up to another, as another member has them. It returns the rev behind them, or 0 if the loop has
// ended.
func (s *nodeSource) askOthers(ctx context.Context, rev, to int64, yield func([]store.Event, error) bool) (next int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, askPatience)
	defer cancel()
	other, err := s.others(ctx)
	if err != nil {
		return 0, store.ErrTooLate
	}
	defer other.Close()
	if d, err := other.Describe(ctx); err != nil || d.Cluster != s.cluster {
		return 0, store.ErrTooLate
	}
	for events, err := range other.Changes(ctx, rev, true) {
		if err != nil {
			return 0, store.ErrTooLate
		}
		known := slices.IndexFunc(events, func(e store.Event) bool { return e.Rev > to })
		if known >= 0 {
			events = events[:known]
		}
		if len(events) > 0 {
			if rev = events[len(events)-1].Rev + 1; !yield(events, nil) {
				return 0, nil
			}
		}
		if known >= 0 || rev > to {
			break
		}
	}
	return to + 1, nil
}

// Take returns the events that have come since the last call. They are valid until the next call, so it has only one
// caller: [segmentWriter.takeNear].
func (s *nodeSource) Take() []store.Event {
	if b := s.open.Load(); b != nil {
		return b.take()
	}
	return nil
}

func (s *nodeSource) signal() {
	select {
	case s.arrived <- struct{}{}:
	default: // it has an element
	}
}

func (s *nodeSource) Report(_ context.Context, r *wire.JournalReport) error {
	s.node.NoteOwnJournal(r)
	return nil
}

func (s *nodeSource) AwaitSync(ctx context.Context, r *wire.JournalReport) (wanted bool, err error) {
	s.node.NoteOwnJournal(r)
	answer := make(chan bool, 1)
	s.node.AwaitSync(func(wanted bool) { answer <- wanted })
	select {
	case wanted = <-answer:
		return wanted, nil
	case <-ctx.Done():
		return false, ctx.Err()
	}
}

func (s *nodeSource) Close() error { return nil }

// maxBacklog is the maximum size of the events that wait for a recorder, in bytes. They share their values with the history of the node.
// If that is smaller, so is the backlog.
const maxBacklog = 16 << 20

// eventOverhead is about the memory of an event besides its path and its body, in bytes.
const eventOverhead = 128

// A backlog has the events that the recorder has not taken yet.
type backlog struct {
	limit   int           // of size
	arrived chan struct{} // that of the nodeSource
	ended   chan struct{} // is closed when it is full, or the store has ended the watch

	mu     sync.Mutex // nobody waits for anything while he holds it
	events []store.Event
	spare  []store.Event // memory of the events taken before, to be reused
	size   int
	isOver bool
	err    error // the store has ended the watch
}

// add adds events. The loop of the node calls it.
func (b *backlog) add(events []store.Event, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.isOver {
		return
	}
	for i := range events {
		b.size += eventOverhead + len(events[i].Path) + len(events[i].Body)
	}
	if err != nil || b.size > b.limit && len(b.events) > 0 {
		b.isOver, b.err = true, err
		close(b.ended)
		return
	}
	isFirst := len(b.events) == 0
	b.events = append(b.events, events...)
	if isFirst {
		select {
		case b.arrived <- struct{}{}:
		default: // the recorder will take these, too
		}
	}
}

// end makes the backlog refuse further events. It returns the error with which the store has ended the watch, if any.
func (b *backlog) end() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isOver = true
	return b.err
}

// take returns all events. They are valid until the next call.
func (b *backlog) take() []store.Event {
	b.mu.Lock()
	defer b.mu.Unlock()
	taken := b.events
	clear(b.spare)
	b.events, b.spare, b.size = b.spare[:0], taken, 0
	return taken
}
