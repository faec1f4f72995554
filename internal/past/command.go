package past

import (
	"bytes"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/past/undo"
	"github.com/ha/doozerd/store"
)

// This file finds where the last command began. Nothing records that: a command such as an import is the transactions
// of one connection that follow each other closely, and change no file twice.

const (
	// CommandGap is the longest time between two transactions of one command.
	CommandGap = 2 * time.Second

	// deletionGap is the same for deletes of any connections of one user, as by a loop in a shell.
	deletionGap = time.Second

	// doubtGap is for how long a command may have stalled, or looked for another server.
	doubtGap = 20 * time.Second

	// slowChange is the mean time for a change above which a client may just as well be a service that keeps writing.
	slowChange = 100 * time.Millisecond
)

// A command is a run of transactions.
type command struct {
	author                store.Author
	first                 int64 // rev
	began, ended          time.Time
	transactions, changes int
	onlyDeletes           bool

	isMixed bool     // others have changed the selection in between
	earlier *command // of which it may be the rest
	follows bool     // another command is known to be before it
}

// A commandFinder follows a replay, and knows the last command at its end.
type commandFinder struct {
	quiet   int64 // an earlier replay has found no change after this rev
	since   Edge
	last    *command
	former  *fileSet                  // what the files were before last; nil stands for a missing one
	open    map[store.Author]*command // the last of each connection
	changed map[string]int64          // the last rev of each file, for the commands that are open
	pruned  time.Time
}

func (f *commandFinder) edge(e Edge, _ time.Time) error {
	f.since, f.last = e, nil
	f.open, f.changed = map[store.Author]*command{}, map[string]int64{}
	return nil
}

// isUndoable reports whether a change has an effect that undo takes back.
func isUndoable(c Change) bool {
	switch {
	case undo.IsExempt(c.Path) || isBound(c):
		return false
	case c.Op == store.Del:
		return c.Before != nil
	}
	return c.Before == nil || !bytes.Equal(c.Before.Body, c.Body)
}

func (f *commandFinder) transaction(first int64, at time.Time, changes []Change) error {
	if first > f.quiet {
		return errDone
	}
	if len(changes) == 0 {
		return nil
	}
	changes = slices.DeleteFunc(slices.Clone(changes), func(c Change) bool { return !isUndoable(c) })
	if len(changes) == 0 {
		return nil
	}
	next := &command{first: first, began: at, follows: f.last != nil}
	next.author = authorOf(changes[0])
	next.onlyDeletes = !slices.ContainsFunc(changes, func(c Change) bool { return c.Op != store.Del })
	c := f.commandOf(next, changes)
	if c != f.last {
		c.isMixed = c != next
		f.former.release()
		f.former = f.former.limits.newFileSet()
	}
	if c.earlier != nil && f.overlap(c.earlier, changes) {
		c.earlier = nil
	}
	c.ended, c.onlyDeletes = at, c.onlyDeletes && next.onlyDeletes
	c.transactions++
	c.changes += len(changes)
	f.last, f.open[next.author] = c, c
	f.prune(at)
	for _, change := range changes {
		f.changed[change.Path] = change.Rev
		if _, isKnown := f.former.files[change.Path]; isKnown {
			continue
		}
		f.former.files[change.Path] = change.Before
		if err := f.former.grow(max(sizeOf(change.Before), fileOverhead)); err != nil {
			return err
		}
	}
	return nil
}

// commandOf returns the command that a transaction continues, or next.
func (f *commandFinder) commandOf(next *command, changes []Change) *command {
	last, own := f.last, f.open[next.author]
	isAfter := func(c *command, gap time.Duration) bool { return c != nil && next.began.Sub(c.ended) <= gap }
	switch {
	case isAfter(last, deletionGap) && last.onlyDeletes && next.onlyDeletes && last.author.User == next.author.User:
		return last
	case isAfter(own, CommandGap) && !f.overlap(own, changes):
		return own
	case isAfter(own, doubtGap):
		next.earlier = own
	case isAfter(last, doubtGap) && isSameHost(last.author, next.author):
		next.earlier = last
	}
	if next.earlier != nil {
		next.earlier = new(*next.earlier)
		next.earlier.earlier = nil // or the chain would keep all commands in memory
	}
	return next
}

// overlap reports whether one of the files was changed before, since a command began.
func (f *commandFinder) overlap(c *command, changes []Change) bool {
	return slices.ContainsFunc(changes, func(change Change) bool { return f.changed[change.Path] >= c.first })
}

func isSameHost(a, b store.Author) bool {
	hostA, _, _ := net.SplitHostPort(a.Addr)
	hostB, _, _ := net.SplitHostPort(b.Addr)
	return a.User == b.User && hostA == hostB
}

// prune forgets the commands that nothing can continue.
func (f *commandFinder) prune(now time.Time) {
	if now.Sub(f.pruned) < doubtGap {
		return
	}
	f.pruned = now
	maps.DeleteFunc(f.open, func(_ store.Author, c *command) bool { return now.Sub(c.ended) > doubtGap })
	oldest := f.last.first
	for _, c := range f.open {
		oldest = min(oldest, c.first)
		if c.earlier != nil {
			oldest = min(oldest, c.earlier.first)
		}
	}
	maps.DeleteFunc(f.changed, func(_ string, rev int64) bool { return rev < oldest })
}

// mayReachBeyond reports whether c may have begun before the known changes.
func (c *command) mayReachBeyond(e Edge) bool {
	if e.IsBeginning() || c.follows && c.transactions == 1 {
		return false
	}
	return e.Time.IsZero() || c.began.Sub(e.Time) <= CommandGap
}

// isDoubtful reports whether c may be a part of a command, or more than one.
func (c *command) isDoubtful() bool {
	isLong := c.transactions > 1
	isSlow := c.ended.Sub(c.began) > time.Duration(c.changes)*slowChange
	switch {
	case c.isMixed:
		return true
	case isLong && !c.onlyDeletes && (isSlow || c.author.Addr == ""):
		return true
	case c.earlier == nil:
		return false
	case c.earlier.author == c.author:
		return isLong || c.earlier.transactions > 1
	}
	return isLong && c.earlier.transactions > 1
}

func (q *question) sinceLastCommand(segments int, isAll bool) (*Difference, error) {
	f := &commandFinder{quiet: q.stopRev, former: q.limits.newFileSet()}
	r, err := q.replay(segments, f)
	r.files.release()
	defer f.former.release()
	isCut := f.last == nil || f.last.mayReachBeyond(f.since)
	switch {
	case err != nil:
		return nil, err
	case isCut && !isAll && f.since.After == 0 && !f.since.IsBeginning():
		if f.last == nil {
			q.stopRev = min(q.stopRev, f.since.Rev)
		}
		return nil, errEarlier
	case f.last == nil:
		return nil, &Refusal{Reason: NoChange, Edge: f.since}
	case isCut:
		return nil, &Refusal{Reason: Uncertain, Edge: f.since, Rev: f.last.first - 1}
	case f.last.isDoubtful():
		return nil, &Refusal{Reason: Uncertain, Rev: f.last.first - 1}
	}
	return q.compare(f.last.first-1, f.former.files)
}
