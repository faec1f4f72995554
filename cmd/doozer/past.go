package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"strings"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/doozer/archive"
	"github.com/ha/doozerd/internal/doozer/console"
	"github.com/ha/doozerd/internal/doozer/paths"
	"github.com/ha/doozerd/internal/doozer/shell"
	"github.com/ha/doozerd/internal/etcd/etcdfile"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/recorder"
	"github.com/ha/doozerd/internal/undo"
	"github.com/ha/doozerd/store"
)

// deletionGap is the longest time between two deletions that count as one change. del -r deletes files one by one.
const deletionGap = time.Second

// errNotInHistory means that only a journal can answer.
var errNotInHistory = errors.New("not in history")

// A pastFinder reads files as they were. It asks the history of the server first, because a journal may lag behind.
type pastFinder struct {
	*call
	client *client.Client
	files  paths.Selection
}

// find returns the files at a moment or, for nil, before their last change.
func (f pastFinder) find(ctx context.Context, at *archive.Moment) (*archive.Past, error) {
	rev, err := f.revOf(ctx, at)
	var files []store.Event
	if err == nil {
		files, err = readFiles(ctx, f.client, f.files, rev)
	}
	if errors.Is(err, errNotInHistory) || errors.Is(err, client.ErrTooLate) {
		return f.inJournal(ctx, at)
	}
	return &archive.Past{Files: files, Rev: rev}, err
}

func readFiles(ctx context.Context, cl *client.Client, s paths.Selection, rev int64) (files []store.Event, err error) {
	for ev, err := range cl.Walk(ctx, s.Glob, rev) {
		if err != nil {
			return nil, err
		}
		if s.Has(ev.Path) {
			files = append(files, store.Event{Path: ev.Path, Rev: ev.Rev, Body: ev.Body, Session: ev.Session, Key: ev.Key})
		}
	}
	return files, nil
}

func (f pastFinder) query() recorder.Query {
	matches := func(path string) bool { return f.files.Has(path) && !undo.IsExempt(path) }
	return recorder.Query{Matches: matches, Before: true, Warn: func(string) {}}
}

// revOf returns the rev of a moment in the history of the server.
func (f pastFinder) revOf(ctx context.Context, at *archive.Moment) (int64, error) {
	newest, err := f.client.Rev(ctx)
	changes := f.historyOf(ctx, f.client, f.files.Glob, f.query())
	switch {
	case err != nil:
		return 0, err
	case at == nil:
		last, err := lastChange(changes)
		if err != nil {
			return 0, err
		}
		return f.revBefore(ctx, last)
	case at.Rev > newest:
		return 0, fmt.Errorf("there is no rev %d yet: the newest is %d", at.Rev, newest)
	case at.Time.IsZero():
		return at.Rev, nil
	}
	if err := f.checkReach(ctx, at.Time); err != nil {
		return 0, err
	}
	for change, err := range changes {
		if err != nil {
			return 0, err
		}
		if change.Time.After(at.Time) && hasEffect(change) {
			return f.revBefore(ctx, change)
		}
	}
	return newest, nil
}

// checkReach returns errNotInHistory unless the history of the files reaches back to a time. Any change from before
// that time proves it, in whichever directory.
func (f pastFinder) checkReach(ctx context.Context, at time.Time) error {
	oldest, err := oldestRev(ctx, f.client, f.files.Glob, 0)
	if err != nil {
		return err
	}
	isWitness := func(glob string, from int64) bool {
		for ev, err := range f.client.History(ctx, glob, from) {
			return err == nil && !ev.Time.IsZero() && !ev.Time.After(at)
		}
		return false
	}
	if isWitness(f.files.Glob, oldest+1) {
		return nil
	}
	if all, err := oldestRev(ctx, f.client, "/**", 0); err == nil && isWitness("/**", max(all, oldest)+1) {
		return nil
	}
	for name, err := range f.client.Getdir(ctx, "/", client.Now) {
		if err == nil && !paths.IsCtl("/"+name) && isWitness("/"+name+"**", oldest+1) {
			return nil
		}
	}
	return cmp.Or(ctx.Err(), errNotInHistory)
}

// revBefore returns the last rev before the transaction of a change. Each rev within it shows its result.
func (f pastFinder) revBefore(ctx context.Context, change recorder.Change) (int64, error) {
	first := change.Rev
	if change.Key != nil {
		var err error
		if first, err = f.firstOfRevision(ctx, change); err != nil {
			return 0, err
		}
	}
	rev := first - 1
	for ; rev > max(1, first-store.MaxChanges); rev-- {
		fileRev, _, err := f.client.Stat(ctx, change.Path, rev)
		if err != nil {
			return 0, err
		}
		isDone := fileRev == change.Rev || change.Kind == journal.Del && fileRev <= client.Missing
		if !isDone {
			break
		}
	}
	return rev, nil
}

// firstOfRevision returns the first rev that has changed a key at the same revision as change. A transaction of etcd may be
// too long to step through.
func (f pastFinder) firstOfRevision(ctx context.Context, change recorder.Change) (int64, error) {
	glob := etcdfile.PrefixGlob("")
	oldest, err := oldestRev(ctx, f.client, glob, 0)
	if err != nil {
		return 0, err
	}
	for ev, err := range f.client.History(ctx, glob, oldest) {
		if err != nil || ev.Key != nil && ev.Key.Modified == change.Key.Modified {
			return ev.Rev, err
		}
	}
	return 0, errNotInHistory
}

func hasEffect(c recorder.Change) bool {
	if c.Kind == journal.Del {
		return c.Was
	}
	return !c.Was || !bytes.Equal(c.Before, c.Body)
}

// lastChange returns the last change that undo can take back. Of a run of deletions, it returns the first.
func lastChange(changes iter.Seq2[recorder.Change, error]) (last recorder.Change, err error) {
	var lastDeletion time.Time
	isBound := map[string]bool{}
	for change, err := range changes {
		if err != nil {
			return last, err
		}
		wasBound := isBound[change.Path]
		isBound[change.Path] = change.Session != "" || change.Key.HasLease()
		switch {
		case wasBound || isBound[change.Path] || !hasEffect(change):
		case change.Kind != journal.Del:
			last = change
		case last.Kind != journal.Del || change.Time.Sub(lastDeletion) > deletionGap:
			last, lastDeletion = change, change.Time
		default:
			lastDeletion = change.Time
		}
	}
	if last.Rev == 0 {
		return last, errNotInHistory
	}
	return last, nil
}

// inJournal is find for a moment that has left the history.
func (f pastFinder) inJournal(ctx context.Context, at *archive.Moment) (*archive.Past, error) {
	file, err := f.findJournal(ctx, at)
	if err != nil {
		return nil, err
	}
	if at == nil {
		last, err := lastChange(recorder.Changes(file, f.query()))
		if errors.Is(err, errNotInHistory) {
			err = fmt.Errorf("neither the server's history nor the journal %s has a change of %s", file, f.args[0])
		}
		if err != nil {
			return nil, explainJournalAccess(err)
		}
		at = &archive.Moment{Rev: last.Rev - 1}
	}
	past, err := archive.ReadPast(file, *at, f.files.Has)
	if err != nil {
		return nil, explainJournalAccess(err)
	}
	f.Warn("the old state is that of rev %d, %v, in %s", past.Rev, archive.Moment{Time: past.Time}, console.Printable(past.Segment))
	if past.MayLack {
		f.Warn("the segment ends there, so changes between then and %v may be undone, too", at)
	}
	return past, nil
}

func explainJournalAccess(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return console.Advise(err, "Only its owner can read a journal. Run the command as that user, or with sudo.")
	}
	return err
}

// findJournal returns the journal that the user has named, or one on this host that follows the server.
func (f pastFinder) findJournal(ctx context.Context, at *archive.Moment) (string, error) {
	if file := cmp.Or(f.journalFile, shell.Getenv(f.environ, journalVariable)); file != "" {
		return file, nil
	}
	status, _, _ := readStatus(ctx, f.client) // without it, there is less to say
	advice := "If you have a journal or a backup, name it: -journal FILE. doozerd -journal FILE keeps one."
	for _, j := range status.Journals {
		if file, isHere := strings.CutPrefix(j.Name, recorder.NameOf("")); isHere {
			return file, nil
		}
		advice = "Run the command on a host with a journal, such as " + console.Printable(j.Name)
	}
	if at == nil {
		return "", console.Advise(fmt.Errorf("the server's history has no change of %s", f.args[0]), advice)
	}
	oldest, err := oldestRev(ctx, f.client, f.files.Glob, 0)
	if err != nil {
		return "", err
	}
	return "", console.Advise(fmt.Errorf("the server's history does not reach back to %v: it begins with rev %d", at, oldest), advice)
}
