package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// dialIP connects to one IP address. A host at which nobody listens answers with a TCP reset, whereas most firewalls reject
// with ICMP. Linux reports both as ECONNREFUSED, but since 5.8 it can keep the ICMP message in the socket's error queue.
func dialIP(ctx context.Context, d net.Dialer, addr string) (net.Conn, error) {
	var queue errorQueue
	defer queue.close()
	control := d.Control
	d.Control = func(network, addr string, c syscall.RawConn) error {
		if control != nil {
			if err := control(network, addr, c); err != nil {
				return err
			}
		}
		return queue.open(network, c)
	}
	conn, err := d.DialContext(ctx, "tcp", addr)
	if errors.Is(err, syscall.ECONNREFUSED) && queue.hasMessage() {
		return nil, fmt.Errorf("dial tcp %s: %w", addr, errRejected)
	}
	return conn, err
}

// An errorQueue has the ICMP errors of a socket. It needs a descriptor of its own, because package net closes the socket
// when a dial fails.
type errorQueue struct {
	isOpen        bool
	fd            int
	level, option int // of the socket option that enables the queue
}

func (q *errorQueue) open(network string, c syscall.RawConn) (err error) {
	q.close() // package net may try again with a new socket
	q.level, q.option = unix.SOL_IP, unix.IP_RECVERR
	if network == "tcp6" {
		q.level, q.option = unix.SOL_IPV6, unix.IPV6_RECVERR
	}
	closed := c.Control(func(fd uintptr) { q.fd, err = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) })
	if err = cmp.Or(closed, os.NewSyscallError("fcntl", err)); err != nil {
		return err
	}
	q.isOpen = true
	_ = unix.SetsockoptInt(q.fd, q.level, q.option, 1) // a sandbox that lacks the option must still connect
	return nil
}

func (q *errorQueue) hasMessage() bool {
	if !q.isOpen {
		return false
	}
	_, _, _, _, err := unix.Recvmsg(q.fd, make([]byte, 1), nil, unix.MSG_ERRQUEUE|unix.MSG_DONTWAIT)
	return err == nil
}

// close also disables the queue. Otherwise any later ICMP error would end the connection.
func (q *errorQueue) close() {
	if !q.isOpen {
		return
	}
	q.isOpen = false
	_ = unix.SetsockoptInt(q.fd, q.level, q.option, 0)
	_ = unix.Close(q.fd)
}
