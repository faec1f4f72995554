package recorder

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/sys/localfile"
)

// A segment is a journal file that this process writes: a snapshot, followed by the changes since.
type segment struct {
	name      string
	isNew     bool // it is not the current segment yet
	file      *os.File
	out       *localfile.Appender
	w         *journal.Writer // writes to out
	pacer     pacer           // is between the two while the segment is new
	stateSize int64           // with the snapshot alone
	stateRev  int64           // 0 if another process has written the snapshot
	began     time.Time       // of the header
	rev       int64           // of the last record
	logIndex  uint64          // of the last record; 0 if it is unknown
	end       journal.Place   // behind the last record that does not end within a transaction
	scope     string          // of the header
	version   int             // of the format
	committed int64           // the highest Committed that this process has written

	syncing  fairMutex
	stored   atomic.Pointer[journal.Place] // up to where the disk has the file; nil before the first sync
	took     time.Duration                 // of the last sync
	doubtful atomic.Bool                   // a sync has failed, so what is read from the file may not be on the disk
	reserved int64                         // up to here, the file has space for more changes; 0 if it has none
	mutation int64                         // moving average of the bytes of one mutation
}

const (
	// reserveSize is by how many bytes a segment grows at a time while somebody waits for each change.
	reserveSize = 1 << 20

	// reservePiece is how many of them are written at a time. Linux caches a file in folios as large as the writes that have made them, and
	// each later write and sync goes through all blocks of its folio.
	reservePiece = 16 << 10

	// largeMutation is the average size from which no space is reserved. The zeros double what the disk writes, and for bulk data that counts
	// more than the time of one sync.
	largeMutation = 4 << 10
	averagedOver  = 8
)

// createSegment begins a new file.
func createSegment(name string, header journal.Record) (*segment, error) {
	file, err := createFile(name)
	if err != nil {
		return nil, err
	}
	p := &segment{name: name, isNew: true, version: 1, end: journal.Place{Cluster: header.Cluster}, file: file, out: localfile.NewAppender(file)}
	p.scope = header.Scope
	p.began = header.Time
	p.pacer = pacer{to: p.out, sync: p.syncFile}
	if p.w, err = journal.NewWriter(&p.pacer, header); err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

func createFile(name string) (*os.File, error) {
	return localfile.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, fileMode)
}

// raiseVersion is called before a record of a later version is written. The sync that stores a record of level 3 stores
// its version, too. That of an epoch must be stored first, because an earlier release would misread the record.
func (p *segment) raiseVersion(version int) error {
	if err := p.w.Flush(); err != nil {
		return err
	}
	err := journal.SetVersion(p.file, version)
	if err == nil && version > 2 && !p.isNew {
		err = p.syncFile()
	}
	if err == nil {
		p.version = version
	}
	return err
}

func (p *segment) write(r journal.Record) error {
	if version := r.Version(); version > p.version {
		if err := p.raiseVersion(version); err != nil {
			return err
		}
	}
	if r.Kind > journal.StateEnd && r.Kind != journal.KeyHistory {
		r.Unsynced = 1 + p.unsynced()
		p.committed = max(p.committed, r.Committed)
	}
	err := p.w.Write(r)
	p.rev, p.logIndex = r.Rev, r.LogIndex
	if !r.More {
		if r.Kind == journal.Set {
			p.mutation += (min(p.w.Size()-p.end.Offset, reserveSize) - p.mutation) / averagedOver
		}
		p.end = p.end.After(&r, p.w.Boundary())
	}
	return err
}

// unsynced returns how many bytes at the end of the segment a power cut may take. A new segment is stored before it gets the
// name of the journal, so none of it can be torn then.
func (p *segment) unsynced() int64 {
	if p.isNew {
		return 0
	}
	return p.w.Size() - p.storedSize()
}

// endState ends the snapshot, which is as of rev.
func (p *segment) endState(end journal.Record) error {
	err := p.write(end)
	p.stateSize = p.w.Size()
	p.stateRev = end.Rev
	return err
}

// copyFrom copies the changes that another segment has from a boundary up to a size. It returns the boundary behind them.
func (p *segment) copyFrom(from *segment, boundary journal.Boundary, size int64) (journal.Boundary, error) {
	boundary, err := p.copyChanges(io.NewSectionReader(from.file, boundary.Offset, size-boundary.Offset), boundary)
	if err != nil {
		err = fmt.Errorf("%s: %w", from.name, err)
	}
	return boundary, err
}

// copyChanges copies the changes that begin at a boundary, if they are newer than this segment.
func (p *segment) copyChanges(from io.Reader, boundary journal.Boundary) (journal.Boundary, error) {
	r := journal.ReadFrom(from, boundary)
	for {
		record, err := r.Next()
		switch {
		case errors.Is(err, io.EOF):
			return r.Boundary(), nil
		case err != nil:
			return boundary, err
		case record.Rev <= p.rev:
			continue
		}
		if err := p.write(record); err != nil {
			return boundary, err
		}
	}
}

// sync stores the segment.
func (p *segment) sync() error {
	if err := p.w.Flush(); err != nil {
		return err
	}
	return p.syncTo(p.end)
}

// reserve fills the space behind the segment with zeros, unless some is left or mutations are large. Changes that are written there leave the length of the
// file and its place on the disk as they are, so an fsync stores nothing else.
func (p *segment) reserve() error {
	size := p.w.Size()
	if size <= p.reserved || p.mutation >= largeMutation {
		return nil
	}
	zeros := make([]byte, reservePiece)
	for p.reserved = size; p.reserved < size+reserveSize; {
		n, err := p.file.WriteAt(zeros[p.reserved%reservePiece:], p.reserved)
		if err != nil { // NFS may report here, and only here, that it has lost an earlier write
			return err
		}
		p.reserved += int64(n)
	}
	return nil
}

// close closes the file. The space that was not needed is given back. A killed process leaves it: readers take the zeros for the end.
func (p *segment) close() {
	if p.reserved > 0 {
		_ = p.file.Truncate(p.w.Size())
	}
	p.file.Close()
}

// syncTo stores the segment up to a place. What is behind it may be written meanwhile.
func (p *segment) syncTo(end journal.Place) error {
	begin := time.Now()
	p.syncing.Lock()
	defer p.syncing.Unlock()
	err := p.syncLocked()
	p.took = time.Since(begin)
	if err == nil {
		p.stored.Store(&end) // before a pacer gets its turn
	}
	return err
}

func (p *segment) syncFile() error {
	p.syncing.Lock()
	defer p.syncing.Unlock()
	return p.syncLocked()
}

// syncLocked fails for good after the first failure. The kernel reports that only once, and two goroutines may sync.
func (p *segment) syncLocked() error {
	if p.doubtful.Load() {
		return errDoubtful
	}
	err := p.out.Sync()
	p.doubtful.Store(errors.As(err, new(localfile.SyncError)))
	return err
}

var errDoubtful = errors.New("an earlier sync has failed")

// storedSize returns up to which size the disk has the file.
func (p *segment) storedSize() int64 {
	if end := p.stored.Load(); end != nil {
		return end.Offset
	}
	return 0
}

// isInPlace reports whether the segment still has its name.
func (p *segment) isInPlace() (bool, error) { return localfile.HasName(p.file, p.name) }

// continueAt makes the next records follow a place.
func (p *segment) continueAt(at journal.Place) {
	p.out.MoveTo(at.Offset)
	p.w, p.rev, p.logIndex, p.end = at.Append(p.out), at.Rev, at.LogIndex, at
}

// cutAt makes the segment end at a place. The caller syncs it before it writes more: otherwise, a power cut could mix old and
// new records.
func (p *segment) cutAt(at journal.Place) error {
	if err := p.file.Truncate(at.Offset); err != nil {
		return err
	}
	p.continueAt(at)
	p.reserved = 0
	return nil
}

// goOn makes the disk have all of a segment that this process has stored before. What cannot be stored is cut off.
func (p *segment) goOn() error {
	if isComplete := p.w.Size() == p.end.Offset && p.w.Flush() == nil; !isComplete {
		if err := p.cutAt(*p.stored.Load()); err != nil {
			return err
		}
	}
	return p.sync()
}
