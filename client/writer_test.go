package client

import (
	"bytes"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/sys/socket"
	"github.com/ha/doozerd/internal/wire"
)

// narrowSockets returns both ends of a TCP connection that keeps only a few kilobytes.
func narrowSockets(t *testing.T) (here, there net.Conn) {
	t.Helper()
	smallWindow := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) {
			assert.Equal(t, nil, syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 4096))
		})
	}}
	l, err := smallWindow.Listen(t.Context(), "tcp", "127.0.0.1:0")
	assert.Equal(t, nil, err)
	defer l.Close()
	here, err = net.Dial("tcp", l.Addr().String())
	assert.Equal(t, nil, err)
	there, err = l.Accept()
	assert.Equal(t, nil, err)
	t.Cleanup(func() { there.Close() })
	assert.Equal(t, nil, here.(*net.TCPConn).SetWriteBuffer(1))
	return here, there
}

// patientConn returns a connection that sends no probes.
func patientConn(nc net.Conn) *conn {
	return newConn(newClient(Config{Addrs: []string{"a:1"}, Heartbeat: time.Hour}.withDefaults()), endpoint{name: "a:1"}, nc)
}

// expectValue reads a request, which must have this value. It returns a server for the next ones.
func expectValue(t *testing.T, there net.Conn, value []byte) *server {
	t.Helper()
	in := wire.NewReader(there, wire.MaxFrame)
	body, err := in.Next()
	assert.Equal(t, nil, err)
	var got wire.Request
	assert.Equal(t, nil, wire.Decode(body, &got))
	assert.T(t, bytes.Equal(value, got.Value))
	return &server{t, there, in}
}

// A caller returns before the socket has taken its request.
func TestCallerDoesNotWaitForTheSocket(t *testing.T) {
	here, there := narrowSockets(t)
	cn := patientConn(here)
	defer cn.close(ErrClosed)

	value := bytes.Repeat([]byte("0123456789abcdef"), 1<<14) // more than the sockets of both sides keep
	set := requestAt(wire.Request_SET, "/a", Clobber)
	set.Value = value
	first, err := cn.start(set, false) // nobody reads yet
	assert.Equal(t, nil, err)
	second, err := cn.start(bareRequest(wire.Request_NOP), false)
	assert.Equal(t, nil, err)

	s := expectValue(t, there, value)
	s.answer(wire.Request_NOP, 1)
	<-second.done
	assert.Equal(t, nil, second.err)

	third, err := cn.start(bareRequest(wire.Request_REV), false)
	assert.Equal(t, nil, err)
	s.answer(wire.Request_REV, 2)
	<-third.done
	assert.Equal(t, int64(2), third.resp.GetRev())
	assert.T(t, !first.abandoned && cn.hasLargeRequest())
}

// A caller writes a single request itself. What the socket does not take at once goes out before the next request.
func TestRestOfADirectWriteIsLeftToTheWriter(t *testing.T) {
	here, there := narrowSockets(t)
	cn := patientConn(socket.Direct(here))
	defer cn.close(ErrClosed)

	set := requestAt(wire.Request_SET, "/a", Clobber)
	set.Value = bytes.Repeat([]byte("0123456789"), maxBatch/11)
	first, err := cn.start(set, false)
	assert.Equal(t, nil, err)
	if cn.direct != nil {
		cn.mu.Lock()
		assert.T(t, len(cn.queue) > 0 || cn.writing, "the socket has taken everything")
		cn.mu.Unlock()
		assert.T(t, cn.abandon(first) && first.sent, "the server has the beginning, so it must get the rest")
	}
	second, err := cn.start(bareRequest(wire.Request_NOP), false)
	assert.Equal(t, nil, err)

	expectValue(t, there, set.Value).answer(wire.Request_NOP, 1)
	<-second.done
	assert.Equal(t, nil, second.err)
}
