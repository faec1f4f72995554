package etcdclient

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/etcd"
	"github.com/ha/doozerd/internal/test/etcdtest"
)

// An unsteadyNode cannot renew sessions for a moment, as after the end of the voter in charge of them.
type unsteadyNode struct{ *etcdtest.Node }

func (unsteadyNode) RenewSession(_ string, done func(time.Duration, error)) {
	done(0, errors.New("not renewed: the voter in charge of sessions does not answer"))
}

// Patroni decides on these fields whether it tries again, or demotes its database.
func TestErrorsWithJSON(t *testing.T) {
	r := newRig(t, func(c *etcd.Config) { c.Node = unsteadyNode{c.Node.(*etcdtest.Node)} })
	const missing = "etcdserver: requested lease not found"
	code, answer := r.post("/v3/lease/revoke", `{"ID":"7"}`, "")
	assert.Equal(t, 404, code)
	assert.Equal(t, `{"code":5,"error":"`+missing+`","message":"`+missing+`"}`, answer)
	code, answer = r.post("/v3/lease/keepalive", fmt.Sprintf(`{"ID":"%d"}`, r.lease()), "")
	assert.Equal(t, 503, code)
	assert.Equal(t, `{"error":{"code":14,"grpc_code":14,"http_code":503,"http_status":"Service Unavailable",`+
		`"message":"doozerd: not renewed: the voter in charge of sessions does not answer"}}`, strings.TrimSpace(answer))
}
