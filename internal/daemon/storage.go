package daemon

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/journal/loader"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/peer/membership"
	"github.com/ha/doozerd/store"
)

// storage gives a node its journal for the view change of a durable cluster.
type storage struct {
	diskmark.Beside
	name string // of the cluster
	log  *slog.Logger

	changes, bytes int // limits of the history

	marked chan<- struct{} // see recorder.Config

	held    *loader.Held // nil unless it is held
	summary peer.HeldJournal
}

func (d *daemon) newStorage() peer.Storage {
	if d.Recover == "" {
		return nil
	}
	bytes := int(memory.AtMost(memory.Total(d.Memory).Log(), store.MaxUndoBytes))
	return &storage{Beside: diskmark.Beside(d.Recover), name: d.Cluster, log: d.log, changes: d.Hist, bytes: bytes, marked: d.marked}
}

// UpdateMark tells the recorder of a change, because the disk may count from now on.
func (s *storage) UpdateMark(change func(diskmark.Mark) diskmark.Mark) (diskmark.Mark, error) {
	var before diskmark.Mark
	after, err := s.Beside.UpdateMark(func(now diskmark.Mark) diskmark.Mark {
		before = now
		return change(now)
	})
	if after != before {
		select {
		case s.marked <- struct{}{}:
		default: // it has an element
		}
	}
	return after, err
}

// Hold reads a journal that counts only once: while it is held, it reports nothing more as stored.
func (s *storage) Hold(least int64) (j peer.HeldJournal, err error) {
	if s.held == nil || least == 0 {
		err = s.read()
	}
	if err == nil {
		j = s.summary
		j.Mark, err = s.held.Promise(least)
	}
	if err != nil {
		s.Release()
		err = fmt.Errorf("%s: %w", s.Beside, err)
	}
	if errors.Is(err, journal.ErrVersion) {
		return peer.HeldJournal{Damage: err, IsForeign: true}, nil
	}
	return j, err
}

func (s *storage) read() (err error) {
	s.Release()
	if s.held, err = loader.Hold(string(s.Beside), s.log); err != nil {
		return err
	}
	j, state := &s.summary, s.held.State
	if *j = (peer.HeldJournal{Damage: s.held.Damage}); state == nil {
		return nil
	}
	j.Cluster, j.Rev, j.Committed = state.Header.Cluster, state.Rev, state.Committed
	var otherName error
	hasLevel := false
	for e, err := range state.FilesIn("/ctl/") {
		if err != nil {
			return err
		}
		switch {
		case e.Path == store.LevelPath:
			hasLevel = true
		case e.Path == ctl.OriginPath:
			j.Origin = ctl.ValidOrigin(e.Body)
		case e.Path == ctl.QuorumPath && hasLevel && !s.held.IsBackup:
			j.Quorum = ctl.ValidQuorum(e.Body)
		case !membership.IsNamed(e, s.name):
			otherName = fmt.Errorf("%s: %w: %s", s.Beside, peer.ErrOtherName, membership.Printable(string(e.Body)))
		case membership.ListsVoterOf(e.Path, s.name): // any client may have overwritten the name
			otherName = nil
		}
		if store.ComparePaths(e.Path, ctl.QuorumPath) >= 0 { // the last one of these
			break
		}
	}
	j.Damage, j.IsForeign = cmp.Or(otherName, j.Damage), otherName != nil
	return nil
}

func (s *storage) Load(first int64, similar *store.Snapshot) (*store.Builder, error) {
	b, err := s.held.State.Builder(similar, s.changes, s.bytes)
	if err == nil {
		err = b.Jump(first)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.Beside, err)
	}
	return b, nil
}

func (s *storage) Release() {
	if s.held != nil {
		s.held.Close()
		s.held = nil
	}
}
