package recorder

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"

	"github.com/ha/doozerd/internal/journal/segments"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/store"
)

// The current segment is never deleted. So it must end while the volume has room for the snapshot of the next one.

const (
	historyShare = 16 // each history in a snapshot takes at most this part of the room

	// A volume is too small if it has less room than so many snapshots, and some bytes for what grows in steps.
	statesPerVolume = 4
	spareRoom       = 4 * reserveSize
)

// freeSpace returns how many bytes this process may still write to the volume of a directory. Tests replace it.
var freeSpace = availableBytes

// maxChanges returns after how many bytes of changes a segment ends. room is 0 if it is unknown.
func maxChanges(state, minChanges, room int64) int64 {
	if room == 0 {
		return max(minChanges, 2*state)
	}
	limit := max(min(minChanges, room/segmentShare), 2*state)
	// If each change adds data, the two segments need twice the snapshot and twice the changes. A third share is for the changes
	// that come meanwhile. Without spare room, an attempt would only take the space of the current segment.
	if spare := room - 2*state; spare > state/4 {
		limit = min(limit, spare/3)
	}
	return limit
}

// sizeWithRoomLeft returns up to which size the journal leaves room to complete the current segment, and to begin the next.
func (f *segmentWriter) sizeWithRoomLeft() int64 {
	if f.room == 0 {
		return math.MaxInt64
	}
	state := f.segment.stateSize
	return f.room - state - 2*maxChanges(state, f.MinChanges, f.room)
}

// awaitRoom holds back further changes if they would fill the volume, until old segments are deleted and the next segment is
// built. It reports whether it has taken that segment.
func (f *segmentWriter) awaitRoom(ctx context.Context) bool {
	if !f.isSmall || f.phase != recording || f.isSuspect || !f.isAlmostFull() {
		return false
	}
	f.awaitRemoval()
	if !f.isBuilding || f.successor != nil || !f.isAlmostFull() {
		return false
	}
	select {
	case f.successor = <-f.built:
		return true
	case <-ctx.Done():
		return false
	}
}

// isAlmostFull reports whether the volume has little more room than the next segment needs for its copy of the last changes.
func (f *segmentWriter) isAlmostFull() bool {
	free, err := freeSpace(filepath.Dir(f.File))
	if err != nil {
		return false
	}
	state := f.segment.stateSize
	toCopy := max(f.segment.storedSize()-state-maxChanges(state, f.MinChanges, f.room), 0)
	return free < toCopy+spareRoom
}

// measureRoom finds how many bytes the journal can have on its volume. Old segments count, because they can be deleted.
func (f *segmentWriter) measureRoom() {
	room, err := freeSpace(filepath.Dir(f.File))
	if err != nil {
		f.room = 0
		return
	}
	state := f.segment.stateSize
	isAmple := room > f.MaxSize+segmentShare*max(f.MinChanges, state)
	if !isAmple {
		names, _ := segments.List(f.File) // without a list, only the free space counts
		for _, name := range names {
			if info, err := os.Stat(name); err == nil {
				room += info.Size()
			}
		}
	}
	f.room = max(room, 1)
	f.isSmall = !isAmple
	if f.near != nil {
		f.near.maxHistory.Store(max(room/historyShare, 1))
	}
	f.adviseOfRoom(statesPerVolume*f.nextStateSize() + spareRoom)
}

// nextStateSize estimates the size of a snapshot that is taken now. The data may have grown since the last one.
func (f *segmentWriter) nextStateSize() int64 {
	if f.near == nil {
		return f.segment.stateSize
	}
	tree := f.near.node.Applied().Snapshot()
	data := tree.Size() - int64(tree.Len())*store.EntryOverhead
	return max(f.segment.stateSize, min(data, f.segment.storedSize()))
}

func (f *segmentWriter) adviseOfRoom(needed int64) {
	if f.room >= needed {
		f.advice.Store(nil)
		return
	}
	advice := fmt.Sprintf("the volume of %s is too small for the data: it has room for %s, and the journal needs %s",
		f.File, memory.Format(f.room), memory.Format(needed))
	if f.advice.Swap(&advice) == nil {
		f.warnf("%s", advice)
	}
}
