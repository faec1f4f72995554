package recorder

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/localfile"
)

// A part is a file that this process writes.
type part struct {
	name       string
	isNew      bool   // it is not the current part yet
	cluster    string // id of the cluster whose data it has
	file       *os.File
	out        *localfile.Appender
	w          *journal.Writer // writes to out
	stateSize  int64           // with the state alone
	rev        int64           // of the last record
	logIndex   uint64          // of the last record; 0 if it is unknown
	end        place           // behind the last record that does not end within a transaction
	isVersion2 bool            // it is known to be
	committed  int64           // the highest Committed that this process has written

	stored   atomic.Pointer[place] // up to where the disk has the file; nil before the first sync
	took     time.Duration         // of the last sync
	doubtful bool                  // a sync has failed, so what is read from the file may not be on the disk
	mutation int64                 // moving average of the bytes of one mutation
	reserved int64                 // up to here, the file has space for more changes; 0 if it has none
}

const (
	// reserveSize is by how many bytes a part grows at a time while somebody waits for each change.
	reserveSize = 1 << 20

	// reservePiece is how many of them are written at a time. Linux caches a file in folios as large as the writes that have made them, and
	// each later write and sync goes through all blocks of its folio.
	reservePiece = 16 << 10

	// largeMutation is the average size from which no space is reserved. The zeros double what the disk writes, and for bulk data that counts
	// more than the time of one sync.
	largeMutation = 4 << 10
	averagedOver  = 8
)

// A place is in a part, between two records and outside of transactions. The records before have everything up to rev.
type place struct {
	journal.Mark
	rev      int64
	logIndex uint64 // of that rev; 0 if it is unknown
}

// createPart begins a new file.
func createPart(name string, header journal.Record) (*part, error) {
	file, err := createFile(name)
	if err != nil {
		return nil, err
	}
	p := &part{name: name, isNew: true, cluster: header.Cluster, file: file, out: localfile.NewAppender(file)}
	if p.w, err = journal.NewWriter(p.out, header); err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

func createFile(name string) (*os.File, error) {
	return localfile.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, fileMode)
}

// makeVersion2 is called before a record of level 3 is written. The sync that stores the record stores the version, too.
func (p *part) makeVersion2() error {
	if err := p.w.Flush(); err != nil {
		return err
	}
	err := journal.MakeVersion2(p.file)
	p.isVersion2 = err == nil
	return err
}

func (p *part) write(r journal.Record) error {
	if r.Key != nil && !p.isVersion2 {
		if err := p.makeVersion2(); err != nil {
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
		p.end = place{p.w.Mark(), r.Rev, r.LogIndex}
	}
	return err
}

// unsynced returns how many bytes at the end of the part a power cut may take. A new part is stored before it gets the
// name of the journal, so none of it can be torn then.
func (p *part) unsynced() int64 {
	if p.isNew {
		return 0
	}
	return p.w.Size() - p.storedSize()
}

// endState ends the state, which is as of rev.
func (p *part) endState(end journal.Record) error {
	err := p.write(end)
	p.stateSize = p.w.Size()
	return err
}

// hasGrown reports whether the part has enough changes to begin another one.
func (p *part) hasGrown(minChanges int64) bool {
	return p.w.Size()-p.stateSize > max(minChanges, 2*p.stateSize)
}

// copyChanges copies the changes that another part has from a mark up to a size, if they are newer than this part. It returns the mark
// behind them.
func (p *part) copyChanges(from *part, mark journal.Mark, size int64) (journal.Mark, error) {
	r := journal.ReadFrom(io.NewSectionReader(from.file, mark.Offset, size-mark.Offset), mark)
	for {
		record, err := r.Next()
		switch {
		case errors.Is(err, io.EOF):
			return r.Mark(), nil
		case err != nil:
			return mark, fmt.Errorf("%s: %w", from.name, err)
		case record.Rev <= p.rev:
			continue
		}
		if err := p.write(record); err != nil {
			return mark, err
		}
	}
}

// sync stores the part.
func (p *part) sync() error {
	if err := p.w.Flush(); err != nil {
		return err
	}
	return p.syncTo(p.end)
}

// reserve fills the space behind the part with zeros, unless some is left or mutations are large. Changes that are written there leave the length of the
// file and its place on the disk as they are, so an fsync stores nothing else.
func (p *part) reserve() error {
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
func (p *part) close() {
	if p.reserved > 0 {
		_ = p.file.Truncate(p.w.Size())
	}
	p.file.Close()
}

// syncTo stores the part up to a place. What is behind it may be written meanwhile.
func (p *part) syncTo(end place) error {
	begin := time.Now()
	err := p.out.Sync()
	p.took = time.Since(begin)
	if err != nil {
		p.doubtful = p.doubtful || errors.As(err, new(localfile.SyncError))
		return err
	}
	p.stored.Store(&end)
	return nil
}

// storedSize returns up to which size the disk has the file.
func (p *part) storedSize() int64 {
	if end := p.stored.Load(); end != nil {
		return end.Offset
	}
	return 0
}

// isInPlace reports whether the part still has its name. Somebody may have moved or deleted it.
func (p *part) isInPlace() bool {
	here, err := p.file.Stat()
	if err != nil {
		return false
	}
	there, err := os.Stat(p.name)
	return err == nil && os.SameFile(here, there)
}

// goOn makes the part end at a place, where the next records are written.
func (p *part) goOn(at place) error {
	if err := p.file.Truncate(at.Offset); err != nil {
		return err
	}
	p.out.MoveTo(at.Offset)
	p.w, p.rev, p.logIndex, p.end, p.reserved = at.Append(p.out), at.rev, at.logIndex, at, 0
	return nil
}

// A foundPart is the current part as a file that this process has not stored itself.
type foundPart struct {
	header    journal.Record
	identity  string               // of its durable cluster, or ""
	stateSize int64                // with the state alone; 0 if the state is incomplete
	end       place                // of the last complete transaction
	hasLevel3 bool                 // of the complete transactions
	change    int64                // rev of the last change, or of the state
	damage    *journal.DamageError // or nil
	copy      *os.File             // has the same content, or is nil
}

// examine reads and checks a whole part. It returns nil if the file is missing or empty. If the part may go on, it is copied to a new file.
//
// Nobody knows whether the disk has what is read from the file. After a failed write, the kernel takes the memory with the data for clean:
// a later sync succeeds without writing it, and a power cut leaves a hole. A copy that was synced is on the disk, and this process has seen
// it. That needs no special call, so it holds for each system and file system.
func examine(name, copyName string, mayGoOn func(cluster string) bool) (found *foundPart, err error) {
	file, err := localfile.Open(name)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if info, err := file.Stat(); err != nil || info.Size() == 0 {
		return nil, err
	}
	found = &foundPart{}
	r, err := journal.NewReader(file)
	if err == nil && mayGoOn(r.Header().Cluster) {
		r, err = found.copyFrom(file, copyName)
	}
	if err == nil {
		found.header = r.Header()
		err = found.readAll(r)
	}
	if errors.Is(err, io.EOF) || errors.As(err, &found.damage) {
		return found, nil
	}
	found.close()
	return nil, fmt.Errorf("%s: %w", name, err)
}

// copyFrom returns a reader of the file that copies what it reads.
func (f *foundPart) copyFrom(file *os.File, name string) (r *journal.Reader, err error) {
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	if f.copy, err = createFile(name); err != nil {
		return nil, err
	}
	return journal.NewReader(io.TeeReader(file, f.copy))
}

func (f *foundPart) readAll(r *journal.Reader) error {
	for {
		record, err := r.Next()
		if err != nil {
			return err
		}
		if record.Path == ctl.QuorumPath {
			f.identity = ctl.ParseQuorum(string(record.Body)).Identity
		}
		f.hasLevel3 = f.hasLevel3 || record.Key != nil && !record.More
		switch record.Kind {
		case journal.File:
			continue
		case journal.StateEnd:
			f.stateSize = r.Offset()
		}
		if record.Kind != journal.Position {
			f.change = record.Rev
		}
		if !record.More {
			f.end = place{r.Mark(), record.Rev, record.LogIndex}
		}
	}
}

func (f *foundPart) close() {
	if f.copy != nil {
		f.copy.Close()
	}
}

// isWhole reports whether the part can be continued. It may end within a record, as after a crash.
func (f *foundPart) isWhole() bool { return f.stateSize > 0 && (f.damage == nil || f.damage.Torn) }

// resume returns the copy, to continue it. An incomplete last transaction is cut off. After an error, the copy is closed.
func (f *foundPart) resume(name string) (*part, error) {
	p := &part{name: name, cluster: f.header.Cluster, file: f.copy, out: localfile.NewAppender(f.copy), stateSize: f.stateSize}
	err := p.goOn(f.end)
	if err == nil && f.hasLevel3 { // a power cut may have stored the records without the version
		err = p.makeVersion2()
	}
	if err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}
