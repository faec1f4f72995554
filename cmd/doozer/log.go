package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/doozer/archive"
	"github.com/ha/doozerd/internal/doozer/console"
	"github.com/ha/doozerd/internal/doozer/input"
	"github.com/ha/doozerd/internal/doozer/parallel"
	"github.com/ha/doozerd/internal/doozer/paths"
	"github.com/ha/doozerd/internal/doozer/shell"
	"github.com/ha/doozerd/internal/etcd/etcdfile"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/recorder"
	"github.com/ha/doozerd/store"
)

const journalVariable = "DOOZER_JOURNAL"

// journalLock follows the name of a journal in that of a file beside it. A backup has none.
const journalLock = ".lock"

// lineDirectory follows the path of a lock in those of the commands that wait for it.
const lineDirectory = ".line/"

func logCommand() command {
	return command{
		name:    "log",
		args:    []string{"[GLOB]"},
		summary: "print what has changed, when, and by whom",
		help: `Prints a line for each change of a file whose path matches GLOB, the oldest first: time, rev,
path, and the length of the new body, or "deleted". If GLOB is the path of a directory, that means
all files below it. Without GLOB, it prints all changes outside of /ctl.

On a terminal, with -who and with -json, it adds the author of the change: the user and the address
of the client. The user is admin for the secret for writing, and - without a secret. Both are - if
the cluster itself has made the change, or a server before release 1.3.0.

The changes come from the journal of -journal or DOOZER_JOURNAL: see journal. Without that, they
come from the history of one server, which has only the last ones, and none from before its
start.

-since begins at a TIME, and -until ends before one: 2026-12-21, 2026-12-21T02:40, 02:40, yesterday,
today, 3h or 2d.
-diff prints what each change has changed. undo takes changes back.
With -etcd, GLOB is a prefix of etcd keys, and the lines have keys instead of paths.`,
		example: `$ doozer log -journal /var/lib/doozer/journal -since yesterday -diff '/config/**'
2026-12-21 02:40:13  4711  /config/port  5
    -8080
    +8081`,
		options: []string{"journal", "since", "until", "diff", "who", "json", "etcd"},
		run:     func(ctx context.Context, c *call) error { return c.log(ctx) },
	}
}

func (c *call) log(ctx context.Context) error {
	wanted := "/"
	if len(c.args) > 0 {
		wanted = c.args[0]
	}
	glob, matches, isPath := paths.Subtree(wanted)
	if c.etcd {
		keys := paths.EtcdPrefix(strings.Join(c.args, ""))
		glob, matches = keys.Glob, keys.Has
	} else if !isPath {
		parsed, err := store.ParseGlob(glob)
		if err != nil {
			err = fmt.Errorf("%s is no glob: %w", glob, err)
			if _, noTime := parseSince(glob, time.Now()); noTime == nil {
				err = console.Advise(err, fmt.Sprintf("To begin at this time: %s log -since %s", c.Name, shell.Quote(glob)))
			}
			return err
		}
		matches = parsed.Match
	}
	q := recorder.Query{Matches: matches, Before: c.diff, Warn: func(text string) { c.Warn("%s", console.Printable(text)) }}
	var err error
	if q.Since, err = timeOption("-since", c.since); err != nil {
		return err
	}
	until, err := timeOption("-until", c.until)
	if err != nil {
		return err
	}
	if file := cmp.Or(c.journalFile, shell.Getenv(c.environ, journalVariable)); file != "" {
		err := input.WithPath(ctx, c.Console, file, func(path string) error {
			return errors.Join(c.printChanges(ctx, recorder.Changes(path, q), until), c.explainJournal(path, q.Since))
		})
		if errors.Is(err, fs.ErrNotExist) {
			err = console.Advise(err, fmt.Sprintf("To write a journal from now on: %s journal %s", c.Name, shell.Quote(file)))
		}
		return err
	}
	return c.withClient(ctx, func(ctx context.Context, cl *client.Client) error {
		return c.printChanges(ctx, c.historyOf(ctx, cl, glob, q), until)
	})
}

// timeOption returns the time that an option has, or the zero time.
func timeOption(name, text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	t, err := parseSince(text, time.Now())
	if err != nil {
		return t, fmt.Errorf("%s %w", name, err)
	}
	return t, nil
}

// printChanges prints the changes before a time; the zero time means all.
func (c *call) printChanges(ctx context.Context, changes iter.Seq2[recorder.Change, error], until time.Time) error {
	out := bufio.NewWriter(c.Stdout)
	printed, inLine := 0, 0
	defer func() { c.explainLog(printed, inLine) }()
	for change, err := range changes {
		if err == nil && !until.IsZero() && !change.Time.Before(until) {
			break
		}
		if err == nil {
			err = context.Cause(ctx)
		}
		if err == nil && len(c.args) == 0 && c.isForPeople() && strings.Contains(change.Path, lineDirectory) {
			inLine++
			continue
		}
		if err == nil {
			if printed++; printed == 1 {
				c.heading("TIME                 REV  PATH  LENGTH  USER  ADDRESS")
			}
			err = c.printChange(out, change)
		}
		if err != nil {
			out.Flush()
			return err
		}
	}
	return console.AsOutputError(out.Flush())
}

// explainLog says on a terminal what log has left out, and that there was nothing to print.
func (c *call) explainLog(printed, inLine int) {
	if inLine > 0 {
		c.Warn("not shown: %d changes of PATH%s..., where commands wait for the lock PATH", inLine, lineDirectory)
	}
	if printed == 0 && c.isForPeople() {
		c.Warn("no change was found")
	}
}

// explainJournal says that a file has no changes, because it is a backup, or that it begins later than the user wants.
func (c *call) explainJournal(file string, since time.Time) error {
	parts, err := recorder.Parts(file)
	if err != nil || len(parts) == 0 {
		return err
	}
	in, err := os.Open(parts[0])
	if err != nil {
		return nil // it has just been deleted, because it is old
	}
	defer in.Close()
	r, err := journal.NewReader(in)
	var begin journal.Record
	for err == nil && begin.Kind != journal.StateEnd {
		begin, err = r.Next()
	}
	if err != nil { // printChanges has reported it
		return nil
	}
	at := begin.Time.Local().Format(time.DateTime)
	if _, err := r.Next(); errors.Is(err, io.EOF) && len(parts) == 1 && !isThere(file+journalLock) {
		c.Warn("%s is a backup, and has no changes. To see its files, which are as of %s: %s", file, at, shell.Line([]string{c.Name, "inspect", file, "/"}))
	} else if !since.IsZero() && since.Before(begin.Time) {
		c.Warn("the journal begins at %s, so there are no older changes", at)
	}
	return nil
}

// A logObject is a change in JSON.
type logObject struct {
	eventObject
	Key    string           `json:"key,omitempty"` // with -etcd
	User   string           `json:"user,omitempty"`
	Addr   string           `json:"addr,omitempty"`
	Before *archive.Content `json:"before,omitempty"` // with -diff: what the file was, if there was one
}

func (c *call) printChange(out io.Writer, change recorder.Change) error {
	object := logObject{eventObject: eventOf(client.Event{Path: change.Path, Rev: change.Rev, Body: change.Body, Session: change.Session, Time: change.Time}, "set")}
	object.User, object.Addr = change.User, change.Addr
	length := fmt.Sprint(len(change.Body))
	if change.Kind == journal.Del {
		object.Op, length = "del", "deleted"
	}
	if c.etcd {
		object.Key, _ = etcdfile.KeyAt(change.Path)
	}
	if c.who || c.isForPeople() { // scripts rely on the columns without these
		length += "  " + console.Printable(cmp.Or(change.User, "-")+"  "+cmp.Or(change.Addr, "-"))
	}
	var text []byte
	if !change.Time.IsZero() {
		text = change.Time.Local().AppendFormat(text, time.DateTime+"  ")
	}
	text = fmt.Appendf(text, "%d  %s  %s\n", change.Rev, c.nameOf(change.Path), length)
	if c.diff {
		if change.Was {
			before := archive.ContentOf(change.Before)
			object.Before = &before
		}
		text = append(text, indentDiff(change)...)
	}
	return c.printTo(out, text, object)
}

// indentDiff returns what a change has changed.
func indentDiff(change recorder.Change) string {
	lines := diffBodies(change.Before, change.Body)
	if len(lines) == 0 {
		return ""
	}
	return "    " + strings.Join(lines, "\n    ") + "\n"
}

// historyOf yields the changes that the history of the cluster has of the files that match a glob.
func (c *call) historyOf(ctx context.Context, cl *client.Client, glob string, q recorder.Query) iter.Seq2[recorder.Change, error] {
	return func(yield func(recorder.Change, error) bool) {
		oldest, err := oldestRev(ctx, cl, glob, 0)
		if err != nil {
			yield(recorder.Change{}, err)
			return
		}
		next, stop := iter.Pull2(cl.History(ctx, glob, oldest+1))
		ev, err, ok := next()
		for skip := int64(1); errors.Is(err, client.ErrTooLate); skip *= 2 { // new changes push the oldest ones out
			stop()
			if oldest, err = oldestRev(ctx, cl, glob, oldest+skip); err != nil {
				break
			}
			next, stop = iter.Pull2(cl.History(ctx, glob, oldest+1))
			ev, err, ok = next()
		}
		defer stop()
		if oldest > 1 {
			q.Warn(c.missingChanges(ctx, cl, glob, oldest))
		}
		if oldest > 1 && err == nil && includesCtl(glob) {
			older, failed := c.olderFiles(ctx, cl, q, oldest)
			for _, change := range older {
				if !yield(change, nil) {
					return
				}
			}
			if failed != nil {
				yield(recorder.Change{}, failed)
				return
			}
		}
		bodies := formerBodies{cl, oldest, map[string]recorder.Change{}}
		for ; ok; ev, err, ok = next() {
			change := recorder.Change{Record: journal.Record{Kind: journal.Set, Rev: ev.Rev, Path: ev.Path, Body: ev.Body, Session: ev.Session, Time: ev.Time, Key: ev.Key}}
			change.User, change.Addr = ev.User, ev.Addr
			if ev.IsDel() {
				change.Kind = journal.Del
			}
			wanted := err == nil && q.Matches(ev.Path)
			if wanted && q.Before {
				err = bodies.add(ctx, &change)
			}
			if (err != nil || wanted && !ev.Time.Before(q.Since)) && !yield(change, err) || err != nil {
				return
			}
		}
	}
}

// includesCtl reports whether a glob begins with a wildcard. The changes in /ctl then fill the history.
func includesCtl(glob string) bool { return strings.HasPrefix(glob, "/*") }

// olderFiles returns the changes up to the rev last of what is below the root now, except in /ctl. For a glob that includes no /ctl, the history
// reaches back much further.
func (c *call) olderFiles(ctx context.Context, cl *client.Client, q recorder.Query, last int64) ([]recorder.Change, error) {
	var names []string
	for name, err := range cl.Getdir(ctx, "/", client.Now) {
		if err != nil {
			return nil, err
		}
		if !paths.IsCtl("/" + name) {
			names = append(names, name)
		}
	}
	found := make([][]recorder.Change, len(names))
	err := parallel.Each(len(names), func(i int) error {
		glob, has, _ := paths.Subtree("/" + names[i])
		below := q
		below.Matches = func(path string) bool { return has(path) && q.Matches(path) }
		below.Warn = func(string) {}
		for change, err := range c.historyOf(ctx, cl, glob, below) {
			if err != nil || change.Rev > last {
				return err
			}
			found[i] = append(found[i], change)
		}
		return nil
	})
	older := slices.Concat(found...)
	slices.SortFunc(older, func(a, b recorder.Change) int { return cmp.Compare(a.Rev, b.Rev) })
	return older, err
}

// missingChanges says that the history has no older changes any more, and where they are.
func (c *call) missingChanges(ctx context.Context, cl *client.Client, glob string, oldest int64) string {
	text := fmt.Sprintf("changes up to rev %d are missing, because the server keeps only the last ones", oldest)
	if includesCtl(glob) { // olderFiles
		text = fmt.Sprintf("some changes up to rev %d may be missing, because the server keeps only the last ones", oldest)
	}
	status, _, _ := readStatus(ctx, cl) // without it, there is less to say
	for _, j := range status.Journals {
		if file, isHere := strings.CutPrefix(j.Name, recorder.NameOf("")); isHere && isThere(file) {
			return text + ". To see them: " + c.logLine(file)
		}
	}
	return text + ". doozerd -journal FILE keeps them from now on"
}

// logLine returns the command that reads a journal for the same changes.
func (c *call) logLine(file string) string {
	words := []string{c.Name, "log", "-journal", file}
	for _, option := range []textOption{{"-since", &c.since}, {"-until", &c.until}} {
		if *option.value != "" {
			words = append(words, option.name, *option.value)
		}
	}
	if c.diff {
		words = append(words, "-diff")
	}
	if c.etcd {
		words = append(words, "-etcd")
	}
	return shell.Line(append(words, c.args...))
}

// revBeforeDeletion returns the rev before the last files at and below a path were deleted, 0 if the journal does not tell.
func revBeforeDeletion(file, path string) (rev int64) {
	_, matches, _ := paths.Subtree(path)
	wasDeletion := false
	for change, err := range recorder.Changes(file, recorder.Query{Matches: matches, Warn: func(string) {}}) {
		isDeletion := change.Kind == journal.Del
		switch {
		case err != nil:
			return 0
		case isDeletion && !wasDeletion:
			rev = change.Rev - 1
		}
		wasDeletion = isDeletion
	}
	return rev
}

// oldestRev returns the oldest rev after low at which the files that match a glob can be read. The server keeps it readable for a while,
// even if the events after it leave the history.
func oldestRev(ctx context.Context, cl *client.Client, glob string, low int64) (int64, error) {
	high, err := cl.Rev(ctx) // low cannot be read, and high can
	for err == nil && low+1 < high {
		middle := low + (high-low)/2
		for _, err = range cl.Walk(ctx, glob, middle) {
			break // one file is enough
		}
		if errors.Is(err, client.ErrTooLate) {
			low, err = middle, nil
		} else {
			high = middle
		}
	}
	return high, err
}

// formerBodies knows what files were before their next change.
type formerBodies struct {
	client *client.Client
	oldest int64
	last   map[string]recorder.Change
}

// add adds to a change what the file was before.
func (f formerBodies) add(ctx context.Context, change *recorder.Change) error {
	last, known := f.last[change.Path]
	f.last[change.Path] = *change
	if known {
		change.Before, change.Was = last.Body, last.Kind == journal.Set
		return nil
	}
	body, rev, err := f.client.Get(ctx, change.Path, f.oldest)
	change.Before, change.Was = body, rev > client.Missing
	if errors.Is(err, client.ErrIsDir) { // there was a directory
		return nil
	}
	return err
}
