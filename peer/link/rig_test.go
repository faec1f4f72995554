package link

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/wire"
)

// testPatience is how long a test waits for an event. It is long, so that no test fails on a slow machine.
const testPatience = time.Minute

// A testNode is a transport with a listener. It records the calls of its handler.
type testNode struct {
	*Transport
	t       *testing.T
	l       net.Listener
	cluster atomic.Pointer[string]
	serving sync.WaitGroup

	receiving func(from Remote, body []byte) // called before a frame is recorded; may be nil

	mu      sync.Mutex
	changed chan struct{} // closed at the next event
	got     []string      // received frames: "FROM/CLUSTER BODY"
	met     []string      // "ADDR ID/CLUSTER"
	inbound []string      // like met
	lost    []string      // ids
	failed  []error       // errors of attempts to connect
	conns   []net.Conn    // accepted connections
	log     bytes.Buffer
}

func testConfig(id, addr string) Config {
	return Config{ID: id, Addr: addr, Name: "test", Cluster: func() string { return "" }}
}

// start runs a process at a new loopback address.
func start(t *testing.T, id string, configure ...func(*Config)) *testNode {
	t.Helper()
	return startAt(t, id, listenAt(t, "127.0.0.1:0"), configure...)
}

func listenAt(t *testing.T, addr string) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", addr)
	assert.Equal(t, nil, err)
	return l
}

// listenAlone listens at a loopback address that no other program gets a port of. So the test can listen there
// again after the listener is closed. Systems other than Linux have only one loopback address.
func listenAlone(t *testing.T) net.Listener {
	t.Helper()
	if runtime.GOOS == "linux" {
		return listenAt(t, "127.0.0.42:0")
	}
	return listenAt(t, "127.0.0.1:0")
}

// startAt starts a process behind l, which ends with the test.
func startAt(t *testing.T, id string, l net.Listener, configure ...func(*Config)) *testNode {
	t.Helper()
	n := startWithout(t, id, l.Addr().String(), configure...)
	n.l = l
	n.serving.Go(func() { acceptAll(l, n.take) })
	return n
}

// startWithout starts a process without a listener.
func startWithout(t *testing.T, id, addr string, configure ...func(*Config)) *testNode {
	t.Helper()
	n := &testNode{t: t, changed: make(chan struct{})}
	n.setCluster("")
	c := testConfig(id, addr)
	c.Cluster = func() string { return *n.cluster.Load() }
	c.Logger = slog.New(slog.NewTextHandler(n, &slog.HandlerOptions{Level: slog.LevelDebug}))
	for _, f := range configure {
		f(&c)
	}
	var err error
	n.Transport, err = New(c, n)
	assert.Equal(t, nil, err)
	t.Cleanup(n.stopServing)
	return n
}

func (n *testNode) setCluster(id string) { n.cluster.Store(&id) }
func (n *testNode) addr() string         { return n.config.Addr }
func (n *testNode) peer() Peer           { return Peer{n.config.ID, n.addr()} }

// acceptAll passes on each connection until l is closed.
func acceptAll(l net.Listener, take func(net.Conn)) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		take(conn)
	}
}

// take passes conn to the transport if it begins with the preface.
func (n *testNode) take(conn net.Conn) {
	n.note(func() { n.conns = append(n.conns, conn) })
	n.serving.Go(func() {
		first := make([]byte, len(wire.PeerPreface))
		if _, err := io.ReadFull(conn, first); err != nil {
			conn.Close()
			return
		}
		n.ServePeer(conn, first)
	})
}

// stopServing ends the process as if it were killed, and waits for its goroutines.
func (n *testNode) stopServing() {
	if n.l != nil {
		n.l.Close()
	}
	n.Close()
	n.serving.Wait()
}

func (n *testNode) note(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
	close(n.changed)
	n.changed = make(chan struct{})
}

// await waits until ok returns true. ok is called with n.mu held.
func (n *testNode) await(what string, ok func() bool) {
	n.t.Helper()
	deadline := time.After(testPatience)
	for {
		n.mu.Lock()
		done, changed := ok(), n.changed
		n.mu.Unlock()
		if done {
			return
		}
		select {
		case <-changed:
		case <-deadline:
			n.mu.Lock()
			defer n.mu.Unlock()
			n.t.Fatalf("%s: still not %s\ngot %v\nmet %v\nlost %v\nfailed %v\nlog %s",
				n.config.ID, what, n.got, n.met, n.lost, n.failed, &n.log)
		}
	}
}

// awaitIn waits until an event is in got, met, inbound or lost.
func (n *testNode) awaitIn(events *[]string, event string) {
	n.t.Helper()
	n.await("recorded "+event, func() bool { return slices.Contains(*events, event) })
}

// awaitFailure waits for a failure that wraps err, and returns the first one.
func (n *testNode) awaitFailure(err error) (found error) {
	n.t.Helper()
	n.await("failed by "+err.Error(), func() bool {
		i := slices.IndexFunc(n.failed, func(e error) bool { return errors.Is(e, err) })
		if i >= 0 {
			found = n.failed[i]
		}
		return i >= 0
	})
	return found
}

func (n *testNode) awaitLog(text string) {
	n.t.Helper()
	n.await("logged "+text, func() bool { return strings.Contains(n.log.String(), text) })
}

func (n *testNode) logged() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.log.String()
}

// Write takes a line for the log.
func (n *testNode) Write(line []byte) (int, error) {
	n.note(func() { n.log.Write(line) })
	return len(line), nil
}

func (n *testNode) received() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.got)
}

func (n *testNode) forget() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.got, n.met, n.inbound, n.lost, n.failed = nil, nil, nil, nil, nil
}

// connect makes n want the others, and waits until it has met them.
func (n *testNode) connect(others ...*testNode) {
	n.t.Helper()
	var peers []Peer
	for _, o := range others {
		peers = append(peers, o.peer())
	}
	n.Want(peers)
	for _, o := range others {
		n.awaitIn(&n.met, fmt.Sprintf("%s %s/%s", o.addr(), o.config.ID, o.config.Cluster()))
	}
}

// deliver sends a frame to another process, and waits until it has arrived.
func (n *testNode) deliver(to *testNode, body string) {
	n.t.Helper()
	n.Send(to.peer(), []byte(body))
	to.awaitIn(&to.got, n.config.ID+"/"+n.config.Cluster()+" "+body)
}

func (n *testNode) Receive(from Remote, body []byte) {
	if n.receiving != nil {
		n.receiving(from, body)
	}
	n.note(func() { n.got = append(n.got, from.ID+"/"+from.Cluster+" "+string(body)) })
}

func (n *testNode) Met(addr string, found Remote) {
	n.note(func() { n.met = append(n.met, addr+" "+found.ID+"/"+found.Cluster) })
}

func (n *testNode) Inbound(from Remote) {
	n.note(func() { n.inbound = append(n.inbound, from.Addr+" "+from.ID+"/"+from.Cluster) })
}

func (n *testNode) Lost(id string) {
	n.note(func() { n.lost = append(n.lost, id) })
}

func (n *testNode) Unreachable(addr string, err error) {
	n.note(func() { n.failed = append(n.failed, err) })
}

func withSecret(s string) func(*Config) { return func(c *Config) { c.Secret = s } }

// startRelay passes on the bytes between the processes that dial the returned address and the one at to. change returns
// what to pass on for the bytes that a dialer has sent.
func startRelay(t *testing.T, to string, change func(b []byte) []byte) (addr string) {
	t.Helper()
	l := listenAt(t, "127.0.0.1:0")
	relay(t, l, func() (net.Conn, error) { return net.Dial("tcp", to) }, change)
	return l.Addr().String()
}

func relay(t *testing.T, l net.Listener, dial func() (net.Conn, error), change func(b []byte) []byte) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	var mu sync.Mutex // the relay may still pass on bytes of one connection when the next has begun
	work.Go(func() {
		acceptAll(l, func(dialer net.Conn) {
			answerer, err := dial()
			if err != nil {
				dialer.Close()
				return
			}
			context.AfterFunc(ctx, func() { dialer.Close(); answerer.Close() })
			work.Go(func() {
				defer answerer.Close()
				b := make([]byte, 64<<10)
				for n, err := dialer.Read(b); err == nil; n, err = dialer.Read(b) {
					mu.Lock()
					on := change(b[:n])
					mu.Unlock()
					if _, err := answerer.Write(on); err != nil {
						return
					}
				}
			})
			work.Go(func() {
				defer dialer.Close()
				_, _ = io.Copy(dialer, answerer)
			})
		})
	})
	t.Cleanup(func() {
		cancel()
		l.Close()
		work.Wait()
	})
}

// unchanged lets a relay pass on all bytes as they are.
func unchanged(b []byte) []byte { return b }

// TestMain checks that no goroutine is left of the transports that were closed.
func TestMain(m *testing.M) {
	status := m.Run()
	if left := goroutines(); left != "" && status == 0 {
		fmt.Println("left running:\n" + left)
		status = 1
	}
	os.Exit(status)
}

// goroutines returns the stacks of the goroutines of this package, except that of TestMain. A goroutine that is
// just ending may still be among them.
func goroutines() string {
	for deadline := time.Now().Add(testPatience); ; runtime.Gosched() {
		buf := make([]byte, 1<<20)
		var left []string
		for _, stack := range strings.Split(string(buf[:runtime.Stack(buf, true)]), "\n\n") {
			if strings.Contains(stack, "peer/link.") && !strings.Contains(stack, "link.TestMain") {
				left = append(left, stack)
			}
		}
		if len(left) == 0 || time.Now().After(deadline) {
			return strings.Join(left, "\n\n")
		}
	}
}
