package loader

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/localfile"
	"github.com/ha/doozerd/store"
)

// Held is the journal of a host of a durable cluster between two epochs. It stores nothing until Close.
type Held struct {
	Loaded   *journal.Loaded // nil if the journal is missing or empty
	Info     fs.FileInfo     // of the file that was loaded
	Damage   error           // why something that it had stored may be missing, or nil
	IsBackup bool            // somebody has put a backup in its place

	config Config
	file   *os.File
	mark   *diskmark.File // nil if there is none
}

var (
	errOnlyOld = errors.New("the journal is damaged: its current segment is missing")
	errEmptied = errors.New("the journal is damaged: its current segment is empty")
)

// ErrDeleted reports a disk whose mark says that it has had data, and that has no segment. It is an [fs.ErrNotExist].
var ErrDeleted = fmt.Errorf("the journal is missing, although this disk has had data: %w", fs.ErrNotExist)

// A Config says how a held journal is loaded.
type Config struct {
	journal.LoadConfig
	Log *slog.Logger

	// Progress gets the number of bytes that were read so far, and the size of the file. It may be nil.
	Progress func(read, size int64)
}

// Hold loads the journal at path. The address in its mark does not matter.
func Hold(path string, c Config) (*Held, error) {
	h := &Held{config: c}
	current, err := localfile.ResolveExisting(path)
	if err == nil {
		h.mark, err = diskmark.LockSoon(current, false)
	}
	if err == nil {
		err = h.read(current)
	}
	if err != nil && !errors.Is(err, errNoJournal) && !errors.Is(err, fs.ErrNotExist) {
		h.Close()
		return nil, err
	}
	return h, nil
}

func (h *Held) read(current string) (err error) {
	h.file, err = openNewest(current)
	if errors.Is(err, errNoJournal) && h.mark.Mark().ID != "" {
		h.Damage = fmt.Errorf("%s: %w", current, ErrDeleted)
	}
	if err != nil {
		return err
	}
	if h.Info, err = h.file.Stat(); err != nil || h.Info.Size() == 0 {
		if h.mark.Mark().ID != "" { // a segment gets its name only after it is stored
			h.Damage = fmt.Errorf("%s: %w", current, errEmptied)
		}
		return err
	}
	if h.Loaded, err = h.load(journal.Latest); err != nil {
		return err
	}
	s := h.Loaded.Summary
	h.IsBackup = s.Damage == nil && isBackup(s.IsContinued(), s.End.Rev == s.StateRev, h.mark.Mark())
	switch {
	case h.file.Name() != current:
		h.Damage = fmt.Errorf("%s: %w", current, errOnlyOld)
	case !s.IsWhole():
		h.Damage = fmt.Errorf("%s: %w", current, s.Damage)
	case s.Damage != nil:
		h.config.Log.Warn(tornEnd, "file", current, "rev", s.End.Rev, "cause", s.Damage)
	}
	return nil
}

func (h *Held) load(rev int64) (*journal.Loaded, error) {
	return journal.Load(&progressReader{in: io.NewSectionReader(h.file, 0, h.Info.Size()), report: h.config.Progress}, rev, h.config.LoadConfig)
}

// Take returns the tree of the journal up to a rev. The journal is loaded again if it has later changes, or if its tree was
// taken before.
func (h *Held) Take(rev int64) (*store.Replay, error) {
	tree := h.Loaded.Tree
	if h.Loaded.Tree = nil; tree != nil && h.Loaded.End.Change <= rev {
		return tree, nil
	}
	if tree != nil {
		h.config.Similar = tree.Snapshot()
	}
	again, err := h.load(rev)
	if err != nil {
		return nil, err
	}
	return again.Tree, nil
}

// A progressReader reports how far it has read.
type progressReader struct {
	in     *io.SectionReader
	read   int64
	report func(read, size int64) // may be nil
}

func (r *progressReader) Read(b []byte) (int, error) {
	n, err := r.in.Read(b)
	if r.read += int64(n); r.report != nil {
		r.report(r.read, r.in.Size())
	}
	return n, err
}

// isBackup reports whether an intact file is no journal of this host. On a disk with an identity, a record follows each snapshot.
func isBackup(isContinued, hasOneRev bool, mark diskmark.Mark) bool {
	if mark.ID != "" {
		return !isContinued
	}
	return mark.Host == "" && hasOneRev
}

// Promise raises the lowest rev that a disk with an identity takes. It returns the mark from before.
func (h *Held) Promise(least int64) (diskmark.Mark, error) {
	before := h.mark.Mark()
	if h.IsBackup {
		before.ID = ""
	}
	if before.ID == "" || least <= before.Least {
		return before, nil
	}
	raised := before
	raised.Least = least
	return before, h.mark.Store(raised)
}

// Close lets the journal continue.
func (h *Held) Close() {
	if h.file != nil {
		h.file.Close()
	}
	h.mark.Close()
}
