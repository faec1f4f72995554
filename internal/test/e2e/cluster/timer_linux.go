package cluster

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// An exactTimer sleeps for fractions of a millisecond. The timers of an idle Go process fire up to a millisecond late.
type exactTimer struct {
	fd   int
	file *os.File // nil if the kernel has refused a timer
}

func newExactTimer() exactTimer {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return exactTimer{}
	}
	return exactTimer{fd, os.NewFile(uintptr(fd), "timer")}
}

func (t exactTimer) sleepUntil(due time.Time) {
	left := time.Until(due)
	if left > 0 && t.file != nil {
		err := unix.TimerfdSettime(t.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(left.Nanoseconds())}, nil)
		if err == nil {
			_, _ = t.file.Read(make([]byte, 8))
		}
	}
	time.Sleep(time.Until(due)) // only after an error is any time left
}

func (t exactTimer) close() { t.file.Close() }
