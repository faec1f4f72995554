package daemon

import (
	"errors"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// A process that was killed a moment ago still has its port when the next one starts.
func TestListenWaitsForAProcessThatEnds(t *testing.T) {
	before, err := net.Listen("tcp", "127.0.0.1:0")
	assert.Equal(t, nil, err)
	addr := before.Addr().String()
	_, err = listen("-l", addr, 0)
	assert.T(t, errors.Is(err, syscall.EADDRINUSE), err)
	time.AfterFunc(30*time.Millisecond, func() { before.Close() })
	l, err := listen("-l", addr, time.Minute)
	assert.Equal(t, nil, err)
	l.Close()
}
