package server

import (
	"encoding/json"

	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/sys/jsoninput"
	"github.com/ha/doozerd/internal/wire"
)

func changeMembers(c *conn, r *request) error {
	var change wire.MemberChange
	var awaited string
	err := jsoninput.Reword(json.Unmarshal(r.value, &change))
	if err == nil {
		awaited, err = c.node.ChangeMembers(change.Add, change.Remove)
	}
	switch {
	case backend.IsReadOnly(err):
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
		return c.node.Upgrade(c.ctx, func(err error) {
			if err != nil {
				c.failWrite(t, err)
			} else {
				c.finishWrite(response{tag: t})
			}
		})
	})
}
