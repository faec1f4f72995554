package stalled

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"

	"github.com/bmizerany/assert"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"

	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/internal/test/e2e/raw"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/server"
	"github.com/ha/doozerd/server/etcd"
	"github.com/ha/doozerd/web"
)

// A request is all that a client sends, with the server of its port.
type request struct {
	serve  func(*testing.T, node, net.Listener)
	bytes  []byte
	hasTLS bool
}

// send sends the request on a new connection.
func (r request) send(t *testing.T, l listener) (answer io.Reader, leave func()) {
	pipe, err := l.Dial()
	assert.Equal(t, nil, err)
	leave = func() { pipe.Close() }
	t.Cleanup(leave)
	conn := pipe
	if r.hasTLS {
		conn = tls.Client(pipe, &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}})
	}
	_, err = conn.Write(r.bytes)
	assert.Equal(t, nil, err)
	return conn, leave
}

var quiet = slog.New(slog.DiscardHandler)

// serveNative uses TLS, because the server copies values for a connection that has neither TCP nor TLS.
func serveNative(t *testing.T, n node, l net.Listener) {
	s, err := server.New(server.Config{Node: n, Desk: struct{ server.Desk }{}, Logger: quiet, Memory: usableMemory})
	assert.Equal(t, nil, err)
	public, private, err := ed25519.GenerateKey(nil)
	assert.Equal(t, nil, err)
	signed, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
	assert.Equal(t, nil, err)
	go s.Serve(tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{signed}, PrivateKey: private}}}))
	t.Cleanup(func() { s.Close() })
}

func serveWeb(t *testing.T, n node, l net.Listener) {
	v, err := web.New(web.Config{Node: n, Members: n, Logger: quiet, Memory: usableMemory})
	assert.Equal(t, nil, err)
	s := &http.Server{Handler: v}
	go s.Serve(l)
	t.Cleanup(func() {
		s.Close()
		v.Close()
	})
}

func serveEtcd(t *testing.T, n node, l net.Listener) {
	s, err := etcd.New(etcd.Config{Node: n, Logger: quiet, MaxValue: wire.DefaultMaxValue, Memory: usableMemory})
	assert.Equal(t, nil, err)
	go s.Serve(l)
	t.Cleanup(s.Close)
}

func native(text string) request {
	return request{serve: serveNative, bytes: raw.Frame(raw.Request("tag=1 " + text)), hasTLS: true}
}

func get(url string) request { return getEncoded(url, "identity") }

func getEncoded(url, encoding string) request {
	return request{serve: serveWeb, bytes: fmt.Appendf(nil, "GET %s HTTP/1.1\r\nHost: 127.0.0.1\r\nAccept-Encoding: %s\r\n\r\n", url, encoding)}
}

func post(route, body string) request {
	return request{serve: serveEtcd, bytes: fmt.Appendf(nil, "POST /v3/%s HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: %d\r\n\r\n%s", route, len(body), body)}
}

// call returns the frames of a call with gRPC. A real client would count in the measurement.
func call(method string, m proto.Message) request {
	var header bytes.Buffer
	fields := hpack.NewEncoder(&header)
	for _, f := range [][2]string{
		{":method", "POST"}, {":scheme", "http"}, {":authority", "node"}, {":path", "/etcdserverpb." + method}, {"content-type", "application/grpc"},
	} {
		fields.WriteField(hpack.HeaderField{Name: f[0], Value: f[1]})
	}
	body, _ := proto.MarshalOptions{}.MarshalAppend(binary.BigEndian.AppendUint32([]byte{0}, uint32(proto.Size(m))), m)
	all := bytes.NewBufferString(http2.ClientPreface)
	frames := http2.NewFramer(all, nil)
	frames.WriteSettings()
	frames.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: header.Bytes(), EndHeaders: true})
	frames.WriteData(1, true, body)
	return request{serve: serveEtcd, bytes: all.Bytes()}
}

// askPast is the question of doozer log.
var askPast = native(fmt.Sprintf("GET path=%s offset=0 value=%q", wire.PastPath, `{"path":"/a","span":{}}`))

// A listener has connections in memory, and ends with the error that the servers expect.
type listener struct{ *bufconn.Listener }

func (l listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, net.ErrClosed
	}
	return conn, nil
}

func (node) Status() *clusterstatus.Status { return &clusterstatus.Status{Majority: true} }
