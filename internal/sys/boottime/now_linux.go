package boottime

import (
	"fmt"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Now returns the time since a moment that stays the same until the machine is started again.
//
// The call never waits, so the Go scheduler is not told of it. That would wake another thread of an idle process.
func Now() time.Duration {
	var now unix.Timespec
	if _, _, errno := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&now)), 0); errno != 0 {
		panic(fmt.Sprintf("boottime: the system has no CLOCK_BOOTTIME: %v", errno)) // every Linux that Go supports has it
	}
	return time.Duration(now.Nano())
}
