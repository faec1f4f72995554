package loader

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/localfile"
)

// Held is the journal of a host of a durable cluster between two epochs. It stores nothing until Close.
type Held struct {
	State    *journal.State // nil if the journal is missing or empty
	Damage   error          // why something that it had stored may be missing, or nil
	IsBackup bool           // somebody has put a backup in its place

	file *os.File
	mark *diskmark.File // nil if there is none
}

var (
	errOnlyOld = errors.New("the journal is damaged: its current segment is missing")
	errEmptied = errors.New("the journal is damaged: its current segment is empty")
)

// ErrDeleted reports a disk whose mark says that it has had data, and that has no segment. It is an [fs.ErrNotExist].
var ErrDeleted = fmt.Errorf("the journal is missing, although this disk has had data: %w", fs.ErrNotExist)

// Hold reads the journal at path. The address in its mark does not matter.
func Hold(path string, log *slog.Logger) (*Held, error) {
	h := new(Held)
	current, err := localfile.ResolveExisting(path)
	if err == nil {
		h.mark, err = diskmark.LockSoon(current, false)
	}
	if err == nil {
		err = h.read(current, log)
	}
	if err != nil && !errors.Is(err, errNoJournal) && !errors.Is(err, fs.ErrNotExist) {
		h.Close()
		return nil, err
	}
	return h, nil
}

func (h *Held) read(current string, log *slog.Logger) (err error) {
	h.file, err = openNewest(current)
	if errors.Is(err, errNoJournal) && h.mark.Mark().ID != "" {
		h.Damage = fmt.Errorf("%s: %w", current, ErrDeleted)
	}
	if err != nil {
		return err
	}
	if info, err := h.file.Stat(); err != nil || info.Size() == 0 {
		if h.mark.Mark().ID != "" { // a segment gets its name only after it is stored
			h.Damage = fmt.Errorf("%s: %w", current, errEmptied)
		}
		return err
	}
	if h.State, err = journal.ReadState(h.file, journal.Latest); err != nil {
		return err
	}
	h.IsBackup = isBackup(h.State, h.mark.Mark())
	switch {
	case h.file.Name() != current:
		h.Damage = fmt.Errorf("%s: %w", current, errOnlyOld)
	case !isTornOnly(h.State.Damage):
		h.Damage = fmt.Errorf("%s: %w", current, h.State.Damage)
	case h.State.Damage != nil:
		log.Warn(tornEnd, "file", current, "rev", h.State.Rev, "cause", h.State.Damage)
	}
	return nil
}

// isBackup reports whether a file is no journal of this host. On a disk with an identity, a record follows each snapshot.
func isBackup(s *journal.State, mark diskmark.Mark) bool {
	if mark.ID != "" {
		return !s.IsContinued && s.Damage == nil
	}
	return mark.Host == "" && s.Rev == s.Begin.Rev && s.Damage == nil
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
