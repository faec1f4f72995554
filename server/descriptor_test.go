package server

import (
	"log/slog"
	"net"
	"os"
	"runtime"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/isolated"
	"github.com/ha/doozerd/internal/wire"
)

// fileListener uses the descriptor of each connection, as a program would to set an option.
type fileListener struct {
	net.Listener
	files chan *os.File
}

func (l fileListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	file, err := conn.(*net.TCPConn).File()
	if err != nil {
		return nil, err
	}
	file.Fd()
	l.files <- file
	return conn, nil
}

// Fd makes the descriptor block, for the connection too. Close must end a read all the same. If the program calls Fd again
// later, reads wait in the system: the garbage collector must not wait for them.
func TestListenerMayUseTheDescriptors(t *testing.T) {
	isolated.Run(t, func(t *testing.T) {
		tcp, err := net.Listen("tcp", "127.0.0.1:0")
		assert.Equal(t, nil, err)
		l := fileListener{tcp, make(chan *os.File, 2)}
		srv, err := New(Config{Node: newFakeNode(), Logger: slog.New(slog.DiscardHandler)})
		assert.Equal(t, nil, err)
		served := make(chan error, 1)
		go func() { served <- srv.Serve(l) }()
		dial := func() (*testClient, *os.File) {
			nc, err := net.Dial("tcp", l.Addr().String())
			assert.Equal(t, nil, err)
			c := &testClient{t: t, nc: nc, in: wire.NewReader(nc, wire.MaxFrame)}
			c.call(req(REV))
			return c, <-l.files
		}

		later, file := dial()
		file.Fd()
		later.call(req(REV))
		runtime.GC()
		later.nc.Close() // ends the read
		file.Close()

		idle, file := dial()
		defer idle.nc.Close()
		defer file.Close()
		runtime.GC()
		assert.Equal(t, nil, srv.Close())
		assert.Equal(t, ErrClosed, <-served)
	})
}
