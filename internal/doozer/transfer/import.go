package transfer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/doozer/console"
	"github.com/ha/doozerd/internal/doozer/input"
	"github.com/ha/doozerd/internal/doozer/parallel"
	"github.com/ha/doozerd/internal/doozer/paths"
	"github.com/ha/doozerd/internal/doozer/shell"
	"github.com/ha/doozerd/internal/etcd/etcdfile"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer/membership"
	"github.com/ha/doozerd/store"
)

// A sourceFile is a local file, or a value in one, to be written to the store.
type sourceFile struct {
	path string
	line int // in the source; 0 if it has none
	body func() ([]byte, error)
	key  *keyspace.Attrs // see foreign.File
}

// An importer is one run of Import.
type importer struct {
	Transfer
	dir, source string
	unfit       console.Problems // files that the store cannot have
	revision    int64            // see foreign.Result
}

// Import copies the files of a source to the directory dir: a local directory, a copy that Export has made, or a file of
// another program. It checks all files before it writes the first one.
func (t Transfer) Import(ctx context.Context, dir, source string) error {
	if paths.IsCtl(dir) {
		return paths.ErrCtl
	}
	t.asks = !t.Partial && !t.DryRun && source != input.Stdio && t.Console.Terminal.Stdin && t.Console.Terminal.Stderr
	im := importer{Transfer: t, dir: dir, source: source}
	files, err := im.readSource(ctx)
	if err != nil {
		return err
	}
	return t.Connect(ctx, func(ctx context.Context, cl *client.Client) error {
		p, err := im.plan(ctx, cl, files)
		switch {
		case err != nil:
			return err
		case t.DryRun:
			return t.print(p.plan)
		}
		if err := p.tryLargest(ctx, cl); err != nil {
			return err
		}
		return t.count(p.plan, t.changeWithKeys(ctx, cl, p.plan))
	})
}

// readSource returns the files of the source whose names the store can have.
func (im *importer) readSource(ctx context.Context) (files []sourceFile, err error) {
	switch isLocalDir := im.source != input.Stdio && isDirectory(im.source); {
	case isLocalDir && im.Format != "":
		return nil, fmt.Errorf("%s is a directory, whose files are copied as they are: leave out -format", im.source)
	case isLocalDir:
		files, err = im.readDirectory(im.source, im.dir)
	default:
		files, err = im.readFile(ctx, im.source, im.dir)
	}
	if err != nil {
		return nil, err
	}
	there := map[string]bool{}
	files = slices.DeleteFunc(files, func(f sourceFile) bool {
		wasThere, err := there[f.path], store.CheckPath(f.path)
		switch {
		case paths.IsCtl(f.path):
			return true
		case err != nil:
			im.refuse(f, err.Error())
		case wasThere:
			im.refuse(f, "it is there twice")
		}
		there[f.path] = true
		return err != nil || wasThere
	})
	files = slices.DeleteFunc(files, func(f sourceFile) bool {
		for dir := parent(f.path); dir != ""; dir = parent(dir) {
			if there[dir] {
				im.refuse(f, dir+" is a file, too")
				return true
			}
		}
		return false
	})
	if i := slices.IndexFunc(files, isHiddenFromEtcd); i >= 0 {
		im.Console.Warn("clients of etcd will not find %s: each of their keys is one file directly in %s", files[i].path, etcdfile.Dir)
	}
	return files, im.settleUnfit(ctx)
}

func isHiddenFromEtcd(f sourceFile) bool {
	name, isBelow := strings.CutPrefix(f.path, etcdfile.Dir)
	if !isBelow {
		return false
	}
	_, isKey := etcdfile.Key(name)
	return !isKey
}

// refuse notes that the store cannot have a file.
func (im *importer) refuse(f sourceFile, why string) {
	if f.line > 0 {
		why += " (" + im.place(f) + ")"
	}
	im.unfit.Add(f.path, why)
}

func (im *importer) place(f sourceFile) string {
	return fmt.Sprintf("%s, line %d", input.DisplayName(im.source), f.line)
}

// settleUnfit returns an error if the store cannot have some files, unless the user wants to leave them out.
func (im *importer) settleUnfit(ctx context.Context) error {
	unfit := im.unfit
	im.unfit = nil
	switch {
	case len(unfit) == 0:
		return nil
	case im.asks:
		left := make([]string, len(unfit))
		for i, problem := range unfit {
			left[i] = "leave out " + problem
		}
		return im.Console.Confirm(ctx, left, "nothing was written")
	case im.Partial:
		for _, problem := range unfit {
			im.Console.Warn("left out: %s", problem)
		}
		return nil
	}
	err := unfitError{unfit.Err("nothing was written, because the store cannot have these files")}
	return console.Advise(err, "To copy the others: "+im.importLine(im.dir, im.source, true))
}

// importLine returns the command that imports a source.
func (t Transfer) importLine(dir, source string, partial bool) string {
	words := []string{t.Console.Name, "import"}
	if t.DryRun {
		words = append(words, "-n")
	}
	if partial {
		words = append(words, "-partial")
	}
	if t.Format != "" {
		words = append(words, "-format", string(t.Format))
	}
	return shell.Line(append(words, dir, source))
}

// ImportLine returns the command that imports as much of a local source as the store can have.
func (t Transfer) ImportLine(ctx context.Context, dir, source string) string {
	t.Console.Stderr = io.Discard // the command itself will say what there is to say
	_, err := (&importer{Transfer: t, dir: dir, source: source}).readSource(ctx)
	return t.importLine(dir, source, errors.As(err, new(unfitError)))
}

// An unfitError lists files that the store cannot have.
type unfitError struct{ error }

// parent returns the directory of path, "" for a name at the root.
func parent(path string) string { return path[:max(0, strings.LastIndex(path, "/"))] }

func isDirectory(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.IsDir()
}

// An importPlan is what Import has to write.
type importPlan struct {
	plan
	trial sourceFile // the largest file, if it may exceed a limit that the server does not report
}

// tryLargest writes the trial alone, so that a refusal leaves the store as it was.
func (p importPlan) tryLargest(ctx context.Context, cl *client.Client) error {
	if p.trial.path == "" {
		return nil
	}
	body, err := p.trial.body()
	if err == nil {
		_, err = cl.Set(ctx, p.trial.path, client.Clobber, body)
	}
	return console.WithPath(p.trial.path, err)
}

// plan returns a plan to set the files whose content differs from the store's. It finds what would stop that halfway.
func (im *importer) plan(ctx context.Context, cl *client.Client, files []sourceFile) (p importPlan, err error) {
	sizes, err := im.compare(ctx, cl, files)
	if err != nil {
		return p, err
	}
	status := statusOf(ctx, cl)
	limit, largest := status.MaxValue, 0
	p.keys = savedKeys{revision: im.revision, hasKeys: im.revision > 0}
	var changed []sourceFile
	for i, f := range files {
		switch fitsAsKey := f.key != nil && status.Level >= store.LevelKeys && sizes[i] <= keyspace.MaxValue; {
		case sizes[i] == unchanged:
			p.keys.see(f.path, f.key)
		case limit > 0 && sizes[i] > limit && !fitsAsKey:
			im.refuse(f, fmt.Sprintf("it is larger than %d bytes, the limit of doozerd -max-value", limit))
		default:
			changed = append(changed, f)
			p.set = append(p.set, storedFile{f.path, client.Clobber})
			p.keys.add(f.path, f.key)
			if sizes[i] > largest {
				largest, p.trial = sizes[i], f
			}
		}
	}
	if limit > 0 || largest <= wire.DefaultMaxValue {
		p.trial = sourceFile{}
	} else if im.DryRun {
		im.Console.Warn("%s has %d bytes. The server does not report its limit, which is %d by default", p.trial.path, largest, wire.DefaultMaxValue)
	}
	p.bodies = func(yield func([]byte, error) bool) {
		for _, f := range changed {
			if body, err := f.body(); !yield(body, err) || err != nil {
				return
			}
		}
	}
	if err := im.checkDirectories(ctx, cl, changed); err != nil {
		return p, err
	}
	return p, im.settleUnfit(ctx)
}

// unchanged is in the place of a size if the store has the file already.
const unchanged = -1

// compare returns the size of each file that has to be written.
func (im *importer) compare(ctx context.Context, cl *client.Client, files []sourceFile) ([]int, error) {
	progress := im.Console.StartProgress("compared", len(files))
	defer progress.End()
	sizes := make([]int, len(files))
	return sizes, parallel.Each(len(files), func(i int) error {
		defer progress.Step()
		want, err := files[i].body()
		if err != nil {
			return err
		}
		body, rev, err := cl.Get(ctx, files[i].path, client.Now)
		if sizes[i] = len(want); rev != client.Missing && bytes.Equal(body, want) {
			sizes[i] = unchanged
		}
		return im.blame(files[i], err)
	})
}

// checkDirectories returns ErrNotDir if the store has a file where one of these needs a directory.
func (im *importer) checkDirectories(ctx context.Context, cl *client.Client, files []sourceFile) error {
	needs := map[string]sourceFile{}
	for _, f := range files {
		for dir := parent(f.path); dir != "" && needs[dir].path == ""; dir = parent(dir) {
			needs[dir] = f
		}
	}
	dirs := slices.Sorted(maps.Keys(needs))
	return parallel.Each(len(dirs), func(i int) error {
		rev, _, err := cl.Stat(ctx, dirs[i], client.Now)
		if err == nil && rev > client.Missing {
			err = &client.Error{Code: client.NotDir}
		}
		return im.blame(needs[dirs[i]], err)
	})
}

// blame adds to an error which file it is about.
func (im *importer) blame(f sourceFile, err error) error {
	switch {
	case f.line > 0 && errors.Is(err, client.ErrIsDir):
		return console.Explain(err, f.path, "the store has a directory here, so nothing was written ("+im.place(f)+")")
	case f.line > 0 && errors.Is(err, client.ErrNotDir):
		return console.Explain(err, f.path, "a part of this path is a file in the store, so nothing was written ("+im.place(f)+")")
	}
	return console.WithPath(f.path, err)
}

// statusOf returns the status of the server. Fields are zero if the server is too old to report them.
func statusOf(ctx context.Context, cl *client.Client) (status membership.Status) {
	if text, err := cl.Status(ctx); err != nil || json.Unmarshal(text, &status) != nil {
		return membership.Status{}
	}
	return status
}
