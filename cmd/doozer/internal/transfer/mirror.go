package transfer

import (
	"bufio"
	"context"
	"errors"
	"fmt"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/cmd/doozer/internal/input"
	"github.com/ha/doozerd/cmd/doozer/internal/paths"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/internal/past/undo"
)

// This file lets an import make a directory equal to its source: import -delete.

// A mirror is what the directory has besides the files of the source.
type mirror struct {
	inSource map[string]bool // also the files that the import leaves out, which must not be deleted for that

	del      []storedFile
	deleted  map[string]bool // the paths of del
	bound    map[string]bool // files of sessions and leases
	keptDirs map[string]bool // directories in which a file stays
}

// newMirror notes the files of the source. An empty source is more often a mistake of a script than a wish.
func (im *importer) newMirror(files []sourceFile) (*mirror, error) {
	if len(files) == 0 {
		err := fmt.Errorf("nothing was changed: %s has no files, so -delete would delete all", input.DisplayName(im.source))
		return nil, console.Advise(err, "To delete a directory, use del -r.")
	}
	m := &mirror{inSource: map[string]bool{}, deleted: map[string]bool{}, bound: map[string]bool{}, keptDirs: map[string]bool{}}
	for _, f := range files {
		m.inSource[f.path] = true
	}
	return m, nil
}

// read finds the files below dir that the source lacks.
func (m *mirror) read(ctx context.Context, cl *client.Client, dir string) error {
	below := paths.Selection{Glob: paths.Join(dir, "**"), Has: func(path string) bool { return !paths.IsCtl(path) }}
	for file, err := range selectedFiles(ctx, cl, below) {
		if err != nil {
			return err
		}
		isBound := file.Session != "" || file.Key.HasLease()
		if isBound {
			m.bound[file.Path] = true
		}
		if isBound || m.inSource[file.Path] || etcdfile.IsMetadata(file.Path) {
			for dir := parent(file.Path); dir != "" && !m.keptDirs[dir]; dir = parent(dir) {
				m.keptDirs[dir] = true
			}
			continue
		}
		// The guard spares a lock that somebody takes at this path meanwhile.
		m.del = append(m.del, storedFile{file.Path, file.Rev, len(file.Body), undo.Absent})
		m.deleted[file.Path] = true
	}
	return nil
}

// clears reports whether err only says that something is in the way of path, which the import deletes. m may be nil.
func (m *mirror) clears(path string, err error) bool {
	switch {
	case m == nil:
	case errors.Is(err, client.ErrIsDir):
		return !m.keptDirs[path]
	case errors.Is(err, client.ErrNotDir):
		for dir := parent(path); dir != ""; dir = parent(dir) {
			if m.deleted[dir] {
				return true
			}
		}
	}
	return false
}

// printWithValues prints a plan, and below each file how its value changes.
func (t Transfer) printWithValues(ctx context.Context, cl *client.Client, p plan) error {
	out := bufio.NewWriter(t.Console.Stdout)
	show := func(verb string, f storedFile, after []byte) (err error) {
		var before []byte
		if f.before != undo.Absent {
			before, _, err = cl.Get(ctx, f.path, client.Now)
		}
		if err != nil {
			return console.WithPath(f.path, err)
		}
		return t.Console.Show(out, fmt.Appendf(nil, "%s %s\n%s", verb, f.path, t.Diff(before, after)))
	}
	for _, f := range p.del {
		if err := show("del", f, nil); err != nil {
			return err
		}
	}
	left := p.set
	for body, err := range p.bodies {
		if err == nil {
			err = show("set", left[0], body)
		}
		if err != nil {
			return err
		}
		left = left[1:]
	}
	return console.AsOutputError(out.Flush())
}
