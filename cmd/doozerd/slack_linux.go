package main

import (
	"syscall"
	"time"
)

// timerSlack is how late the kernel may wake a thread that sleeps. During each fsync, the monitor thread of the Go runtime would
// otherwise wake up every 70 microseconds, which takes a quarter of the CPU time of a durable write. Data and the end of an fsync
// still wake a thread at once.
const timerSlack = time.Millisecond

// setTimerSlack applies to all threads, and new ones inherit the value. It fails in a build with cgo, which only costs CPU time.
func setTimerSlack() {
	if !canQueueSignal() { // AllThreadsSyscall would wait forever for its signal to each thread
		return
	}
	_, _, _ = syscall.AllThreadsSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(timerSlack.Nanoseconds()), 0)
}

// unusedSignal is a real-time signal, which the Go runtime ignores.
const unusedSignal = syscall.Signal(40)

// canQueueSignal reports whether the processes of this user have left room below RLIMIT_SIGPENDING.
func canQueueSignal() bool {
	return syscall.Tgkill(syscall.Getpid(), syscall.Gettid(), unusedSignal) == nil
}
