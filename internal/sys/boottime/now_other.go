//go:build !linux && !darwin

package boottime

import "time"

var start = time.Now()

// Now returns the time since the program was started. On this system it is the clock of package time, which may stand still while
// the machine sleeps.
func Now() time.Duration { return time.Since(start) }
