package server

import (
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

func TestLargestCountsKeysAsTheQuotaDoes(t *testing.T) {
	s := store.New(16)
	s.Apply(store.RaiseLevel().Append(nil))
	put := func(key string) (quota int64, largest wire.Usage) {
		op := keyspace.Op{Kind: keyspace.Put, Range: keyspace.Range{Key: []byte(key)}, Value: make([]byte, 5000)}
		assert.Equal(t, nil, s.Apply(keyspace.Do(op).Append(nil)).Err)
		return s.Snapshot().Size(), largestOf(s.Snapshot())[0]
	}
	quotaBefore, before := put("/app/first")
	quotaAfter, after := put("/app/second")
	assert.Equal(t, "/etcd/kv", after.Path)
	assert.Equal(t, quotaAfter-quotaBefore, after.Size-before.Size)
}
