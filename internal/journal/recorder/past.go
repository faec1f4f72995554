package recorder

import (
	"fmt"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/localfile"
	"github.com/ha/doozerd/store"
)

// MaxPast limits each file that TreeAt reads, in bytes.
const MaxPast = 256 << 20

// TreeAt returns the newest tree at or before a time that a journal has, and its time. Without one, it returns the oldest tree of the
// journal, and nil if there is no journal. The journal may be written meanwhile. maxSize limits
// the size of the tree in bytes, unless it is 0.
func TreeAt(file string, at time.Time, maxSize int64) (tree *store.Snapshot, from time.Time, err error) {
	parts, err := Parts(file)
	if err != nil {
		return nil, from, err
	}
	for _, name := range slices.Backward(parts) {
		older, begin, err := treeOfPart(name, at, maxSize)
		if err != nil {
			return tree, from, fmt.Errorf("%s: %w", name, err)
		}
		if tree, from = older, begin; !from.After(at) {
			break
		}
	}
	return tree, from, nil
}

func treeOfPart(name string, at time.Time, maxSize int64) (tree *store.Snapshot, from time.Time, err error) {
	f, err := localfile.Open(name)
	if err != nil {
		return nil, from, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, from, err
	}
	if info.Size() > MaxPast {
		return nil, from, fmt.Errorf("%d bytes are too many for the page: the limit is %d. Use doozer log -since", info.Size(), MaxPast)
	}
	state, err := journal.ReadStateAt(f, at)
	if err != nil {
		return nil, from, err
	}
	b := store.NewBuilder(state.Rev)
	for e, err := range state.Files() {
		if err != nil {
			return nil, from, err
		}
		if err := b.Add(e); err != nil {
			return nil, from, err
		}
		if maxSize > 0 && b.Size() > maxSize {
			return nil, from, fmt.Errorf("the tree is too large for the page: the limit is %d bytes. Use doozer log -since", maxSize)
		}
	}
	s := store.New(1)
	if err := s.Install(b); err != nil {
		return nil, from, err
	}
	return s.Snapshot(), state.Time, nil
}
