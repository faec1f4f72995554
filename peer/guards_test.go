package peer_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/testnode"
	"github.com/ha/doozerd/peer"
)

// After an import, the revisions of etcd are far above the revs of files. As a guard, each of them would pass.
func TestGuardOfKeyAboveTheRevIsRefused(t *testing.T) {
	_, addr := testnode.Start(t, peer.Config{})
	cl, err := client.Dial(t.Context(), addr)
	assert.Equal(t, nil, err)
	defer cl.Close()
	const key, revision = "/etcd/kv/key", 400_000
	rev, err := cl.Set(t.Context(), key, client.Missing, []byte("theirs"))
	assert.Equal(t, nil, err)

	_, setErr := cl.Set(t.Context(), key, revision, []byte("stale"))
	_, txnErr := cl.Txn().Set("/other", client.Clobber, nil).Set(key, revision, []byte("stale")).Commit(t.Context())
	for _, err := range []error{setErr, txnErr, cl.Del(t.Context(), key, revision)} {
		assert.T(t, err != nil && strings.Contains(err.Error(), "revision of etcd"), err)
	}
	_, keyErr := cl.Set(t.Context(), key, rev, []byte("mine"))
	_, fileErr := cl.Set(t.Context(), "/file", revision, nil)
	assert.Equal(t, nil, errors.Join(keyErr, fileErr))
}
