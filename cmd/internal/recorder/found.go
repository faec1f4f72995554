package recorder

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/sys/localfile"
)

// This file continues a current segment that another process has written.

// A Found is a segment that somebody has read.
type Found struct {
	*journal.Summary
	Info fs.FileInfo // from before it was read
}

// isOf reports whether f, which may be nil, describes a file as it is now.
func (f *Found) isOf(info fs.FileInfo) bool {
	return f != nil && os.SameFile(f.Info, info) && f.Info.Size() == info.Size() && f.Info.ModTime().Equal(info.ModTime())
}

// examine reads and checks a whole segment, unless known describes it. It returns nil if the file is missing or empty.
func examine(name string, known *Found) (*Found, error) {
	file, err := localfile.OpenReader(name)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil || info.Size() == 0 {
		return nil, err
	}
	if known.isOf(info) {
		return known, nil
	}
	summary, err := journal.Summarize(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return &Found{summary, info}, nil
}

// resume continues a segment at a place. When it returns nil, the disk has the segment up to there.
func (f *segmentWriter) resume(found *Found, at journal.Place, mark diskmark.Mark) error {
	defer f.warnIfSlow()()
	if _, err := f.keepIdentity(mark, found.End.Rev); err != nil {
		return err
	}
	if at.Offset < found.End.Offset {
		if err := f.saveTail(f.File, found, at); err != nil {
			return err
		}
		f.highest = min(f.highest, at.Rev) // the rest was never committed
	}
	p, err := found.reopen(f.File, at)
	if err != nil {
		return err
	}
	f.continueWith(p)
	return nil
}

// reopen opens the segment, and stores it up to a place. Nobody knows whether the disk has what is read from the file,
// except where a later record says so. So the rest is written again.
func (f *Found) reopen(name string, at journal.Place) (*segment, error) {
	file, err := localfile.OpenFile(name, os.O_RDWR, fileMode)
	if err != nil {
		return nil, err
	}
	p := &segment{name: name, file: file, out: localfile.NewAppender(file), stateSize: f.StateSize, version: f.Version, committed: f.Committed}
	p.scope = f.Header.Scope
	p.began = f.Header.Time
	if onlyZerosFollow := at.Offset == f.Size && f.Damage == nil && f.IsContinued(); onlyZerosFollow {
		p.continueAt(at)
		p.reserved = f.Info.Size()
	} else {
		err = p.cutAt(at)
	}
	for _, step := range []func() error{
		func() error { return journal.SetVersion(file, p.version) }, // a power cut may have stored records without their version
		func() error { return localfile.Rewrite(file, f.Synced, at.Offset) },
		p.sync,
		func() error { return localfile.SyncDirectory(filepath.Dir(name)) },
	} {
		if err == nil {
			err = step()
		}
	}
	if err != nil {
		file.Close()
		return nil, err
	}
	return p, nil
}
