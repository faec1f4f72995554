//go:build linux && !race && !msan && !asan

package socket

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// maxDirectWrite is how many bytes one call may write. The garbage collector cannot begin before the call has copied them.
const maxDirectWrite = 64 << 10

// A directConn is the result of Direct.
type directConn struct {
	*net.TCPConn
	raw     syscall.RawConn
	in, out transfer
	doIn    func(fd uintptr) bool // in.read, allocated once
	doOut   func(fd uintptr) bool // out.write
}

// A transfer is a read or a write in progress.
type transfer struct {
	data []byte
	n    int
	err  syscall.Errno
}

func direct(conn net.Conn) net.Conn {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return conn
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return conn
	}
	c := &directConn{TCPConn: tcp, raw: raw}
	c.doIn, c.doOut = c.in.read, c.out.write
	return c
}

// NetConn returns the connection below: see Underlying.
func (c *directConn) NetConn() net.Conn { return c.TCPConn }

func (c *directConn) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	c.in = transfer{data: b}
	err := c.raw.Read(c.doIn)
	n, errno := c.in.n, c.in.err
	c.in.data = nil
	switch {
	case err != nil:
		return 0, err
	case errno != 0:
		return 0, c.failure("read", errno)
	case n == 0:
		return 0, io.EOF
	}
	return n, nil
}

func (c *directConn) Write(b []byte) (int, error) {
	c.out = transfer{data: b}
	err := c.raw.Write(c.doOut)
	n, errno := c.out.n, c.out.err
	c.out.data = nil
	if err == nil && errno != 0 {
		err = c.failure("write", errno)
	}
	return n, err
}

func (c *directConn) failure(op string, errno syscall.Errno) error {
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: os.NewSyscallError(op, errno)}
}

// read returns false if there is nothing to read yet. Then it is called again when there is.
func (t *transfer) read(fd uintptr) bool {
	for {
		n, _, errno := syscall.RawSyscall(syscall.SYS_READ, fd, uintptr(unsafe.Pointer(&t.data[0])), uintptr(len(t.data)))
		switch errno {
		case 0:
			t.n = int(n)
			return true
		case syscall.EINTR:
		case syscall.EAGAIN:
			return false
		default:
			t.err = errno
			return true
		}
	}
}

// write returns false while there is no room for the rest. Then it is called again when there is.
func (t *transfer) write(fd uintptr) bool {
	for t.n < len(t.data) {
		n, errno := writeDirectly(fd, t.data[t.n:])
		switch errno {
		case 0:
			t.n += n
		case syscall.EINTR:
		case syscall.EAGAIN:
			return false
		default:
			t.err = errno
			return true
		}
	}
	return true
}

// writeDirectly writes up to maxDirectWrite bytes of b, which must not be empty.
func writeDirectly(fd uintptr, b []byte) (int, syscall.Errno) {
	n, _, errno := syscall.RawSyscall(syscall.SYS_WRITE, fd, uintptr(unsafe.Pointer(&b[0])), uintptr(min(len(b), maxDirectWrite)))
	return int(n), errno
}

// tryWrite makes c a directWriter.
func (c *directConn) tryWrite(fd uintptr, b []byte) int {
	n, errno := writeDirectly(fd, b)
	if errno != 0 {
		return 0
	}
	return n
}
