package store

import (
	"bytes"
	"fmt"
	"slices"
)

// This file copies the retained changes outside /ctl to another store, after the tree. Without them, a client could not
// resume a watch at a member that has joined since its last event. The changes travel as an undo log, the newest first.
// So no value travels twice, and a wrong log cannot damage the newest tree.

// An Undo is a change and the file that it has replaced.
type Undo struct {
	// Event is the change. It has no Body: the tree after it has that.
	Event Event

	// Before is the file before the change, as the Set that made it, without Path. Its Rev is Missing if there was none, or if
	// the file is in /ctl.
	Before Event
}

// Size returns about how many bytes u takes in a message.
func (u *Undo) Size() int {
	user, addr := u.Event.Author.Texts()
	return len(u.Event.Path) + len(u.Before.Body) + len(user) + len(addr)
}

// UndoLog returns all changes outside /ctl after the rev since, the newest first. It has whole transactions, within
// maxChanges and maxBytes. Only the writer may call it.
func (s *Store) UndoLog(maxChanges, maxBytes int) (log []Undo, since int64) {
	versions := s.history.changes.newest(maxChanges + 1)
	base := versions[0].tree()
	since = base.rev
	changed := map[string]Event{}
	for _, v := range versions[1:] {
		e := v.event
		if IsInCtl(e.Path) && !e.More && (len(log) == 0 || !log[len(log)-1].Event.More) {
			continue // history began with it, and it is no part of a transaction
		}
		u := Undo{Event: Event{Rev: e.Rev, Op: e.Op, More: e.More, Path: e.Path, Session: e.Session, Changed: e.Changed, Author: e.Author}}
		if !IsInCtl(e.Path) {
			before, ok := changed[e.Path]
			if !ok {
				before = base.setOf(e.Path)
			}
			if before.Op == Set {
				u.Before = Event{Rev: before.Rev, Body: before.Body, Session: before.Session, Changed: before.Changed}
			}
			changed[e.Path] = e
		}
		log = append(log, u)
	}
	slices.Reverse(log)
	return cutUndoLog(log, since, maxBytes)
}

// newest returns up to n of the newest versions, oldest first. All but the first have their events, and the first one is
// not in the middle of a transaction.
func (c *changes) newest(n int) (versions []*version) {
	for v := c.get(c.count.Load()); v != nil && len(versions) < n; v = c.get(v.number - 1) {
		if versions = append(versions, v); !v.hasEvent() {
			break
		}
	}
	slices.Reverse(versions)
	for versions[0].event.More {
		versions = versions[1:]
	}
	return versions
}

// setOf returns the Set that made a file, or the zero Event if there is none.
func (s *Snapshot) setOf(path string) Event {
	f := s.find(path)
	if f == nil || f.isDir() {
		return Event{}
	}
	return Event{Rev: f.rev, Op: Set, Path: path, Body: f.body.bytes(), Session: f.session(), Changed: f.changed}
}

// cutUndoLog leaves out the oldest transactions until the rest has at most maxBytes.
func cutUndoLog(log []Undo, since int64, maxBytes int) ([]Undo, int64) {
	size, end := 0, 0 // end is the index of the last change of the transaction that is being counted
	for k := range log {
		if !log[k].Event.More {
			end = k
		}
		if size += log[k].Size(); size > maxBytes {
			return log[:end], log[end].Event.Rev
		}
	}
	return log, since
}

// A past is the history that a Builder makes from an undo log.
type past struct {
	since    int64
	tree     Snapshot   // before the oldest change so far
	result   Snapshot   // after the transaction of that change
	versions []*version // the newest first
	isBroken bool
}

// BeginPast says that the changes outside /ctl after the rev since follow, by calls of AddUndo. No more files can be added.
// The caller must add all of these changes before it installs the version.
func (b *Builder) BeginPast(since int64) {
	if v, err := b.version(); err == nil && since >= 0 && since < b.rev {
		b.past = &past{since: since, tree: v.snapshot}
		b.past.tree.rev++
	}
}

// AddUndo adds the next older change. An error wraps ErrBadSnapshot. The version can still be installed then, and has no
// history.
func (b *Builder) AddUndo(u Undo) error {
	p := b.past
	if p == nil || p.isBroken {
		return nil
	}
	if why := p.add(u); why != "" {
		p.isBroken = true
		return fmt.Errorf("%w: the change of rev %d %s", ErrBadSnapshot, u.Event.Rev, why)
	}
	return nil
}

// add makes the version of a change, and takes the change back. It returns why that is impossible, or "".
func (p *past) add(u Undo) string {
	e := u.Event
	e.Body = nil
	switch {
	case CheckPath(e.Path) != nil || e.Op != Set && e.Op != Del:
		return "is invalid"
	case e.Rev <= p.since || e.Rev >= p.tree.rev || u.Before.Rev < Missing || u.Before.Rev >= e.Rev:
		return "is out of order"
	case e.More && (len(p.versions) == 0 || e.Rev+1 != p.tree.rev):
		return "is part of an incomplete transaction"
	case !e.More:
		p.result = p.tree
	}
	v := &version{snapshot: p.result, event: e, garbage: versionOverhead + int64(len(e.Path))}
	v.snapshot.rev, p.tree.rev = e.Rev, e.Rev
	p.versions = append(p.versions, v)
	if IsInCtl(e.Path) {
		return ""
	}
	now := p.tree.setOf(e.Path)
	if e.Op == Set && now.Rev != e.Rev || e.Op == Del && now.Op == Set {
		return "is not in the tree"
	}
	v.event.Body = now.Body
	if p.edit(v, &edit{Mutation: Mutation{Op: Del}}) != nil || u.Before.Rev != Missing && p.restore(v, u.Before) != nil {
		return "cannot be taken back"
	}
	return ""
}

// restore puts back the file that v has replaced. The file of its session is not needed, since nobody reads /ctl here.
func (p *past) restore(v *version, before Event) error {
	v.garbage += fileSize(v.event.Path, len(before.Body))
	m := Mutation{Op: Set, Body: bytes.Clone(before.Body), Session: before.Session}
	return p.edit(v, &edit{Mutation: m, rev: before.Rev, turn: turn{changed: before.Changed}})
}

// edit applies d to the file of v. It belongs to no run, so it copies the nodes that it changes.
func (p *past) edit(v *version, d *edit) error {
	d.Path, d.Guard = v.event.Path, Clobber
	p.tree.root = d.apply(p.tree.root)
	p.tree.size += d.grown
	v.garbage += d.copied
	return d.err
}

// before returns the versions before newest, oldest first. The first one has only the tree. If the log has the event of
// newest, newest gets it. p may be nil.
func (p *past) before(newest *version) []*version {
	if p == nil || p.isBroken {
		return nil
	}
	base := &version{snapshot: p.tree, lost: true}
	base.snapshot.rev = p.since
	versions := p.versions
	if len(versions) > 0 && versions[0].snapshot.rev == newest.snapshot.rev {
		if !IsInCtl(versions[0].event.Path) {
			newest.event, newest.lost = versions[0].event, false
		}
		versions = versions[1:]
	}
	versions = append(slices.Clone(versions), base)
	slices.Reverse(versions)
	return versions
}
