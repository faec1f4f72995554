package localfile

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"unsafe"

	"github.com/bmizerany/assert"
	"golang.org/x/sys/unix"
)

func TestRingHasTheLayoutOfTheKernel(t *testing.T) {
	assert.Equal(t, []uintptr{120, 64, 16}, []uintptr{unsafe.Sizeof(ringParams{}), unsafe.Sizeof(submission{}), unsafe.Sizeof(completion{})})
}

// If the system offers a ring, the ring does the work. Otherwise a broken one would go unnoticed: the ordinary calls take its place.
func TestRingWritesAndSyncs(t *testing.T) {
	t.Setenv("DOOZER_DIRECT_CALLS", "")
	var p ringParams
	if fd, _, errno := syscall.Syscall(unix.SYS_IO_URING_SETUP, 1, uintptr(unsafe.Pointer(&p)), 0); errno == 0 {
		syscall.Close(int(fd))
	}
	r := newRing()
	assert.Equal(t, p.features&nativeWorkers != 0, r != nil)
	if r == nil {
		return
	}
	defer r.close()
	name := filepath.Join(t.TempDir(), "file")
	f, err := os.Create(name)
	assert.Equal(t, nil, err)
	defer f.Close()
	for offset, text := range []string{"a", "b", "c", "d", "efg", ""} {
		written, err := r.write(f, []byte(text), int64(offset))
		assert.Equal(t, []any{len(text), nil}, []any{written, err})
		synced, err := r.awaitSync(f)
		assert.Equal(t, []any{true, nil}, []any{synced, err})
	}
	expectContent(t, name, []byte("abcdefg"))
}

// /dev/null takes all data, and cannot sync it.
func TestAppenderReportsFailedSync(t *testing.T) {
	bothWays(t, func(t *testing.T, open func(string) *Appender) {
		a := open(os.DevNull)
		appendText(t, a, "x")
		err := a.Sync()
		assert.T(t, errors.As(err, new(SyncError)) && errors.Is(err, syscall.EINVAL), err)
	})
}

// The disk has room for a part of the data. That is no success, and the Appender goes on when there is room again.
func TestAppenderReportsShortWrite(t *testing.T) {
	bothWays(t, func(t *testing.T, open func(string) *Appender) {
		name := filepath.Join(t.TempDir(), "file")
		a := open(name)
		const room = 1 << 30 // the limit holds for all files of this process
		a.MoveTo(room - 2)
		appendText(t, a, "four")

		var before syscall.Rlimit
		assert.Equal(t, nil, syscall.Getrlimit(syscall.RLIMIT_FSIZE, &before))
		assert.Equal(t, nil, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: room, Max: before.Max}))
		err := a.Sync()
		assert.Equal(t, nil, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &before))
		assert.T(t, errors.Is(err, syscall.EFBIG) && !errors.As(err, new(SyncError)), err)

		assert.Equal(t, nil, a.file.Truncate(0))
		a.MoveTo(0)
		appendText(t, a, "again")
		assert.Equal(t, nil, a.Sync())
		expectContent(t, name, []byte("again"))
	})
}
