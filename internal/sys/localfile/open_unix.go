//go:build unix

package localfile

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// OpenFile is os.OpenFile for a process that must keep running while a file system hangs. os.OpenFile adds each file to
// the network poller, by a call that the Go scheduler does not know of. On FUSE, that call waits for the file system.
func OpenFile(name string, flags int, mode fs.FileMode) (*os.File, error) {
	if err := injectedFault("open", name); err != nil {
		return nil, err
	}
	for {
		fd, err := syscall.Open(name, flags|syscall.O_CLOEXEC, uint32(mode.Perm()))
		switch {
		case err == nil:
			return os.NewFile(uintptr(fd), name), nil
		case !errors.Is(err, syscall.EINTR):
			return nil, &os.PathError{Op: "open", Path: name, Err: err}
		}
	}
}
