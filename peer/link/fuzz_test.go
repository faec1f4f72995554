package link

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/wire"
)

// A script is a connection on which fixed bytes arrive, whatever is sent.
type script struct {
	net.Conn // nil
	in       io.Reader
	heard    bytes.Buffer
}

func (c *script) Read(b []byte) (int, error)       { return c.in.Read(b) }
func (c *script) Write(b []byte) (int, error)      { return c.heard.Write(b) }
func (c *script) Close() error                     { return nil }
func (c *script) SetDeadline(time.Time) error      { return nil }
func (c *script) SetReadDeadline(time.Time) error  { return nil }
func (c *script) SetWriteDeadline(time.Time) error { return nil }
func (c *script) RemoteAddr() net.Addr             { return new(net.TCPAddr) }

// said returns the bytes of a dialer that completes the handshake of a process without a secret, and then sends
// frames.
func said(f testing.TB, frames ...[]byte) []byte {
	c := testConfig("A", "a:1")
	conn := &script{}
	h := newHandshake(&c, conn, conn)
	for _, m := range []*wire.PeerHandshake{{Hello: h.hello(Peer{})}, {}, {}} {
		if err := h.send(m); err != nil {
			f.Fatal(err)
		}
	}
	b := conn.heard.Bytes()
	for _, frame := range frames {
		b = appendFrame(b, wire.PeerData, frame, 0)
	}
	return b
}

// Arbitrary bytes arrive on an accepted connection. The transport must not panic, must not accept a process
// without the secret, and must not pass on more than was sent or repeated.
func FuzzAccepted(f *testing.F) {
	f.Add(said(f, []byte("frame"), nil))
	f.Add(appendFrame(said(f, []byte("frame")), wire.PeerRepeat, []byte{1, 3, 'g'}, 0))
	f.Add(said(f)[:20])
	f.Add(append(said(f), 0, 0, 0, 1, wire.PeerHeartbeat, 0, 0, 0, 1, wire.PeerFarewell))
	f.Add(append(said(f), 0x80, 0, 0, 0))
	f.Add([]byte{0, 0, 0, 2, 10, 0})
	f.Fuzz(func(t *testing.T, in []byte) {
		for _, secret := range []string{"", "s"} {
			c := testConfig("B", "b:1")
			c.Logger, c.Secret = slog.New(slog.DiscardHandler), secret
			count, size := 0, 0
			tr, err := New(c, &testNode{changed: make(chan struct{}), receiving: func(_ Remote, body []byte) {
				count, size = count+1, size+len(body)
			}})
			assert.Equal(t, nil, err)
			tr.ServePeer(&script{in: bytes.NewReader(in)}, []byte(wire.PeerPreface))
			tr.Close()
			assert.T(t, size <= len(in)+max(count-1, 0)*maxRunEnd && (secret == "" || count == 0), count, size)
		}
	})
}

// The process that is dialled answers with arbitrary bytes. The transport must not panic, and with a secret the
// handshake must fail.
func FuzzDialed(f *testing.F) {
	f.Add(said(f))
	f.Add([]byte{0, 0, 0, 2, 0x18, 3})
	f.Add([]byte{0, 0, 255, 255})
	f.Fuzz(func(t *testing.T, in []byte) {
		for _, secret := range []string{"", "s"} {
			c := testConfig("B", "b:1")
			c.Secret = secret
			conn := &script{in: bytes.NewReader(in)}
			s, err := newHandshake(&c, conn, conn).dial(Peer{})
			assert.T(t, err != nil || s.other.ID != "" && secret == "")
		}
	})
}
