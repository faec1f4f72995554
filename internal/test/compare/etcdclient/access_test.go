package etcdclient

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/server/etcd"
)

func TestAccess(t *testing.T) {
	wrong := make(chan string, 10)
	r := newRig(t, func(c *etcd.Config) {
		c.RWSecret, c.ROSecret, c.OldRWSecrets = "write", "read", []string{"old"}
		c.WrongSecret = func(from string) { wrong <- from }
	})
	for _, c := range []struct{ password, read, write string }{
		{"", "etcdserver: user name is empty", "etcdserver: user name is empty"},
		{"read", "", "etcdserver: permission denied"},
		{"write", "", ""},
		{"old", "", ""},
	} {
		config := clientv3.Config{Password: c.password}
		if c.password != "" {
			config.Username = "anybody"
		}
		cl := r.dial(config)
		_, err := cl.Get(t.Context(), "a")
		assert.Equal(t, c.read, messageOf(err), c.password)
		_, err = cl.Txn(t.Context()).Then(clientv3.OpGet("a")).Commit()
		assert.Equal(t, c.read, messageOf(err), c.password)
		_, err = cl.Txn(t.Context()).Else(clientv3.OpTxn(nil, nil, []clientv3.Op{clientv3.OpPut("a", "")})).Commit()
		assert.Equal(t, c.write, messageOf(err), c.password)
		_, err = cl.Grant(t.Context(), 10)
		assert.Equal(t, c.write, messageOf(err), c.password)
		_, err = cl.Delete(t.Context(), "a")
		assert.Equal(t, c.write, messageOf(err), c.password)
		ctx, cancel := context.WithTimeout(r.Context(), time.Minute)
		resp := <-cl.Watch(ctx, "a", clientv3.WithCreatedNotify())
		assert.Equal(t, c.read == "", resp.Created, c.password)
		cancel()
	}
	assert.Equal(t, 0, len(wrong))
	_, err := clientv3.New(clientv3.Config{Endpoints: []string{r.addr}, Username: "u", Password: "guess"})
	assert.Equal(t, "etcdserver: authentication failed, invalid user ID or password", messageOf(err))
	assert.T(t, strings.HasPrefix(<-wrong, "127.0.0.1:"))
}

// The server does not wait for the request of a client without a secret.
func TestAccessIsCheckedBeforeTheRequestIsRead(t *testing.T) {
	r := newRig(t, func(c *etcd.Config) { c.RWSecret, c.ROSecret = "write", "read" })
	stream, err := r.client.ActiveConnection().NewStream(r.Context(), &grpc.StreamDesc{ClientStreams: true}, pb.KV_Put_FullMethodName)
	r.must(err)
	assert.Equal(t, "InvalidArgument: etcdserver: user name is empty", said(stream.RecvMsg(new(pb.PutResponse))))
}

func messageOf(err error) string {
	if err == nil {
		return ""
	}
	return status.Convert(err).Message()
}

func (r *rig) post(path, body, token string) (code int, answer string) {
	r.Helper()
	return r.postWith(path, body, "Authorization", token)
}

func (r *rig) postWith(path, body, header, value string) (code int, answer string) {
	r.Helper()
	req, err := http.NewRequestWithContext(r.Context(), "POST", "http://"+r.addr+path, strings.NewReader(body))
	r.must(err)
	req.Header.Set(header, value)
	resp, err := http.DefaultClient.Do(req)
	r.must(err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	r.must(err)
	return resp.StatusCode, string(text)
}

func TestAccessWithJSON(t *testing.T) {
	wrong := make(chan string, 1)
	r := newRig(t, func(c *etcd.Config) {
		c.RWSecret = "write"
		c.WrongSecret = func(from string) { wrong <- from }
	})
	code, _ := r.post("/v3/kv/range", `{"key":"YQ=="}`, "")
	assert.Equal(t, http.StatusOK, code) // without a secret for reading, everybody may read
	code, answer := r.post("/v3/kv/put", `{"key":"YQ=="}`, "")
	assert.T(t, code == http.StatusBadRequest && strings.Contains(answer, "user name is empty"), answer)
	code, answer = r.post("/v3/kv/put", `{"key":"YQ=="}`, "made up")
	assert.T(t, code == http.StatusUnauthorized && strings.Contains(answer, "invalid auth token"), answer)
	_, answer = r.post("/v3/auth/authenticate", `{"name":"x","password":"write"}`, "")
	_, token, _ := strings.Cut(answer, `"token":"`)
	token, _, _ = strings.Cut(token, `"`)
	for _, header := range []string{"Authorization", "Grpc-Metadata-Token", "Grpc-Metadata-Authorization"} {
		code, answer = r.postWith("/v3/kv/put", `{"key":"YQ=="}`, header, token)
		assert.Equal(t, http.StatusOK, code, header, answer)
	}
	code, _ = r.postWith("/v3/auth/authenticate", `{"name":"x","password":"guess"}`, "Grpc-Metadata-X-Forwarded-For", "made.up")
	assert.Equal(t, http.StatusBadRequest, code)
	assert.Equal(t, "127.0.0.1", <-wrong)
}

// A connection beyond the limit is closed. One that sends nothing, or no protocol that the port has, costs nobody else anything.
func TestConnections(t *testing.T) {
	r := newRig(t, func(c *etcd.Config) { c.MaxConns = 3 })
	r.put("a=1") // one connection
	var silent []net.Conn
	for range 2 {
		conn, err := net.Dial("tcp", r.addr)
		r.must(err)
		silent = append(silent, conn)
	}
	refused, err := net.Dial("tcp", r.addr)
	r.must(err)
	_, err = refused.Read(make([]byte, 1))
	assert.NotEqual(t, nil, err)
	r.put("a=2")
	for _, conn := range silent {
		_, err := conn.Write([]byte("\x00\x01\x02\x03 nonsense\r\n\r\n"))
		r.must(err)
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		r.must(err)
		assert.Equal(t, http.StatusBadRequest, resp.StatusCode)
		conn.Close()
	}
	r.put("a=3")
}

func TestOwnValueLimit(t *testing.T) {
	r := newRig(t, func(c *etcd.Config) { c.MaxValue = 3 })
	r.put("a=123")
	assert.Equal(t, "etcdserver: request is too large", messageOf(failure(r.client.Put(r.ctx, "a", "1234"))))
}

func TestLargeRequestsAndAnswers(t *testing.T) {
	r := newRig(t, func(c *etcd.Config) { c.Memory = 1 << 30 })
	_, err := r.client.Put(t.Context(), "a", strings.Repeat("x", 3<<19+1))
	assert.Equal(t, "etcdserver: request is too large", messageOf(err))
	code, _ := r.post("/v3/kv/put", `{"key":"`+strings.Repeat("x", 3<<20)+`"}`, "")
	assert.Equal(t, http.StatusBadRequest, code)
	value := strings.Repeat("x", 1<<20)
	r.put("a=" + value)
	get := []clientv3.Op{clientv3.OpGet("a")}
	_, err = r.client.Txn(t.Context()).Then(slices.Repeat(get, 65)...).Commit()
	assert.Equal(t, "doozerd: the answer would have more than 67108864 bytes: ask for fewer keys at once", messageOf(err))
	_, err = r.client.Txn(t.Context()).Then(slices.Repeat(get, 63)...).Commit()
	assert.Equal(t, nil, err)
}

// A client that sends many large requests at once must not fill the memory of the node: the server lets it send only some of them whole.
func TestRequestsThatArriveAreLimited(t *testing.T) {
	r := newRig(t, func(c *etcd.Config) { c.RWSecret, c.ROSecret = "write", "read" })
	conn, err := net.Dial("tcp", r.addr)
	r.must(err)
	context.AfterFunc(r.Context(), func() { conn.Close() })
	_, err = io.WriteString(conn, http2.ClientPreface)
	r.must(err)
	f := http2.NewFramer(conn, conn)
	r.must(f.WriteSettings())
	const requests = 4 * maxReceiving
	for i := range uint32(requests) {
		var header bytes.Buffer
		e := hpack.NewEncoder(&header)
		for _, h := range [][2]string{{":method", "POST"}, {":scheme", "http"}, {":authority", r.addr}, {":path", pb.Auth_Authenticate_FullMethodName}, {"content-type", "application/grpc"}} {
			r.must(e.WriteField(hpack.HeaderField{Name: h[0], Value: h[1]}))
		}
		r.must(f.WriteHeaders(http2.HeadersFrameParam{StreamID: 2*i + 1, BlockFragment: header.Bytes(), EndHeaders: true}))
		r.must(f.WriteData(2*i+1, false, []byte{0, 0, 16, 0, 0})) // a message of 1 MiB follows
	}
	// next returns the next stream on which the server lets the client send the whole message, or 0 for the answer to a ping.
	next := func() uint32 {
		for {
			frame, err := f.ReadFrame()
			r.must(err)
			switch frame := frame.(type) {
			case *http2.WindowUpdateFrame:
				if frame.StreamID > 0 {
					return frame.StreamID
				}
			case *http2.PingFrame:
				if frame.IsAck() {
					return 0
				}
			}
		}
	}
	var last uint32
	for range maxReceiving {
		last = next()
	}
	r.must(f.WritePing(false, [8]byte{}))
	assert.Equal(t, uint32(0), next())
	for range requests - maxReceiving {
		r.must(f.WriteRSTStream(last, http2.ErrCodeCancel))
		last = next()
	}
}

// Watches and renewals go on while requests on the same connection wait.
func TestStreamsDoNotWaitForRequests(t *testing.T) {
	r := newRig(t)
	lease, watch := r.lease(), r.watch("a")
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	for range 2 * maxReceiving {
		_, err := r.client.ActiveConnection().NewStream(ctx, &grpc.StreamDesc{ClientStreams: true}, pb.KV_Put_FullMethodName)
		r.must(err)
	}
	r.node.Set(etcdfile.Dir+"a", "1")
	assert.Equal(t, "put a=1", r.next(watch))
	_, err := r.client.KeepAliveOnce(r.Context(), lease)
	r.must(err)
	cancel()
	r.put("a=2")
}

func TestWhatIsLeftOutSaysSo(t *testing.T) {
	r := newRig(t)
	_, err := r.client.MoveLeader(t.Context(), 1)
	assert.Equal(t, "doozerd: it has no MoveLeader: there is no leader, so stop any one member without it", messageOf(err))
	_, err = r.client.MemberRemove(t.Context(), 1)
	assert.Equal(t, "doozerd: it has no MemberRemove: use doozer member remove", messageOf(err))
	code, answer := r.post("/v3/maintenance/hash", `{}`, "")
	assert.T(t, code == http.StatusNotImplemented && strings.Contains(answer, "doozerd: it has no Hash: use HashKV"), answer)
}
