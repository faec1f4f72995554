//go:build linux || darwin

package leased

import (
	"bufio"
	"errors"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"github.com/ha/doozerd/internal/sys/boottime"
)

// marker is a signal that only the witness gets. Its number is high, so the witness reports pending signals before it.
const marker = syscall.SIGIO

// Witness leads the process group of a job, and writes each signal that the group gets as a byte. The watchdog itself
// cannot be in the group, because no process can tell a signal to its group (kill 0) from one to itself (kill $PPID).
func Witness() error {
	if syscall.Getpgrp() != os.Getpid() {
		return errors.New("the witness must lead a process group")
	}
	signals := make(chan os.Signal, 16)
	signal.Notify(signals, append(jobSignals, syscall.SIGTTIN, syscall.SIGTTOU, marker)...)
	go func() {
		for s := marker; ; s = (<-signals).(syscall.Signal) { // the first marker says that the witness is ready
			_, _ = os.Stdout.Write([]byte{byte(s)}) // fails if the watchdog was killed
		}
	}()
	_, _ = io.Copy(io.Discard, os.Stdin) // ends when doozer and the watchdog are dead
	return syscall.Kill(0, syscall.SIGKILL)
}

// startWitness returns when the process group exists, and its signals are reported.
func (w *watchdog) startWitness() error {
	witness := exec.Command(ownProgram(), WitnessCommand)
	witness.Args[0], witness.Stdin = "doozer", w.lastWill[0]
	witness.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	output, err := witness.StdoutPipe()
	if err != nil {
		return err
	}
	if err := witness.Start(); err != nil {
		return err
	}
	w.group = witness.Process.Pid
	w.witnessed = receive(bufio.NewReader(output), (*bufio.Reader).ReadByte)
	<-w.witnessed
	return nil
}

// catchUp handles all signals that the group has got, or gets within the delay.
func (w *watchdog) catchUp(delay time.Duration) {
	defer time.AfterFunc(delay, func() { _ = syscall.Kill(w.group, marker) }).Stop()
	timeout := time.After(min(delay+stopPatience, w.plan.kill-boottime.Now())) // the witness may be stopped
	for w.witnessed != nil {
		select {
		case s := <-w.witnessed:
			if s == byte(marker) {
				return
			}
			w.noteSignal(syscall.Signal(s))
		case <-timeout:
			return
		}
	}
}

// isForAll reports whether the witness gets this signal now, too. Then somebody signals all processes, as systemd does.
func (w *watchdog) isForAll(s os.Signal) bool {
	since := time.Now().Add(-SameTerm)
	w.catchUp(SameTerm)
	if w.witnessedAt[s].Before(since) {
		return false
	}
	w.witnessedAt[s] = time.Now() // the same signal from doozer may have waited meanwhile
	return true
}
