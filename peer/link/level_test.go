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

// An earlierListener makes its node answer with the hello of an earlier release, which offers the versions from least to 8.
type earlierListener struct {
	net.Listener
	least byte
}

type earlierConn struct {
	net.Conn
	least byte
}

func (l earlierListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return earlierConn{conn, l.least}, err
}

func (c earlierConn) Write(b []byte) (int, error) {
	return c.Conn.Write(bytes.Replace(b, []byte{0x08, minVersion, 0x10, maxVersion}, []byte{0x08, c.least, 0x10, 8}, 1))
}

// Release 1.15.0 offers the versions from 1, 2 or 4 on, by the level of its cluster.
func TestReleaseBefore16IsRefusedDespiteACommonVersion(t *testing.T) {
	for _, least := range []byte{1, 2, 4} {
		a, earlier := start(t, "A"), startAt(t, "B", earlierListener{listenAlone(t), least})
		refusal := a.refusal(earlier.peer(), ErrVersion)
		assert.T(t, strings.Contains(refusal.Error(), "a release before 1.16.0"), refusal)
		assert.T(t, strings.Contains(Remedy(refusal), "upgrade all hosts to 1.16.0 first"), refusal)
	}
}

func TestNoFrameReachesAnEarlierReleaseAfterTheRaise(t *testing.T) {
	var isRaised atomic.Bool
	a := start(t, "A", func(c *Config) { c.NeedsTickets = isRaised.Load })
	earlier, present := startAt(t, "B", earlierListener{listenAlone(t), 8}), start(t, "C")
	a.connect(earlier, present)
	a.deliver(earlier, "before")

	isRaised.Store(true)
	a.Send(earlier.peer(), []byte("after"))
	a.deliver(present, "after")
	refusal := a.awaitFailure(ErrLevel)
	assert.T(t, strings.Contains(Remedy(refusal), "1.17.0"), refusal)
	assert.T(t, !slices.ContainsFunc(earlier.received(), func(got string) bool { return strings.HasSuffix(got, " after") }))
}
