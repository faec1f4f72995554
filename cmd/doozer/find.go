package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/doozer/internal/archive"
	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/cmd/doozer/internal/parallel"
	"github.com/ha/doozerd/cmd/doozer/internal/paths"
)

// find lists files with their bodies until these have more than maxListedBytes, and maxListedSize on average.
const (
	maxListedBytes = 4 << 20
	maxListedSize  = 1 << 10
)

func findCommand() command {
	return command{
		name:    "find",
		args:    []string{"PATH"},
		summary: "print the paths of a directory and of everything below it",
		help: `Prints PATH and, if it is a directory, the paths of all directories and files below it,
one per line, as of one rev. A directory comes before its entries, and names are in byte
order.`,
		example: `$ doozer find /ctl/cal
/ctl/cal
/ctl/cal/0`,
		options: []string{"r", "json", "stale"},
		barrier: warnWithoutBarrier,
		run:     func(ctx context.Context, c *call) error { return c.withClient(ctx, c.find) },
	}
}

func (c *call) find(ctx context.Context, cl *client.Client) error {
	rev, err := c.revOrCurrent(ctx, cl)
	if err != nil {
		return err
	}
	out := bufio.NewWriter(c.Stdout)
	printed, isComplete := 0, false
	if !c.json {
		printed, isComplete, err = c.printPaths(ctx, out, cl, rev)
	}
	if err == nil && !isComplete {
		err = c.printTree(ctx, out, cl, rev, printed)
	}
	if flushed := out.Flush(); err == nil {
		err = console.AsOutputError(flushed)
	}
	return err
}

// printPaths prints a directory from the list of all files below it. That takes a request for each file, where readTree needs two
// and more memory. But the list has the bodies, too. If these are large, printPaths stops, and returns how many paths it has printed.
func (c *call) printPaths(ctx context.Context, out io.Writer, cl *client.Client, rev int64) (printed int, isComplete bool, err error) {
	root := c.args[0]
	if kind, _, err := cl.Stat(ctx, root, rev); err != nil || kind != client.Dir {
		return 0, false, err
	}
	printPath := func(path string) {
		if err == nil {
			_, err = fmt.Fprintln(out, path)
			err = console.AsOutputError(err)
			printed++
		}
	}
	printPath(root)
	last, size := "", 0
	for file, failure := range cl.Walk(ctx, paths.Join(root, "**"), rev) {
		if failure != nil {
			return printed, false, console.WithPath(root, failure)
		}
		for i := len(paths.Join(root, "")); i < len(file.Path); i++ {
			if dir := file.Path[:i+1]; file.Path[i] == '/' && !strings.HasPrefix(last, dir) {
				printPath(file.Path[:i])
			}
		}
		printPath(file.Path)
		last = file.Path
		if size += len(file.Body); err != nil || size > maxListedBytes && size/printed > maxListedSize {
			return printed, false, err
		}
	}
	return printed, true, err
}

// printTree prints a directory from the names in each directory, without the first paths, which were printed before.
func (c *call) printTree(ctx context.Context, out io.Writer, cl *client.Client, rev int64, printed int) error {
	root, err := readTree(ctx, cl, rev, c.args[0])
	if err != nil {
		return err
	}
	root.all(func(e *entry) bool {
		if printed--; printed < 0 {
			err = c.printTo(out, fmt.Appendln(nil, e.path), e.object())
		}
		return err == nil
	})
	return err
}

// An entry is a file or a directory.
type entry struct {
	path    string
	rev     int64    // client.Dir for a directory
	size    int      // in bytes, or in entries
	entries []*entry // of a directory, once they are known
}

// readTree returns path with everything below it, as of rev. All directories at the same depth are read at the same time, so many small
// ones take hardly more round trips than a large one.
func readTree(ctx context.Context, cl *client.Client, rev int64, path string) (*entry, error) {
	root := &entry{path: path}
	for level := []*entry{root}; len(level) > 0; {
		err := parallel.Each(len(level), func(i int) error {
			e := level[i]
			err := e.stat(ctx, cl, rev)
			if err == nil && e.rev <= client.Missing {
				err = e.list(ctx, cl, rev)
			}
			return console.WithPath(e.path, err)
		})
		if err != nil {
			return nil, err
		}
		var below []*entry
		for _, e := range level {
			below = append(below, e.entries...)
		}
		level = below
	}
	return root, nil
}

// stat reads what the entry is.
func (e *entry) stat(ctx context.Context, cl *client.Client, rev int64) (err error) {
	e.rev, e.size, err = cl.Stat(ctx, e.path, rev)
	return err
}

// list reads the names in a directory. If it does not exist, the server returns the error.
func (e *entry) list(ctx context.Context, cl *client.Client, rev int64) error {
	for name, err := range cl.Getdir(ctx, e.path, rev) {
		if err != nil {
			return err
		}
		e.entries = append(e.entries, &entry{path: paths.Join(e.path, name)})
	}
	return nil
}

// all yields the entry and everything below it: parents first, names in byte order.
func (e *entry) all(yield func(*entry) bool) bool {
	return yield(e) && !slices.ContainsFunc(e.entries, func(below *entry) bool { return !below.all(yield) })
}

// object is the entry for -json.
func (e *entry) object() any {
	if e.rev == client.Dir {
		return dirObject{e.path, true, e.size}
	}
	return archive.Entry{Path: e.path, Rev: e.rev, Len: e.size}
}
