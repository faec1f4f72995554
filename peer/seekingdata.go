package peer

import (
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/disks"
	"github.com/ha/doozerd/peer/internal/epoch"
	"github.com/ha/doozerd/peer/internal/transfer"
	"github.com/ha/doozerd/store"
)

// This file finds the data with which a seeker continues: that in its memory, or that in its journal.

// showsMemory reports whether this host may report the tree in its memory to a leader, instead of reading its journal.
// The journal must not be ahead of the tree. It usually is not, because the recorder stores only what the node has
// applied. But a host that has just joined may be behind its journal.
func (s *seeking) showsMemory() bool {
	c, stored := s.former, s.epochs.ownStored
	return c != nil && c.Disks().Commits() && 0 < stored && stored <= c.Disks().Applied()
}

// promiseFromMemory stores a promise in the disk mark, and then reports the tree in memory. It reads no journal.
func (s *seeking) promiseFromMemory(promise int64) {
	d := s.former.EpochData()
	j := HeldJournal{Cluster: d.Cluster, Rev: d.Rev, Origin: d.Origin, Quorum: d.Quorum, Committed: d.Committed}
	s.epochs.disk.Start(host{s.nodeState}, func() func() {
		_, err := s.surroundings.Storage.UpdateMark(func(m diskmark.Mark) diskmark.Mark {
			if j.Mark = m; m.ID != "" {
				m.Least = max(m.Least, epoch.First(promise))
			}
			return m
		})
		return func() { s.held(j, promise, err) }
	})
}

// loadMemory builds the first tree of an epoch from the tree in memory.
func (s *seeking) loadMemory(number int64) error {
	tree, err := s.replayOf(s.store).Finish(s.journal.Rev, nil)
	if err == nil {
		err = tree.SkipTo(epoch.First(number))
	}
	s.tree, s.treeOf = tree, number
	return err
}

// findBase looks for this host's newest tree whose history is a prefix of the member's. It returns false if it has
// begun to load that tree from the journal.
func (s *seeking) findBase(member codec.EpochData) (isFound bool) {
	s.base, s.baseFor = transfer.Base{}, member.Cluster
	if s.former != nil {
		s.base = s.baseInMemory(member)
		if s.base.Tree != nil && !s.base.HasTail {
			return true
		}
	}
	j, storage := s.journal, s.replayStorage()
	after := commonPrefix(codec.EpochData{Cluster: j.Cluster, Rev: j.Rev, Origin: j.Origin, Quorum: j.Quorum}, member)
	if after == 0 || storage == nil || !s.epochs.isHeld || j.Damage != nil {
		return true
	}
	s.epochs.disk.Start(host{s.nodeState}, func() func() {
		tree, cause := storage.Replay(after)
		if cause != nil {
			tree, _ = storage.Replay(j.Rev) // the member's snapshot can still be compared with this tree
		}
		return func() {
			s.epochs.stepAt = 0
			if tree != nil {
				s.base = transfer.Base{Tree: tree, After: after, HasTail: cause != nil}
			}
			if cause != nil {
				s.log.Info("this host needs a snapshot, because its journal cannot be continued", "after", after, "cause", cause)
			}
		}
	})
	return false
}

// baseInMemory returns the applied tree if the member has all of its changes. Otherwise it returns the committed tree
// if that is in the member's lineage. As a last resort, it returns the applied tree with HasTail set, which serves only
// for a comparison.
func (s *seeking) baseInMemory(member codec.EpochData) transfer.Base {
	after := commonPrefix(s.former.EpochData(), member)
	switch view := s.store.Committed(); {
	case after == 0:
		return transfer.Base{}
	case after >= s.former.Disks().LastChange():
		return transfer.Base{Tree: s.replayOf(s.store), After: after}
	case isOfLine(view.Snapshot(), member):
		rev := view.Snapshot().Rev()
		adopted, _ := transfer.LineOf(member).InEpochOf(rev)
		return transfer.Base{Tree: s.replayOf(view), After: min(rev, adopted.Rev)} // only pulses are committed before a quorum has them
	}
	return transfer.Base{Tree: s.replayOf(s.store), After: after, HasTail: true}
}

// isOfLine reports whether a tree has the quorum record of the member's cluster, and is of an epoch that has led to the
// member's.
func isOfLine(tree *store.Snapshot, member codec.EpochData) bool {
	record, _ := disks.RecordOf(tree)
	adopted, _ := transfer.LineOf(member).InEpochOf(tree.Rev())
	return isSameRecord(record, ctl.ParseQuorum(member.Quorum)) && adopted.Cluster != ""
}

// commonPrefix returns the rev up to which this host and a member have the same changes, or 0.
func commonPrefix(own, member codec.EpochData) int64 {
	record := ctl.ParseQuorum(member.Quorum)
	rev := ctl.ParseOrigin([]byte(own.Origin)).With(own.Cluster, own.Rev).CommonPrefix(transfer.LineOf(member))
	if !isSameRecord(ctl.ParseQuorum(own.Quorum), record) || rev < record.Since {
		return 0
	}
	return rev
}

// isSameRecord reports whether no forced recovery lies between two quorum records. A forced recovery would have given
// all files new revs.
func isSameRecord(a, b ctl.Quorum) bool {
	return b.Commits() && a.Identity == b.Identity && a.Since == b.Since
}

func (e *nodeState) replayOf(s *store.Store) *store.Replay {
	return transfer.ReplayOf(s, e.config.shares())
}
