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
// one step: see ring. Its methods are safe for concurrent use.
//
// After a failed write, Write and Sync fail until MoveTo. So the file never has a gap, and no sync succeeds without the data.
type Appender struct {
	file *os.File

	syncing sync.Mutex // guards ring, and is locked before mu
	ring    *ring      // nil if the system offers none

	mu     sync.Mutex // guards what follows. It is locked while the file is written, but not while it is synced
	offset int64      // where held belongs
	held   []byte
	err    error // of a write
}

// NewAppender returns an Appender that begins at the start of the file.
func NewAppender(file *os.File) *Appender { return &Appender{file: file, ring: newRing()} }

// MoveTo drops what is held back, and makes the Appender go on at an offset.
func (a *Appender) MoveTo(offset int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.offset, a.held, a.err = offset, nil, nil
}

// Write appends b. The file may lack it until Sync.
func (a *Appender) Write(b []byte) (int, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.held)+len(b) <= maxHeld {
		a.held = append(a.held, b...)
	} else {
		a.write(a.takeHeld())
		a.write(b)
	}
	if a.err != nil {
		return 0, a.err
	}
	return len(b), nil
}

// Sync returns nil when the disk has everything that was written before the call. The disk may keep an older time of the file. If the
// disk has failed to store something that was written, the error is a [SyncError].
func (a *Appender) Sync() error {
	a.syncing.Lock()
	defer a.syncing.Unlock()
	usesRing := a.ring != nil && SyncAppended == nil
	byRing, writeErr := a.writeHeld(usesRing)
	if usesRing {
		if synced, err := a.ring.awaitSync(a.file); err != nil || synced && byRing {
			return syncError(err)
		}
	}
	switch {
	case writeErr != nil:
		return writeErr
	case SyncAppended != nil:
		return syncError(SyncAppended(a.file))
	}
	return syncError(syncData(a.file))
}

// writeHeld writes what is held back. It reports whether the ring has written all of it.
func (a *Appender) writeHeld(usesRing bool) (byRing bool, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	rest := a.takeHeld()
	if usesRing && a.err == nil {
		var n int
		n, a.err = a.ring.write(a.file, rest, a.offset)
		a.offset, rest = a.offset+int64(n), rest[n:]
		byRing = a.err == nil && len(rest) == 0
	}
	a.write(rest) // after a short write, this finds the reason
	return byRing, a.err
}

// Release frees what the Appender has of the system. The file stays open.
func (a *Appender) Release() {
	a.syncing.Lock()
	defer a.syncing.Unlock()
	if a.ring != nil {
		a.ring.close()
		a.ring = nil
	}
}

// takeHeld returns what is held back. That is valid until a.mu is unlocked.
func (a *Appender) takeHeld() []byte {
	held := a.held
	a.held = held[:0]
	return held
}

// write writes b, unless a write has failed.
func (a *Appender) write(b []byte) {
	if a.err == nil {
		_, a.err = a.file.WriteAt(b, a.offset)
		a.offset += int64(len(b))
	}
}

func syncError(err error) error {
	if err == nil {
		return nil
	}
	return SyncError{err}
}
