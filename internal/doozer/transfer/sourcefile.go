package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/ha/doozerd/internal/doozer/archive"
	"github.com/ha/doozerd/internal/doozer/foreign"
	"github.com/ha/doozerd/internal/doozer/input"
	"github.com/ha/doozerd/internal/doozer/paths"
	"github.com/ha/doozerd/internal/etcd/etcdfile"
	"github.com/ha/doozerd/internal/journal"
)

const (
	// maxSourceSize limits any file that Import reads, in bytes, after it is decompressed. Package foreign has lower limits.
	maxSourceSize = 1 << 30

	// startSize is how many bytes of a file tell whether it is a copy, and which limit it has.
	startSize = 4 << 10

	// maxWarnings is how many warnings about one file are printed.
	maxWarnings = 100
)

// readFile reads the files that a local file describes.
func (im *importer) readFile(ctx context.Context, name, dir string) (files []sourceFile, err error) {
	in, err := input.OpenAtMost(ctx, im.Console, name, maxSourceSize)
	if err != nil {
		return nil, input.NameError(name, err)
	}
	defer in.Close()
	found, err := im.parse(in, name, dir)
	if err != nil {
		return nil, input.NameError(name, in.Explain(err))
	}
	files = make([]sourceFile, len(found))
	for i, f := range found {
		files[i] = sourceFile{f.Path, f.Line, func() ([]byte, error) { return found[i].Body, nil }, f.Key}
	}
	return files, nil
}

func (im *importer) parse(in *input.File, name, dir string) ([]foreign.File, error) {
	if isJournal(in) {
		return nil, errors.New("it is a backup or a journal: write it back with restore")
	}
	text, err := in.Text()
	if err != nil {
		return nil, err
	}
	start, _ := text.Peek(startSize) // an error comes again
	if im.Format == "" && archive.IsCopy(start) {
		return readCopy(in, dir)
	}
	all, err := in.AllText(foreign.MaxSize(start))
	if err != nil {
		return nil, err
	}
	result, err := foreign.Source{Name: name, Format: im.Format, Dir: dir}.Read(all)
	if im.Format == "" && result.Format != "" {
		im.Console.Warn("%s is read as %s; -format names another format", input.DisplayName(name), result.Format)
	}
	for i, warning := range result.Warnings {
		if i == maxWarnings {
			im.Console.Warn("and %d more warnings", len(result.Warnings)-i)
			break
		}
		im.Console.Warn("%s: %s", input.DisplayName(name), warning)
	}
	im.revision = result.Revision
	return result.Files, err
}

func readCopy(in *input.File, dir string) (files []foreign.File, err error) {
	if _, err := in.TextSize(maxSourceSize); errors.Is(err, input.ErrTooLarge) { // DecodeCopy says more about other errors
		return nil, fmt.Errorf("%w: copy it with backup and restore", err)
	}
	text, err := in.Text()
	if err != nil {
		return nil, err
	}
	copied, err := archive.DecodeCopy(text)
	if err != nil {
		return nil, err
	}
	for i, ev := range copied.Files {
		name, ok := paths.Below(copied.Dir, ev.Path)
		if !ok {
			return nil, fmt.Errorf("%s is not in %s", ev.Path, copied.Dir)
		}
		copied.Files[i].Path = paths.Join(dir, name)
	}
	for file := range archive.WithKeys(archive.InOrder(copied.Files)) {
		if !etcdfile.IsMetadata(file.Path) {
			files = append(files, foreign.File{Path: file.Path, Body: file.Body, Key: file.Key})
		}
	}
	return files, nil
}

func isJournal(in *input.File) bool {
	if _, err := in.Seek(0, io.SeekStart); err != nil {
		return false
	}
	_, err := journal.NewReader(in)
	return err == nil
}
