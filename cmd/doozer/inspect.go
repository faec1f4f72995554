package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/doozer/internal/archive"
	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/cmd/doozer/internal/input"
	"github.com/ha/doozerd/cmd/doozer/internal/paths"
	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/store"
)

func inspectCommand() command {
	return command{
		name:    "inspect",
		args:    []string{"FILE", "[GLOB]"},
		summary: "show what is in a backup, and check it",
		help: `Checks FILE, which may be anything that restore can read, and prints what it is: of which
cluster, as of which rev and time, and how many files it has. No server is needed.

With GLOB, it prints the path, the rev and the length of each file that matches. If GLOB is the
path of a file, it prints the content of that file, as get does. If it is the path of a directory,
it lists all files below.

If FILE is damaged or not complete, the exit status is 2, and all that is intact is shown.
With -r, an older state of a journal is shown.`,
		example: `$ doozer inspect backup
format   backup
cluster  RZKQYNSSXMYQ3CS4 (local)
rev      1207, of 2026-03-01T02:00:00Z
files    12, with 3410 bytes
$ doozer inspect backup '/config/**'
/config/app.conf 1199 47
$ doozer inspect backup /config/app.conf >old.conf`,
		options:        []string{"r", "json"},
		takesDirectory: true,
		run: func(ctx context.Context, c *call) error {
			return archive.Open(ctx, c.Console, c.args[0], c.rev, func(s *archive.State) error { return c.inspect(s) })
		},
	}
}

func (c *call) inspect(s *archive.State) error {
	show := c.showSummary
	if len(c.args) > 1 {
		show = c.showFiles
	}
	if err := show(s); err != nil {
		return err
	}
	if s.Damage != nil {
		return input.NameError(c.args[0], fmt.Errorf("%w. What is intact can be restored with -partial", s.Damage))
	}
	return nil
}

// summaryObject is the object of inspect -json. FirstRev and FirstTime tell where the history of a journal begins.
type summaryObject struct {
	Format       string        `json:"format"`
	Cluster      string        `json:"cluster"`
	Name         string        `json:"name"`
	Rev          int64         `json:"rev"`
	Time         time.Time     `json:"time,omitzero"`
	FirstRev     int64         `json:"firstRev,omitempty"`
	FirstTime    time.Time     `json:"firstTime,omitzero"`
	Scope        *access.Scope `json:"scope,omitempty"`
	Files        int           `json:"files"`
	Len          int           `json:"len"`
	CtlFiles     int           `json:"ctlFiles"`
	SessionFiles int           `json:"sessionFiles"`
	Damage       string        `json:"damage,omitempty"`
}

func (c *call) showSummary(s *archive.State) error {
	o := summaryObject{
		Format: s.Kind, Cluster: s.Cluster, Name: s.Name, Rev: s.Rev, Time: s.Time.UTC(), FirstRev: s.Begin.Rev, FirstTime: s.Begin.Time.UTC(),
		Scope: s.Scope,
	}
	if s.Damage != nil {
		o.Damage = s.Damage.Error()
	}
	for file, err := range s.Files {
		switch {
		case err != nil:
			return input.NameError(c.args[0], err)
		case paths.IsCtl(file.Path):
			o.CtlFiles++
		case file.Session != "":
			o.SessionFiles++
		default:
			o.Files++
			o.Len += len(file.Body)
		}
	}
	return c.print(o.table(), o)
}

// table returns the summary as text.
func (o summaryObject) table() []byte {
	var text bytes.Buffer
	w := tabwriter.NewWriter(&text, 0, 8, 2, ' ', 0)
	line := func(name, format string, values ...any) { fmt.Fprintf(w, name+"\t"+format+"\n", values...) }
	line("format", "%s", console.Printable(o.Format))
	if o.Cluster != "" {
		line("cluster", "%s (%s)", console.Printable(o.Cluster), console.Printable(o.Name))
	}
	if o.Rev != 0 {
		line("rev", "%s", revAndTime(o.Rev, o.Time))
	}
	if o.FirstRev != 0 {
		line("since", "%s", revAndTime(o.FirstRev, o.FirstTime))
	}
	if o.Scope != nil {
		line("scope", "%s", console.Printable(o.Scope.String()))
	}
	line("files", "%d, with %d bytes", o.Files, o.Len)
	if o.CtlFiles > 0 {
		line("", "%d in %s, which are never restored", o.CtlFiles, paths.Ctl)
	}
	if o.SessionFiles > 0 {
		line("", "%d of sessions, which are never restored", o.SessionFiles)
	}
	w.Flush()
	return text.Bytes()
}

func revAndTime(rev int64, t time.Time) string {
	if t.IsZero() {
		return fmt.Sprint(rev)
	}
	return fmt.Sprintf("%d, of %s", rev, t.UTC().Format(time.RFC3339))
}

// showFiles prints the file that the argument names, or lists those that match it.
func (c *call) showFiles(s *archive.State) error {
	pattern := c.args[1]
	glob, err := store.ParseGlob(pattern)
	if err != nil {
		return fmt.Errorf("%s is no glob: %w", console.Printable(pattern), err)
	}
	isPath := !strings.ContainsAny(pattern, "*?")
	found := false
	out := bufio.NewWriter(c.Stdout)
	for file, err := range s.Files {
		if err != nil {
			return input.NameError(c.args[0], err)
		}
		_, isBelow := paths.Below(pattern, file.Path)
		if !glob.Match(file.Path) && !(isPath && isBelow) {
			continue
		}
		found = true
		if err := c.showFile(out, file, isPath && !isBelow); err != nil {
			return err
		}
	}
	if !found && s.Damage == nil {
		return paths.MissingError{Path: pattern}
	}
	return console.AsOutputError(out.Flush())
}

// showFile prints a file as get does, or a line about it.
func (c *call) showFile(out io.Writer, file store.Event, whole bool) error {
	object := archive.FileOf(client.Event{Path: file.Path, Rev: file.Rev, Body: file.Body, Time: file.When()})
	if whole {
		return c.printTo(out, file.Body, object)
	}
	return c.printTo(out, fmt.Appendln(nil, file.Path, file.Rev, len(file.Body)), object.Entry)
}
