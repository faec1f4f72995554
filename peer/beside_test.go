package peer

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/need"
)

// credentials are by what processes recognize each other.
type credentials struct {
	secret      string
	certificate *tls.Certificate // it is its own authority; nil means no TLS
}

func certified(t *testing.T, notAfter time.Time) credentials {
	t.Helper()
	c, err := e2e.Certify(x509.Certificate{
		NotAfter: notAfter, IsCA: true, BasicConstraintsValid: true, IPAddresses: []net.IP{net.ParseIP("127.0.0.1"), net.ParseIP("127.0.0.43")},
	}, nil)
	assert.Equal(t, nil, err)
	return credentials{certificate: &c}
}

// configs returns how to accept connections, and how to dial.
func (c credentials) configs() (accept, dial *tls.Config) {
	if c.certificate == nil {
		return nil, nil
	}
	authority, own := x509.NewCertPool(), []tls.Certificate{*c.certificate}
	authority.AddCert(c.certificate.Leaf)
	return &tls.Config{Certificates: own, ClientCAs: authority, ClientAuth: tls.VerifyClientCertIfGiven},
		&tls.Config{Certificates: own, RootCAs: authority}
}

// startWith starts a node that waits besidePatience for addresses that do not answer. stop ends it.
func (c credentials) startWith(t *testing.T, l net.Listener, attach []string, log io.Writer) (n *Node, stop func()) {
	t.Helper()
	accept, dial := c.configs()
	if accept != nil {
		l = tls.NewListener(l, accept)
	}
	n, err := Start(Config{
		Addr: l.Addr().String(), Attach: attach, Secret: c.secret, TLS: dial, Patience: besidePatience, Logger: slog.New(slog.NewTextHandler(log, nil)),
	})
	assert.Equal(t, nil, err)
	go acceptPeers(l, n)
	stop = func() {
		l.Close()
		n.Close()
	}
	t.Cleanup(stop)
	return n, stop
}

const besidePatience = 2 * time.Second

// One of three hosts has the data. The others are started with credentials that it refuses, and it has others than they
// accept. They must not found a cluster without it, and must join it once they have the right credentials.
func TestNoSecondClusterBesideMember(t *testing.T) {
	need.Slow(t)
	valid := time.Now().Add(time.Hour)
	for name, hosts := range map[string]struct {
		member, others credentials
		mayJoin        bool // with the credentials of the member
	}{
		"another secret":                    {credentials{secret: "one"}, credentials{secret: "two"}, true},
		"another authority":                 {certified(t, valid), certified(t, valid), true},
		"new certificates for expired ones": {certified(t, time.Now().Add(-time.Minute)), certified(t, valid), false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			listeners, addrs := listen(t, 3)
			warned := &lookout{text: "a process that looks for its cluster and this member refuse each other", seen: make(chan struct{})}
			member, _ := hosts.member.startWith(t, listeners[2], nil, warned)
			awaitJoined(t, member, time.Minute)
			data := do(t, member, setting("/data", "precious"))

			var others []*Node
			var stops []func()
			logs := []*lookout{warned}
			for _, l := range listeners[:2] {
				blocked := &lookout{text: "no new cluster is created while it runs", seen: make(chan struct{})}
				n, stop := hosts.others.startWith(t, l, addrs, blocked)
				others, stops = append(others, n), append(stops, stop)
				logs = append(logs, blocked)
			}
			for _, log := range logs {
				<-log.seen
			}
			select {
			case <-others[0].Joined():
				t.Fatal("a second cluster exists")
			case <-others[1].Joined():
				t.Fatal("a second cluster exists")
			case <-time.After(3 * besidePatience): // without the member, they would have founded one by now
			}

			for i, stop := range stops {
				stop()
				if !hosts.mayJoin {
					continue
				}
				l, err := net.Listen("tcp", addrs[i])
				assert.Equal(t, nil, err)
				n, _ := hosts.member.startWith(t, l, addrs, io.Discard)
				awaitJoined(t, n, time.Minute)
				awaitRev(n, data.Rev)
				assert.Equal(t, "precious", body(t, n, "/data"))
			}
		})
	}
}
