package daemon

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/sys/socket"
)

// A helloOnly is a client that stalls after its first message.
type helloOnly struct{ net.Conn }

func (helloOnly) Read([]byte) (int, error) { return 0, io.EOF }

// sendHello returns both ends of a connection on which the hello of a client waits.
func sendHello(t *testing.T, l net.Listener, c *tls.Config) (near, far net.Conn) {
	near, err := net.Dial("tcp", l.Addr().String())
	assert.Equal(t, nil, err)
	far, err = l.Accept()
	assert.Equal(t, nil, err)
	t.Cleanup(func() { near.Close(); far.Close() })
	assert.NotEqual(t, nil, tls.Client(helloOnly{near}, c).Handshake())
	return near, far
}

// countingPort calls begin for each handshake that gets its turn.
func countingPort(t *testing.T, plainToo bool, begin func(serverName string)) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	assert.Equal(t, nil, err)
	t.Cleanup(func() { l.Close() })
	h := &handshakes{log: slog.New(slog.DiscardHandler)}
	counting := &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		begin(hello.ServerName)
		return nil, errors.New("counted")
	}}
	return (&Config{TLSPlain: plainToo}).listenTLS(l, h.inTurns(counting))
}

func TestNoHandshakeForAClientThatHasLeft(t *testing.T) {
	for _, plainToo := range []bool{false, true} {
		var begun []string
		l := countingPort(t, plainToo, func(name string) { begun = append(begun, name) })
		gone, first := sendHello(t, l, &tls.Config{ServerName: "gone"})
		gone.Close()
		_, second := sendHello(t, l, &tls.Config{ServerName: "there"})
		for _, conn := range []net.Conn{first, second} {
			_, _ = conn.Read(make([]byte, 1))
		}
		assert.Equal(t, []string{"there"}, begun)
		assert.T(t, socket.HasEnded(first) && !socket.HasEnded(second))
	}
}

// The member arrives amid the clients, so neither order of a common queue would let it pass them.
func TestMembersPassWaitingClients(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const clients = 100
	member := &tls.Config{ServerName: "member", NextProtos: []string{memberProtocol}}
	var begun, place atomic.Int32
	l := countingPort(t, false, func(name string) {
		n := begun.Add(1)
		if name == "member" {
			place.Store(n)
		}
	})
	conns := make([]net.Conn, clients+1)
	for i := range conns {
		c := &tls.Config{ServerName: "client"}
		if i == clients/2 {
			c = member
		}
		_, conns[i] = sendHello(t, l, c)
	}
	var serving sync.WaitGroup
	for _, conn := range conns {
		serving.Go(func() { _, _ = conn.Read(make([]byte, 1)) })
	}
	serving.Wait()
	assert.Equal(t, int32(clients+1), begun.Load())
	assert.T(t, place.Load() < clients/3, place.Load())
}

func TestOverloadIsNamed(t *testing.T) {
	var log bytes.Buffer
	h := &handshakes{log: slog.New(slog.NewTextHandler(&log, nil))}
	h.noteBacklog(overloadBacklog - 1)
	assert.Equal(t, "", h.overload("a:1")+log.String())
	h.noteBacklog(overloadBacklog)
	h.noteBacklog(overloadBacklog)
	assert.Equal(t, 1, strings.Count(log.String(), "overloaded"))
	assert.T(t, strings.Contains(h.overload("a:1"), "a:1 was overloaded"))
	h.lastOverload.Store(new(time.Now().Add(-2 * overloadMemory)))
	assert.Equal(t, "", h.overload("a:1"))
}
