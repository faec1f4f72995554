//go:build darwin || linux

package segments

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"
)

// flockOfNFSReader refuses an exclusive lock, as NFS does unless the file is open for writing.
func flockOfNFSReader(fd, how int) error {
	if how&syscall.LOCK_EX != 0 {
		return syscall.EBADF
	}
	return syscall.Flock(fd, how)
}

func TestReaderOnNFSGetsALockUnlessAWriterHasOne(t *testing.T) {
	name := filepath.Join(t.TempDir(), "journal.node")
	open := func(flags int) *os.File {
		f, err := os.OpenFile(name, flags, 0o600)
		assert.Equal(t, nil, err)
		t.Cleanup(func() { f.Close() })
		return f
	}
	writer, reader := open(os.O_RDWR|os.O_CREATE), open(os.O_RDONLY)
	assert.Equal(t, nil, Lock(writer))
	assert.Equal(t, ErrLocked, lockWith(flockOfNFSReader, reader))

	assert.Equal(t, nil, writer.Close())
	assert.Equal(t, nil, lockWith(flockOfNFSReader, reader))
	assert.Equal(t, ErrLocked, Lock(open(os.O_RDWR)))
}
