package localfile

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// A named pipe can be polled, like a file on FUSE. Only a file in the poller has deadlines.
func TestOpenFileStaysOutOfThePoller(t *testing.T) {
	name := filepath.Join(t.TempDir(), "pipe")
	assert.Equal(t, nil, syscall.Mkfifo(name, 0o600))
	f, err := OpenFile(name, os.O_RDWR, 0)
	assert.Equal(t, nil, err)
	defer f.Close()
	assert.Equal(t, os.ErrNoDeadline, f.SetDeadline(time.Now()))
}
