package web

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/ha/doozerd/internal/past"
	"github.com/ha/doozerd/store"
)

// This file has the requests of the page History: a list of commands, and the changes of one.

const (
	// commandsPerPage limits the commands in one response.
	commandsPerPage = 50

	// maxCommandBytes limits the values of a command that are read for its diff or its undo.
	maxCommandBytes = 32 << 20

	// maxCommandFiles limits its files likewise.
	maxCommandFiles = 10_000
)

// A logPage is a [past.Page].
type logPage struct {
	Commands []commandView `json:"commands"`
	Gaps     []past.Edge   `json:"gaps,omitempty"`
	More     bool          `json:"more,omitempty"`
	End      *past.Edge    `json:"end,omitempty"`
	Settled  int64         `json:"settled"`
}

// A commandView is a [past.Command].
type commandView struct {
	First   int64    `json:"first"`
	Last    int64    `json:"last"`
	Time    string   `json:"time,omitempty"`
	User    string   `json:"user,omitempty"`
	Host    string   `json:"host,omitempty"`
	Created int      `json:"created"`
	Changed int      `json:"changed"`
	Deleted int      `json:"deleted"`
	Bound   int      `json:"bound"`
	Paths   []string `json:"paths"`
	Dir     string   `json:"dir"`
}

// log answers with the newest commands at or below dir. The parameters after and before are revs, since and until are
// times, and user is a user or a host. With locks, the files of sessions and leases count.
func (v *View) log(w http.ResponseWriter, r *http.Request) {
	_, dir, ok := v.snapshotAndPath(w, r, "dir")
	if !ok {
		return
	}
	query, err := pageQueryOf(r.URL.Query())
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	page, err := v.past.For(v.rights.User()).Page(r.Context(), v.selectionOf(dir), query)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	view := logPage{Commands: []commandView{}, Gaps: page.Gaps, More: page.HasMore, End: page.End, Settled: page.Settled}
	for _, c := range page.Commands {
		if len(c.Dir) < len(dir) && len(c.Paths) > 1 { // a prefix of keys is longer than their directory
			c.Dir = dir
		}
		view.Commands = append(view.Commands, commandView{
			First: c.First, Last: c.Last, Time: timeText(c.Began),
			User: printable(c.Author.User), Host: printable(hostname(c.Author.Addr)),
			Created: c.Created, Changed: c.Changed, Deleted: c.Deleted, Bound: c.Bound, Paths: c.Paths, Dir: c.Dir,
		})
	}
	sendJSON(w, r, http.StatusOK, view)
}

func pageQueryOf(args url.Values) (past.PageQuery, error) {
	q := past.PageQuery{User: args.Get("user"), WithBound: args.Has("locks"), Limit: commandsPerPage}
	var err error
	for name, rev := range map[string]*int64{"after": &q.After, "before": &q.Before} {
		if !args.Has(name) {
			continue
		}
		if *rev, err = strconv.ParseInt(args.Get(name), 10, 64); err != nil || *rev < 0 {
			return q, fmt.Errorf("%s must be a rev", name)
		}
	}
	for name, t := range map[string]*time.Time{"since": &q.Since, "until": &q.Until} {
		if !args.Has(name) {
			continue
		}
		if *t, err = time.Parse(time.RFC3339, args.Get(name)); err != nil {
			return q, fmt.Errorf("%s must be a time in RFC 3339", name)
		}
	}
	return q, nil
}

// A commandID names a command by the revs of its first and its last change, as FIRST-LAST.
type commandID struct{ first, last int64 }

func parseCommandID(text string) (id commandID, err error) {
	if _, err := fmt.Sscanf(text, "%d-%d", &id.first, &id.last); err != nil || id.first < 1 || id.last < id.first {
		return id, errors.New("command must be two revs, such as 7-9")
	}
	return id, nil
}

var (
	errCommandUnknown = errors.New("this node does not know that command, or no longer")
	errRead           = errors.New("enough is read")
)

// changesOf returns the changes of a command at or below p, one for each file, and whether there are more.
func (v *View) changesOf(ctx context.Context, p string, id commandID, withBound bool, limit int) (changes []past.Change, more bool, err error) {
	var author *store.Author
	isFound, size, indexOf := false, 0, map[string]int{}
	span := past.Span{After: id.first - 1, Before: true}
	err = v.past.For(v.rights.User()).Changes(ctx, v.selectionOf(p), span, func(e past.Entry) error {
		missesFirst := !isFound && e.Rev != id.first
		if e.Edge != nil || e.Rev > id.last || missesFirst {
			return errCommandUnknown
		}
		if !isFound {
			isFound = true
			author = e.Author
		}
		i, isAgain := indexOf[e.Path]
		switch {
		case !isSameAuthor(author, e.Author) || !(past.PageQuery{WithBound: withBound}).Shows(e.Change):
		case isAgain:
			changes[i].Event = e.Event
		case len(changes) == limit || size > maxCommandBytes:
			more = true
			return errRead
		default:
			indexOf[e.Path] = len(changes)
			changes = append(changes, e.Change)
			size += len(e.Body) + len(bodyOf(e.Before))
		}
		if e.Rev == id.last {
			return errRead
		}
		return nil
	})
	switch {
	case errors.Is(err, errRead):
		return changes, more, nil
	case err == nil:
		return nil, false, errCommandUnknown
	}
	return nil, false, err
}

func isSameAuthor(a, b *store.Author) bool {
	userA, addrA := a.Texts()
	userB, addrB := b.Texts()
	return userA == userB && addrA == addrB
}

// statusOfPast returns the status for an error of changesOf.
func statusOfPast(err error) int {
	if errors.Is(err, errCommandUnknown) {
		return http.StatusGone
	}
	return http.StatusServiceUnavailable
}

// A commandChanges has the first files of a command.
type commandChanges struct {
	Changes []fileChange `json:"changes"`
	More    bool         `json:"more,omitempty"`
}

// command answers with what a command has changed at or below dir.
func (v *View) command(w http.ResponseWriter, r *http.Request) {
	_, dir, ok := v.snapshotAndPath(w, r, "dir")
	if !ok {
		return
	}
	args := r.URL.Query()
	id, err := parseCommandID(args.Get("command"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	changes, more, err := v.changesOf(r.Context(), dir, id, args.Has("locks"), MaxChanged)
	if err != nil {
		http.Error(w, err.Error(), statusOfPast(err))
		return
	}
	answer := commandChanges{Changes: []fileChange{}, More: more}
	for _, c := range changes {
		answer.Changes = append(answer.Changes, compared(c.Path, c.Before, fileAfter(c)))
	}
	sendJSON(w, r, http.StatusOK, answer)
}

// fileAfter returns the file that a change leaves, or nil.
func fileAfter(c past.Change) *store.Event {
	if c.Op == store.Del {
		return nil
	}
	return &c.Event
}

// differenceOfCommand compares the files of one command with what they were before it. It also returns the paths of
// those that others have changed since.
func (v *View) differenceOfCommand(ctx context.Context, p, command string) (d *past.Difference, later map[string]bool, status int, err error) {
	id, err := parseCommandID(command)
	if err != nil {
		return nil, nil, http.StatusBadRequest, err
	}
	changes, more, err := v.changesOf(ctx, p, id, false, maxCommandFiles)
	switch {
	case err != nil:
		return nil, nil, statusOfPast(err), err
	case more:
		return nil, nil, http.StatusConflict, errors.New("this command is too large: use doozer undo")
	}
	d, later = &past.Difference{Rev: id.first - 1}, map[string]bool{}
	tree := v.history.Snapshot()
	for _, c := range changes {
		if c.Before != nil {
			d.Past = append(d.Past, *c.Before)
		}
		now, err := tree.File(c.Path)
		exists := err == nil && now.Rev > store.Missing
		if exists {
			d.Now = append(d.Now, now)
		}
		later[c.Path] = exists != (c.Op == store.Set) || exists && !bytes.Equal(now.Body, c.Body)
	}
	return d, later, http.StatusOK, nil
}
