package server

import (
	"slices"
	"strconv"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// minKeysLimit is the least size that a transaction for wire.KeysPath may have. The largest value of etcd's clients fits.
const minKeysLimit = 2 << 20

// restoreKeys takes a piece of a transaction, and proposes that after the last one.
func restoreKeys(c *conn, r *request) error {
	t, encoded := r.tag, c.keyPieces
	if c.keyPieces = nil; r.offset == 0 {
		encoded = nil
	}
	switch limit := max(c.config().MaxValue+wire.FrameSlack, minKeysLimit); {
	case r.rev > int64(limit):
		c.respond(errorResponse(t, otherError("value too large: the limit is "+strconv.Itoa(limit)+" bytes")))
		return nil
	case int(r.offset) != len(encoded) || int64(len(encoded)+len(r.value)) > r.rev:
		c.respond(errorResponse(t, responseError{code: wire.Response_RANGE}))
		return nil
	}
	if encoded = append(encoded, r.value...); int64(len(encoded)) < r.rev {
		c.keyPieces = encoded
		c.respond(response{tag: t})
		return nil
	}
	txn, err := keyspace.DecodeTxn(encoded)
	if err != nil {
		c.respond(errorResponse(t, otherError(err.Error())))
		return nil
	}
	by := access.EnvelopeOf(c.proposing(r.rights))
	return c.submit(t, func() error {
		return c.node.ProposeKeys(c.ctx, by, txn, func(result *keyspace.Result, err error) { c.answerKeys(t, result, err) })
	})
}

// keyFailures are the errors of a transaction that was decided.
var keyFailures = []error{
	keyspace.ErrCompacted, keyspace.ErrFuture, keyspace.ErrNoKey, keyspace.ErrBadKey, keyspace.ErrNoLease, keyspace.ErrLeaseExists,
	keyspace.ErrSuspended, store.ErrNotDir, store.ErrIsDir, store.ErrRevoked,
}

func (c *conn) answerKeys(t tag, result *keyspace.Result, err error) {
	switch {
	case slices.Contains(keyFailures, err):
		c.finishWrite(errorResponse(t, otherError(err.Error())))
	case err != nil:
		c.failWrite(t, err)
	case !result.Succeeded:
		c.finishWrite(errorResponse(t, errorOf(store.ErrRevMismatch)))
	default:
		c.finishWrite(response{tag: t})
	}
}
