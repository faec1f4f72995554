//go:build !linux

package diskmark

// Relock returns false: only Linux has the system calls for it.
func (f *File) Relock() bool { return false }

// Unlock closes the file. f may be nil.
func (f *File) Unlock() { _ = f.Close() }
