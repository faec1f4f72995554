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

// The current part is never deleted. So it must end while the volume has room for the state of the next one.

const (
	historyShare = 16 // each history in a state takes at most this part of the room

	// A volume is too small if it has less room than so many states, and some bytes for what grows in steps.
	statesPerVolume = 4
	spareRoom       = 4 * reserveSize
)

// freeSpace returns how many bytes this process may still write to the volume of a directory. Tests replace it.
var freeSpace = availableBytes

// maxChanges returns after how many bytes of changes a part ends. room is 0 if it is unknown.
func maxChanges(state, minChanges, room int64) int64 {
	if room == 0 {
		return max(minChanges, 2*state)
	}
	limit := max(min(minChanges, room/partShare), 2*state)
	// If each change adds data, the two parts need twice the state and twice the changes. A third share is for the changes
	// that come meanwhile. Without spare room, an attempt would only take the space of the current part.
	if spare := room - 2*state; spare > state/4 {
		limit = min(limit, spare/3)
	}
	return limit
}

// sizeWithRoomLeft returns up to which size the journal leaves room to complete the current part, and to begin the next.
func (f *follower) sizeWithRoomLeft() int64 {
	if f.room == 0 {
		return math.MaxInt64
	}
	state := f.part.stateSize
	return f.room - state - 2*maxChanges(state, f.MinChanges, f.room)
}

// awaitRoom holds back further changes if they would fill the volume, until old parts are deleted and the next part is
// built. It reports whether it has taken that part.
func (f *follower) awaitRoom(ctx context.Context) bool {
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

// isAlmostFull reports whether the volume has little more room than the next part needs for its copy of the last changes.
func (f *follower) isAlmostFull() bool {
	free, err := freeSpace(filepath.Dir(f.File))
	if err != nil {
		return false
	}
	state := f.part.stateSize
	toCopy := max(f.part.storedSize()-state-maxChanges(state, f.MinChanges, f.room), 0)
	return free < toCopy+spareRoom
}

// measureRoom finds how many bytes the journal can have on its volume. Old parts count, because they can be deleted.
func (f *follower) measureRoom() {
	room, err := freeSpace(filepath.Dir(f.File))
	if err != nil {
		f.room = 0
		return
	}
	state := f.part.stateSize
	isAmple := room > f.MaxSize+partShare*max(f.MinChanges, state)
	if !isAmple {
		parts, _ := segments.List(f.File) // without a list, only the free space counts
		for _, name := range parts {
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

// nextStateSize estimates the size of a state that is taken now. The data may have grown since the last one.
func (f *follower) nextStateSize() int64 {
	if f.near == nil {
		return f.part.stateSize
	}
	tree := f.near.node.Applied().Snapshot()
	data := tree.Size() - int64(tree.Len())*store.EntryOverhead
	return max(f.part.stateSize, min(data, f.part.storedSize()))
}

func (f *follower) adviseOfRoom(needed int64) {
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
