package socket

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"

	"github.com/bmizerany/assert"
)

// pair returns the two ends of a TCP connection. The first one is direct.
func pair(t *testing.T) (ours net.Conn, theirs *net.TCPConn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	assert.Equal(t, nil, err)
	l = DirectListener(l)
	defer l.Close()
	dialled, err := net.Dial("tcp", l.Addr().String())
	assert.Equal(t, nil, err)
	ours, err = l.Accept()
	assert.Equal(t, nil, err)
	t.Cleanup(func() {
		ours.Close()
		dialled.Close()
	})
	return ours, dialled.(*net.TCPConn)
}

// More than the system keeps for a reader that is late, so that the writer has to wait.
func TestDirectConnectionCarriesEverything(t *testing.T) {
	ours, theirs := pair(t)
	sent := bytes.Repeat([]byte("0123456789abcdef"), 1<<20)
	go func() {
		n, err := ours.Write(sent)
		assert.Equal(t, len(sent), n)
		assert.Equal(t, nil, err)
		TCP(ours).CloseWrite()
	}()
	got, err := io.ReadAll(theirs)
	assert.Equal(t, nil, err)
	assert.T(t, bytes.Equal(sent, got))

	go func() {
		theirs.Write(sent)
		theirs.CloseWrite()
	}()
	got, err = io.ReadAll(ours)
	assert.Equal(t, nil, err)
	assert.T(t, bytes.Equal(sent, got))
	n, err := ours.Read(nil)
	assert.Equal(t, 0, n)
	assert.Equal(t, nil, err)
}

func TestDirectConnectionHasDeadlines(t *testing.T) {
	ours, theirs := pair(t)
	buf := make([]byte, 1<<20)
	assert.Equal(t, nil, ours.SetReadDeadline(Past))
	_, err := ours.Read(buf)
	assert.T(t, errors.Is(err, os.ErrDeadlineExceeded), err)
	go func() { // the deadline passes while the write waits
		theirs.Read(make([]byte, 1))
		ours.SetWriteDeadline(Past)
	}()
	buf = make([]byte, 64<<20) // more than the kernel buffers
	written, err := ours.Write(buf)
	assert.T(t, errors.Is(err, os.ErrDeadlineExceeded), err)
	assert.T(t, written > 0 && written < len(buf), "the part that was written counts: ", written)
}

func TestEndOfDirectConnection(t *testing.T) {
	ours, _ := pair(t)
	reading := make(chan error)
	go func() {
		_, err := ours.Read(make([]byte, 1))
		reading <- err
	}()
	ours.Close()
	assert.T(t, errors.Is(<-reading, net.ErrClosed))
	_, err := ours.Write([]byte("x"))
	assert.T(t, errors.Is(err, net.ErrClosed), err)

	ours, theirs := pair(t)
	assert.Equal(t, nil, theirs.SetLinger(0)) // so that Close resets the connection
	theirs.Close()
	_, err = ours.Read(make([]byte, 1))
	assert.T(t, ClosedByServer(err), err)
	for err = nil; err == nil; {
		_, err = ours.Write([]byte("x"))
	}
	assert.T(t, ClosedByServer(err), err)
}

func TestReadsAndWritesAllocateNothing(t *testing.T) {
	ours, theirs := pair(t)
	buf := []byte("0123456789")
	assert.Equal(t, 0.0, testing.AllocsPerRun(100, func() {
		ours.Write(buf)
		io.ReadFull(theirs, buf)
		theirs.Write(buf)
		io.ReadFull(ours, buf)
	}))
}

func TestDirectCallsCanBeTurnedOff(t *testing.T) {
	defer func(before bool) { directCalls = before }(directCalls)
	directCalls = false
	ours, _ := pair(t)
	_, ordinary := ours.(*net.TCPConn)
	assert.T(t, ordinary)
}

func TestDirectNeedsTCP(t *testing.T) {
	a, b := net.Pipe()
	defer a.Close()
	defer b.Close()
	assert.T(t, Direct(a) == a)
}
