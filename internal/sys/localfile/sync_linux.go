package localfile

import (
	"os"
	"syscall"
)

// syncData stores the data of a file, but not its time. That saves the disk a second write.
func syncData(f *os.File) error {
	for {
		switch err := syscall.Fdatasync(int(f.Fd())); err {
		case nil:
			return nil
		case syscall.EINTR:
		default:
			return &os.PathError{Op: "sync", Path: f.Name(), Err: err}
		}
	}
}
