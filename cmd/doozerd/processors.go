package main

import (
	"os"
	"runtime"
	"syscall"
	"time"
)

// The Go runtime wakes another thread when a goroutine becomes ready and a processor is free. A node that is not busy
// works for some microseconds at a time, and to wake a thread takes longer than that. So doozerd uses one processor as
// long as that is enough. A busy node uses all.
const (
	// useInterval is how often the use of processors is measured. One long request can delay all others for about
	// this time, until there is a second processor.
	useInterval = 50 * time.Millisecond

	// highLoad is how much of one processor is used when it is no longer enough, and lowLoad when it is enough again
	// for lowLoadFor.
	highLoad   = 0.8
	lowLoad    = 0.5
	lowLoadFor = time.Second
)

// limitProcessors changes the number of processors, unless GOMAXPROCS is set. It does not return.
func limitProcessors() {
	if os.Getenv("GOMAXPROCS") != "" || runtime.GOMAXPROCS(0) == 1 {
		return
	}
	runtime.GOMAXPROCS(1)
	use, usesAll := processorUse{at: time.Now(), time: processorTime()}, false
	for range time.Tick(useInterval) {
		switch isBusy := use.isBusy(time.Now(), processorTime()); {
		case isBusy == usesAll:
		case isBusy:
			runtime.SetDefaultGOMAXPROCS()
			usesAll = true
		default:
			runtime.GOMAXPROCS(1)
			usesAll = false
		}
	}
}

// processorUse decides whether the process needs more than one processor.
type processorUse struct {
	at    time.Time     // of the last measurement
	time  time.Duration // the processor time until then
	until time.Time     // the process counts as busy until then
}

// isBusy takes the next measurement.
func (u *processorUse) isBusy(now time.Time, total time.Duration) bool {
	used := float64(total-u.time) / float64(max(now.Sub(u.at), 1))
	wasBusy := now.Before(u.until)
	u.at, u.time = now, total
	if used >= highLoad || wasBusy && used >= lowLoad {
		u.until = now.Add(lowLoadFor)
	}
	return now.Before(u.until)
}

// processorTime returns the processor time that the process has used.
func processorTime() time.Duration {
	var use syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &use); err != nil {
		return 0
	}
	return time.Duration(use.Utime.Nano() + use.Stime.Nano())
}
