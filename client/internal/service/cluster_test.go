package service

import (
	"context"
	"crypto/rand"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/server"
)

// addrs are the addresses that clients use. The network leads them to the present nodes.
var addrs = []string{"a:1", "b:1", "c:1"}

var quiet = slog.New(slog.DiscardHandler)

// A cluster is three real nodes, from their empty start until all have stopped. A witness, whose connection never breaks,
// records its changes.
type cluster struct {
	t       *testing.T
	secret  string // another cluster may get a port of this one
	nodes   []*node
	witness *client.Client // at the first node
	reading sync.WaitGroup

	mu     sync.Mutex
	events []client.Event // outside of /ctl
}

type node struct {
	*peer.Node
	server    *server.Server
	addr      string // for clients
	peers     net.Listener
	idleWaits int
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func listen() net.Listener { return must(net.Listen("tcp", "127.0.0.1:0")) }

// foundCluster starts the nodes, which then need over a second to agree on a cluster.
func foundCluster(t *testing.T) *cluster {
	c := &cluster{t: t, secret: rand.Text()}
	var listeners []net.Listener
	var members []string
	for range addrs {
		l := listen()
		listeners, members = append(listeners, l), append(members, l.Addr().String())
	}
	for _, l := range listeners {
		c.nodes = append(c.nodes, c.startNode(l, members))
	}
	t.Cleanup(c.stop)
	return c
}

// serve waits for the cluster, and opens it to clients.
func (c *cluster) serve() {
	t := c.t
	for _, n := range c.nodes {
		await(t, "a node to become a voter", n.Writable)
		n.idleWaits = n.Store().Waits()
		n.serve()
	}
	c.witness = must(client.DialConfig(t.Context(), client.Config{Addrs: []string{c.nodes[0].addr}, DialTimeout: patience, RetryFor: patience}))
	from := must(c.witness.Rev(t.Context()))
	c.reading.Go(func() { c.record(from) })
}

func (c *cluster) startNode(peers net.Listener, members []string) *node {
	const allRevs = 1 << 20
	n := &node{peers: peers}
	n.Node = must(peer.Start(peer.Config{Addr: peers.Addr().String(), Attach: members, Secret: c.secret, History: allRevs, Logger: quiet}))
	go n.acceptPeers()
	return n
}

func (n *node) acceptPeers() {
	for {
		conn, err := n.peers.Accept()
		if err != nil {
			return
		}
		go func() {
			first := make([]byte, 4)
			_, err := io.ReadFull(conn, first)
			if err == nil {
				n.ServePeer(conn, first)
			}
		}()
	}
}

// serve opens the port for clients.
func (n *node) serve() {
	l := listen()
	n.addr = l.Addr().String()
	n.server = must(server.New(server.Config{Node: n.Node, Desk: peer.Desk{Node: n.Node}, Logger: quiet}))
	go n.server.Serve(l)
}

func (n *node) stop() {
	if n.server != nil {
		n.server.Close()
	}
	n.peers.Close()
	n.Close()
}

// restartNode replaces the last node by a new process, which gets the data from the others.
func (c *cluster) restartNode() {
	old := c.nodes[2]
	old.stop()
	n := c.startNode(listen(), []string{c.nodes[0].peers.Addr().String()})
	c.nodes[2] = n
	n.idleWaits = old.idleWaits
	await(c.t, "a node to join", func() bool {
		select {
		case <-n.Joined():
			return true
		default:
			return false
		}
	})
	n.serve()
}

func (c *cluster) targets() map[string]string {
	targets := map[string]string{}
	for i, n := range c.nodes {
		targets[addrs[i]] = n.addr
	}
	return targets
}

func (c *cluster) record(from int64) {
	for ev, err := range c.witness.Watch(context.Background(), "/**", from) {
		if err == nil && !strings.HasPrefix(ev.Path, "/ctl/") {
			c.mu.Lock()
			c.events = append(c.events, ev)
			c.mu.Unlock()
		}
	}
}

// set writes a file through the witness.
func (c *cluster) set(path, body string) (rev int64) {
	await(c.t, "a write of the witness", func() bool {
		var err error
		rev, err = c.witness.Set(c.t.Context(), path, client.Clobber, []byte(body))
		return err == nil
	})
	return rev
}

// history returns every change that a client has seen so far. It closes the witness.
func (c *cluster) history() []client.Event {
	rev := c.set("/end", "")
	await(c.t, "the witness to see its write", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return slices.ContainsFunc(c.events, func(ev client.Event) bool { return ev.Rev == rev })
	})
	c.witness.Close()
	c.reading.Wait()
	return c.events
}

// hasFiles reports whether a file matches the glob, or whether that is unknown.
func (c *cluster) hasFiles(glob string) bool {
	if c.witness.Nop(c.t.Context()) != nil {
		return true
	}
	for range c.witness.Walk(c.t.Context(), glob, client.Now) {
		return true
	}
	return false
}

// hasNoWatches reports whether no node holds a wait or a watch of a client.
func (c *cluster) hasNoWatches() bool {
	return !slices.ContainsFunc(c.nodes, func(n *node) bool { return n.Store().Waits() > n.idleWaits })
}

func (c *cluster) stop() {
	if c.witness != nil {
		c.witness.Close()
	}
	for _, n := range c.nodes {
		n.stop()
	}
	c.nodes = nil
}
