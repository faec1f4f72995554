package socket

import (
	"crypto/tls"
	"net"
	"testing"

	"github.com/bmizerany/assert"
)

// A layer wraps a connection, as Direct does.
type layer struct{ net.Conn }

func (l layer) NetConn() net.Conn { return l.Conn }

func TestTCPConnectionBelowTLS(t *testing.T) {
	tcp := new(net.TCPConn)
	assert.T(t, TCP(tcp) == tcp)
	assert.T(t, TCP(tls.Server(tcp, nil)) == tcp)
	assert.T(t, TCP(tls.Client(layer{tcp}, nil)) == tcp)
	assert.T(t, PlainTCP(layer{tls.Client(tcp, nil)}) == nil)
	pipe, _ := net.Pipe()
	assert.T(t, TCP(pipe) == nil)
}
