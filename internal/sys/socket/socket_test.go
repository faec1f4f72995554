package socket

import (
	"crypto/tls"
	"net"
	"testing"

	"github.com/bmizerany/assert"
)

func TestTCPConnectionBelowTLS(t *testing.T) {
	tcp := new(net.TCPConn)
	assert.T(t, TCP(tcp) == tcp)
	assert.T(t, TCP(tls.Server(tcp, nil)) == tcp)
	pipe, _ := net.Pipe()
	assert.T(t, TCP(pipe) == nil)
}
