//go:build unix

package console

import (
	"context"
	"io"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// isTerminal reports whether f is a terminal. Only a terminal has a window size;
// /dev/null, for example, is a character device too.
func isTerminal(f *os.File) bool {
	_, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	return err == nil
}

// UntilReaderCloses returns a context that also ends when w is a pipe and its reader closes it. The cause is the
// error that a write would return.
func UntilReaderCloses(parent context.Context, w io.Writer) context.Context {
	f, ok := w.(*os.File)
	if !ok {
		return parent
	}
	info, err := f.Stat()
	if err != nil || info.Mode()&os.ModeNamedPipe == 0 {
		return parent
	}
	raw, err := f.SyscallConn()
	if err != nil {
		return parent
	}
	ctx, cancel := context.WithCancelCause(parent)
	go func() {
		_ = raw.Control(func(fd uintptr) { // fails only if f is closed
			if awaitHangup(fd) {
				cancel(OutputError{syscall.EPIPE})
			}
		})
	}()
	return ctx
}

// awaitHangup waits until the other end of fd is closed. It returns false if polling fails.
func awaitHangup(fd uintptr) bool {
	for {
		fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLHUP}}
		_, err := unix.Poll(fds, -1)
		if err != unix.EINTR {
			return err == nil && fds[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
		}
	}
}
