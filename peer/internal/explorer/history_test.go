package explorer

import (
	"fmt"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/epoch"
	"github.com/ha/doozerd/store"
)

// An entry is a change. It also stands for its history, which is the chain of its parents.
type entry struct {
	parent id
	codec.EpochData
	recordRev int64
}

// root is the entry of the first record.
const root id = 1

func (w *world) rev(e id) int64          { return w.entries.all[e].Rev }
func (w *world) epochOf(e id) int8       { return int8(epoch.Of(w.rev(e))) }
func (w *world) placeInEpoch(e id) int64 { return w.rev(e) % store.JumpSize }
func (w *world) isRecord(e id) bool      { return w.entries.all[e].recordRev == w.rev(e) }

func (w *world) recordOf(e id) ctl.Quorum {
	return remember(w.records, e, func() ctl.Quorum { return ctl.ParseQuorum(w.entries.all[e].Quorum) })
}

// extend returns the entry that writes a record after parent. If record is "", it writes another file.
func (w *world) extend(parent id, record string) id {
	e := w.entries.all[parent]
	e.parent = parent
	e.Rev++
	if record != "" {
		e.Quorum, e.recordRev = record, e.Rev
	}
	return w.entries.id(e)
}

// begin returns the entry with which a source begins an epoch, as core.Continue does.
func (w *world) begin(from id, o outcome) id {
	e := w.entries.all[from]
	e.Origin = string(ctl.ParseOrigin([]byte(e.Origin)).With(e.Cluster, e.Rev).Append(nil))
	e.parent, e.Cluster, e.Rev = from, fmt.Sprint("E", o.epoch), epoch.First(int64(o.epoch))+1
	moves := map[string]string{}
	for k, disk := range o.moves {
		if disk != 0 {
			moves[nameOf(disk)] = addrOf(k)
		}
	}
	if len(moves) == 0 {
		return w.entries.id(e)
	}
	return w.extend(w.entries.id(e), w.recordOf(from).Moved(moves).String())
}

// upTo returns the last entry in the history of e that is no newer than rev.
func (w *world) upTo(e id, rev int64) id {
	for w.rev(e) > rev {
		e = w.entries.all[e].parent
	}
	return e
}

// precedes reports whether the history of b has a.
func (w *world) precedes(a, b id) bool { return w.upTo(b, w.rev(a)) == a }

// next returns the entry after a in the history of b.
func (w *world) next(a, b id) id {
	for w.entries.all[b].parent != a {
		b = w.entries.all[b].parent
	}
	return b
}

// commonPrefix returns the part of a journal that a host keeps when it catches up with a member.
func (w *world) commonPrefix(journal, memory id) id {
	own, member := w.entries.all[journal], w.entries.all[memory]
	theirs := ctl.ParseOrigin([]byte(member.Origin)).Line(member.Cluster, member.Rev)
	return w.upTo(journal, ctl.ParseOrigin([]byte(own.Origin)).With(own.Cluster, own.Rev).CommonPrefix(theirs))
}

// treeOf returns the files of an entry that a tracker reads.
func (w *world) treeOf(k id) *store.Snapshot {
	return remember(w.trees, k, func() *store.Snapshot {
		e := w.entries.all[k]
		b := store.NewBuilder(e.Rev)
		_ = b.Add(store.Event{Rev: 1, Path: store.LevelPath, Body: store.RaiseLevel().Body}) // Snapshot returns the error
		_ = b.Add(store.Event{Rev: e.recordRev, Path: ctl.QuorumPath, Body: []byte(e.Quorum)})
		tree, err := b.Snapshot()
		if err != nil {
			panic(err)
		}
		return tree
	})
}
