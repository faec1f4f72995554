package link

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/wire"
)

type authority struct {
	tls.Certificate
	t    *testing.T
	pool *x509.CertPool
}

func newAuthority(t *testing.T) *authority {
	t.Helper()
	c, err := e2e.Certify(x509.Certificate{IsCA: true, BasicConstraintsValid: true}, nil)
	assert.Equal(t, nil, err)
	a := &authority{c, t, x509.NewCertPool()}
	a.pool.AddCert(c.Leaf)
	return a
}

func (a *authority) pair(host string) tls.Certificate {
	a.t.Helper()
	template := x509.Certificate{DNSNames: []string{host}}
	if ip := net.ParseIP(host); ip != nil {
		template = x509.Certificate{IPAddresses: []net.IP{ip}}
	}
	c, err := e2e.Certify(template, &a.Certificate)
	assert.Equal(a.t, nil, err)
	return c
}

// startTLS starts a process that trusts ca and has the certificate pair, if it is not empty.
func startTLS(t *testing.T, id string, ca *authority, pair tls.Certificate, configure ...func(*Config)) *testNode {
	t.Helper()
	dial := &tls.Config{RootCAs: ca.pool}
	if pair.Certificate != nil {
		dial.Certificates = []tls.Certificate{pair}
	}
	listen := &tls.Config{Certificates: dial.Certificates, ClientCAs: ca.pool, ClientAuth: tls.VerifyClientCertIfGiven}
	l := tls.NewListener(listenAt(t, "127.0.0.1:0"), listen)
	return startAt(t, id, l, append(configure, func(c *Config) { c.TLS = dial })...)
}

func TestCertificates(t *testing.T) {
	ca := newAuthority(t)
	a, b := startTLS(t, "A", ca, ca.pair("127.0.0.1")), startTLS(t, "B", ca, ca.pair("127.0.0.1"))
	a.connect(b)
	a.deliver(b, "hello")
	a.stopServing()
	b.awaitIn(&b.lost, "A")
}

// Members use TLS 1.3 or later.
func TestOldTLSIsRefused(t *testing.T) {
	ca := newAuthority(t)
	ours, theirs := net.Pipe()
	defer ours.Close()
	go tls.Server(theirs, &tls.Config{Certificates: []tls.Certificate{ca.pair("127.0.0.1")}, MaxVersion: tls.VersionTLS12}).Handshake()
	_, err := secure(t.Context(), ours, "127.0.0.1:1", &tls.Config{RootCAs: ca.pool})
	assert.T(t, err != nil && strings.Contains(err.Error(), "protocol version"), err)
}

func TestSecretOverTLS(t *testing.T) {
	ca := newAuthority(t)
	a := startTLS(t, "A", ca, tls.Certificate{}, withSecret("s"))
	b := startTLS(t, "B", ca, ca.pair("127.0.0.1"), withSecret("s"))
	a.connect(b)
	a.deliver(b, "hello")

	c := startTLS(t, "C", ca, ca.pair("127.0.0.1"), withSecret("guess"))
	c.refusal(b.peer(), ErrSecret)
}

// Without a secret, a member needs a certificate for its own address.
func TestCertificateForAnotherHostIsRefused(t *testing.T) {
	ca, other := newAuthority(t), newAuthority(t)
	for _, tt := range []struct {
		name string
		pair tls.Certificate
		log  string
	}{
		{"none", tls.Certificate{}, "none was shown"},
		{"a client's", ca.pair("client.example"), "it doesn't contain any IP SANs"},
		{"of another authority", other.pair("127.0.0.1"), ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			b := startTLS(t, "B", ca, ca.pair("127.0.0.1"))
			a := startTLS(t, "A", ca, ca.pair("127.0.0.1"))
			a.config.TLS.Certificates = nil
			if tt.pair.Certificate != nil {
				// Like an attacker, it sends its certificate even if the server names another authority.
				a.config.TLS.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
					return &tt.pair, nil
				}
			}
			a.Want([]Peer{b.peer()})
			a.await("failed", func() bool { return len(a.failed) > 0 })
			b.awaitLog(tt.log)
			assert.Equal(t, 0, b.Stats().From)
		})
	}
}

// It must be valid for the address that was dialled.
func TestCertificateOfAnswererIsChecked(t *testing.T) {
	ca, other := newAuthority(t), newAuthority(t)
	a := startTLS(t, "A", ca, ca.pair("127.0.0.1"), withSecret("s"))
	for _, pair := range []tls.Certificate{other.pair("127.0.0.1"), ca.pair("elsewhere.example")} {
		b := startTLS(t, "B", ca, pair, withSecret("s"))
		a.forget()
		a.Want([]Peer{b.peer()})
		a.await("failed", func() bool { return len(a.failed) > 0 })
		assert.Equal(t, 0, len(a.met))
	}
}

func TestPortForHTTPIsNoBadCertificate(t *testing.T) {
	ca := newAuthority(t)
	web := httptest.NewUnstartedServer(nil)
	web.Config.ErrorLog = log.New(io.Discard, "", 0)
	web.TLS = &tls.Config{Certificates: []tls.Certificate{ca.pair("127.0.0.1")}}
	web.StartTLS()
	defer web.Close()
	a := start(t, "A", withSecret("s"), func(c *Config) { c.TLS = &tls.Config{RootCAs: ca.pool, NextProtos: []string{"member"}} })
	remedy := Remedy(a.refusal(Peer{Addr: web.Listener.Addr().String()}, ErrProtocol))
	assert.T(t, strings.HasPrefix(remedy, "this is not the port that members use"), remedy)
}

func TestTLSOnOneSideOnly(t *testing.T) {
	ca := newAuthority(t)
	plain := start(t, "P", withSecret("s"))
	secured := startTLS(t, "T", ca, ca.pair("127.0.0.1"), withSecret("s"))
	plain.Want([]Peer{secured.peer()})
	plain.await("failed", func() bool { return len(plain.failed) > 0 })
	secured.Want([]Peer{plain.peer()})
	secured.await("failed", func() bool { return len(secured.failed) > 0 })

	// A process with TLS also refuses a connection without TLS that the server passes to it.
	behind := startAt(t, "B", listenAt(t, "127.0.0.1:0"), withSecret("s"),
		func(c *Config) { c.TLS = &tls.Config{RootCAs: ca.pool} })
	plain.forget()
	plain.refusal(behind.peer(), ErrCertificate)
}

// A process with a certificate but without the secret cannot stand between two members and pass on their
// proofs.
func TestProofIsBoundToTLS(t *testing.T) {
	ca := newAuthority(t)
	a := startTLS(t, "A", ca, ca.pair("127.0.0.1"), withSecret("s"))
	b := startTLS(t, "B", ca, ca.pair("127.0.0.1"), withSecret("s"))
	l := tls.NewListener(listenAt(t, "127.0.0.1:0"), &tls.Config{Certificates: []tls.Certificate{ca.pair("127.0.0.1")}})
	relay(t, l, func() (net.Conn, error) { return tls.Dial("tcp", b.addr(), &tls.Config{RootCAs: ca.pool}) }, unchanged)
	a.refusal(Peer{"B", l.Addr().String()}, ErrSecret)
	b.awaitLog("the secrets differ")
	assert.Equal(t, 0, len(a.met))
}

func TestGarbageOverTLSIsRefused(t *testing.T) {
	ca := newAuthority(t)
	b := startTLS(t, "B", ca, ca.pair("127.0.0.1"))
	conn, err := tls.Dial("tcp", b.addr(), &tls.Config{RootCAs: ca.pool})
	assert.Equal(t, nil, err)
	defer conn.Close()
	conn.Write([]byte(wire.PeerPreface + "\xff\xff\xff\xff"))
	awaitEnd(t, conn)
}
