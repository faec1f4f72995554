package service

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// A network connects the clients to the nodes. Until it is healed, each connection breaks at a random byte.
type network struct {
	dice    *dice
	relays  sync.WaitGroup
	late    sync.WaitGroup // requests that are still to arrive; added to with mu held, and not after heal
	cuts    atomic.Int64
	delayed atomic.Int64
	isCalm  atomic.Bool // no connection breaks for now

	mu       sync.Mutex
	targets  map[string]string          // the address of a node, by the address that clients use
	open     map[net.Conn]bool          // the ends that are connected to clients
	pauses   map[net.Conn]chan struct{} // by the ends in open; closed when the node goes on
	outages  int                        // how many have begun
	isDown   bool
	isHealed bool
}

var errDown = errors.New("the network is down")

// dial is a client.Config.DialFunc.
func (n *network) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.isDown {
		return nil, errDown
	}
	server, err := new(net.Dialer).DialContext(ctx, "tcp", n.targets[addr])
	if err != nil {
		return nil, err
	}
	client, relay := net.Pipe()
	server = pausingConn{server, func() { n.awaitNode(relay) }}
	n.open[relay] = true
	n.relays.Go(func() {
		n.passRequests(relay, server)
		n.disconnect(relay, server)
	})
	n.relays.Go(func() {
		n.pass(relay, server, 200_000)
		relay.Close() // the server's end stays open for a late request
	})
	return client, nil
}

// A pausingConn leads to a node, and delivers no answer while the node pauses.
type pausingConn struct {
	net.Conn
	awaitNode func()
}

func (c pausingConn) Read(b []byte) (int, error) {
	defer c.awaitNode()
	return c.Conn.Read(b)
}

// pause holds back the answers on all open connections until resume is called. So each client finds its node silent, and the
// next one working.
func (n *network) pause() (resume func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	over := make(chan struct{})
	n.pauses = map[net.Conn]chan struct{}{}
	for relay := range n.open {
		n.pauses[relay] = over
	}
	return func() { close(over) }
}

func (n *network) awaitNode(relay net.Conn) {
	n.mu.Lock()
	over := n.pauses[relay]
	n.mu.Unlock()
	if over != nil {
		<-over
	}
}

func (n *network) disconnect(relay, server net.Conn) {
	relay.Close()
	server.Close()
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.open, relay)
}

// passRequests may deliver the bytes after the cut when the client has long left the connection.
func (n *network) passRequests(relay, server net.Conn) {
	rest := n.pass(server, relay, 100_000)
	relay.Close()
	n.mu.Lock()
	isLate := len(rest) > 0 && !n.isHealed && n.dice.oneIn(2)
	if isLate {
		n.late.Add(1)
		defer n.late.Done()
	}
	n.mu.Unlock()
	if !isLate {
		return
	}
	n.delayed.Add(1)
	time.Sleep(n.dice.duration(500 * time.Millisecond))
	_, _ = server.Write(rest)
	_ = server.SetReadDeadline(time.Now().Add(50 * time.Millisecond)) // the server drops the requests of a closed connection
	_, _ = io.Copy(io.Discard, server)
}

// pass copies a random number of bytes below limit. It returns those that it has read beyond them.
func (n *network) pass(to, from net.Conn, limit int) (rest []byte) {
	left := n.dice.intN(1 + limit>>n.dice.intN(8)) // some connections break in the handshake
	buffer := make([]byte, 4096)
	for {
		size, err := from.Read(buffer)
		if err != nil {
			return nil
		}
		if size > left && !n.isCalm.Load() && !n.healed() {
			n.cuts.Add(1)
			_, _ = to.Write(buffer[:max(left, 0)])
			return buffer[max(left, 0):size]
		}
		left -= size
		_, err = to.Write(buffer[:size])
		if err != nil {
			return nil
		}
	}
}

// fail breaks all connections, and refuses new ones until resume.
func (n *network) fail() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.isDown = true
	n.outages++
	for relay := range n.open {
		relay.Close()
	}
}

func (n *network) resume(targets map[string]string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.isDown, n.targets = false, targets
}

// outage returns the number of the present outage, or 0.
func (n *network) outage() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.isDown {
		return 0
	}
	return n.outages
}

// heal ends the cuts, and waits for the late requests.
func (n *network) heal() {
	n.mu.Lock()
	n.isHealed = true
	n.mu.Unlock()
	n.late.Wait()
}

func (n *network) healed() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.isHealed
}
