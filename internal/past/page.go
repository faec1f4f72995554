package past

import (
	"context"
	"maps"
	"net"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/store"
)

// This file lists commands, the newest first, for the WebView.

const (
	// maxPathsNamed is how many of its paths a Command has.
	maxPathsNamed = 3

	// maxCommandFiles is after how many files the next transaction begins another Command.
	maxCommandFiles = 100_000
)

// A Command is the transactions of one connection that are at most CommandGap apart, and change no file twice.
type Command struct {
	First, Last  int64 // the revs of its first and its last selected change
	Began, Ended time.Time
	Author       store.Author

	Created, Changed, Deleted int
	Bound                     int      // how many of these files belong to sessions or leases
	Paths                     []string // the first ones
	Dir                       string   // the longest path that has all of its files
}

// A PageQuery selects commands. Zero values do not limit it, except that of Limit.
type PageQuery struct {
	After, Before int64 // they begin between these revs
	Since, Until  time.Time
	User          string // or the host of a client
	WithBound     bool   // the files of sessions and leases count, too
	Limit         int
}

// Shows reports whether a change is a part of the commands that q lists.
func (q PageQuery) Shows(c Change) bool {
	hasEffect := c.Op != store.Del || c.Before != nil || store.IsInCtl(c.Path)
	return hasEffect && !etcdfile.IsMetadata(c.Path) && (q.WithBound || !isBound(c))
}

// A Page has the newest commands of a query.
type Page struct {
	Commands []*Command // the newest first
	Gaps     []Edge     // where commands of the query may be missing, in the same order
	HasMore  bool       // older commands are known
	End      *Edge      // where the known changes begin, if the query reaches that far and HasMore is false

	// Settled is the rev up to which no command can still grow. A query for what follows renews the top of the page.
	Settled int64
}

// Page lists commands. It reads only as many segments as it needs, and each about once.
func (r *Reader) Page(ctx context.Context, s Selection, query PageQuery) (*Page, error) {
	q, err := r.ask(ctx, s, true)
	defer q.close()
	if err != nil {
		return nil, err
	}
	q.withoutBodies = true
	page := &Page{Settled: q.history.Rev}
	if query.Before > 0 {
		q.stopRev = query.Before - 1
	}
	err = q.widen(time.Time{}, func(segments int, isAll bool) error {
		g := &grouper{PageQuery: query, stopRev: q.stopRev, open: map[store.Author]*openCommand{}}
		done, err := q.replay(segments, g)
		done.files.release()
		if err != nil {
			return err
		}
		mayBeCut := g.mayBeCut()
		hasEnough := len(page.Commands)+len(g.commands) > query.Limit
		isComplete := hasEnough || isAll || g.start.IsBeginning() || !g.mayMiss(g.start)
		if isComplete || !mayBeCut {
			slices.Reverse(g.commands)
			slices.Reverse(g.gaps)
			page.Commands = append(page.Commands, g.commands...)
			page.Gaps = append(page.Gaps, g.gaps...)
			q.stopRev = min(q.stopRev, g.start.Rev) // the next replay need not read these again
		}
		if !isComplete {
			return errEarlier
		}
		if !hasEnough && (g.start.IsBeginning() || g.mayMiss(g.start)) {
			page.End = &g.start
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	page.finish(query.Limit, time.Now())
	return page, nil
}

// finish drops what belongs to the next page, and lowers Settled.
func (p *Page) finish(limit int, now time.Time) {
	p.HasMore = len(p.Commands) > limit
	if p.HasMore {
		p.Commands = p.Commands[:limit]
		oldest := p.Commands[limit-1].First
		p.Gaps = slices.DeleteFunc(p.Gaps, func(e Edge) bool { return e.Rev < oldest })
	}
	for _, c := range p.Commands {
		if now.Sub(c.Ended).Abs() <= CommandGap+MaxSkew {
			p.Settled = min(p.Settled, c.First-1)
		}
	}
}

// A grouper follows a replay, and keeps the last commands that begin up to stopRev.
type grouper struct {
	PageQuery
	stopRev int64

	start    Edge
	hasBegun bool
	gaps     []Edge
	commands []*Command // at most one more than Limit
	firstAt  time.Time  // of the first command
	open     map[store.Author]*openCommand
	pruned   time.Time
}

// An openCommand may still grow.
type openCommand struct {
	*Command
	files map[string]bool
}

// mayMiss reports whether the query may have commands before an edge.
func (g *grouper) mayMiss(e Edge) bool {
	return e.Rev > g.After && (g.Since.IsZero() || Moment{Time: g.Since}.isBefore(e))
}

// mayBeCut reports whether the first command may have begun before the replay.
func (g *grouper) mayBeCut() bool {
	return len(g.commands) > 0 && (g.start.Time.IsZero() || g.firstAt.Sub(g.start.Time) <= CommandGap)
}

func (g *grouper) edge(e Edge, _ time.Time) error {
	clear(g.open)
	switch {
	case !g.hasBegun:
		g.hasBegun = true
		g.start = e
	case e.After >= g.stopRev:
		return errDone
	case g.mayMiss(e):
		g.gaps = append(g.gaps, e)
	}
	return nil
}

func (g *grouper) transaction(first int64, at time.Time, changes []Change) error {
	isLate := first > g.stopRev
	if isLate || at.Sub(g.pruned).Abs() > CommandGap {
		g.pruned = at
		maps.DeleteFunc(g.open, func(_ store.Author, c *openCommand) bool { return at.Sub(c.Ended).Abs() > CommandGap })
	}
	if isLate && len(g.open) == 0 {
		return errDone
	}
	changes = slices.DeleteFunc(slices.Clone(changes), func(c Change) bool { return c.Rev <= g.After || !g.Shows(c) })
	if len(changes) == 0 {
		return nil
	}
	author := authorOf(changes[0])
	c := g.open[author]
	if c == nil || !c.continuesWith(at, changes) {
		delete(g.open, author)
		if isLate || !g.selects(author, at) {
			return nil
		}
		c = g.begin(&Command{First: changes[0].Rev, Began: at, Author: author, Dir: changes[0].Path})
	}
	c.Ended = at
	for _, change := range changes {
		c.add(change)
	}
	return nil
}

func (g *grouper) selects(author store.Author, at time.Time) bool {
	host, _, _ := net.SplitHostPort(author.Addr)
	isOfUser := g.User == "" || g.User == author.User || g.User == host
	return isOfUser && !at.Before(g.Since) && !Span{Until: g.Until}.endsBefore(at)
}

func (g *grouper) begin(c *Command) *openCommand {
	if len(g.commands) == 0 {
		g.firstAt = c.Began
	}
	if len(g.commands) > g.Limit {
		g.commands = slices.Delete(g.commands, 0, 1)
	}
	g.commands = append(g.commands, c)
	g.open[c.Author] = &openCommand{c, map[string]bool{}}
	return g.open[c.Author]
}

func (c *openCommand) continuesWith(at time.Time, changes []Change) bool {
	overlaps := slices.ContainsFunc(changes, func(change Change) bool { return c.files[change.Path] })
	return at.Sub(c.Ended).Abs() <= CommandGap && !overlaps && len(c.files) < maxCommandFiles
}

func (c *openCommand) add(change Change) {
	c.Last = change.Rev
	if c.files[change.Path] { // a transaction of etcd may change a key twice
		return
	}
	c.files[change.Path] = true
	switch {
	case change.Op == store.Del:
		c.Deleted++
	case change.Before == nil:
		c.Created++
	default:
		c.Changed++
	}
	if isBound(change) {
		c.Bound++
	}
	if len(c.Paths) < maxPathsNamed {
		c.Paths = append(c.Paths, change.Path)
	}
	for c.Dir != "/" && !strings.HasPrefix(change.Path+"/", c.Dir+"/") {
		c.Dir = path.Dir(c.Dir)
	}
}
