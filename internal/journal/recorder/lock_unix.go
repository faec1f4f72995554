//go:build darwin || linux

package recorder

import (
	"errors"
	"os"
	"syscall"
)

// lockFile locks f until it is closed. The error is ErrLocked if another process has done so.
func lockFile(f *os.File) error {
	err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}
