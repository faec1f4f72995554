package keyspace

import (
	"testing"

	"github.com/bmizerany/assert"
)

func TestOnlyALongLeaseIsForData(t *testing.T) {
	long := Lease{ID: 0x1a, TTL: ShortTTL + 1}
	assert.T(t, long.IsForData([]byte("events/1")))
	assert.T(t, !long.IsForData([]byte("lock/1a")))
	assert.T(t, !Lease{ID: 0x1a, TTL: ShortTTL}.IsForData([]byte("events/1")))
	assert.T(t, !Lease{}.IsForData([]byte("events/1")))
}
