package past

import (
	"context"
	"errors"
	"time"

	"github.com/ha/doozerd/store"
)

// This file finds the changes of one command that a Page has listed.

// ErrUnknownCommand reports that no known command has these revs.
var ErrUnknownCommand = errors.New("this node does not know that command, or no longer")

// A DetailsQuery names a command. The selection and WithBound must be those of its Page.
type DetailsQuery struct {
	First, Last        int64
	WithBound          bool
	MaxFiles, MaxBytes int
}

// Details are the changes of a command.
type Details struct {
	Changes []Change // one for each file
	HasMore bool     // the limits have left some out

	IsCut  bool // see [Command.IsCut]
	GoesOn bool // it has changes after Last
	IsPart bool // one of its transactions has also written files outside the selection

	// Undo compares the files that an undo of the command concerns. It is nil if HasMore is set.
	Undo *Difference
}

// Details returns the changes of a command.
func (r *Reader) Details(ctx context.Context, s Selection, query DetailsQuery) (d *Details, err error) {
	q, err := r.ask(ctx, s, true)
	defer q.close()
	if err != nil {
		return nil, err
	}
	q.stopRev = query.Last
	err = q.widen(time.Time{}, func(segments int, isAll bool) error {
		c := &collector{DetailsQuery: query, isAll: isAll, indexOf: map[string]int{}}
		c.withBound = query.WithBound
		done, err := q.replay(segments, c)
		done.files.release()
		switch {
		case err != nil:
			return err
		case c.found == nil || c.found.Last < query.Last:
			return ErrUnknownCommand
		case c.found.isNearEdge && c.since.After == 0 && !isAll:
			return errEarlier
		}
		d = &c.details
		d.IsCut = c.found.IsCut()
		return nil
	})
	if err != nil || d.HasMore {
		return d, err
	}
	former := map[string]*store.Event{}
	for _, c := range d.Changes {
		if !isBound(c) {
			former[c.Path] = c.Before
		}
	}
	if err := q.verifyFormer(query.First-1, former); err != nil {
		return nil, err
	}
	d.Undo, err = q.compare(query.First-1, former)
	return d, err
}

// A collector follows a replay, and keeps the changes of one command.
type collector struct {
	DetailsQuery
	splitter
	isAll bool

	found   *Command
	details Details
	indexOf map[string]int // of each path in details
	size    int
}

func (c *collector) edge(e Edge, _ time.Time) error {
	switch {
	case e.Rev < c.First:
		c.restart(e)
		return nil
	case e.After == 0 && !c.isAll:
		return errEarlier
	}
	return errDone
}

func (c *collector) transaction(first int64, at time.Time, changes []Change) error {
	isOver := c.found == nil || at.Sub(c.found.Ended) > CommandGap
	if first > c.Last && isOver {
		return errDone
	}
	counted := c.counted(changes)
	if len(counted) == 0 {
		return nil
	}
	// Where a client writes some files again and again, the limits of its commands depend on where a replay begins.
	// The list has decided that one begins here.
	if first == c.First {
		delete(c.open, writerOf(authorOf(counted[0])))
		if c.last != nil {
			c.last.onlyDeletes = false
		}
	}
	command := c.add(first, at, counted)
	if first == c.First {
		c.found = command
	}
	switch {
	case command != c.found:
	case first > c.Last:
		c.details.GoesOn = true
		return errDone
	default:
		last := changes[len(changes)-1]
		hasAllRevs := !last.More && last.Rev-first+1 == int64(len(changes))
		c.details.IsPart = c.details.IsPart || !hasAllRevs
		c.keep(counted)
	}
	return nil
}

func (c *collector) keep(changes []Change) {
	d := &c.details
	for _, change := range changes {
		i, isAgain := c.indexOf[change.Path]
		switch {
		case isAgain:
			d.Changes[i].Event = change.Event
		case len(d.Changes) == c.MaxFiles || c.size > c.MaxBytes:
			d.HasMore = true
		default:
			c.indexOf[change.Path] = len(d.Changes)
			d.Changes = append(d.Changes, change)
			c.size += int(sizeOf(&change.Event) + sizeOf(change.Before))
		}
	}
}
