package client_test

import (
	"context"
	"errors"
	"io"
	"net"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/wire"
)

// After a normal close, the system kept sending a write that its program had given up.
func TestConnectionWithAnOpenWriteIsReset(t *testing.T) {
	for _, isAnswered := range []bool{false, true} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		assert.Equal(t, nil, err)
		defer l.Close()
		ctx, giveUp := context.WithCancel(t.Context())
		defer giveUp()
		end := make(chan error, 1)
		go func() {
			defer close(end)
			nc, err := l.Accept()
			if err != nil {
				return
			}
			defer nc.Close()
			p := &remote{t: t, nc: nc, r: wire.NewReader(nc, wire.MaxFrame), cluster: "OURS"}
			p.handshake(1)
			if r := p.want(wire.Request_SET); isAnswered {
				p.send(r, file(2, ""))
			} else {
				giveUp()
			}
			_, err = io.Copy(io.Discard, nc)
			end <- err
		}()
		c, err := client.Dial(t.Context(), l.Addr().String())
		assert.Equal(t, nil, err)
		_, err = c.Set(ctx, "/x", client.Clobber, nil)
		assert.Equal(t, isAnswered, err == nil, err)
		c.Close()
		err = <-end
		assert.Equal(t, !isAnswered, errors.Is(err, syscall.ECONNRESET), err)
	}
}
