package socket

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// tcpUserTimeout is Linux's TCP_USER_TIMEOUT, which package syscall lacks.
const tcpUserTimeout = 18

// limitUnacknowledged makes the system end a connection when sent data is not
// acknowledged for d. By default it retransmits for about 15 minutes.
func limitUnacknowledged(tcp *net.TCPConn, d time.Duration) {
	raw, err := tcp.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout, int(d.Milliseconds()))
	})
}

// minRetransmits is how many timeouts of TCP in a row make a stall. One is usual on a link that loses packets.
const minRetransmits = 2

func isStalled(tcp *net.TCPConn, d time.Duration) bool {
	info := infoOf(tcp)
	return info.Retransmits >= minRetransmits && int64(info.Last_ack_recv) >= d.Milliseconds()
}

func acknowledged(tcp *net.TCPConn) uint64 { return infoOf(tcp).Bytes_acked }

// infoOf returns the zero value for a connection that is closed.
func infoOf(tcp *net.TCPConn) (info unix.TCPInfo) {
	raw, err := tcp.SyscallConn()
	if err != nil {
		return info
	}
	_ = raw.Control(func(fd uintptr) {
		if got, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			info = *got
		}
	})
	return info
}
