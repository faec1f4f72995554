package peer

import (
	"fmt"
	"slices"

	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/link"
	"github.com/ha/doozerd/store"
)

// This file refuses an observer that has no room for the data. Its quota does not limit the cluster, so it would run out
// of memory sooner or later.

// excessShare is by which part the data may exceed the quota of an observer. A voter that is restarted is an observer
// for a moment, and must be able to load a full store with its last writes and its reserve.
const excessShare = 4

// checkRoom ends the node if it is an observer that the data has outgrown.
func (s *running) checkRoom(status *clusterstatus.Status) {
	if s.isMember && status.Majority && !s.core.Members().Decides() {
		s.refuseAbove(status.Size, status.Size, status.Quota)
	}
}

// A fetchedSize is the size of the first files of a snapshot.
type fetchedSize struct {
	files int
	bytes int64
}

// checkRoomForPart is checkRoom during the first fetch. The whole data might not fit into the memory of the process.
func (s *running) checkRoomForPart(from link.Remote, p *codec.Part) {
	if p == nil || s.core.HasData() || len(p.Content) == 0 {
		return
	}
	if p.Offset == 0 {
		s.fetched = fetchedSize{}
	}
	if p.Offset != s.fetched.files {
		return
	}
	s.fetched.files += len(p.Content)
	for _, file := range p.Content {
		s.fetched.bytes += int64(store.EntryOverhead + len(file.Path) + len(file.Body))
	}
	s.refuseAbove(s.fetched.bytes, 0, from.Quota)
}

// refuseAbove ends the node if so many stored bytes are too much for it, although others have room. size is that of all
// data, or 0 if it is not known. A host that the cluster may need for a quorum or a recovery always stays.
func (s *running) refuseAbove(stored, size, ofOthers int64) {
	c := &s.config
	isNeeded := c.Durable || slices.Contains(c.Attach, c.Addr) || s.former != nil
	if s.err != nil || isNeeded || c.Quota == 0 || ofOthers <= c.Quota || stored <= c.Quota+c.Quota/excessShare {
		return
	}
	needed := func(quota int64) string { return memory.Format(int64(memory.For(quota))) }
	data := memory.Format(size)
	if size == 0 {
		data = "at least " + memory.Format(stored)
	}
	s.err = fmt.Errorf("this observer has room for %s of data, but the cluster has %s: it needs at least %s of usable memory now, "+
		"and %s for the cluster's quota of %s. Give it more memory, or a higher -quota if it has enough",
		memory.Format(c.Quota), data, needed(stored), needed(ofOthers), memory.Format(ofOthers))
}
