package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"net"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/testnode"
	"github.com/ha/doozerd/peer"
)

// tlsHosts are hosts with a certificate each, which all lead to one node. A host is reached in any domain.
type tlsHosts struct {
	t      *testing.T
	ca     tls.Certificate
	caFile string
	node   string
	addrs  map[string]string // by host
	down   string            // a host that refuses connections
}

func newTLSHosts(t *testing.T) *tlsHosts {
	ca, err := e2e.Certify(x509.Certificate{IsCA: true, BasicConstraintsValid: true}, nil)
	assert.Equal(t, nil, err)
	h := &tlsHosts{t: t, ca: ca, addrs: map[string]string{}}
	h.caFile, _ = h.save(ca)
	_, h.node = testnode.Start(t, peer.Config{})
	return h
}

func (h *tlsHosts) save(c tls.Certificate) (cert, key string) {
	dir := h.t.TempDir()
	cert, key = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	assert.Equal(h.t, nil, e2e.WritePEM(c, cert, key))
	return cert, key
}

// certify returns a certificate of whose two hours so much is left.
func (h *tlsHosts) certify(name string, left time.Duration) tls.Certificate {
	c, err := e2e.Certify(x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: []string{name}, NotAfter: time.Now().Add(left)}, &h.ca)
	assert.Equal(h.t, nil, err)
	return c
}

func (h *tlsHosts) start(host string, left time.Duration) {
	l, err := tls.Listen("tcp", "127.0.0.1:0", tlsConfig(h.certify(host, left), false))
	assert.Equal(h.t, nil, err)
	h.t.Cleanup(func() { l.Close() })
	h.addrs[host] = l.Addr().String()
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go h.forward(conn)
		}
	}()
}

func (h *tlsHosts) forward(conn net.Conn) {
	defer conn.Close()
	node, err := net.Dial("tcp", h.node)
	if err != nil {
		return
	}
	defer node.Close()
	go func() { _, _ = io.Copy(conn, node) }()
	_, _ = io.Copy(node, conn)
}

func (h *tlsHosts) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	host := addr[:strings.IndexAny(addr, ".:")]
	if host == h.down {
		return nil, syscall.ECONNREFUSED
	}
	return new(net.Dialer).DialContext(ctx, network, h.addrs[host])
}

// put runs doozer put with some options, and returns its exit status and its standard error.
func (h *tlsHosts) put(options ...string) (int, string) {
	var stderr strings.Builder
	e := env{Console: console.Console{Name: "doozer", Stdout: io.Discard, Stderr: &stderr}}
	e.args = append(options, "-tlsca", h.caFile, "put", "/a", "1")
	c, err := parse(e)
	assert.Equal(h.t, nil, err)
	c.dialConfig.DialFunc, c.dialConfig.DialTimeout = h.dial, time.Minute
	status := report(h.t.Context(), e, c.run(h.t.Context(), c))
	return status, stderr.String()
}

func TestAdviceForAWrongNameKeepsTheFailover(t *testing.T) {
	h := newTLSHosts(t)
	for _, host := range []string{"db1", "db2", "db3"} {
		h.start(host, time.Hour)
	}
	status, said := h.put("-a", "db1.test,db2.test,db3.test")
	assert.Equal(t, exitError, status)
	assert.T(t, strings.Contains(said, "use a name from each server's certificate as its address."), said)

	var names []string
	for _, match := range regexp.MustCompile(`certificate is valid for (\w+)`).FindAllStringSubmatch(said, -1) {
		names = append(names, match[1])
	}
	for host := range h.addrs {
		h.down = host
		status, said = h.put("-a", strings.Join(names, ","))
		assert.Equal(t, 0, status, host, said)
	}
}

func TestCommandWarnsOfOneExpiringCertificate(t *testing.T) {
	const soon, later = 7 * time.Minute, 20 * time.Minute // commands warn in the last sixteenth of two hours
	h := newTLSHosts(t)
	for _, c := range []struct {
		server, own time.Duration
		want        string
	}{
		{later, later, `^$`},
		{later, soon, `^.*CN=billing in -tlscert expires at .*: renew it\n$`},
		{later, -soon, `^.*CN=billing in -tlscert has expired at .*: renew it\n$`},
		{soon, soon, `^.*CN=db1 expires at .*, and then no client connects: renew it\n$`},
	} {
		h.start("db1", c.server)
		cert, key := h.save(h.certify("billing", c.own))
		status, said := h.put("-a", "db1", "-tlscert", cert, "-tlskey", key)
		assert.Equal(t, 0, status, said)
		assert.T(t, regexp.MustCompile(c.want).MatchString(said), c, said)
	}
}

func TestAdviceForAWrongOptionListsAllOptionsOnATerminal(t *testing.T) {
	atTerminal := func(line string) string {
		var out strings.Builder
		terminal := console.Console{Name: "doozer", Stdout: &out, Stderr: &out, Terminal: console.Terminals{Stdout: true, Stderr: true}}
		run(t.Context(), env{Console: terminal, args: strings.Fields(line)})
		return out.String()
	}
	for _, mistake := range []string{"get -timeut 5 /a", "get -timeout soon /a"} {
		advice := regexp.MustCompile(`doozer (.*) lists all options`).FindStringSubmatch(atTerminal(mistake))
		assert.Equal(t, 2, len(advice), mistake)
		shown := atTerminal(advice[1])
		for _, cmd := range commands() {
			for _, option := range append(cmd.options, commonOptions...) {
				assert.T(t, strings.Contains(shown, "\n  -"+option+" "), advice[0], option)
			}
		}
	}
}
