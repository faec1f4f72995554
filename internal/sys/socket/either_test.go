package socket_test

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/sys/socket"
	"github.com/ha/doozerd/internal/test/e2e"
)

// One listener serves clients with and without TLS.
func TestEitherListener(t *testing.T) {
	cert, err := e2e.Certify(x509.Certificate{DNSNames: []string{"test"}}, nil)
	assert.Equal(t, nil, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	assert.Equal(t, nil, err)
	either := socket.EitherListener(l, &tls.Config{Certificates: []tls.Certificate{cert}})
	defer either.Close()
	for _, secured := range []bool{false, true} {
		client, err := net.Dial("tcp", l.Addr().String())
		assert.Equal(t, nil, err)
		served, err := either.Accept()
		assert.Equal(t, nil, err)
		assert.T(t, socket.TLS(served) == nil)
		assert.T(t, socket.PlainTCP(served) == nil)
		assert.T(t, socket.TCP(served) != nil)
		_, err = served.Write([]byte("x"))
		assert.Equal(t, net.ErrClosed, err)
		if secured {
			client = tls.Client(client, &tls.Config{InsecureSkipVerify: true})
		}
		echoed := make(chan error, 1)
		go func() {
			_, err := io.CopyN(served, served, 4)
			echoed <- err
		}()
		_, err = client.Write([]byte("text"))
		assert.Equal(t, nil, err)
		answer := make([]byte, 4)
		_, err = io.ReadFull(client, answer)
		assert.Equal(t, nil, err)
		assert.Equal(t, "text", string(answer))
		assert.Equal(t, nil, <-echoed)
		assert.Equal(t, secured, socket.TLS(served) != nil)
		client.Close()
		served.Close()
	}
}
