package link

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/wire"
)

// errCut is the error of dialling while the test has cut the network.
var errCut = errors.New("no route to host")

// join makes a dial b through memory while up returns true.
func join(a, b *testNode, up func() bool) {
	a.Transport.dial = func(context.Context, string) (net.Conn, error) {
		if !up() {
			return nil, errCut
		}
		ours, theirs := net.Pipe()
		b.take(theirs)
		return ours, nil
	}
}

func always() bool { return true }

func TestHandshakeTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startWithout(t, "B", "b:1")
		stranger, conn := net.Pipe()
		b.take(conn)
		stranger.Write([]byte(wire.PeerPreface))
		began := time.Now()
		awaitEnd(t, stranger)
		assert.Equal(t, DefaultHandshakeTimeout, time.Since(began))
	})
}

func TestDialedHandshakeTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startWithout(t, "A", "a:1")
		a.Transport.dial = func(context.Context, string) (net.Conn, error) {
			ours, theirs := net.Pipe()
			go io.Copy(io.Discard, theirs)
			return ours, nil
		}
		began := time.Now()
		a.Want([]Peer{{"", "b:1"}})
		a.awaitFailure(ErrTimeout)
		assert.Equal(t, DefaultHandshakeTimeout, time.Since(began))
	})
}

func TestIdleLinkStaysUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := startWithout(t, "A", "a:1", withSecret("s")), startWithout(t, "B", "b:1", withSecret("s"))
		join(a, b, always)
		a.connect(b)
		time.Sleep(time.Hour) // on the fake clock
		synctest.Wait()
		a.deliver(b, "hello")
		assert.Equal(t, 1, len(a.met))
	})
}

// The other process is alive but sends nothing.
func TestSilentLinkIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startWithout(t, "B", "b:1")
		a := startWithout(t, "A", "a:1")
		ours, theirs := net.Pipe()
		b.take(theirs)
		_, err := newHandshake(&a.config, ours, ours).dial(b.peer())
		assert.Equal(t, nil, err)
		began := time.Now()
		awaitEnd(t, ours)
		assert.Equal(t, DefaultSilence, time.Since(began))
		synctest.Wait()
		assert.Equal(t, 0, len(b.lost))
	})
}

func TestWriteTimeoutClosesLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := startWithout(t, "A", "a:1"), startWithout(t, "B", "b:1")
		stop := make(chan struct{})
		b.receiving = func(Remote, []byte) { <-stop }
		join(a, b, always)
		a.connect(b)
		began := time.Now()
		a.Send(b.peer(), []byte("one"))
		a.Send(b.peer(), []byte(strings.Repeat("two", wire.MaxFrame/1000)))
		a.awaitLog("link down")
		assert.Equal(t, DefaultWriteTimeout, time.Since(began))
		assert.Equal(t, 0, len(a.lost))
		stats := a.Stats()
		close(stop)
		assert.T(t, stats.NoLink > 0 && stats.Sent+stats.NoLink == 2, stats) // the first one may have been sent alone
	})
}

// The pauses between attempts grow up to MaxBackoff. A process that dials this one is dialled at once.
func TestBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up := false
		a, b := startWithout(t, "A", "a:1"), startWithout(t, "B", "b:1")
		join(a, b, func() bool { return up })
		join(b, a, always)
		a.Want([]Peer{b.peer()})
		time.Sleep(time.Minute)
		synctest.Wait()
		n := len(a.failed)
		assert.T(t, n > 60 && n < 130, n)
		a.awaitFailure(errCut)
		assert.Equal(t, 1, strings.Count(a.logged(), "link down"))

		up = true
		began := time.Now()
		b.Want([]Peer{a.peer()})
		a.awaitIn(&a.met, "b:1 B/")
		assert.Equal(t, time.Duration(0), time.Since(began))
	})
}

func TestBackoffDurations(t *testing.T) {
	p := backoff{longest: time.Second}
	for range 100 {
		d := p.next()
		assert.T(t, d >= p.last/2 && d <= p.last, d)
	}
	assert.Equal(t, time.Second, p.last)
}

func TestRefusalLogIsRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := startWithout(t, "A", "a:1", withSecret("s")), startWithout(t, "B", "b:1", withSecret("S"))
		join(a, b, always)
		a.Want([]Peer{b.peer()})
		time.Sleep(90 * time.Second)
		a.Want(nil)
		synctest.Wait()
		assert.T(t, b.Stats().Refused > 80, b.Stats())
		assert.Equal(t, 2, strings.Count(b.logged(), "peer refused"), b.logged())
		assert.Equal(t, 1, strings.Count(a.logged(), "link down"), a.logged())
	})
}

// A countedConn counts its writes.
type countedConn struct {
	net.Conn
	writes *atomic.Int32
}

func (c countedConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

func TestIdleBulkConnectionStaysUpWithoutHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := startWithout(t, "A", "a:1"), startWithout(t, "B", "b:1")
		join(a, b, always)
		a.connect(b)
		var writes atomic.Int32
		dial := a.Transport.dial
		a.Transport.dial = func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := dial(ctx, addr)
			return countedConn{conn, &writes}, err
		}
		a.SendBulk(b.peer(), []byte("1"))
		b.awaitIn(&b.got, "A/ 1")
		writes.Store(0)
		time.Sleep(time.Hour) // on the fake clock
		a.SendBulk(b.peer(), []byte("2"))
		b.awaitIn(&b.got, "A/ 2")
		assert.Equal(t, int32(1), writes.Load())
	})
}

func TestBulkConnectionEndsWithASilentLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := startWithout(t, "A", "a:1"), startWithout(t, "B", "b:1")
		var last net.Conn
		for _, isBulk := range []bool{false, true} {
			ours, theirs := net.Pipe()
			b.take(theirs)
			h := newHandshake(&a.config, ours, ours)
			h.isBulk = isBulk
			_, err := h.dial(b.peer())
			assert.Equal(t, nil, err)
			last = ours
		}
		began := time.Now()
		awaitEnd(t, last)
		assert.Equal(t, DefaultSilence, time.Since(began))
	})
}
