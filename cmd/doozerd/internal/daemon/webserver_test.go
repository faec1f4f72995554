package daemon

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"
)

func TestWebURL(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	assert.Equal(t, nil, err)
	defer l.Close()
	port := boundPort(l)
	for asked, want := range map[string]string{
		"localhost:0": "http://localhost:" + port + "/",
		":0":          "http://10.0.0.1:" + port + "/",
		"0.0.0.0:0":   "http://10.0.0.1:" + port + "/",
		"[::1]:0":     "http://[::1]:" + port + "/",
	} {
		assert.Equal(t, want, webURL(asked, l, "10.0.0.1", false))
		assert.Equal(t, strings.Replace(want, "http:", "https:", 1), webURL(asked, l, "10.0.0.1", true))
	}
}

func TestWebConnectionLimit(t *testing.T) {
	conns := newWebConns(3)
	ended := make(chan int, 10)
	begin := func(k int) net.Conn {
		here, there := net.Pipe()
		go func() {
			here.Read(make([]byte, 1))
			ended <- k
		}()
		conns.connState(there, http.StateNew)
		return there
	}
	first, second, third := begin(1), begin(2), begin(3)
	for _, c := range []net.Conn{first, second, third} {
		conns.connState(c, http.StateActive)
	}
	conns.connState(third, http.StateIdle)
	conns.connState(second, http.StateIdle)
	fourth := begin(4)
	assert.Equal(t, 3, <-ended)
	begin(5)
	assert.Equal(t, 2, <-ended)
	conns.connState(fourth, http.StateClosed)
	sixth := begin(6)
	conns.connState(sixth, http.StateActive)
	begin(7)
	assert.Equal(t, 5, <-ended)
	conns.connState(begin(8), http.StateActive)
	assert.Equal(t, 7, <-ended)
	begin(9)
	assert.Equal(t, 1, <-ended)
	assert.Equal(t, 3, len(conns.elements))
	assert.Equal(t, 3, conns.idle.Len()+conns.busy.Len())
}

// A page on a slow line gets nothing that is old, because little waits for it in the system. What is not sent yet, the WebView can
// still replace by something newer.
func TestLittleWaitsForSlowReaders(t *testing.T) {
	written := make(chan int)
	view := newWebServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rc := http.NewResponseController(w)
		rc.SetWriteDeadline(time.Now().Add(time.Second))
		sum := 0
		for {
			n, err := w.Write(make([]byte, 1<<10))
			sum += n
			if err != nil || rc.Flush() != nil {
				written <- sum
				return
			}
		}
	}), nil, 10, slog.New(slog.DiscardHandler))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	assert.Equal(t, nil, err)
	view.start(l)
	defer view.close()
	c, err := net.Dial("tcp", l.Addr().String())
	assert.Equal(t, nil, err)
	defer c.Close()
	assert.Equal(t, nil, c.(*net.TCPConn).SetReadBuffer(4<<10))
	io.WriteString(c, "GET / HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
	n := <-written
	assert.T(t, n < 256<<10, n)
}

// oneConn is a listener with a single connection.
type oneConn chan net.Conn

func (l oneConn) Accept() (net.Conn, error) {
	c, ok := <-l
	if !ok {
		return nil, net.ErrClosed
	}
	return c, nil
}

func (l oneConn) Close() error { return nil }

func (l oneConn) Addr() net.Addr { return &net.TCPAddr{} }

// A client that announces a body and sends none is disconnected. Otherwise it would occupy one of
// the connections.
func TestIncompleteRequestTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		view := newWebServer(http.NotFoundHandler(), nil, 1, slog.New(slog.DiscardHandler))
		here, there := net.Pipe()
		l := make(oneConn, 1)
		l <- there
		served := make(chan error)
		go func() { served <- view.serve(l) }()
		cutOff := make(chan struct{})
		go func() {
			io.Copy(io.Discard, here)
			close(cutOff)
		}()
		io.WriteString(here, "GET / HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 5\r\n\r\n")
		select {
		case <-cutOff:
		case <-time.After(time.Hour):
			t.Error("after an hour the connection is still there")
			here.Close()
		}
		close(l)
		<-served
		view.close()
	})
}
