package localfile

import (
	"os"
	"sync"
)

// maxHeld is how many bytes an Appender holds back for the next sync.
const maxHeld = 256 << 10

// A SyncError reports that the disk has failed to store what was written. From then on, the file may show data that the disk lacks.
type SyncError struct{ error }

func (e SyncError) Unwrap() error { return e.error }

// An Appender appends to a file that is synced often. It holds small writes back until Sync, so that the kernel can write and sync in
// one step: see ring. Its methods are safe for concurrent use. After an error, the end of the file is undefined
// until MoveTo.
type Appender struct {
	file *os.File

	mu     sync.Mutex // guards what follows, also while the disk works: so the file never has a gap
	ring   *ring      // nil if the system offers none
	offset int64      // where held belongs
	held   []byte
}

// NewAppender returns an Appender that begins at the start of the file.
func NewAppender(file *os.File) *Appender { return &Appender{file: file, ring: newRing()} }

// MoveTo drops what is held back, and makes the Appender go on at an offset.
func (a *Appender) MoveTo(offset int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.offset, a.held = offset, nil
}

// Write appends b. The file may lack it until Sync.
func (a *Appender) Write(b []byte) (int, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.held)+len(b) <= maxHeld {
		a.held = append(a.held, b...)
		return len(b), nil
	}
	if _, err := a.write(a.takeHeld()); err != nil {
		return 0, err
	}
	return a.write(b)
}

// Sync returns nil when the disk has everything that was written before the call. The disk may keep an older time of the file. If the
// data could be written but not stored, the error is a [SyncError].
func (a *Appender) Sync() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	rest := a.takeHeld()
	if a.ring != nil && SyncAppended == nil {
		written, synced, err := a.ring.writeAndSync(a.file, rest, a.offset)
		a.offset += int64(written)
		if synced || err != nil {
			return syncError(err)
		}
		rest = rest[written:] // the ordinary calls do the rest, or say why that is impossible
	}
	if _, err := a.write(rest); err != nil {
		return err
	}
	if SyncAppended != nil {
		return syncError(SyncAppended(a.file))
	}
	return syncError(syncData(a.file))
}

// Release frees what the Appender has of the system, and drops what it holds back. The file stays open.
func (a *Appender) Release() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.ring != nil {
		a.ring.close()
	}
	a.ring, a.held = nil, nil
}

// takeHeld returns what is held back. That is valid until the next Write.
func (a *Appender) takeHeld() []byte {
	held := a.held
	a.held = held[:0]
	return held
}

func (a *Appender) write(b []byte) (int, error) {
	n, err := a.file.WriteAt(b, a.offset)
	a.offset += int64(n)
	return n, err
}

func syncError(err error) error {
	if err == nil {
		return nil
	}
	return SyncError{err}
}
