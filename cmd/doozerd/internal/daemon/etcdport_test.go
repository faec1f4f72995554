package daemon

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"

	"github.com/ha/doozerd/internal/sys/logbuf"
	"github.com/ha/doozerd/internal/test/e2e"
)

// startDaemon runs a daemon until the test ends. The channel is closed when it serves.
func startDaemon(t *testing.T, c Config) <-chan struct{} {
	serving, exited := make(chan struct{}), make(chan error, 1)
	c.Serving = func(string) { close(serving) }
	assert.Equal(t, nil, c.Validate())
	go func() { exited <- Run(t.Context(), &c, slog.New(slog.DiscardHandler), logbuf.New(io.Discard)) }()
	t.Cleanup(func() { assert.Equal(t, nil, <-exited) })
	return serving
}

// askPort returns the protocol, the status and the body of the answer. It waits until somebody listens.
func askPort(t *testing.T, browser *http.Client, method, url, authorization, body string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for {
		req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
		assert.Equal(t, nil, err)
		if authorization != "" {
			req.Header.Set("Authorization", authorization)
		}
		resp, err := browser.Do(req)
		if err != nil && strings.Contains(err.Error(), "refused") {
			<-time.After(10 * time.Millisecond)
			continue
		}
		assert.Equal(t, nil, err)
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		assert.Equal(t, nil, err)
		return resp.Proto + " " + resp.Status + " " + string(text)
	}
}

func TestEtcdPortWithTLS(t *testing.T) {
	c, dir := Defaults(), t.TempDir()
	c.Name, c.Web, c.Etcd, c.RWSecret, c.ROSecret = "127.0.0.1:0", "false", unusedAddr(t), "writing", "reading"
	host, _, _ := net.SplitHostPort(c.Etcd)
	cert, err := e2e.Certify(x509.Certificate{IPAddresses: []net.IP{net.ParseIP(host), net.IPv4(127, 0, 0, 1)}}, nil)
	assert.Equal(t, nil, err)
	c.TLSCert, c.TLSKey, c.TLSCA = filepath.Join(dir, "cert"), filepath.Join(dir, "key"), filepath.Join(dir, "cert")
	assert.Equal(t, nil, e2e.WritePEM(cert, c.TLSCert, c.TLSKey))
	roots := x509.NewCertPool()
	roots.AddCert(cert.Leaf)
	<-startDaemon(t, c)

	t.Run("JSON and metrics by HTTP/2", func(t *testing.T) {
		browser := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true}}
		defer browser.CloseIdleConnections()
		for _, row := range [][5]string{
			{"POST", "/v3/auth/authenticate", "", `{"name":"any","password":"reading"}`, "200 OK"},
			{"GET", "/metrics", "", "", "401 Unauthorized"},
			{"GET", "/metrics", "Bearer reading", "", "200 OK # HELP doozerd_"},
			{"GET", "/_/list", "Bearer reading", "", "404 Not Found"},
		} {
			answer := askPort(t, browser, row[0], "https://"+c.Etcd+row[1], row[2], row[3])
			assert.T(t, strings.HasPrefix(answer, "HTTP/2.0 "+row[4]), row[1], answer)
		}
	})
	for name, offer := range map[string][]string{"gRPC": {"h2"}, "gRPC of a proxy": {"h2", "http/1.1"}} {
		t.Run(name, func(t *testing.T) {
			conn, err := grpc.NewClient("passthrough:///"+c.Etcd, grpc.WithNoProxy(),
				grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{RootCAs: roots, NextProtos: offer})))
			assert.Equal(t, nil, err)
			defer conn.Close()
			useManyStreams(t, conn)
		})
	}
}

// useManyStreams opens a stream for each watch and each lease, as jetcd does.
func useManyStreams(t *testing.T, conn *grpc.ClientConn) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	kv, key := pb.NewKVClient(conn), []byte("k")
	_, err := kv.Range(ctx, &pb.RangeRequest{Key: key})
	assert.Equal(t, rpctypes.ErrUserEmpty, rpctypes.Error(err))
	signed, err := pb.NewAuthClient(conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: "any", Password: "writing"})
	assert.Equal(t, nil, err)
	ctx = metadata.AppendToOutgoingContext(ctx, "token", signed.Token)

	var watches []pb.Watch_WatchClient
	for range 1100 {
		watch, err := pb.NewWatchClient(conn).Watch(ctx)
		assert.Equal(t, nil, err)
		assert.Equal(t, nil, watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: key}}}))
		_, err = pb.NewLeaseClient(conn).LeaseKeepAlive(ctx)
		assert.Equal(t, nil, err)
		watches = append(watches, watch)
	}
	for _, watch := range watches { // only now: a round trip for each would take minutes on a busy machine
		created, err := watch.Recv()
		assert.T(t, err == nil && !created.Canceled, created, err)
	}
	var writers sync.WaitGroup
	for range 40 { // more than may arrive at once, and each is larger than its window
		writers.Go(func() {
			if _, err := kv.Put(ctx, &pb.PutRequest{Key: []byte("large"), Value: make([]byte, 200<<10)}); err != nil {
				t.Error(err)
			}
		})
	}
	writers.Wait()
	_, err = kv.Put(ctx, &pb.PutRequest{Key: key, Value: []byte("v")})
	assert.Equal(t, nil, err)
	changed, err := watches[len(watches)-1].Recv()
	assert.Equal(t, nil, err)
	assert.Equal(t, "v", string(changed.Events[0].Kv.Value))
}

func TestEtcdProbesAnswerWhileTheNodeLooksForItsCluster(t *testing.T) {
	c := Defaults()
	c.Name, c.Web, c.Etcd = unusedAddr(t), "false", unusedAddr(t)
	c.Attach = []string{c.Name, unusedAddr(t), unusedAddr(t)}
	startDaemon(t, c)
	browser := &http.Client{Transport: new(http.Transport)}
	defer browser.CloseIdleConnections()
	for path, want := range map[string]string{
		"/livez": "200 OK", "/health?serializable=true": "200 OK", "/readyz": "503", "/health": "503", "/metrics": "503",
	} {
		answer := askPort(t, browser, "GET", "http://"+c.Etcd+path, "", "")
		assert.T(t, strings.HasPrefix(answer, "HTTP/1.1 "+want), path, answer)
	}
}

func TestEtcdClientsWaitUntilTheNodeVotes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for votesAfter, want := range map[time.Duration]time.Duration{0: 0, time.Second: time.Second, time.Minute: votePatience} {
			joined := time.Now()
			awaitVote(func() bool { return time.Since(joined) < votesAfter })
			assert.Equal(t, want, time.Since(joined))
		}
	})
}
