package recorder

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/sys/localfile"
	"github.com/ha/doozerd/store"
)

// A newSegment is to take the place of the segment that is being written. It has a snapshot, and copies the changes since from that segment.
type newSegment struct {
	*segment
	boundary journal.Boundary // in the other segment: everything before is copied, or older than the snapshot
	err      error            // why there is no new segment
}

func (n *newSegment) discard() {
	if n != nil && n.segment != nil {
		n.close()
	}
}

// takeState makes a new segment from the files of the cluster as of one rev, and from the changes that the segment from has behind boundary.
// Before boundary, that segment has everything up to seen. isAwaited says that clients may wait for its syncs.
func (f *segmentWriter) takeState(ctx context.Context, from *segment, boundary journal.Boundary, seen int64, isAwaited bool) *newSegment {
	n := &newSegment{boundary: boundary}
	n.segment, n.err = createSegment(f.File+newSuffix, f.header())
	if n.err != nil {
		return n
	}
	if isAwaited {
		n.pacer.begin(from)
	}
	n.err = f.writeState(ctx, n)
	if n.err == nil {
		n.err = n.w.Flush()
	}
	if n.err == nil && n.stateRev < seen {
		n.err = fmt.Errorf("the server is behind: it has rev %d, and the journal has %d", n.stateRev, seen)
	}
	rest := int64(maxRest)
	if n.err == nil && isAwaited { // changes are stored only after a piece, so the last piece is no larger than the others
		from.syncing.Lock()
		defer from.syncing.Unlock()
		n.pacer.keepsTurn = true
		rest = 0
	}
	for copied := n.boundary.Offset; n.err == nil && from.storedSize()-copied > rest; {
		copied = from.storedSize()
		n.boundary, n.err = n.copyFrom(from, n.boundary, copied)
		if n.err == nil {
			n.err = n.w.Flush() // or the buffer would add to the last piece
		}
	}
	n.pacer.current = nil
	if n.err == nil {
		n.err = n.sync()
	}
	return n
}

// maxRest is how many bytes of changes may be left to copy at once. Meanwhile no changes are stored.
const maxRest = 4 << 20

// writeState writes the files as of one rev.
func (f *segmentWriter) writeState(ctx context.Context, n *newSegment) error {
	for ev, err := range f.source.State(ctx) {
		switch {
		case err != nil:
			return fmt.Errorf("the files of the cluster could not be read: %w", err)
		case ev.Path == "":
			return n.endState(journal.Record{Kind: journal.StateEnd, Rev: ev.Rev, Body: ev.Body, Time: time.Now()})
		case store.IsPulse(ev.Path):
			continue
		}
		if err := n.write(journal.FileOf(&ev)); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// trySwitch makes the new segment the current one, if there is one and the old segment has everything that is in the snapshot of the new one.
func (f *segmentWriter) trySwitch(mark diskmark.Mark) error {
	n := f.successor
	if n == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if n.err == nil {
		if f.seen < max(n.stateRev, f.least) {
			return nil
		}
		switch {
		case n.stateRev/store.JumpSize < mark.Least/store.JumpSize:
			return errRefused
		case n.stateRev < mark.Least:
			return errMarked
		}
		if err := f.completeSegment(n.stateRev); err != nil {
			return err
		}
		if mark, n.err = f.keepIdentity(mark, f.seen); n.err == nil {
			n.err = f.publish(n, mark)
		}
	}
	f.successor, f.isBuilding, f.buildAfter = nil, false, time.Now().Add(stateRetry)
	if errors.Is(n.err, errOutpaced) { // the current segment grows fast
		f.buildAfter = time.Now().Add(outpacedRetry)
	}
	if n.err != nil {
		n.discard()
		if f.phase == recording && f.makeRoom(n.err) {
			f.buildAfter = time.Time{}
			return nil
		}
		if f.phase == collecting {
			return n.err
		}
		f.logFailure(fmt.Errorf("no new segment can begin: %w", n.err))
		return nil
	}
	f.segment.close()
	f.removeTemporary()
	f.segment, f.phase, f.dirty, f.buildAfter = n.segment, recording, false, time.Time{}
	f.isSuspect, f.checked = false, time.Now()
	f.missed, f.pause, f.failure = false, minPause, "" // it works
	if err := f.storeName(); err != nil {
		return err
	}
	f.noteWorks()
	f.noteStored(mark, f.seen)
	f.dropTails()
	f.cleaned = time.Time{} // there is one more old segment
	return nil
}

// completeSegment stores the segment, and makes it say that it has everything up to rev. Otherwise readers would see a gap
// before the next one.
func (f *segmentWriter) completeSegment(rev int64) error {
	if f.segment.rev < rev {
		if err := f.writePosition(f.segment); err != nil {
			return err
		}
	}
	return f.segment.sync()
}

// publish completes a new segment and gives it the name of the current one. The old one keeps another name. There is a current segment at
// every moment.
func (f *segmentWriter) publish(n *newSegment, mark diskmark.Mark) error {
	if _, err := n.copyFrom(f.segment, n.boundary, f.segment.w.Size()); err != nil {
		return err
	}
	if err := f.writePosition(n.segment); err != nil {
		return err
	}
	if (mark.ID != "" || f.Durable) && n.w.Size() == n.stateSize { // otherwise it would look like a backup
		if err := n.write(f.position()); err != nil {
			return err
		}
	}
	if err := n.sync(); err != nil {
		return err
	}
	if err := f.Guard(f.cluster.Cluster); err != nil { // a volume may have come during the sync
		return err
	}
	former := f.former
	if f.phase == recording {
		former = fmt.Sprintf("%s.%d", f.File, f.segment.rev)
	}
	if former != "" {
		var err error
		if former, err = localfile.Keep(f.File, former); err != nil {
			return err
		}
		former = "; what was before is in " + former
	}
	if err := os.Rename(n.name, f.File); err != nil {
		return err
	}
	n.name, n.isNew = f.File, false
	info, _ := n.file.Stat() // without it, the segment counts as not compared
	f.compared = comparison{info, f.cluster.Snapshots}
	f.logf("%s begins with rev %d%s", f.File, n.stateRev, former)
	if n.scope != "" {
		f.warnf("%s lacks the users, so no recovery from it has them: use the administrator's secret", f.File)
	}
	return nil
}

// storeName makes the disk store that the segment is the current one. Before that, a power cut can bring the former one back.
func (f *segmentWriter) storeName() error {
	f.segment.doubtful.Store(true)
	if err := localfile.SyncDirectory(filepath.Dir(f.File)); err != nil {
		return err
	}
	f.segment.doubtful.Store(false)
	return nil
}
