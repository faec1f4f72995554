package store

import (
	"strings"

	"github.com/ha/doozerd/internal/visibility"
)

// A cursor reads the versions that the reader of a glob needs, in order. It passes over revs whose events are dropped
// if it can prove that none of them concerns the reader.
type cursor struct {
	history *history
	glob    *Glob
	to      int64    // the reader needs no transaction that begins after this rev
	last    *version // the one that was read last
}

// next returns the version of rev, or a later one if the reader needs none of those between. It is nil if there is none
// yet. It may lack a tree and an event. The error is ErrTooLate.
func (c *cursor) next(rev int64) (*version, error) {
	v, err := c.nextKept(rev)
	if err != nil || v != nil && v.lost {
		v = c.skipUnchangedFile(rev)
		if v == nil {
			v = c.skipOtherPaths(rev)
		}
		if v == nil {
			return nil, ErrTooLate
		}
	}
	c.last = v
	return v, nil
}

// nextKept is next for a rev from which on all events are kept.
func (c *cursor) nextKept(rev int64) (*version, error) {
	if v := c.history.inOverflow(rev); v != nil {
		return v, nil
	}
	switch changes := &c.history.changes; {
	case c.glob.MayMatchCtl():
		return c.history.next(rev)
	case c.last != nil && c.last.snapshot.rev == rev-1 && c.last.number > 0:
		return changes.after(c.last)
	default:
		return changes.from(rev)
	}
}

// skipped returns a version that stands for all revs up to this one. It has no event, and so it ends a transaction.
func skipped(rev int64) *version { return &version{snapshot: Snapshot{rev: rev}} }

// skipUnchangedFile skips to the oldest tree, if that proves that nothing has matched from rev on. Otherwise it returns nil.
func (c *cursor) skipUnchangedFile(rev int64) *version {
	oldest := c.history.changes.oldestKept()
	if oldest == nil || c.glob.MayMatchCtl() {
		oldest = c.history.oldestInRing()
	}
	if oldest.snapshot.rev < rev || !oldest.tree().isUnchanged(c.glob, rev) {
		return nil
	}
	return skipped(oldest.snapshot.rev)
}

// isUnchanged reports whether s proves that no event from rev on has matched g. The proof is a file from before rev. Either
// g names that file, or only paths below it, where nothing can be written.
func (s *Snapshot) isUnchanged(g *Glob, rev int64) bool {
	path := g.literal()
	if !g.isLiteral() {
		path = path[:strings.LastIndexByte(path, '/')]
	}
	file := s.find(path)
	return file != nil && !file.isDir() && file.rev < rev && visibility.Sees(g.visible, path)
}

// skipOtherPaths is next by the path log. It returns nil if a change that concerns the reader is lost, or may be.
func (c *cursor) skipOtherPaths(rev int64) *version {
	if v, err := c.history.at(rev); err == nil && !v.lost { // after large values, changes may have less than the ring
		return v
	}
	oldest := c.history.oldestInRing() // first: the log then has everything before it
	log := c.history.paths.Load()
	if rev <= log.since || rev <= c.history.ctlPathsSince && c.glob.MayMatchCtl() {
		return nil
	}
	inTransaction := c.last != nil && c.last.event.More
	for e := range log.from(rev) {
		if e.rev >= oldest.snapshot.rev {
			break
		}
		switch {
		case e.rev > c.to && !inTransaction:
			return skipped(c.to)
		case c.glob.concerns(e.path):
			return c.history.withEvent(e.rev)
		case inTransaction && !e.more:
			return skipped(e.rev)
		}
	}
	if inTransaction || rev == oldest.snapshot.rev {
		return oldest
	}
	return skipped(oldest.snapshot.rev - 1) // oldest may begin a transaction in /ctl, whose end changes lacks
}

// concerns reports whether the reader of g may need a change of which only the path is known. The answer never depends on
// how a hidden path is spelled, or else globs could probe for it. A user sees its own sessions, which only their bodies
// tell from the others, so all sessions count alike.
func (g *Glob) concerns(path string) bool {
	if strings.HasPrefix(path, SessionDir) && !visibility.Sees(g.visible, path) {
		return g.matchBelow(SessionDir)
	}
	return g.Match(path) && visibility.Sees(g.visible, path)
}

// withEvent returns a version with the event of rev, or nil if that is dropped. The version may lack a tree.
func (h *history) withEvent(rev int64) *version {
	if v, err := h.at(rev); err == nil {
		return v
	}
	if v, err := h.changes.upTo(rev); err == nil && v.snapshot.rev == rev && !v.lost {
		return v
	}
	if events := h.ctl.Load().from(rev); len(events) > 0 && events[0].Rev == rev {
		return &version{snapshot: Snapshot{rev: rev}, event: events[0]}
	}
	return nil
}
