package etcdfile

import (
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/keyspace"
)

func TestWhichFilesBelongToARunningProgram(t *testing.T) {
	const short, long, unknown = 0x1a, 0x2b, 0x3c
	leases := map[int64]keyspace.Lease{
		short: {ID: short, TTL: keyspace.ShortTTL},
		long:  {ID: long, TTL: keyspace.ShortTTL + 1},
	}
	leaseOf := func(id int64) keyspace.Lease { return leases[id] }
	for _, c := range []struct {
		path, session string
		key           *keyspace.Attrs
		isHeld        bool
	}{
		{"/config", "", nil, false},
		{"/master", "S", nil, true},
		{Dir + "config", "", &keyspace.Attrs{}, false},
		{Dir + "master", "S", &keyspace.Attrs{}, true},
		{Dir + "server", "", &keyspace.Attrs{Lease: short}, true},
		{Dir + "server", "", &keyspace.Attrs{Lease: unknown}, true},
		{Dir + "event", "", &keyspace.Attrs{Lease: long}, false},
		{Dir + "lock:2b", "", &keyspace.Attrs{Lease: long}, true},
	} {
		assert.Equal(t, c.isHeld, IsHeld(c.path, c.session, c.key, leaseOf), c)
	}
}
