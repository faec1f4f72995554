//go:build unix

package socket

import (
	"net"
	"syscall"
)

// Unblock makes deadlines and Close of conn end its reads and writes again. They do not after other code has called File and
// Fd on conn, because Fd makes the descriptor block. Unblock reports no failure: it fails only if conn is closed.
func Unblock(conn net.Conn) {
	descriptor, ok := Underlying(conn).(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := descriptor.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = syscall.SetNonblock(int(fd), true) })
	}
}

const canTryWrite = true

// tryWrite uses the only system call by which the race detector sees that a write comes before the read at the other end.
func tryWrite(fd uintptr, b []byte) int {
	n, _ := syscall.Write(int(fd), b)
	return max(n, 0)
}
