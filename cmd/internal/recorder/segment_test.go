package recorder

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/store"
)

// After a failed write, a segment goes on behind what the disk has, without the rest of a transaction.
func TestSegmentGoesOnWhereItIsStored(t *testing.T) {
	file := journalIn(t)
	p, err := createSegment(file, journal.Record{Cluster: "C"})
	assert.Equal(t, nil, err)
	defer p.close()
	assert.Equal(t, nil, p.endState(journal.Record{Kind: journal.StateEnd, Rev: 5}))
	set := func(rev int64, more bool) {
		assert.Equal(t, nil, p.write(journal.Record{Kind: journal.Set, Path: fmt.Sprint("/", rev), Rev: rev, More: more}))
	}
	set(6, false)
	set(7, true)
	assert.Equal(t, nil, p.sync())
	set(8, false)
	assert.Equal(t, nil, p.w.Flush())
	assert.Equal(t, nil, p.cutAt(*p.stored.Load()))
	assert.Equal(t, int64(6), p.rev)
	set(7, true)
	set(8, true)
	set(9, false)
	assert.Equal(t, nil, p.sync())
	got, rev := filesOf(t, file, journal.Latest)
	assert.Equal(t, []any{"/6 6 \"\" \n/7 7 \"\" \n/8 8 \"\" \n/9 9 \"\" \n", int64(9)}, []any{got, rev})
}

// While somebody waits for each change, there is space behind the last one. A killed process leaves it, and the next one goes on before it.
func TestSegmentHasSpaceForChanges(t *testing.T) {
	file := journalIn(t)
	p, err := createSegment(file, journal.Record{Cluster: "C"})
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, p.endState(journal.Record{Kind: journal.StateEnd, Rev: 5}))
	store := func(p *segment, rev int64) {
		assert.Equal(t, nil, p.write(journal.Record{Kind: journal.Set, Path: fmt.Sprint("/", rev), Rev: rev}))
		assert.Equal(t, nil, p.reserve())
		assert.Equal(t, nil, p.sync())
	}
	size := func() int64 {
		info, err := os.Stat(file)
		assert.Equal(t, nil, err)
		return info.Size()
	}
	store(p, 6)
	before := size()
	store(p, 7)
	assert.Equal(t, before, size())

	found, err := examine(file, nil)
	assert.Equal(t, nil, err)
	assert.T(t, found.IsWhole())
	next, err := found.reopen(file, found.End)
	assert.Equal(t, nil, err)
	store(next, 8)
	assert.Equal(t, before, size())
	next.close()
	got, rev := filesOf(t, file, journal.Latest)
	assert.Equal(t, []any{"/6 6 \"\" \n/7 7 \"\" \n/8 8 \"\" \n", int64(8)}, []any{got, rev})
	assert.Equal(t, next.w.Size(), size())
	p.file.Close()
}

// With thousands of changes a second, memory for each of them would cost more than the rest.
func TestMemoryForAChange(t *testing.T) {
	p, err := createSegment(filepath.Join(t.TempDir(), "journal"), journal.Record{Cluster: "C"})
	assert.Equal(t, nil, err)
	defer p.close()
	f := &segmentWriter{segment: p, changed: make(chan struct{}, 1)}
	events := make([]store.Event, 1000)
	for i := range events {
		events[i] = store.Event{Rev: int64(i + 1), Path: "/config/app", Op: store.Set, Body: make([]byte, 128), Time: time.Now()}
	}
	perBlock := testing.AllocsPerRun(10, func() { assert.Equal(t, nil, f.record(events)) })
	assert.T(t, perBlock < float64(len(events))/10, perBlock)
	assert.Equal(t, int64(len(events)), f.seen)
}

func TestNoSpaceIsReservedForBulkData(t *testing.T) {
	p, err := createSegment(journalIn(t), journal.Record{Cluster: "C"})
	assert.Equal(t, nil, err)
	defer p.close()
	assert.Equal(t, nil, p.endState(journal.Record{Kind: journal.StateEnd, Rev: 5}))
	reservesAfter := func(size int) bool {
		for range 4 * averagedOver {
			assert.Equal(t, nil, p.write(journal.Record{Kind: journal.Set, Path: "/a", Rev: p.rev + 1, Body: make([]byte, size)}))
		}
		assert.Equal(t, nil, p.reserve())
		return p.reserved > 0
	}
	assert.Equal(t, []bool{false, true}, []bool{reservesAfter(2 * largeMutation), reservesAfter(100)})
}

// On a slow disk, a sync of the whole snapshot stopped all writes until they failed.
func TestNewSegmentIsStoredInPieces(t *testing.T) {
	current := new(segment)
	var file bytes.Buffer
	var pieces []int
	grows := int64(0) // the current segment, between two pieces
	p := pacer{to: &file, sync: func() error {
		assert.T(t, !current.syncing.TryLock(), "the two segments take turns")
		pieces = append(pieces, file.Len())
		time.Sleep(time.Duration(file.Len()) * time.Second / 2e6) // the disk stores 2 MB/s
		file.Reset()
		current.stored.Store(&journal.Place{Boundary: journal.Boundary{Offset: current.storedSize() + grows}})
		return nil
	}}
	write := func(size int) {
		synctest.Test(t, func(t *testing.T) {
			n, err := p.Write(make([]byte, size))
			assert.Equal(t, []any{size, nil}, []any{n, err})
		})
	}
	p.begin(current)
	write(2e6)
	assert.Equal(t, 200_000, slices.Max(pieces))

	grows = 1e6
	write(50e6)
	last := pieces[len(pieces)-1]
	assert.T(t, 1.2e6 < last && last <= 1.25e6, "the new segment must get ahead of the changes", last)

	grows = 2e6 // a host that lags stores two changes at once
	write(1.25e6)
	grows = 1e6
	write(10e6)
	assert.T(t, slices.Max(pieces) < 1.6e6, "one long turn must not double the next wait", slices.Max(pieces))
}

// Pieces must grow even if each sync takes longer than pieceTime.
func TestLatencyIsNotTakenForBandwidth(t *testing.T) {
	for name, latencies := range map[string][]time.Duration{"steady": {110}, "long": {2000}, "varying": {110, 150, 90, 130}} {
		synctest.Test(t, func(t *testing.T) {
			syncs := 0
			p := pacer{to: io.Discard, sync: func() error {
				time.Sleep(latencies[syncs%len(latencies)] * time.Millisecond)
				syncs++
				return nil
			}}
			p.begin(new(segment))
			_, err := p.Write(make([]byte, 30e6))
			assert.T(t, err == nil && syncs < 15, name, syncs, err)
		})
	}
}

// A change whose write had waited for the sync of a piece asked for its turn too late, and waited for the next piece, too.
func TestChangeThatAPieceHasBlockedIsNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		current := new(segment)
		pieces := 0
		turnAfter := make(chan int, 1)
		p := pacer{to: io.Discard, keepsTurn: true, sync: func() error {
			time.Sleep(pieceTime)
			pieces++
			if pieces == 1 {
				time.AfterFunc(2*time.Millisecond, func() {
					if current.syncing.TryLock() {
						turnAfter <- pieces
						current.syncing.Unlock()
					}
					close(turnAfter)
				})
			}
			return nil
		}}
		p.begin(current)
		current.syncing.Lock()
		_, err := p.Write(make([]byte, 3*minPiece)) // the second piece is twice as large
		assert.Equal(t, []any{nil, 2, 1}, []any{err, pieces, <-turnAfter})
	})
}
