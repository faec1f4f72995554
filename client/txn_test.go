package client_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/wire"
)

func TestTxn(t *testing.T) {
	c := dial(t, startNode(t, 100).listen(""))
	ctx := t.Context()
	release, err := c.Set(ctx, "/app/release", client.Clobber, []byte("1"))
	assert.Equal(t, nil, err)
	txn := func(rev int64) *client.Txn {
		return c.Txn().Set("/app/a_b", client.Missing, []byte("x")).Check("/app/release", rev).Del("/app/old", client.Clobber)
	}

	_, err = txn(release - 1).Commit(ctx)
	failed := new(client.ChangeError)
	assert.T(t, errors.As(err, &failed) && errors.Is(err, client.ErrRevMismatch), err)
	assert.Equal(t, []any{1, "/app/release"}, []any{failed.Index, failed.Path})
	_, rev, err := c.Get(ctx, "/app/a_b", client.Now)
	assert.Equal(t, []any{client.Missing, error(nil)}, []any{rev, err})

	revs, err := txn(release).Commit(ctx)
	assert.Equal(t, nil, err)
	assert.Equal(t, 3, len(revs))
	assert.Equal(t, []int64{revs[0], 0, revs[0] + 1}, revs)
	_, rev, err = c.Get(ctx, "/app/a_b", client.Now)
	assert.Equal(t, []any{revs[0], error(nil)}, []any{rev, err})

	_, err = c.Txn().Replace("/app/release", release, []byte("2")).Check("/app/missing", client.Missing).Commit(ctx)
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, c.Del(ctx, "/app/release", client.Clobber))
	_, err = c.Txn().Replace("/app/release", release, []byte("2")).Commit(ctx)
	assert.T(t, errors.Is(err, client.ErrRevMismatch), err)

	_, err = c.Txn().Set("/a", client.Clobber, nil).Set("/ctl/x", client.Clobber, nil).Commit(ctx)
	assert.T(t, errors.As(err, &failed) && failed.Index == 1, err)
}

func TestCheckedWriteIsBlamedForItsPath(t *testing.T) {
	n := startNode(t, 100)
	n.set("/file", "")
	_, err := dial(t, n.listen("")).Txn().Check("/file/a", client.Missing).Set("/file/a", client.Clobber, nil).Commit(t.Context())
	failed := new(client.ChangeError)
	assert.T(t, errors.As(err, &failed) && errors.Is(err, client.ErrNotDir), err)
	assert.Equal(t, 1, failed.Index)
}

func TestChecksOfWrittenFilesCountAsChanges(t *testing.T) {
	txn := dial(t, startNode(t, 100).listen("")).Txn()
	for i := range client.MaxChanges / 2 {
		txn.Check(fmt.Sprint("/", i), client.Missing).Del(fmt.Sprint("/", i), client.Clobber)
	}
	_, err := txn.Commit(t.Context())
	assert.Equal(t, nil, err)
	_, err = txn.Del("/more", client.Clobber).Commit(t.Context())
	assert.Equal(t, "OTHER: bad transaction: 257 changes, more than 256", fmt.Sprint(err))
}

// A transaction whose response is lost is not sent again.
func TestLostTxn(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1",
			func(r *remote) { r.handshake(1); r.want(wire.Request_TXN) },
			func(r *remote) { r.handshake(1); r.ignoreRest() })
		_, err := n.client("a:1").Txn().Set("/a", client.Clobber, nil).Commit(t.Context())
		assert.T(t, errors.Is(err, client.ErrUnknownOutcome), err)
	})
}

func TestRemoveFailsIfTheFileWasDeletedMeanwhile(t *testing.T) {
	c := dial(t, startNode(t, 100).listen(""))
	rev, err := c.Set(t.Context(), "/job", client.Clobber, nil)
	assert.Equal(t, nil, err)
	_, err = c.Txn().Remove("/job", rev).Commit(t.Context())
	assert.Equal(t, nil, err)
	_, err = c.Txn().Remove("/job", rev).Commit(t.Context())
	wantErr(t, err, client.ErrRevMismatch)
}
