package link

import (
	"bytes"
	"net"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

// A releaseListener makes its node answer with the hello of another release, which offers the versions from least to most.
type releaseListener struct {
	net.Listener
	least, most byte
}

type releaseConn struct {
	net.Conn
	least, most byte
}

func (l releaseListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return releaseConn{conn, l.least, l.most}, err
}

func (c releaseConn) Write(b []byte) (int, error) {
	return c.Conn.Write(bytes.Replace(b, []byte{0x08, minVersion, 0x10, maxVersion}, []byte{0x08, c.least, 0x10, c.most}, 1))
}

// Release 1.16.0 offers only version 8. Release 1.15.0 also offers those from 1, 2 or 4 on, by the level of its cluster.
func TestReleaseBefore17IsRefused(t *testing.T) {
	for _, least := range []byte{1, 2, 4, 8} {
		a, earlier := start(t, "A"), startAt(t, "B", releaseListener{listenAlone(t), least, 8})
		refusal := a.refusal(earlier.peer(), ErrVersion)
		assert.T(t, strings.Contains(refusal.Error(), "a release before 1.17.0"), refusal)
		assert.T(t, strings.Contains(Remedy(refusal), "upgrade all hosts to 1.17.0 first"), refusal)
	}
}

// Below level 4, that release offers version 8 as well.
func TestRelease17GetsALinkAtEachLevel(t *testing.T) {
	for _, least := range []byte{8, 9} {
		a, last := start(t, "A"), startAt(t, "B", releaseListener{listenAlone(t), least, 9})
		a.connect(last)
		a.deliver(last, "frame")
	}
}
