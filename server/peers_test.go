package server

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer/link"
)

// fakePeers records the first bytes of each connection and echoes the rest.
type fakePeers struct {
	first chan string
}

func (p fakePeers) ServePeer(conn net.Conn, first []byte) {
	defer conn.Close()
	p.first <- string(first)
	io.Copy(conn, conn)
}

func TestPeerConnectionIsHandedOver(t *testing.T) {
	peers := fakePeers{make(chan string, 1)}
	r := newRig(t, func(c *Config) { c.Peers, c.MaxConns = peers, 1 })
	member := r.dial()
	member.sendBytes([]byte(wire.PeerPreface))
	assert.Equal(t, wire.PeerPreface, <-peers.first)
	member.sendBytes([]byte("peer"))
	answer := make([]byte, 4)
	_, err := io.ReadFull(member.nc, answer)
	assert.Equal(t, nil, err)
	assert.Equal(t, "peer", string(answer))

	// The connection does not count as a client's any more.
	assert.Equal(t, 0, r.srv.Stats().Conns)
	client := r.dial()
	client.send(req(REV))
	client.receive()
}

func TestPeerIsRecognizedByFirstBytesOnly(t *testing.T) {
	r := newRig(t, func(c *Config) { c.Peers = fakePeers{} })
	client := r.dial()
	client.send(req(REV))
	client.receive()
	client.sendBytes([]byte(wire.PeerPreface))
	client.expectEnd()

	almost := r.dial()
	almost.sendBytes([]byte(wire.PeerPreface[:3] + "x"))
	almost.expectEnd()
}

func TestPeerConnectionIsClosedWithoutPeers(t *testing.T) {
	r := newRig(t)
	member := r.dial()
	member.sendBytes([]byte(wire.PeerPreface))
	member.expectEnd()
}

func TestFullServerAcceptsPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers := fakePeers{make(chan string, 1)}
		r := newRig(t, func(c *Config) { c.Peers, c.MaxConns, c.MaxUnidentified = peers, 1, 3 })
		client := r.pipe()
		client.expectRev(0)

		another := r.pipe()
		another.send(req(REV))
		another.expectEnd()

		silent := r.pipe()
		began := time.Now()
		silent.expectEnd()
		assert.Equal(t, identifyTimeout, time.Since(began))

		for range 10 { // the last three may stay
			r.pipe()
		}
		synctest.Wait()
		assert.Equal(t, Stats{Conns: 1 + 3, Refused: 2 + 7}, r.srv.Stats())
		member := r.pipe()
		go member.sendBytes([]byte(wire.PeerPreface))
		assert.Equal(t, wire.PeerPreface, <-peers.first)
		member.hangUp()
		assert.Equal(t, identifyTimeout, time.Since(began))

		time.Sleep(identifyTimeout) // on the fake clock
		synctest.Wait()
		assert.Equal(t, Stats{Conns: 1, Refused: 2 + 10}, r.srv.Stats())
	})
}

// A linkedServer is a server with a real link.Transport.
type linkedServer struct {
	*link.Transport
	addr string
	met  chan link.Remote
	got  chan string
}

func (l *linkedServer) Receive(_ link.Remote, body []byte) { l.got <- string(body) }
func (l *linkedServer) Met(_ string, found link.Remote)    { l.met <- found }
func (l *linkedServer) Inbound(link.Remote)                {}
func (l *linkedServer) Lost(string)                        {}
func (l *linkedServer) Unreachable(string, error)          {}

func startLinkedServer(t *testing.T, id string, cert tls.Certificate, pool *x509.CertPool) *linkedServer {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	assert.Equal(t, nil, err)
	l := &linkedServer{addr: listener.Addr().String(), met: make(chan link.Remote, 1), got: make(chan string, 1)}
	l.Transport, err = link.New(link.Config{
		ID: id, Addr: l.addr, Name: "test", Cluster: func() string { return "K" },
		TLS:    &tls.Config{Certificates: []tls.Certificate{cert}, RootCAs: pool},
		Logger: slog.New(slog.DiscardHandler),
	}, l)
	assert.Equal(t, nil, err)
	r := newRig(t, func(c *Config) { c.Peers = l })
	t.Cleanup(l.Close)
	go r.srv.Serve(tls.NewListener(listener, &tls.Config{
		Certificates: []tls.Certificate{cert}, ClientCAs: pool, ClientAuth: tls.VerifyClientCertIfGiven,
	}))
	return l
}

func TestPeersConnectThroughServersWithTLS(t *testing.T) {
	cert, pool := certificate(t)
	a, b := startLinkedServer(t, "A", cert, pool), startLinkedServer(t, "B", cert, pool)
	a.Want([]link.Peer{{ID: "B", Addr: b.addr}})
	assert.Equal(t, link.Remote{ID: "B", Addr: b.addr, Cluster: "K"}, <-a.met)
	a.Send(link.Peer{ID: "B", Addr: b.addr}, []byte("hello"))
	assert.Equal(t, "hello", <-b.got)
}
