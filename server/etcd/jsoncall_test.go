package etcd

import (
	"bufio"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/internal/test/etcdtest"
	"github.com/ha/doozerd/store"
)

// A jsonRig has a server on a simulated clock.
type jsonRig struct {
	*testing.T
	server *Server
	port   *queue
}

func withJSONRig(t *testing.T, c Config, test func(jsonRig)) {
	synctest.Test(t, func(t *testing.T) {
		if c.Node == nil {
			c.Node = etcdtest.NewNode()
		}
		c.Logger, c.MaxValue = slog.New(slog.DiscardHandler), 1<<20
		s, err := New(c)
		assert.Equal(t, nil, err)
		port := newQueue(new(net.TCPAddr))
		go s.Serve(port)
		defer s.Close()
		test(jsonRig{t, s, port})
	})
}

type remoteConn struct{ net.Conn }

func (remoteConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 7), Port: 1} }

// send sends a request on a new connection, and returns when the server has done what it can.
func (r jsonRig) send(route, body string, headers ...string) net.Conn {
	near, far, err := newPipe()
	assert.Equal(r.T, nil, err)
	r.Cleanup(func() { near.Close() })
	near.SetReadDeadline(time.Now().Add(time.Minute))
	r.port.put(remoteConn{far})
	headers = append(headers, fmt.Sprint("Content-Length: ", len(body)))
	go fmt.Fprintf(near, "POST /v3/%s HTTP/1.1\r\nHost: node\r\n%s\r\n\r\n%s", route, strings.Join(headers, "\r\n"), body)
	synctest.Wait()
	return near
}

func (r jsonRig) read(conn net.Conn) (*http.Response, string) {
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	assert.Equal(r.T, nil, err)
	body, err := io.ReadAll(response.Body)
	assert.Equal(r.T, nil, err)
	return response, string(body)
}

func (r jsonRig) expect(conn net.Conn, code int, part string) {
	r.Helper()
	response, body := r.read(conn)
	assert.T(r.T, response.StatusCode == code && strings.Contains(body, part), response.Status, body[:min(len(body), 300)])
}

func TestJSONRequestHasTheLimitsOfGRPC(t *testing.T) {
	withJSONRig(t, Config{}, func(r jsonRig) {
		const limit = 1<<20 + requestSlack + messageSlack
		named := func(size int) string { return `{"name":"` + strings.Repeat("x", size-4) + `"}` } // a tag and a length take 4 bytes
		r.expect(r.send("auth/authenticate", named(limit)), 400, "authentication is not enabled")
		r.expect(r.send("auth/authenticate", named(limit+1)), 429, fmt.Sprintf(`"grpc: received message larger than max (%d vs. %d)"`, limit+1, limit))
		r.expect(r.send("kv/txn", `{"compare":[`+strings.Repeat("{},", keyspace.MaxOps)+"{}]}"), 500,
			`"grpc: failed to unmarshal the received message: etcdserver: too many operations in txn request"`)
	})
}

func TestEmptyFieldOfJSONIsAbsent(t *testing.T) {
	withJSONRig(t, Config{}, func(r jsonRig) {
		r.expect(r.send("kv/put", `{"key":"YQ==","value":""}`), 200, "revision")
		r.expect(r.send("kv/put", `{"key":"Yg=="}`), 200, "revision")
		r.expect(r.send("kv/deleterange", `{"key":"YQ==","range_end":""}`), 200, `"1"}`)
		r.expect(r.send("kv/range", `{"key":"Yg==","range_end":""}`), 200, `"Yg=="`)
	})
}

func TestOnlyAnAnswerWithJSONHasTheHeaderOfGRPC(t *testing.T) {
	withJSONRig(t, Config{}, func(r jsonRig) {
		for _, c := range []struct{ route, body, want string }{
			{"kv/range", `{"key":"YQ=="}`, "application/grpc"}, {"kv/range", `{}`, ""},
			{"lease/keepalive", `{"ID":1}`, "application/grpc"}, {"lease/keepalive", `{`, ""},
		} {
			response, _ := r.read(r.send(c.route, c.body))
			assert.Equal(r.T, c.want, response.Header.Get("Grpc-Metadata-Content-Type"), c)
		}
	})
}

func TestJSONCallsAreCheckedAndCounted(t *testing.T) {
	var wrong []string
	withJSONRig(t, Config{RWSecret: "rw", ROSecret: "ro", WrongSecret: func(from string) { wrong = append(wrong, from) }}, func(r jsonRig) {
		r.expect(r.send("kv/put", `{"key":"YQ=="}`), 400, "user name is empty")
		r.expect(r.send("watch", `{"create_request":{}}`, "Authorization: made up"), 401, `"grpc_code":16`)
		r.expect(r.send("auth/authenticate", `{"name":"a","password":"b"}`, "X-Forwarded-For: 127.0.0.9"), 400, "authentication failed")
		assert.Equal(r.T, []string{"127.0.0.7"}, wrong)
		counts := r.server.Traffic().Requests
		assert.Equal(r.T, []uint64{1, 1, 1}, []uint64{counts["etcd.Put"], counts["etcd.Watch"], counts["etcd.Authenticate"]})
	})
}

// A stuckNode decides no write until it is released.
type stuckNode struct {
	*etcdtest.Node
	proposals []context.Context
	release   func()
}

func (n *stuckNode) ProposeKeys(ctx context.Context, _ *store.Envelope, _ *keyspace.Txn, done func(*keyspace.Result, error)) error {
	n.proposals, n.release = append(n.proposals, ctx), func() { done(nil, io.ErrClosedPipe) }
	return nil
}

// The handler of a lock waits for the outcome of its write even after its deadline.
func TestJSONCallEndsAtItsDeadline(t *testing.T) {
	node := &stuckNode{Node: etcdtest.NewNode()}
	withJSONRig(t, Config{Node: node}, func(r jsonRig) {
		r.expect(r.send("kv/put", `{"key":"YQ=="}`, "Grpc-Timeout: 0n"), 504, `"context deadline exceeded"`)
		assert.Equal(r.T, 0, len(node.proposals))
		r.expect(r.send("watch", `{"create_request":{}}`, "Grpc-Timeout: 1S"), 200, `"grpc_code":4`)
		r.expect(r.send("kv/put", `{"key":"YQ=="}`, "Grpc-Timeout: 1S"), 504, `"code":4`)
		r.expect(r.send("lock/lock", `{"name":"YQ==","lease":1}`, "Grpc-Timeout: 1S"), 504, `"code":4`)
		node.release()
	})
}

func TestJSONCallEndsWhenItsClientLeaves(t *testing.T) {
	node := &stuckNode{Node: etcdtest.NewNode()}
	withJSONRig(t, Config{Node: node}, func(r jsonRig) {
		conn := r.send("kv/put", `{"key":"YQ=="}`)
		assert.Equal(r.T, nil, node.proposals[0].Err())
		conn.Close()
		synctest.Wait()
		assert.Equal(r.T, context.Canceled, node.proposals[0].Err())
	})
}

// Package http reads no further once the next request has begun, so it does not notice that the connection is closed.
func TestCloseGivesJSONCallsTimeAndThenEndsThem(t *testing.T) {
	node := &stuckNode{Node: etcdtest.NewNode()}
	withJSONRig(t, Config{Node: node}, func(r jsonRig) {
		endless := r.send("kv/put", `{"key":"YQ=="}`)
		fmt.Fprint(endless, "POST")
		brief := r.send("kv/put", `{"key":"Yg=="}`)
		time.AfterFunc(closeTimeout/2, node.release)
		r.server.Close()
		synctest.Wait()
		r.expect(brief, 503, io.ErrClosedPipe.Error())
		answer, _ := io.ReadAll(endless)
		assert.Equal(r.T, "", string(answer))
		assert.Equal(r.T, context.Canceled, node.proposals[0].Err())
	})
}

func TestJSONAnswerKeepsItsRoomUntilItIsRead(t *testing.T) {
	const total = 64 << 20
	value := strings.Repeat("x", 1<<20)
	node := etcdtest.NewNode()
	node.Set("/etcd/kv/a", value)
	withJSONRig(t, Config{Node: node, Memory: total}, func(r jsonRig) {
		isFree := func() bool {
			synctest.Wait()
			pass, hasRoom := r.server.service.admission.answers.TryEnter(memory.Total(total).EtcdAnswers())
			pass.Release()
			return hasRoom
		}
		conn := r.send("kv/range", `{"key":"YQ=="}`)
		assert.T(r.T, !isFree())
		node.Set("/etcd/kv/a", "new") // the answer shares the memory of the old value
		r.expect(conn, 200, base64.StdEncoding.EncodeToString([]byte(value)))
		assert.T(r.T, isFree())
	})
}

func TestJSONWatchesCountForTheirConnection(t *testing.T) {
	withJSONRig(t, Config{Memory: 1 << 10}, func(r jsonRig) { // only assured watches have room
		conn := r.send("watch", strings.Repeat(`{"create_request":{}}`, assuredWatches+1), "Grpc-Timeout: 1S")
		r.expect(r.send("watch", `{"create_request":{}}`, "Grpc-Timeout: 1S"), 200, `"created"`)
		_, body := r.read(conn)
		assert.Equal(r.T, []int{assuredWatches + 1, 1}, []int{strings.Count(body, `"created"`), strings.Count(body, "too many watches")})
	})
}

type brokenNode struct{ *etcdtest.Node }

func (brokenNode) Barrier(context.Context, func(error)) error { panic("the node is broken") }

func TestPanicInAJSONCallEndsTheProcess(t *testing.T) {
	const isChild = "DOOZERD_TEST_PANIC"
	if os.Getenv(isChild) != "" {
		withJSONRig(t, Config{Node: brokenNode{etcdtest.NewNode()}}, func(r jsonRig) { r.send("kv/range", `{"key":"YQ=="}`) })
		return
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), isChild+"=1")
	output, err := child.CombinedOutput()
	assert.T(t, err != nil && strings.Contains(string(output), "panic: the node is broken"), err, string(output))
}
