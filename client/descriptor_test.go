package client_test

import (
	"context"
	"net"
	"os"
	"runtime"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/isolated"
)

// Fd, which programs need to set an option, makes the descriptor block, for the connection too. Close must end a read all
// the same. If the program calls Fd again later, reads wait in the system: the garbage collector must not wait for them.
func TestDialFuncMayUseTheDescriptor(t *testing.T) {
	isolated.Run(t, func(t *testing.T) {
		l := startNode(t, 100).listen("")
		var file *os.File
		config := client.Config{
			Addrs: []string{l.addr},
			DialFunc: func(ctx context.Context, network, addr string) (net.Conn, error) {
				conn, err := new(net.Dialer).DialContext(ctx, network, addr)
				if err != nil {
					return nil, err
				}
				file, err = conn.(*net.TCPConn).File()
				assert.Equal(t, nil, err)
				file.Fd()
				return conn, nil
			},
		}
		c, err := client.DialConfig(t.Context(), config)
		assert.Equal(t, nil, err)
		runtime.GC()
		assert.Equal(t, nil, c.Close())
		assert.Equal(t, nil, file.Close())

		c, err = client.DialConfig(t.Context(), config)
		assert.Equal(t, nil, err)
		file.Fd()
		_, err = c.Rev(t.Context())
		assert.Equal(t, nil, err)
		runtime.GC()
		assert.Equal(t, nil, file.Close())
		assert.Equal(t, nil, l.s.Close()) // ends the read
		assert.Equal(t, nil, c.Close())
	})
}
