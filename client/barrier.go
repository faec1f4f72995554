package client

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/ha/doozerd/internal/wire"
)

// This file makes a client begin after all acknowledged writes: see [Config.BarrierTimeout]. The barrier is a LATEST in
// the handshake. Unlike NOP, readers and observers can use it, and it changes nothing at servers of 2011.

// BarrierErr returns why reads may miss writes that were acknowledged before the client was made. It is nil if the server
// has passed the barrier of [Config.BarrierTimeout], or if none was asked for.
func (c *Client) BarrierErr() error {
	if err := c.barrierErr.Load(); err != nil {
		return *err
	}
	return nil
}

// barrierRequest is refused at once by a server that knows that it has no quorum, or is far behind.
func barrierRequest() *wire.Request {
	return &wire.Request{Verb: wire.Request_LATEST.Enum(), Path: new("/"), Working: new(true)}
}

var errBarrierTimeout = fmt.Errorf("no quorum has answered in time: %w", os.ErrDeadlineExceeded)

// awaitBarrier waits for the answer to the barrier of a, at most until the deadline.
func awaitBarrier(ctx context.Context, a attempt, deadline time.Time) attempt {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	_, err := awaitResponse(ctx, a.barrier)
	switch {
	case errors.Is(err, ErrIsDir): // the server has read the root after the barrier
		err = nil
	case errors.Is(err, context.DeadlineExceeded):
		err = errBarrierTimeout
	case errors.As(err, new(*ConnError)):
		a.cn.close(err)
		return attempt{endpoint: a.endpoint, err: err}
	}
	a.barrier, a.cn.barrierErr = nil, err
	return a
}

// othersMayPass reports whether another server may pass the barrier that has failed with err.
func othersMayPass(err error) bool {
	return err != nil && !errors.Is(err, ErrUnknownVerb) && !errors.Is(err, ErrPermission)
}

// adoptBarrier is called for the connection that the client has chosen after a barrier.
func (c *Client) adoptBarrier(cn *conn) {
	if cn.barrierErr != nil {
		c.barrierErr.Store(&cn.barrierErr)
		return
	}
	// The answer comes before that to any request of the program. From then on, the next server must have this rev.
	cn.sendAndForget(bareRequest(wire.Request_REV))
}
