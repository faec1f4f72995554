package localfile

import (
	"io"
	"os"
	"sync"
)

// A SyncError reports that the disk has failed to store what was written. From then on, the file may show data that the disk lacks.
type SyncError struct{ error }

func (e SyncError) Unwrap() error { return e.error }

// An Appender appends to a file that is synced often. Its methods are safe for concurrent use.
//
// After a failed write, Write and Sync fail until MoveTo. So the file never has a gap, and no sync succeeds without the data.
type Appender struct {
	file *os.File

	mu     sync.Mutex // guards what follows. It is locked while the file is written, but not while it is synced
	offset int64      // of the next write
	err    error      // of a write
}

// NewAppender returns an Appender that begins at the start of the file.
func NewAppender(file *os.File) *Appender { return &Appender{file: file} }

// MoveTo makes the Appender continue at an offset.
func (a *Appender) MoveTo(offset int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.offset, a.err = offset, nil
}

// Write appends b.
func (a *Appender) Write(b []byte) (n int, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.err == nil {
		n, a.err = a.file.WriteAt(b, a.offset)
		a.offset += int64(n)
	}
	return n, a.err
}

// Sync returns nil when the disk has everything that was written before the call. The disk may keep an older time of the file. If the
// disk has failed to store something that was written, the error is a [SyncError].
func (a *Appender) Sync() error {
	a.mu.Lock()
	err := a.err
	a.mu.Unlock()
	if err != nil {
		return err
	}
	if err := SyncAppended(a.file); err != nil {
		return SyncError{err}
	}
	return nil
}

// Rewrite writes a range of a file again, so that the next sync stores it. After a failed sync, the kernel takes the memory
// with the data for clean: a later sync succeeds without writing it, and a power cut leaves a hole. Tests replace Rewrite.
var Rewrite = func(file *os.File, from, to int64) error {
	_, err := io.Copy(io.NewOffsetWriter(file, from), io.NewSectionReader(file, from, max(to-from, 0)))
	return err
}
