package client

import (
	"bytes"
	"context"
	"io"

	"github.com/ha/doozerd/internal/wire"
)

// AskPast asks the server about changes or old files, for doozer log and undo, and returns its answer. doc/proto.md
// describes both under @past. Only one answer can be read at a time. The error of a read is [ErrRange]
// if the answer has broken off: then ask again.
func (c *Client) AskPast(ctx context.Context, question []byte) io.Reader {
	return &pastAnswer{ctx: ctx, client: c, question: bytes.Clone(question)}
}

type pastAnswer struct {
	ctx      context.Context
	client   *Client
	question []byte
	next     int32  // the number of the next piece
	rest     []byte // of the last one
}

func (a *pastAnswer) Read(p []byte) (int, error) {
	for len(a.rest) == 0 {
		resp, err := a.client.do(a.ctx, &wire.Request{Verb: wire.Request_GET.Enum(), Path: new(wire.PastPath), Offset: new(a.next), Value: a.question})
		if err != nil {
			return 0, err
		}
		a.rest, a.question = resp.GetValue(), nil
		a.next++
	}
	n := copy(p, a.rest)
	a.rest = a.rest[n:]
	return n, nil
}
