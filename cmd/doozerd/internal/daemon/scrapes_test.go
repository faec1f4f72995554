package daemon

import (
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e"
)

func TestOnlyTheConnectionOfAScraperIsClosed(t *testing.T) {
	cert, err := e2e.Certify(x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}, nil)
	assert.Equal(t, nil, err)
	roots := x509.NewCertPool()
	roots.AddCert(cert.Leaf)
	echo := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { w.Header().Set("Client", r.RemoteAddr) })
	server := newWebServer(echo, &tls.Config{Certificates: []tls.Certificate{cert}}, 100, slog.New(slog.DiscardHandler))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	assert.Equal(t, nil, err)
	server.start(l)
	defer server.close()

	for _, version := range []int{1, 2} {
		for _, c := range []struct {
			paths, forwardedFor string
			isClosed            bool
		}{
			{"/metrics /metrics /metrics", "", true},
			{"/metrics /metrics /metrics", "10.0.0.1", false},
			{"/_/files/a /metrics /metrics /_/files/a", "", false},
		} {
			transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: version == 2}
			conns := map[string]bool{}
			for path := range strings.FieldsSeq(c.paths) {
				req, err := http.NewRequestWithContext(t.Context(), "GET", "https://"+l.Addr().String()+path, nil)
				assert.Equal(t, nil, err)
				req.Header.Set("X-Forwarded-For", c.forwardedFor)
				resp, err := transport.RoundTrip(req)
				assert.Equal(t, nil, err)
				resp.Body.Close()
				assert.Equal(t, version, resp.ProtoMajor)
				conns[resp.Header.Get("Client")] = true
			}
			transport.CloseIdleConnections()
			assert.Equal(t, c.isClosed, len(conns) > 1, version, c)
		}
	}
}
