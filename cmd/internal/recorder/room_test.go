package recorder

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/sys/localfile"
)

// smallVolume gives the directory of each journal a size. A sync fails while its files are larger.
func smallVolume(t *testing.T, size int64) {
	free := func(dir string) (int64, error) {
		entries, err := os.ReadDir(dir)
		left := size
		for _, e := range entries {
			if info, err := e.Info(); err == nil {
				left -= info.Size()
			}
		}
		return left, err
	}
	freeSpace = free
	t.Cleanup(func() { freeSpace = availableBytes })
	t.Cleanup(replaceDisk(func(f *os.File) error {
		if left, err := free(filepath.Dir(f.Name())); err == nil && left < 0 {
			return syscall.ENOSPC
		}
		return nil
	}))
}

func TestSegmentEndsWhileASnapshotFits(t *testing.T) {
	const size, value = 16 << 20, 100 << 10
	smallVolume(t, size)
	n := startDurable(t, newHistory())
	for k := range 2 * size / value {
		n.set("/report", strings.Repeat(fmt.Sprint(k%10), value))
		n.await()
	}
	assert.Equal(t, "", *n.advice.Load())
}

// The changes that come meanwhile would fill the volume.
func TestChangesWaitForASlowSnapshotOnASmallVolume(t *testing.T) {
	const size, value = 16 << 20, 100 << 10
	smallVolume(t, size)
	sync := localfile.Sync
	var isSlow atomic.Bool
	t.Cleanup(replaceDisk(func(f *os.File) error {
		opened, _ := f.Stat()
		named, err := os.Stat(f.Name()) // the current segment was opened under the same name
		isNextSegment := err == nil && strings.HasSuffix(f.Name(), newSuffix) && os.SameFile(opened, named)
		if isNextSegment && isSlow.CompareAndSwap(true, false) {
			time.Sleep(2 * time.Second) // the latency of the disk
		}
		return sync(f)
	}))
	n := startDurable(t, newHistory())
	isSlow.Store(true)
	for k := range 3 * size / 2 / value {
		n.set("/report", strings.Repeat(fmt.Sprint(k%10), value))
		n.await()
	}
	assert.T(t, !isSlow.Load())
}

func TestVolumeThatIsTooSmallForTheDataIsReported(t *testing.T) {
	smallVolume(t, 16<<20)
	h := newHistory()
	h.set("/large", strings.Repeat("x", 2<<20))
	n := startDurable(t, h)
	assert.Equal(t, "", *n.advice.Load())
	n.set("/more", strings.Repeat("x", 2<<20)) // too little for a new segment
	waitFor(t, func() bool { return strings.Contains(*n.advice.Load(), "is too small for the data") })
}

// Even if all changes add data, the segment and the next one must fit together.
func TestSegmentLeavesRoomForTheNextOne(t *testing.T) {
	const room = 600 << 20
	for state := int64(1); state < room*2/5; state = state*9/8 + 1 {
		changes := maxChanges(state, DefaultMinChanges, room)
		assert.T(t, changes > state/16 && 2*(state+changes) < room, state, changes)
	}
	assert.Equal(t, int64(DefaultMinChanges), maxChanges(1, DefaultMinChanges, 0))
}
