package link

import (
	"bytes"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/bmizerany/assert"
)

// An earlierListener makes its node answer with the hello of 1.16.0, whose highest version is 8.
type earlierListener struct{ net.Listener }

type earlierConn struct{ net.Conn }

func (l earlierListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return earlierConn{conn}, err
}

func (c earlierConn) Write(b []byte) (int, error) {
	return c.Conn.Write(bytes.Replace(b, []byte{0x08, minVersion, 0x10, maxVersion}, []byte{0x08, minVersion, 0x10, 8}, 1))
}

func TestNoFrameReachesAnEarlierReleaseAfterTheRaise(t *testing.T) {
	var isRaised atomic.Bool
	a := start(t, "A", func(c *Config) { c.NeedsTickets = isRaised.Load })
	earlier, present := startAt(t, "B", earlierListener{listenAlone(t)}), start(t, "C")
	a.connect(earlier, present)
	a.deliver(earlier, "before")

	isRaised.Store(true)
	a.Send(earlier.peer(), []byte("after"))
	a.deliver(present, "after")
	refusal := a.awaitFailure(ErrLevel)
	assert.T(t, strings.Contains(Remedy(refusal), "1.17.0"), refusal)
	assert.T(t, !slices.ContainsFunc(earlier.received(), func(got string) bool { return strings.HasSuffix(got, " after") }))
}
