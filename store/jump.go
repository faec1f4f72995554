package store

import (
	"fmt"

	"github.com/ha/doozerd/internal/jumps"
	"github.com/ha/doozerd/internal/keyspace"
)

// A jump leads to the next multiple of JumpSize. Suppose that two stores continue separately from one version, and
// one of them jumps. Their revs differ from then on, unless the other makes more than JumpSize revs. JavaScript
// represents integers exactly up to 2^53, which is enough for two million jumps. A recovery jumps up to 256 times, so
// that may be as few as 8,192 recoveries.
const JumpSize = 1 << 32

// lastJump is the largest rev to jump to. A snapshot can have JumpSize revs more.
const lastJump = maxRev - JumpSize

// NextJump returns the rev that a store at rev jumps to. The error is ErrNoJump.
func NextJump(rev int64) (int64, error) {
	if rev >= lastJump {
		return 0, fmt.Errorf("%w after rev %d", ErrNoJump, rev)
	}
	return (rev/JumpSize + 1) * JumpSize, nil
}

// jumpFrom returns a rev of the last epoch that the other stores of the cluster may have begun. A store that defers its
// commits belongs to a durable cluster, where a quorum begins epochs without the members that it cannot reach.
func (s *Store) jumpFrom() int64 {
	rev := s.Snapshot().rev
	if s.commits.deferred {
		rev += jumps.Escape * JumpSize
	}
	return rev
}

// Jump continues from the newest version at the rev that NextJump returns. A store that defers its commits first skips
// 32 times JumpSize revs. NextJump must not return an error for the resulting rev. Jump is for a store that leaves its
// cluster behind after a majority was lost. The other stores may have been ahead of it, and clients know their revs.
// These revs must not mean anything here:
//
//   - Every file gets the new rev. So a guard from before does not allow a change of it, because a guard n means
//     "at most n".
//   - History begins with the new rev, which has no event.
//   - A wait or watch for events from the next rev on continues, because it has missed nothing. One for a later rev, and a
//     wait for a version, get ErrTooLate.
//
// The mutations in last were agreed on before the jump and are not applied yet. Their guards are revs from before,
// so they are compared with the revs from before. The result of each is an event after the jump.
func (s *Store) Jump(last [][]byte) {
	before := s.Snapshot()
	rev, err := NextJump(s.jumpFrom())
	if err != nil {
		panic("store: " + err.Error())
	}
	judged, end := make([][]*version, len(last)), before
	for i, m := range last {
		if (&fenceCheck{tree: end}).isVoid(m, end.rev) {
			continue
		}
		judged[i], _ = end.nextAll(turn{}, m)
		end = &judged[i][len(judged[i])-1].snapshot
	}
	// The keys are at once as the last mutations leave them, so no revision after the jump shows two states.
	v, keys := &version{snapshot: before.jumped(rev)}, end.keys.jumped(before.rev, rev)
	if before.keys != nil {
		v.snapshot.keys = keys
	}
	*s.receipts = receipts{since: rev}
	s.begin(v, nil, jumped)
	for i, m := range last {
		if judged[i] != nil {
			s.addAll(s.signed(s.Snapshot().repeat(turn{changed: s.changed}, judged[i], keys), m))
		}
	}
}

// jumped returns the files of s, all at a higher rev.
func (s *Snapshot) jumped(rev int64) Snapshot {
	tree := *s
	if s.keys == nil {
		tree = s.withDescriptions()
	}
	return Snapshot{rev: rev, root: tree.root.setAt(rev), size: tree.size, keys: s.keys.jumped(s.rev, rev)}
}

// jumped returns the keys after a jump between two revs. They keep their attributes. The counter jumps at least as far, past
// all revisions of lost changes, and history counts as compacted. k may be nil.
func (k *keyState) jumped(from, to int64) *keyState {
	if k == nil {
		return nil
	}
	ahead := min(max(k.Revision-from, 0), keyspace.MaxRevision) // after an import
	revision := max(to+ahead, k.Revision+1)
	return &keyState{keyspace.Counters{Revision: revision, Compacted: revision}, k.byKey, k.byLease, newKeyLog(revision)}
}

// repeat returns the versions after s in which the events of others happen again. They must succeed.
func (s *Snapshot) repeat(now turn, others []*version, keys *keyState) []*version {
	w, result := s.draft(now), &others[len(others)-1].snapshot
	for _, v := range others {
		e := &v.event
		m := Mutation{Op: e.Op, Path: e.Path, Guard: Clobber, Body: e.Body, Session: e.Session}
		must(w.edit(&edit{Mutation: m, key: result.find(e.Path).key(), unbinds: true, movesBinding: true, endsSession: true}))
		again := &w.last().event
		if again.Err, again.Key = e.Err, e.Key; e.RaisesLevel() {
			again.Key = keys.Attrs()
		}
	}
	if result.keys != nil {
		w.tree.keys = keys
	}
	return w.finish()
}

// setAt returns a copy of e in which each file has the given rev. It shares the bodies.
func (e *entry) setAt(rev int64) *entry {
	if !e.isDir() {
		return &entry{rev: rev, changed: e.changed, body: e.body, bound: e.bound}
	}
	return &entry{rev: Dir, sub: e.sub.setAt(rev)}
}

func (n *node) setAt(rev int64) *node {
	c := *n
	if n.isLeaf() {
		c.items = clone(n.items)
		for i, e := range c.items {
			c.items[i] = e.setAt(rev)
		}
		return &c
	}
	c.children = clone(n.children)
	for i, child := range c.children {
		c.children[i] = child.setAt(rev)
	}
	return &c
}
