package recorder

import (
	"bufio"
	"io"
	"net"
	"testing"

	"github.com/bmizerany/assert"
)

// countedReads counts the reads of a connection.
type countedReads struct {
	net.Conn
	n int
}

func (c *countedReads) Read(p []byte) (int, error) {
	c.n++
	return c.Conn.Read(p)
}

// What has come is read at once, however little is asked for.
func TestReadsAreLarge(t *testing.T) {
	here, there := net.Pipe()
	go func() {
		for _, piece := range []string{"ab", "cdef", "g"} {
			_, _ = there.Write([]byte(piece))
		}
		there.Close()
	}()
	const readable = 16 // the smallest buffer that bufio makes
	counted := &countedReads{Conn: here}
	c := &bufferedConn{counted, bufio.NewReaderSize(counted, readable)}
	var got []byte
	for p := make([]byte, 1); ; {
		n, err := c.Read(p)
		if err != nil {
			assert.Equal(t, io.EOF, err)
			break
		}
		got = append(got, p[:n]...)
	}
	assert.Equal(t, "abcdefg", string(got))
	assert.Equal(t, 4, counted.n) // the last one has the error
}
