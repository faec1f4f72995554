package store

import "fmt"

// A leap leads to the next multiple of LeapSize. Suppose that two stores continue separately from one version, and
// one of them leaps. Their revs differ from then on, unless the other makes more than LeapSize revs. JavaScript
// represents integers exactly up to 2^53, which is enough for two million leaps. A recovery leaps up to 256 times, so
// that may be as few as 8,192 recoveries.
const LeapSize = 1 << 32

// lastLeap is the largest rev to leap to. A snapshot can have LeapSize revs more.
const lastLeap = maxRev - LeapSize

// NextLeap returns the rev that a store at rev leaps to. The error is ErrNoLeap.
func NextLeap(rev int64) (int64, error) {
	if rev >= lastLeap {
		return 0, fmt.Errorf("%w after rev %d", ErrNoLeap, rev)
	}
	return (rev/LeapSize + 1) * LeapSize, nil
}

// Leap continues from the newest version at the rev that NextLeap returns. NextLeap must not return an error. Leap
// is for a store that leaves its cluster behind after a majority was lost. The other stores may have been ahead of
// it, and clients know their revs. These revs must not mean anything here:
//
//   - Every file gets the new rev. So a guard from before does not allow a change of it, because a guard n means
//     "at most n".
//   - History begins with the new rev, which has no event.
//   - A wait or watch for events from the next rev on continues, because it has missed nothing. One for a later rev, and a
//     wait for a version, get ErrTooLate.
//
// The mutations in last were agreed on before the leap and are not applied yet. Their guards are revs from before,
// so they are compared with the revs from before. The result of each is an event after the leap.
func (s *Store) Leap(last [][]byte) {
	before := s.Snapshot()
	rev, err := NextLeap(before.rev)
	if err != nil {
		panic("store: " + err.Error())
	}
	v := &version{snapshot: Snapshot{rev: rev, root: before.root.setAt(rev), size: before.size}}
	s.begin(v, nil, leapt)
	for _, m := range last {
		judged := before.nextAll(turn{}, m)
		before = &judged[len(judged)-1].snapshot
		s.addAll(s.signed(s.Snapshot().repeat(turn{changed: s.changed}, judged), m))
	}
}

// repeat returns the versions after s in which the events of others happen again. They must succeed.
func (s *Snapshot) repeat(now turn, others []*version) []*version {
	var t Transaction
	for _, v := range others {
		t = append(t, Change{Op: v.event.Op, Path: v.event.Path, Guard: Clobber, Body: v.event.Body, Session: v.event.Session})
	}
	versions, err := s.transact(now, t)
	if err != nil {
		panic(fmt.Sprintf("store: broken: repeating a change failed: %v", err))
	}
	for i, v := range others {
		versions[i].event.Err = v.event.Err
	}
	return versions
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
