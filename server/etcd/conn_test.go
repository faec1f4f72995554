package etcd

import (
	"context"
	"io"
	"net"
	"testing"

	"github.com/bmizerany/assert"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// A client that asks and does not read must not fill the memory of the node.
func TestUnreadAnswersAreLimited(t *testing.T) {
	ours, theirs := net.Pipe()
	defer theirs.Close()
	conn := newClientConn(ours, new(connCounters))
	assert.Equal(t, nil, conn.reserve(t.Context(), maxUnread-10))
	assert.Equal(t, nil, conn.reserve(t.Context(), 10))
	waits := make(chan error, 1)
	go func() { waits <- conn.reserve(t.Context(), 20) }()
	go io.CopyN(io.Discard, theirs, 20)
	for range 2 {
		assert.Equal(t, 0, len(waits))
		_, err := conn.Write(make([]byte, 10))
		assert.Equal(t, nil, err)
	}
	assert.Equal(t, nil, <-waits)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	assert.Equal(t, codes.Canceled, status.Code(conn.reserve(ended, maxUnread)))
}
