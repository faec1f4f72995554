package access_test

import (
	"fmt"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
)

// Release 1.2.0 shows the leases of etcd's clients as sessions.
func TestOperatorsSeeLeasesAsSessions(t *testing.T) {
	c := newCluster(t)
	token := c.grant("other", writes("/other"))
	name := fmt.Sprintf("%016x", c.lease("payer", "/billing/a"))
	dial := func(secret string) *client.Client {
		cl := must(client.DialURI(t.Context(), "doozer:?ca="+c.addr+"&sk="+secret, "", client.Config{}))
		t.Cleanup(func() { cl.Close() })
		return cl
	}
	admin, user := dial("rw"), dial(token)
	assert.Equal(t, 0, len(must(user.Sessions(t.Context()))))
	assert.NotEqual(t, nil, user.MarkSession(t.Context(), name))
	assert.Equal(t, nil, admin.MarkSession(t.Context(), name))
	s := must(admin.Sessions(t.Context()))[0]
	assert.Equal(t, name+" 1h0m0s true [/etcd/kv/:billing:a]", fmt.Sprint(s.ID, " ", s.TTL, s.Marked, s.Files))
}
