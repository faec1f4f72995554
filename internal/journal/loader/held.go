package loader

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"

	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/sys/localfile"
	"github.com/ha/doozerd/store"
)

// Held is the journal of a host of a durable cluster between two epochs. It stores nothing until Close.
type Held struct {
	Segment

	config Config
	mark   *diskmark.File // nil if there is none
}

// Hold loads the tree of the journal at path. The address in its mark does not matter.
func Hold(path string, c Config, log *slog.Logger) (*Held, error) {
	h := new(Held)
	if err := h.Reload(path, c, log); err != nil {
		h.Close()
		return nil, err
	}
	return h, nil
}

// Reload loads the journal again. Its mark stays locked, or a salvage could begin in between.
func (h *Held) Reload(path string, c Config, log *slog.Logger) error {
	h.Segment.Close()
	h.Segment, h.config = Segment{}, c
	if !h.mark.Relock() {
		h.mark.Close()
		h.mark = nil
	}
	err := h.open(path, log)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (h *Held) open(path string, log *slog.Logger) error {
	current, err := localfile.ResolveExisting(path)
	if err != nil {
		return err
	}
	if h.mark == nil {
		h.mark, err = diskmark.LockSoon(current, false)
	}
	if err != nil {
		return err
	}
	s, err := Open(current, h.mark.Mark(), h.config)
	if err != nil {
		return err
	}
	h.Segment = *s
	switch {
	case s.Damage != nil:
		h.Damage = fmt.Errorf("%s: %w", current, s.Damage)
	case s.Unread != nil:
		log.Warn(tornEnd, "file", current, "rev", s.Loaded.End.Rev, "cause", s.Unread)
	}
	return nil
}

// Take returns the tree of the journal up to a rev. The journal is loaded again only if it has later changes.
func (h *Held) Take(rev int64) (*store.Replay, error) {
	if h.Loaded.End.Change <= rev {
		return h.Loaded.Tree.Fork(), nil
	}
	h.config.Tree.Similar = h.Loaded.Tree.Snapshot()
	again, err := h.load(rev, h.config)
	if err != nil {
		return nil, err
	}
	return again.Tree, nil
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
	h.Segment.Close()
	h.mark.Close()
}
