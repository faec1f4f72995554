package boottime

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// Now returns the time since a moment that stays the same until the machine is started again.
//
// macOS has no CLOCK_BOOTTIME. There, CLOCK_MONOTONIC_RAW goes on while the machine sleeps.
func Now() time.Duration {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC_RAW, &now); err != nil {
		panic(fmt.Sprintf("boottime: the system has no CLOCK_MONOTONIC_RAW: %v", err)) // every macOS that Go supports has it
	}
	return time.Duration(now.Nano())
}
