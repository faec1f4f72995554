package server

import (
	"context"
	"encoding/json"

	"github.com/ha/doozerd/internal/wire"
)

// operated has the optional methods of a Node for wire.MemberPath and wire.LevelPath.
type operated interface {
	ChangeMembers(add, remove string) (awaited string, err error)
	RaiseLevel(ctx context.Context, done func(error)) error
}

func isOperated(c *conn, _ *request) responseError {
	_, ok := c.node.(operated)
	return failUnless(ok, wire.Response_BAD_PATH)
}

func changeMembers(c *conn, r *request) error {
	var change wire.MemberChange
	var awaited string
	err := json.Unmarshal(r.value, &change)
	if err == nil {
		awaited, err = c.node.(operated).ChangeMembers(change.Add, change.Remove)
	}
	switch {
	case isReadOnly(err):
		c.respond(errorResponse(r.tag, responseError{code: wire.Response_READONLY}))
	case err != nil:
		c.respond(errorResponse(r.tag, otherError(err.Error())))
	default:
		c.respond(response{tag: r.tag, fields: hasValue, value: []byte(awaited)})
	}
	return nil
}

func raiseLevel(c *conn, r *request) error {
	t := r.tag
	return c.submit(t, func() error {
		return c.node.(operated).RaiseLevel(c.ctx, func(err error) {
			if err != nil {
				c.failWrite(t, err)
			} else {
				c.finishWrite(response{tag: t})
			}
		})
	})
}
