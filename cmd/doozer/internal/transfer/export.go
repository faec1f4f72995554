package transfer

import (
	"context"
	"fmt"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/doozer/internal/archive"
	"github.com/ha/doozerd/cmd/doozer/internal/input"
	"github.com/ha/doozerd/cmd/doozer/internal/paths"
	"github.com/ha/doozerd/cmd/doozer/internal/rights"
	"github.com/ha/doozerd/internal/foreign"
	"github.com/ha/doozerd/internal/sys/localfile"
)

// Export copies the directory dir to a new local directory target, or to one file or standard output: in the Format, or
// as a copy in JSON.
func (t Transfer) Export(ctx context.Context, dir, target string, asJSON bool) error {
	if paths.IsCtl(dir) {
		return paths.ErrCtl
	}
	toFiles := target != input.Stdio && !asJSON && t.Format == ""
	if toFiles {
		var err error
		if target, err = newDirectory(target); err != nil {
			return err
		}
	}
	var copied archive.Copy
	err := t.Connect(ctx, func(ctx context.Context, cl *client.Client) (err error) {
		copied, err = t.read(ctx, cl, dir)
		return err
	})
	if err != nil {
		return err
	}
	t.printScope(copied.Scope)
	if toFiles {
		return t.writeDirectory(target, copied)
	}
	lines, err := t.encode(copied)
	switch {
	case err != nil:
		return err
	case target == input.Stdio:
		return t.Console.Show(t.Console.Stdout, lines)
	}
	r := localfile.Replacement{Mode: 0o666, Write: localfile.WriteBytes(lines)}
	if t.Rev == client.Now && t.Format == "" {
		r.Keep = func(old string) error { return t.keepFormerCopy(copied, old) }
	}
	return r.Replace(target)
}

func (t Transfer) encode(copied archive.Copy) ([]byte, error) {
	if t.Format == "" {
		return copied.Encode()
	}
	files := make([]foreign.File, len(copied.Files))
	for i, ev := range copied.Files {
		files[i] = foreign.File{Path: ev.Path, Body: ev.Body}
	}
	return foreign.Write(t.Format, copied.Dir, files)
}

// read reads a directory of the store with all that is below it, as of one rev.
func (t Transfer) read(ctx context.Context, cl *client.Client, dir string) (copied archive.Copy, err error) {
	copied.Dir, copied.Rev = dir, t.Rev
	if t.Rev == client.Now {
		copied.Rev, err = cl.Rev(ctx)
	}
	if err != nil {
		return copied, err
	}
	switch rev, _, err := cl.Stat(ctx, copied.Dir, copied.Rev); {
	case err != nil:
		return copied, err
	case rev == client.Missing:
		return copied, paths.MissingError{Path: copied.Dir}
	case rev > client.Missing:
		return copied, fmt.Errorf("%s is a file, not a directory: copy it with get", copied.Dir)
	}
	scope, err := rights.Scope(ctx, cl)
	if err != nil {
		return copied, err
	}
	if !scope.Reads()(dir) {
		copied.Scope = scope
	}
	progress := t.Console.StartProgress("read", 0)
	defer progress.End()
	for ev, err := range cl.Walk(ctx, paths.Join(copied.Dir, "**"), copied.Rev) {
		if err != nil {
			return copied, err
		}
		if !paths.IsCtl(ev.Path) && ev.Session == "" && !ev.Key.HasLease() {
			copied.Files = append(copied.Files, ev)
			progress.Step()
		}
	}
	return copied, checkSameScope(ctx, cl, scope)
}
