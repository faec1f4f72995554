//go:build unix

package socket

import (
	"errors"
	"net"
	"syscall"
)

// HasEnded reports whether the next read of the TCP connection below conn would fail: one side has closed it, or its
// deadline has passed. No read may be in progress, and the connection must not block: see [Unblock].
func HasEnded(conn net.Conn) (ended bool) {
	tcp := TCP(conn)
	if tcp == nil {
		return false
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return true
	}
	err = raw.Read(func(fd uintptr) bool {
		n, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK)
		ended = n == 0 || errors.Is(err, syscall.ECONNRESET)
		return true
	})
	return ended || err != nil
}
