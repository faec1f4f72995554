//go:build darwin || linux

package authority

import (
	"os"
	"syscall"
)

// awaitLock waits until it has locked f. A single command must also work on a file system without locks.
func awaitLock(f *os.File) { _ = syscall.Flock(int(f.Fd()), syscall.LOCK_EX) }
