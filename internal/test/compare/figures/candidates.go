package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e/cluster/faults"
)

// This file has the clients of the part ttls. They use only the commands and the public libraries.

// A moment is empty until something has happened for the first time.
type moment struct{ at atomic.Pointer[time.Time] }

func (m *moment) mark()     { m.at.CompareAndSwap(nil, new(time.Now())) }
func (m *moment) has() bool { return m.at.Load() != nil }

// orNow returns the moment, or the present time if it is yet to come.
func (m *moment) orNow() time.Time {
	if at := m.at.Load(); at != nil {
		return *at
	}
	return time.Now()
}

// The kinds of candidates.
const (
	byElect   = "elect"
	byHold    = "hold"
	bySession = "session" // of package client
	byLease   = "lease"   // an election of etcd's Go client
)

// A candidate takes a lock or has a file. It acts as the master from began to ended.
type candidate struct {
	site   *faults.Site
	kind   string
	ttl    time.Duration
	path   string
	first  int     // the host whose node it uses first
	mortal *moment // when its host dies; nil if it lives

	began, ended moment
	said         transcript // by the command, or why the lock was lost
}

func (c *candidate) String() string {
	return fmt.Sprintf("the master by %s at host %d, which says %q", c.kind, c.first, c.said.String())
}

// A transcript is a text that one goroutine writes while another reads it.
type transcript struct {
	mu   sync.Mutex
	text strings.Builder
}

func (t *transcript) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.Write(p)
}

func (t *transcript) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.String()
}

// run returns when ctx has ended, and nothing of the candidate is left.
func (c *candidate) run(ctx context.Context) error {
	switch c.kind {
	case bySession:
		return c.runSession(ctx)
	case byLease:
		return c.runLease(ctx)
	}
	return c.runCommand(ctx)
}

// mortalHost is the spare host of the commands whose host dies.
func mortalHost(s *faults.Site) int { return s.Size + 1 }

// runCommand runs a program that ignores SIGTERM, and keeps a FIFO open as long as it lives. The command learns the other nodes.
func (c *candidate) runCommand(ctx context.Context) error {
	s := c.site
	fifo := filepath.Join(s.Dir, s.NewName("fifo"))
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		return err
	}
	args := []string{s.Bins.Doozer, "-a", doozerAddrs(s, c.first, c.mortal)[0], c.kind, "-ttl", c.ttl.String(), "-body", "me", c.path,
		"sh", "-c", `trap "" TERM; exec sleep 9999 >"$0"`, fifo}
	cmd := s.Application(args...)
	if env := cmd.Env; c.mortal != nil {
		cmd = s.Cluster.Command(mortalHost(s), args[0], args[1:]...)
		cmd.Env = env
	}
	cmd.Stderr, cmd.WaitDelay = &c.said, time.Millisecond // the watchdog may outlast the command
	if err := cmd.Start(); err != nil {
		return err
	}
	go func() {
		if f, err := os.Open(fifo); err == nil {
			defer f.Close()
			c.began.mark()
			_, _ = io.Copy(io.Discard, f) // only the end matters
			c.ended.mark()
		}
	}()
	<-ctx.Done()
	_ = cmd.Process.Kill() // it may have ended
	_ = cmd.Wait()
	if f, err := os.OpenFile(fifo, os.O_WRONLY|syscall.O_NONBLOCK, 0); err == nil { // the reader may still wait for a program
		f.Close()
	}
	return os.Remove(fifo)
}

// standbyPause is the time after which a standby tries again, as under a service manager.
const standbyPause = 50 * time.Millisecond

func (c *candidate) runSession(ctx context.Context) error {
	cl, err := dialDoozerFrom(ctx, c.site, c.first, c.mortal)
	if err != nil {
		return err
	}
	defer cl.Close()
	for !c.began.has() && faults.Pause(ctx, standbyPause) {
		session, err := cl.OpenSession(ctx, client.SessionConfig{TTL: c.ttl})
		if err != nil {
			continue
		}
		if lock, err := session.Elect(ctx, c.path, []byte("me")); err == nil {
			c.actUntil(ctx, lock.Context().Done())
			fmt.Fprint(&c.said, context.Cause(lock.Context()))
		}
	}
	<-ctx.Done()
	return nil
}

// streamTime is enough for the streams of a client of etcd to begin at its first node.
const streamTime = 500 * time.Millisecond

func (c *candidate) runLease(ctx context.Context) error {
	cl, err := dialEtcdFrom(c.site, c.first, c.mortal)
	if err != nil {
		return err
	}
	defer cl.Close()
	for !c.began.has() && faults.Pause(ctx, standbyPause) {
		session, err := concurrency.NewSession(cl, concurrency.WithTTL(int(c.ttl.Seconds())), concurrency.WithContext(ctx))
		if err == nil && concurrency.NewElection(session, c.path).Campaign(session.Ctx(), "me") == nil {
			defer time.AfterFunc(streamTime, func() { addEndpoints(cl, c.site) }).Stop()
			c.actUntil(ctx, session.Done())
		}
	}
	<-ctx.Done()
	return nil
}

func (c *candidate) actUntil(ctx context.Context, lost <-chan struct{}) {
	c.began.mark()
	select {
	case <-lost:
		c.ended.mark()
	case <-ctx.Done():
	}
}

// doozerAddrs returns the addresses that a client knows, beginning with that of one host. The balancer is for the clients that live.
func doozerAddrs(s *faults.Site, first int, mortal *moment) []string {
	if s.Balancer && mortal == nil {
		return []string{s.BalancerAddr()}
	}
	others := slices.DeleteFunc(s.Members(), func(n int) bool { return n == first })
	return s.Addrs(append([]int{first}, others...)...)
}

func dialDoozerFrom(ctx context.Context, s *faults.Site, first int, mortal *moment) (*client.Client, error) {
	addrs := doozerAddrs(s, first, mortal)
	var draws atomic.Int64
	keepOrder := func() float64 { // the first draws shuffle the addresses
		if draws.Add(1) < int64(len(addrs)) {
			return 0.999
		}
		return rand.Float64()
	}
	return client.DialConfig(ctx, client.Config{Addrs: addrs, TLS: s.Cluster.Trust(), Rand: keepOrder, DialFunc: mortal.dial})
}

// dialEtcdFrom returns a client that knows one node, with the keep-alive of etcdctl.
func dialEtcdFrom(s *faults.Site, first int, mortal *moment) (*etcd.Client, error) {
	dial := func(ctx context.Context, addr string) (net.Conn, error) { return mortal.dial(ctx, "tcp", addr) }
	return etcd.New(etcd.Config{
		Endpoints: []string{s.EtcdAddr(first)}, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{grpc.WithContextDialer(dial)},
		DialTimeout: 10 * time.Second, DialKeepAliveTime: 2 * time.Second, DialKeepAliveTimeout: 6 * time.Second,
	})
}

func addEndpoints(cl *etcd.Client, s *faults.Site) { cl.SetEndpoints(s.Cluster.EtcdAddrs(s.Size)...) }

// dial returns a connection that carries nothing after the moment m, which may be nil.
func (m *moment) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if m != nil && m.has() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil || m == nil {
		return conn, err
	}
	return mortalConn{conn, m}, nil
}

type mortalConn struct {
	net.Conn
	death *moment
}

func (c mortalConn) Write(p []byte) (int, error) {
	if c.death.has() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func (c mortalConn) Read(p []byte) (int, error) {
	for {
		n, err := c.Conn.Read(p)
		if !c.death.has() {
			return n, err
		}
		if err != nil {
			return 0, err
		}
	}
}

// A lookout notes when each file or key of a directory vanishes for the first time.
type lookout struct{ gone sync.Map }

func (l *lookout) of(path string) *moment {
	m, _ := l.gone.LoadOrStore(path, new(moment))
	return m.(*moment)
}

func (l *lookout) watchFiles(ctx context.Context, s *faults.Site, first int, dir string) error {
	cl, err := dialDoozerFrom(ctx, s, first, nil)
	if err != nil {
		return fmt.Errorf("watch %s: %w", dir, err)
	}
	defer cl.Close()
	for e, err := range cl.Follow(ctx, dir+"/*") {
		if err == nil && e.IsDel() {
			l.of(e.Path).mark()
		}
	}
	return nil
}

func (l *lookout) watchKeys(ctx context.Context, s *faults.Site, first int, dir string) error {
	cl, err := dialEtcdFrom(s, first, nil)
	if err != nil {
		return fmt.Errorf("watch %s: %w", dir, err)
	}
	defer cl.Close()
	for faults.Pause(ctx, standbyPause) {
		for r := range cl.Watch(etcd.WithRequireLeader(ctx), dir+"/", etcd.WithPrefix(), etcd.WithCreatedNotify()) {
			if r.Created {
				addEndpoints(cl, s)
			}
			for _, e := range r.Events {
				if e.Type == etcd.EventTypeDelete {
					l.of(path.Dir(string(e.Kv.Key))).mark()
				}
			}
		}
	}
	return nil
}
