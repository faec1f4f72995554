package etcdclient

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/etcdtest"
	"github.com/ha/doozerd/server/etcd"
)

// An unsteadyNode cannot renew sessions for a moment, as after the end of the session leader.
type unsteadyNode struct{ *etcdtest.Node }

func (unsteadyNode) RenewLease(_ int64, done func(time.Duration, error)) {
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

// stream posts a request, and returns a function that reads the next line of the answer, or "end".
func (r *rig) stream(path, body string) (next func() string) {
	r.Helper()
	req, err := http.NewRequestWithContext(r.Context(), "POST", "http://"+r.addr+path, strings.NewReader(body))
	r.must(err)
	resp, err := http.DefaultClient.Do(req)
	r.must(err)
	r.Cleanup(func() { resp.Body.Close() })
	lines := bufio.NewScanner(resp.Body)
	return func() string {
		r.Helper()
		if lines.Scan() {
			return lines.Text()
		}
		r.must(lines.Err())
		return "end"
	}
}

func (r *rig) contains(text, part string) {
	r.Helper()
	assert.T(r.T, strings.Contains(text, part), text, "lacks", part)
}

// Patroni ignores the field canceled. It reads its keys again only when the stream closes.
func TestJSONWatchClosesWhenItIsCancelled(t *testing.T) {
	r := newRig(t)
	next := r.stream("/v3/watch", `{"create_request":{"key":"YQ=="}}`)
	r.contains(next(), `"created"`)
	r.put("a=1")
	r.contains(next(), `"events"`)
	r.node.Jump()
	r.contains(next(), `"canceled"`)
	assert.Equal(t, "end", next())

	next = r.stream("/v3/watch", `{"create_request":{"key":"Yg==","range_end":"YQ=="}}`)
	r.contains(next(), "range is empty")
	assert.Equal(t, "end", next())
}

func TestJSONStreamWithInvalidRequest(t *testing.T) {
	r := newRig(t)
	for path, body := range map[string]string{"/v3/watch": `{"create_request":{"key":"not in base64"}}`, "/v3/lease/keepalive": `{"ID":`} {
		code, answer := r.post(path, body, "")
		assert.Equal(t, http.StatusBadRequest, code, path)
		r.contains(answer, "no valid request")
	}
}

func TestPrefixOfOlderReleases(t *testing.T) {
	r := newRig(t)
	r.put("a=1")
	_, answer := r.post("/v3beta/kv/range", `{"key":"YQ=="}`, "")
	r.contains(answer, `"MQ=="`)
}

// The limit needs metadata that the gateway must pass on, and that a client cannot replace.
func TestJSONAnswerMustFitIntoMemory(t *testing.T) {
	r := newRig(t, func(c *etcd.Config) { c.Memory = 16 << 20 })
	for _, key := range "abc" {
		r.put(fmt.Sprintf("%c=%s", key, strings.Repeat("x", 900_000)))
	}
	code, answer := r.postWith("/v3/kv/range", `{"key":"YQ==","range_end":"eg=="}`, "Grpc-Metadata-Doozerd-Exchange", "0")
	assert.Equal(t, http.StatusTooManyRequests, code)
	r.contains(answer, "ask for fewer keys")
}

func TestTimeoutHeaderOfJSON(t *testing.T) {
	r := newRig(t)
	for timeout, want := range map[string]int{"5M": 200, "99999999H": 200, "0n": 504, "-1S": 400} {
		code, answer := r.postWith("/v3/kv/range", `{"key":"YQ=="}`, "Grpc-Timeout", timeout)
		assert.Equal(t, want, code, timeout, answer)
	}
}

// A node that closed during a renewal appended an error to the answer. Patroni cannot parse two JSON values, and demoted its
// primary. After a broken connection, it tries another node.
func TestStoppingNodeAppendsNoErrorToARenewal(t *testing.T) {
	for _, prefix := range []string{"v3", "v3beta"} {
		t.Run(prefix, func(t *testing.T) {
			r := newRig(t)
			requests, send := io.Pipe() // the end of the request has not arrived yet when the node closes
			defer send.Close()
			go fmt.Fprintf(send, `{"ID":"%d"}`, r.lease())
			resp, err := http.Post("http://"+r.addr+"/"+prefix+"/lease/keepalive", "application/json", requests)
			r.must(err)
			defer resp.Body.Close()
			body := bufio.NewReader(resp.Body)
			answer, err := body.ReadString('\n')
			r.must(err)
			r.contains(answer, `"TTL"`)

			r.server.Close()
			rest, err := io.ReadAll(body)
			assert.Equal(t, "", string(rest))
			assert.NotEqual(t, nil, err)
		})
	}
}
