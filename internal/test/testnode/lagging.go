package testnode

import (
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/server"
	"github.com/ha/doozerd/store"
)

// A Trio is a real cluster of three voters, of which the last can lag behind the others.
type Trio struct {
	Nodes [3]*peer.Node
	Addrs [3]string

	deaf sync.RWMutex // is locked while the last node hears no member
}

// StartTrio serves a new cluster at free addresses, until the test ends.
func StartTrio(t testing.TB) *Trio {
	t.Helper()
	c, log := new(Trio), slog.New(slog.DiscardHandler)
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	var listeners [3]net.Listener
	for i := range listeners {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(err)
		listeners[i], c.Addrs[i] = l, l.Addr().String()
	}
	for i, l := range listeners {
		n, err := peer.Start(peer.Config{Addr: c.Addrs[i], Attach: c.Addrs[:], History: 100_000, Logger: log})
		must(err)
		config := server.Config{Node: n, Desk: peer.Desk{Node: n}, Peers: n, Logger: log}
		if i == len(listeners)-1 {
			config.Peers = deafPeers{n, &c.deaf}
		}
		s, err := server.New(config)
		must(err)
		served := make(chan error, 1)
		go func() { served <- s.Serve(l) }()
		t.Cleanup(func() {
			s.Close()
			<-served
			n.Close()
		})
		c.Nodes[i] = n
	}
	for _, n := range c.Nodes {
		<-n.Joined()
		for !n.Writable() {
			applied := make(chan struct{})
			_, err := n.Store().AwaitRev(n.Store().Snapshot().Rev()+1, func(*store.Snapshot, error) { close(applied) })
			must(err)
			<-applied
		}
	}
	return c
}

// lag is for how long the last node stays behind after Lag has returned.
const lag = 50 * time.Millisecond

// Lag calls write, which must use one of the first two nodes, and keeps its changes from the last node for a moment.
func (c *Trio) Lag(write func()) {
	c.deaf.Lock()
	defer time.AfterFunc(lag, c.deaf.Unlock)
	write()
}

type deafPeers struct {
	*peer.Node
	deaf *sync.RWMutex
}

func (p deafPeers) ServePeer(conn net.Conn, first []byte) {
	p.Node.ServePeer(deafConn{conn, p.deaf}, first)
}

type deafConn struct {
	net.Conn
	deaf *sync.RWMutex
}

func (c deafConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.deaf.RLock()
	defer c.deaf.RUnlock()
	return n, err
}
