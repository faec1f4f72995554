package socket

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

func TestTryWriter(t *testing.T) {
	for name, made := range map[string]func(net.Conn) net.Conn{
		"direct":    Direct,
		"ordinary":  func(c net.Conn) net.Conn { return TCP(c) },
		"unblocked": func(c net.Conn) net.Conn { makeBlock(t, c); Unblock(c); return TCP(c) },
	} {
		t.Run(name, func(t *testing.T) {
			accepted, theirs := pair(t)
			ours := made(accepted)
			w := NewTryWriter(ours)
			if w == nil {
				t.Fatal("no writer for a TCP connection")
			}
			assert.Equal(t, 0, w.Write(nil))
			block := bytes.Repeat([]byte("0123456789abcdef"), 1<<12)
			sent := w.Write(block)
			assert.Equal(t, len(block), sent)
			for n := sent; n == len(block); sent += n { // until the system keeps no more
				n = w.Write(block)
			}
			assert.Equal(t, 0, w.Write(block))
			TCP(ours).CloseWrite()
			got, err := io.ReadAll(theirs)
			assert.Equal(t, nil, err)
			assert.T(t, bytes.Equal(bytes.Repeat(block, sent/len(block)+1)[:sent], got))
			ours.Close()
			assert.Equal(t, 0, w.Write(block))
		})
	}
}

// makeBlock does what a program does that sets an option of a connection.
func makeBlock(t *testing.T, c net.Conn) {
	file, err := TCP(c).File()
	assert.Equal(t, nil, err)
	file.Fd()
	assert.Equal(t, nil, file.Close())
}

func TestUnblock(t *testing.T) {
	ours, _ := pair(t)
	conn := TCP(ours)
	makeBlock(t, conn)
	Unblock(conn)
	assert.Equal(t, nil, conn.SetReadDeadline(time.Now().Add(time.Millisecond)))
	_, err := conn.Read(make([]byte, 1)) // would never end
	assert.T(t, errors.Is(err, os.ErrDeadlineExceeded), err)
}

func TestTryWriterNeedsTCP(t *testing.T) {
	a, b := net.Pipe()
	defer a.Close()
	defer b.Close()
	assert.T(t, NewTryWriter(a) == nil)
}
