package recorder

import (
	"syscall"
	"testing"

	"github.com/bmizerany/assert"
)

func TestFreeSpaceIgnoresThePreferredTransferSize(t *testing.T) {
	virtiofs := syscall.Statfs_t{Bsize: 1 << 20, Frsize: 4096}
	assert.Equal(t, int64(4096), blockSize(&virtiofs))
	assert.Equal(t, int64(512), blockSize(&syscall.Statfs_t{Bsize: 512}))
}
