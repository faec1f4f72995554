package main

import (
	"os"
	"os/signal"
	"time"

	"golang.org/x/sys/unix"
)

// workAlarm returns a function that blocks until the process has computed for some time. The kernel counts that time, so an idle process does
// not wake up to look at it.
func workAlarm(work time.Duration) (await func()) {
	alarm := make(chan os.Signal, 1)
	signal.Notify(alarm, unix.SIGVTALRM)
	return func() {
		if _, err := unix.Setitimer(unix.ItimerVirtual, unix.MakeItimerval(0, work)); err != nil { // a sandbox may forbid it
			time.Sleep(useInterval)
			return
		}
		<-alarm
	}
}
