package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/cmd/doozer/internal/shell"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/internal/past"
	"github.com/ha/doozerd/store"
)

// This file says whose changes undo takes back and which it leaves out, and keeps it from skipping the last command.

// errSkipped reports that undo cannot take back the last command.
var errSkipped = errors.New("nothing was changed")

// reviewUndo describes the changes after rev. isLast says that the user has asked for the last command.
func (c *call) reviewUndo(ctx context.Context, source past.Source, s past.Selection, rev int64, isLast bool) (*past.Review, error) {
	r, err := past.ReviewAfter(ctx, source, s, rev, isLast)
	if err != nil && !isLast && ctx.Err() == nil { // the old state is exact without it
		return &past.Review{IsPartial: true}, nil
	}
	hasKeys := c.etcd || s.Path == "/" || strings.HasPrefix(s.Path+"/", "/etcd/")
	if err == nil && !hasKeys {
		err = r.AddKeys(ctx, source, s.Path, rev)
		if errors.Is(err, client.ErrPermission) { // such a user cannot have written them
			err = nil
		}
	}
	if err != nil {
		return nil, err
	}
	if isLast && r.Skipped != nil {
		return nil, c.explainSkipped(r, rev)
	}
	return r, nil
}

func (c *call) explainSkipped(r *past.Review, rev int64) error {
	last := r.Skipped
	what := c.leftOutName(last.Path) + ", which belongs to a session or a lease"
	var advice []string
	if key, isKey := etcdfile.KeyAt(last.Path); isKey && !c.etcd && c.args[0] != "/" {
		what = c.leftOutName(last.Path)
		advice = append(advice, "To take that back: "+shell.Line([]string{c.Name, "undo", "-etcd", key}))
	}
	if r.Changes > 0 {
		advice = append(advice, fmt.Sprintf("To take back the command before (%s): %s",
			describeChanges(r), c.pastLine("undo", c.args[0], fmt.Sprint(rev))))
	}
	user, addr := last.Author.Texts()
	err := fmt.Errorf("%w: the last command in %s (%v, by %s) has changed %s", errSkipped,
		c.args[0], past.Moment{Rev: last.Rev, Time: last.When()}, authorText(store.Author{User: user, Addr: addr}), what)
	return console.Advise(err, strings.Join(advice, "\n"))
}

// tellReview says on standard error what an undo takes back, and what it leaves out.
func (c *call) tellReview(r *past.Review, hasPlan bool) {
	switch {
	case hasPlan && r.Changes > 0:
		c.Warn("this takes back %s", describeChanges(r))
	case hasPlan:
		c.Warn("this takes back changes whose times and authors are not known")
	}
	if len(r.LeftOut) == 0 {
		return
	}
	var names []string
	for _, path := range r.LeftOut {
		names = append(names, c.leftOutName(path))
	}
	if r.MoreLeftOut {
		names = append(names, "and more")
	}
	reason := "they belong to sessions or leases"
	if !c.etcd {
		reason += ", or need -etcd"
	}
	c.Warn("left out, because %s: %s", reason, strings.Join(names, ", "))
}

func (c *call) leftOutName(path string) string {
	if key, isKey := etcdfile.KeyAt(path); isKey {
		return "the etcd key " + console.Printable(key)
	}
	return path
}

// describeChanges returns the number, the times and the authors of the changes that an undo takes back.
func describeChanges(r *past.Review) string {
	text := console.Count(r.Changes, "change")
	began, ended := past.Moment{Time: r.Began}.String(), past.Moment{Time: r.Ended}.String()
	switch {
	case r.Began.IsZero():
	case began == ended:
		text += " of " + began
	default:
		text += " from " + began + " to " + ended
	}
	var authors []string
	for _, a := range r.Authors {
		authors = append(authors, authorText(a))
	}
	text += ", by " + strings.Join(authors, " and ")
	if r.IsPartial {
		text += ", and perhaps more"
	}
	return text
}

func authorText(a store.Author) string {
	if a.User != "" && a.Addr != "" {
		return console.Printable(a.User + " at " + a.Addr)
	}
	return console.Printable(cmp.Or(a.User, a.Addr, "an unknown author"))
}
