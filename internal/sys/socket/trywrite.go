package socket

import (
	"net"
	"syscall"
)

// A TryWriter writes to a TCP connection without waiting, so that most writes need no deadline. Nobody else may write to the
// connection at the same time.
type TryWriter struct {
	conn syscall.RawConn
	try  func(fd uintptr, b []byte) int

	// For write, which is made once, so that a write allocates nothing.
	data  []byte
	taken int
	write func(fd uintptr)
}

// A directWriter is a connection of [Direct] on a system that has direct calls.
type directWriter interface {
	tryWrite(fd uintptr, b []byte) int
}

// NewTryWriter returns a TryWriter for conn, or nil if conn is no TCP connection or if the system has
// no such writes. Call [Unblock] first if other code has used conn.
func NewTryWriter(conn net.Conn) *TryWriter {
	tcp := PlainTCP(conn)
	if tcp == nil || !canTryWrite {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	w := &TryWriter{conn: raw, try: tryWrite}
	if direct, ok := conn.(directWriter); ok {
		w.try = direct.tryWrite
	}
	w.write = func(fd uintptr) { w.taken = w.try(fd, w.data) }
	return w
}

// NewDirectWriter is NewTryWriter for a connection of [Direct]. It returns nil for any other, which other code may have made block.
func NewDirectWriter(conn net.Conn) *TryWriter {
	if _, ok := conn.(directWriter); !ok {
		return nil
	}
	return NewTryWriter(conn)
}

// Write returns how many bytes the connection has taken. It reports no error: the next ordinary write
// fails, too.
func (w *TryWriter) Write(b []byte) int {
	if len(b) == 0 {
		return 0
	}
	w.data, w.taken = b, 0
	_ = w.conn.Control(w.write)
	w.data = nil
	return w.taken
}
