package past

import (
	"cmp"
	"context"
	"net"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/store"
)

// This file lists commands, the newest first, for the WebView.

// Limits of the samples of a command.
const (
	maxSamples     = 3
	maxSampleValue = 4 << 10 // bytes
)

// A Summary is a command, and what a list shows of its files.
type Summary struct {
	*Command
	Dir     string   // the longest path that has all of its files
	Samples []Sample // its first files
}

// A Sample is the change of one file. A value is nil if it is absent or long, and may be a digest.
type Sample struct {
	Path          string
	Before, After []byte
	IsKnown       bool // no value is nil because it is long
}

// A PageQuery selects commands. Zero values do not limit it, except that of Limit.
type PageQuery struct {
	After, Before int64 // they begin between these revs
	Since, Until  time.Time
	User          string // or the host of a client
	WithBound     bool   // the files of sessions and leases count, too
	Limit         int
}

// A Page has the newest commands of a query.
type Page struct {
	Commands []*Summary // the newest first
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
	q.withDigests = true
	page := &Page{Settled: q.history.Rev}
	if query.Before > 0 {
		q.stopRev = query.Before - 1
	}
	err = q.widen(time.Time{}, func(segments int, isAll bool) error {
		g := &grouper{PageQuery: query, splitter: splitter{withBound: query.WithBound}, stopRev: q.stopRev}
		done, err := q.replay(segments, g)
		done.files.release()
		if err != nil {
			return err
		}
		mayBeCut := g.mayBeCut()
		hasEnough := len(page.Commands)+len(g.commands) > query.Limit
		needsNoOlder := hasEnough || g.start.IsBeginning() || !g.mayMiss(g.start)
		isComplete := isAll || (needsNoOlder && !g.lacksBeginning(query.Limit-len(page.Commands)))
		if isComplete || !mayBeCut {
			for _, c := range g.commands {
				if !isAll && g.isAtStart(c) {
					c.isNearEdge = false // the journal goes on, and Details will read it
				}
			}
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
	splitter
	stopRev int64

	start    Edge
	hasBegun bool
	gaps     []Edge
	commands []*Summary // at most one more than Limit, the oldest first
	firstAt  time.Time  // of the first command
	lastAt   time.Time  // of the last transaction of any of them
}

// mayMiss reports whether the query may have commands before an edge.
func (g *grouper) mayMiss(e Edge) bool {
	return e.Rev > g.After && (g.Since.IsZero() || Moment{Time: g.Since}.isBefore(e))
}

// mayBeCut reports whether the first command may have begun before the replay.
func (g *grouper) mayBeCut() bool {
	return len(g.commands) > 0 && (g.start.Time.IsZero() || g.firstAt.Sub(g.start.Time) <= CommandGap)
}

// isAtStart reports whether a command has begun soon after the replay did, and not after a gap.
func (g *grouper) isAtStart(c *Summary) bool {
	return c.isNearEdge && (len(g.gaps) == 0 || c.First <= g.gaps[0].After)
}

// lacksBeginning reports whether an earlier segment may have the beginning of one of the newest n commands. Only the
// first command of a connection counts: on a busy node, all of the history is near its edge.
func (g *grouper) lacksBeginning(n int) bool {
	newest := g.commands[max(0, len(g.commands)-n):]
	return slices.ContainsFunc(newest, func(c *Summary) bool { return c.isFirst && g.isAtStart(c) })
}

func (g *grouper) edge(e Edge, _ time.Time) error {
	g.restart(e)
	if e.Rev <= g.After { // no command reaches across After
		g.since = Edge{}
	}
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
	if isLate && at.Sub(g.lastAt) > CommandGap {
		return errDone
	}
	changes = g.counted(changes)
	if len(changes) == 0 || first <= g.After {
		return nil
	}
	c := g.add(first, at, changes)
	if c.transactions == 1 && !isLate && g.selects(c.Author, at) {
		g.list(c, changes[0].Path)
	}
	for _, listed := range slices.Backward(g.commands) {
		if listed.Command == c {
			g.lastAt = at
			listed.add(changes)
		}
		if listed.First <= c.First {
			break
		}
	}
	return nil
}

func (g *grouper) selects(author store.Author, at time.Time) bool {
	host, _, _ := net.SplitHostPort(author.Addr)
	isOfUser := g.User == "" || g.User == author.User || g.User == host
	return isOfUser && !at.Before(g.Since) && !Span{Until: g.Until}.endsBefore(at)
}

func (g *grouper) list(c *Command, firstPath string) {
	if len(g.commands) == 0 {
		g.firstAt = c.Began
	}
	s := new(Summary)
	if len(g.commands) > g.Limit { // most commands of a replay leave the list again, so their memory is reused
		s = g.commands[0]
		g.commands = g.commands[1:]
	}
	*s = Summary{Command: c, Dir: firstPath, Samples: s.Samples[:0]}
	g.commands = append(g.commands, s)
}

func (s *Summary) add(changes []Change) {
	for i := range changes {
		c := &changes[i]
		s.Dir = CommonDir(s.Dir, c.Path)
		isNamed := func(sample Sample) bool { return sample.Path == c.Path }
		if len(s.Samples) == maxSamples {
			continue
		}
		if k := slices.IndexFunc(s.Samples, isNamed); k >= 0 {
			s.Samples[k].IsKnown = false
			continue
		}
		s.Samples = append(s.Samples, sampleOf(c))
	}
}

// CommonDir returns the longest path that is dir or above it, and has a file.
func CommonDir(dir, file string) string {
	for dir != "/" {
		rest, isPrefix := strings.CutPrefix(file, dir)
		if isPrefix && (rest == "" || rest[0] == '/') {
			break
		}
		dir = path.Dir(dir)
	}
	return dir
}

func sampleOf(c *Change) Sample {
	s := Sample{Path: c.Path}
	before := cmp.Or(c.Before, &store.Event{})
	if max(len(before.Body), len(c.Body)) <= maxSampleValue {
		s.Before = before.Body
		s.After = c.Body
		s.IsKnown = true
	}
	return s
}
