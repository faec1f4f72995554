package transfer

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/job"
	"github.com/ha/doozerd/store"
)

// In a durable cluster, a source sends the changes that a host lacks in place of a snapshot. See catchup.go for that host.

// leastDifferenceLimit is the size up to which a difference is sent even if the snapshot is smaller. It leaves no gap in
// the journal of the receiver.
const leastDifferenceLimit = 4 << 20

// A servedDifference leads from a rev of one process to a snapshot.
type servedDifference struct {
	after    int64
	snapshot *servedSnapshot
	content  []byte // nil while it is being collected, and if the process gets a snapshot

	job     job.Job
	beganAt time.Duration
	request codec.Note // the last one that came while it was being collected
}

// differenceFor returns the difference that answers a request, or nil if a snapshot does.
func (s *Source) differenceFor(n *codec.Note) *servedDifference {
	f := n.Fetch
	record := s.node.Disks().Record()
	if !record.Commits() || s.host == nil || f.After < max(record.Since, 1) || f.Above >= s.node.Engine().LastApplied() && f.Above > 0 {
		return nil
	}
	d := s.differences[n.From]
	if d == nil || d.after != f.After || d.snapshot.position.Instance <= f.Above && f.Offset == 0 {
		d = s.collect(n.From, f)
	}
	if d.job.IsBusy() && s.node.Now()-d.beganAt > collectTimeout {
		d.job.Abandon()
	}
	if !d.job.IsPending() && d.content == nil {
		return nil
	}
	return d
}

// collect begins to collect the changes for a process, on another goroutine.
func (s *Source) collect(id string, f codec.Fetch) *servedDifference {
	d := &servedDifference{after: f.After, snapshot: s.newest(f.Above, f.After), beganAt: s.node.Now()}
	if s.differences == nil {
		s.differences = map[string]*servedDifference{}
	}
	s.differences[id] = d
	tree := d.snapshot.files()
	from := changeSources{memory: s.node.Store(), journal: s.host.ReplayStorage(), line: LineOf(s.node.EpochData())}
	limit := min(max(tree.Size(), leastDifferenceLimit), memory.AtMost(s.config.Memory.Snapshots(), codec.MaxDifference))
	d.job.Start(s.host, func() func() {
		content, err := from.difference(f.After, tree, limit)
		return func() {
			if d.content = content; err != nil {
				s.log.Info("a member gets a snapshot in place of the changes that it lacks", "member", id, "after", f.After, "cause", err)
			}
		}
	})
	return d
}

// sendCollected answers the requests that have waited for their differences.
func (s *Source) sendCollected() {
	if len(s.differences) == 0 {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(s.differences)) {
		if d := s.differences[id]; d != nil && d.job.IsPending() && !d.job.IsBusy() {
			s.OnFetch(&d.request)
		}
	}
}

// offsetFor returns where the receiver continues.
func (d *servedDifference) offsetFor(f codec.Fetch) int {
	if f.Instance != d.snapshot.position.Instance || f.Offset >= len(d.content) {
		return 0
	}
	return f.Offset
}

func (d *servedDifference) part(offset int) (p *codec.Part, next int, isLast bool) {
	next = min(offset+codec.MaxPartBytes, len(d.content))
	h := d.snapshot
	p = &codec.Part{Snapshot: h.position, Rev: h.files().Rev(), Offset: offset, DifferenceSize: len(d.content), Difference: d.content[offset:next]}
	return p, next, next == len(d.content)
}

// LineOf returns the epochs that have led to some data, its own included.
func LineOf(d codec.EpochData) ctl.Ancestors {
	return ctl.ParseOrigin([]byte(d.Origin)).Line(d.Cluster, d.Rev)
}

// changeSources are where a member has its changes. Any goroutine may read them.
type changeSources struct {
	memory  *store.Store
	journal backend.ReplayStorage // or nil
	line    ctl.Ancestors
}

var (
	allFiles = store.MustParseGlob("/**")

	errAhead = errors.New("it is ahead of this node")
)

// difference returns the encoded changes that lead from a rev to a tree.
func (s changeSources) difference(after int64, tree *store.Snapshot, limit int64) ([]byte, error) {
	if after > tree.Rev() {
		return nil, errAhead
	}
	w, err := journal.NewDifferenceWriter(after, tree, journal.Digest(tree), limit)
	if err != nil {
		return nil, err
	}
	after, err = s.readMemory(after, tree.Rev(), w)
	if errors.Is(err, store.ErrTooLate) && s.journal != nil {
		var journalErr error
		after, journalErr = s.journal.ReadChanges(s.line, after, tree.Rev(), w.Add)
		if err = journalErr; !errors.Is(err, journal.ErrTooLarge) {
			_, err = s.readMemory(after, tree.Rev(), w) // the journal may be behind
		}
		if err != nil {
			err = cmp.Or(journalErr, err)
		}
	}
	if err != nil {
		return nil, err
	}
	return w.Bytes()
}

// readMemory gives w the changes between two revs, and returns up to where it has done that.
func (s changeSources) readMemory(after, upTo int64, w *journal.DifferenceWriter) (int64, error) {
	for after < upTo {
		events, next, err := s.memory.Events(allFiles, after+1, upTo, codec.MaxPartBytes)
		if err == nil {
			err = w.Add(events)
		}
		if err != nil {
			return after, err
		}
		after = next - 1
	}
	return after, nil
}
