package server

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"math/big"
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/sys/logbuf"
	"github.com/ha/doozerd/internal/wire"
)

func TestConfigValidate(t *testing.T) {
	good := Config{Node: newFakeNode(), Logger: slog.New(slog.DiscardHandler)}
	for _, tt := range []struct {
		change func(*Config)
		want   string // part of the error; "": no error
	}{
		{func(c *Config) {}, ""},
		{func(c *Config) { c.RWSecret, c.ROSecret = "a", "b" }, ""},
		{func(c *Config) { c.MaxValue = MaxMaxValue }, ""},
		{func(c *Config) { c.Node = nil }, "node"},
		{func(c *Config) { c.Logger = nil }, "logger"},
		{func(c *Config) { c.ROSecret = "b" }, "DOOZER_RWSECRET"},
		{func(c *Config) { c.MaxValue = -1 }, "-1 bytes"},
		{func(c *Config) { c.MaxValue = MaxMaxValue + 1 }, "not 1 to"},
		{func(c *Config) { c.MaxConns = -1 }, "connections is negative: -1"},
		{func(c *Config) { c.MaxUnidentified = -1 }, "unidentified connections"},
		{func(c *Config) { c.MaxWaits = -1 }, "waiting requests"},
		{func(c *Config) { c.MaxWrites = -1 }, "writes"},
		{func(c *Config) { c.MaxUnread = -1 }, "unread"},
		{func(c *Config) { c.MaxUnread = 3 << 20 }, ""},
		{func(c *Config) { c.MaxUnread = 3<<20 - 1 }, "3145727 unread bytes"},
		{func(c *Config) { c.MaxValue, c.MaxUnread = 2<<20, 3<<20 }, "5242880"},
		{func(c *Config) { c.WriteTimeout = -1 }, "timeout"},
	} {
		c := good
		tt.change(&c)
		err := c.Validate()
		if tt.want == "" {
			assert.Equal(t, nil, err)
			continue
		}
		assert.T(t, err != nil && strings.Contains(err.Error(), tt.want), tt.want, err)
		_, newErr := New(c)
		assert.Equal(t, err, newErr)
	}
	assert.Equal(t, DefaultMaxUnread, good.withDefaults().MaxUnread)
}

// A scriptedListener runs one step for each Accept.
type scriptedListener struct {
	steps  chan func() (net.Conn, error)
	close  sync.Once
	closed chan struct{}
}

func newScriptedListener(steps ...func() (net.Conn, error)) *scriptedListener {
	l := &scriptedListener{steps: make(chan func() (net.Conn, error), len(steps)), closed: make(chan struct{})}
	for _, s := range steps {
		l.steps <- s
	}
	return l
}

func (l *scriptedListener) Accept() (net.Conn, error) {
	select {
	case step := <-l.steps:
		return step()
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *scriptedListener) Close() error   { l.close.Do(func() { close(l.closed) }); return nil }
func (l *scriptedListener) Addr() net.Addr { return nil }

func failing(err error) func() (net.Conn, error) {
	return func() (net.Conn, error) {
		return nil, &net.OpError{Op: "accept", Err: os.NewSyscallError("accept4", err)}
	}
}

// The delay doubles with each failure, and the server logs only the first one.
func TestServeRetriesAfterAcceptFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rig := newRig(t)
		theirs, ours := net.Pipe()
		l := newScriptedListener(failing(syscall.EMFILE), failing(syscall.ENOMEM), failing(syscall.EPROTO), failing(syscall.ENETDOWN),
			func() (net.Conn, error) { return ours, nil })
		served := make(chan error)
		start := time.Now()
		go func() { served <- rig.srv.Serve(l) }()
		client := &testClient{t: t, nc: theirs, in: wire.NewReader(theirs, wire.MaxFrame)}
		client.expectRev(0)
		assert.Equal(t, (5+10+20+40)*time.Millisecond, time.Since(start))
		go rig.srv.Close()
		assert.Equal(t, ErrClosed, <-served)
		assert.Equal(t, 1, strings.Count(rig.log.String(), "cannot accept"))
	})
}

func TestCloseDuringAcceptRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rig := newRig(t)
		served := make(chan error)
		go func() { served <- rig.srv.Serve(newScriptedListener(failing(syscall.ENFILE))) }()
		synctest.Wait()
		go rig.srv.Close()
		assert.Equal(t, ErrClosed, <-served)
	})
}

func TestServeEndsWithItsListener(t *testing.T) {
	l := newScriptedListener()
	l.Close()
	assert.Equal(t, net.ErrClosed, newRig(t).srv.Serve(l))
}

func TestTooManyConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rig := newRig(t, func(c *Config) { c.MaxConns = 2 })
		a, b := rig.pipe(), rig.pipe()
		for _, c := range []*testClient{a, b} {
			c.expectRev(0)
		}
		for range 3 {
			rig.pipe().expectEnd()
		}
		assert.Equal(t, Stats{Conns: 2, Refused: 3}, rig.srv.Stats())
		assert.Equal(t, 1, strings.Count(rig.log.String(), "too many connections"))
		<-time.After(logbuf.LimitInterval)
		rig.pipe().expectEnd()
		assert.Equal(t, 2, strings.Count(rig.log.String(), "too many connections"))

		a.hangUp()
		c := rig.pipe()
		c.expectRev(0)
	})
}

func TestRefusedConnectionsReleaseMemory(t *testing.T) {
	const n, size = 20000, 32
	rig := newRig(t, func(c *Config) { c.MaxConns = 1 })
	rig.pipe().expectRev(0)
	before := heap()
	for range n {
		_, ours := net.Pipe()
		rig.srv.ServeConn(ours)
	}
	kept := int64(heap()) - int64(before)
	assert.T(t, kept < n*size, kept)
}

func TestServe(t *testing.T) {
	rig := newRig(t)
	addr := rig.listen().Addr().String()
	var clients []*testClient
	for range 3 {
		nc, err := net.Dial("tcp", addr)
		assert.Equal(t, nil, err)
		defer nc.Close()
		c := &testClient{t: t, nc: nc, in: wire.NewReader(nc, wire.MaxFrame)}
		c.expectRev(0)
		clients = append(clients, c)
	}
	assert.Equal(t, nil, rig.srv.Close())
	for _, c := range clients {
		_, err := c.in.Next()
		assert.Equal(t, io.EOF, err)
	}
	_, err := net.Dial("tcp", addr)
	assert.T(t, errors.Is(err, syscall.ECONNREFUSED), err)
	late := newScriptedListener()
	assert.Equal(t, ErrClosed, rig.srv.Serve(late))
	<-late.closed
	rig.dial().expectEnd()
	assert.Equal(t, nil, rig.srv.Close(), "again")
}

func TestCloseDeliversQueuedResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rig := newRig(t)
		client := rig.pipe()
		client.send(req(WAIT, withPath("/a"), withRev(1)), req(WAIT, withPath("/b"), withRev(1)), req(REV))
		synctest.Wait()
		go rig.srv.Close()
		synctest.Wait()
		client.expect(&wire.Response{Tag: ptr[int32](1), Rev: ptr[int64](0)})
		client.expectEnd()
	})
}

// A job writes this response, not the reader.
func TestCloseDeliversResponsesOfWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rig := newRig(t)
		client := rig.pipe()
		client.send(req(WAIT, withPath("/a"), withRev(1)))
		synctest.Wait()
		rig.node.set("/a", "v")
		synctest.Wait()
		go rig.srv.Close()
		synctest.Wait()
		assert.Equal(t, "v", string(client.receive().Value))
		client.expectEnd()
	})
}

// Reading a little now and then does not extend the time.
func TestCloseDoesNotWaitForSlowClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rig := newRig(t)
		client := rig.pipe()
		client.send(req(WAIT, withPath("/a"), withRev(1)))
		synctest.Wait()
		rig.node.set("/a", strings.Repeat("v", 10000))
		var reading sync.WaitGroup
		reading.Go(func() {
			for err := error(nil); err == nil; _, err = client.nc.Read(make([]byte, 1)) {
				<-time.After(closeTimeout / 10)
			}
		})
		start := time.Now()
		assert.Equal(t, nil, rig.srv.Close())
		assert.Equal(t, closeTimeout, time.Since(start))
		reading.Wait()
	})
}

func TestCloseDoesNotWaitForClientsThatDoNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rig := newRig(t)
		for range 3 {
			rig.pipe().send(req(REV))
		}
		synctest.Wait()
		start := time.Now()
		assert.Equal(t, nil, rig.srv.Close())
		assert.Equal(t, closeTimeout, time.Since(start))
		assert.Equal(t, uint64(0), rig.srv.Stats().Cut)
	})
}

// certificate returns a certificate for 127.0.0.1 and a pool that trusts it.
func certificate(t *testing.T) (tls.Certificate, *x509.CertPool) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	assert.Equal(t, nil, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), IsCA: true, BasicConstraintsValid: true,
		NotAfter:    time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	assert.Equal(t, nil, err)
	parsed, err := x509.ParseCertificate(der)
	assert.Equal(t, nil, err)
	pool := x509.NewCertPool()
	pool.AddCert(parsed)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, pool
}

// A writeCounter records the size of each write.
type writeCounter struct {
	net.Conn
	writes chan int
}

func (c *writeCounter) Write(b []byte) (int, error) {
	c.writes <- len(b)
	return c.Conn.Write(b)
}

func TestTLS(t *testing.T) {
	cert, pool := certificate(t)
	rig := newRig(t)
	rig.node.set("/small", "v")
	value := strings.Repeat("v", 1<<20)
	theirs, ours := tcpPair(t)
	out := &writeCounter{ours, make(chan int, 1000)}
	client := rig.connect(
		tls.Client(theirs, &tls.Config{RootCAs: pool, ServerName: "127.0.0.1"}),
		tls.Server(out, &tls.Config{Certificates: []tls.Certificate{cert}}))

	client.roundTrip(req(SET, withPath("/large"), withRev(0), withValue(value)), &wire.Response{Tag: ptr[int32](1), Rev: ptr[int64](2)})
	client.send(req(GET, withPath("/large")), req(WAIT, withPath("/large"), withRev(1)))
	for range 2 {
		assert.T(t, string(client.receive().Value) == value)
	}
	for len(out.writes) > 0 {
		<-out.writes
	}
	client.roundTrip(req(GET, withPath("/small")), &wire.Response{Tag: ptr[int32](1), Rev: ptr[int64](1), Value: []byte("v")})
	assert.Equal(t, 1, len(out.writes), "size and body are one record")
	client.hangUp()
}

// tlsPipe returns a client connected by TLS over a net.Pipe, and the server's end of the pipe.
func (r *rig) tlsPipe() (*testClient, *deadlineRecorder) {
	r.t.Helper()
	cert, pool := certificate(r.t.(*testing.T))
	theirs, ours := net.Pipe()
	under := &deadlineRecorder{Conn: ours}
	return r.connect(
		tls.Client(theirs, &tls.Config{RootCAs: pool, ServerName: "127.0.0.1"}),
		tls.Server(under, &tls.Config{Certificates: []tls.Certificate{cert}})), under
}

// A deadlineRecorder records the last write deadline.
type deadlineRecorder struct {
	net.Conn
	write atomic.Pointer[time.Time]
}

func (c *deadlineRecorder) SetWriteDeadline(t time.Time) error {
	c.write.Store(&t)
	return c.Conn.SetWriteDeadline(t)
}

// TLS sends messages of its own at any time, and breaks if an old deadline makes one of them fail.
func TestTLSWriteDeadlineIsCleared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, under := newRig(t).tlsPipe()
		client.expectRev(0)
		synctest.Wait()
		assert.T(t, under.write.Load().IsZero(), under.write.Load())
	})
}

// TLS cannot continue after a write that timed out. A client that reads slowly must not cause one.
func TestSlowTLSClientIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rig := newRig(t)
		rig.node.set("/a", strings.Repeat("v", 1<<20))
		client, _ := rig.tlsPipe()
		client.send(req(GET, withPath("/a")))
		start := time.Now()
		for range 64 {
			<-time.After(DefaultWriteTimeout / 8)
			_, err := io.ReadFull(client.nc, make([]byte, 16<<10))
			assert.Equal(t, nil, err)
		}
		assert.T(t, time.Since(start) > 7*DefaultWriteTimeout)
	})
}

func TestPlainClientOfTLSServerIsClosed(t *testing.T) {
	cert, _ := certificate(t)
	theirs, ours := tcpPair(t)
	client := newRig(t).connect(theirs, tls.Server(ours, &tls.Config{Certificates: []tls.Certificate{cert}}))
	client.send(req(REV))
	<-client.ended
}

// FuzzServe sends arbitrary bytes and disconnects. The server must release everything and log
// nothing.
func FuzzServe(f *testing.F) {
	for _, r := range []*wire.Request{
		req(GET, withPath("/f")), req(SET, withPath("/s"), withRev(-1), withValue("v")), req(DEL, withPath("/f"), withRev(1)),
		req(WAIT, withPath("/**"), withRev(1)), req(WAIT, withPath("/q"), withRev(9)), req(GET, withPath("/f"), withRev(99)),
		req(WALK, withPath("/**"), withOffset(1)), req(GETDIR, withPath("/"), withOffset(0)), req(STAT, withPath("/d")),
		req(CANCEL, withOther(1)), req(ACCESS), req(NOP), req(SELF), req(REV),
	} {
		f.Add(framesOf(f, r, r))
	}
	f.Add(append([]byte{0, 1, 16, 0, 0x2a, 0xfc, 0x9f, 4}, make([]byte, 1<<16+4092)...))
	f.Fuzz(func(t *testing.T, in []byte) {
		rig := newRig(t, func(c *Config) { c.MaxValue = 1000 })
		plantFiles(rig.node)
		client := rig.pipe()
		go io.Copy(io.Discard, client.nc)
		client.nc.Write(in)
		client.hangUp()
		rig.close()
		if !bytes.Equal(nil, rig.log.Bytes()) {
			t.Fatal("logged: " + rig.log.String())
		}
	})
}

func TestCloseEndsWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := New(Config{Node: newFakeNode(), Logger: slog.New(slog.DiscardHandler)})
		assert.Equal(t, nil, err)
		c := &conn{srv: s}
		c.runAsync(func(*conn) {})
		c.async.Wait()
		synctest.Wait()
		assert.Equal(t, int32(1), s.workers.idle.Load())
		assert.Equal(t, nil, s.Close())
		assert.Equal(t, int32(0), s.workers.idle.Load())
	})
}

// heap returns the bytes of live objects and of stacks.
func heap() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc + m.StackInuse
}
