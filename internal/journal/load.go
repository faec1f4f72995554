package journal

import (
	"bytes"
	"io"

	"github.com/ha/doozerd/store"
)

// A LoadConfig says how [Load] builds a tree.
type LoadConfig struct {
	Similar              *store.Snapshot // shares its equal values with the tree; may be nil
	MaxChanges, MaxBytes int             // of the history: see [store.Store.UndoLog]
}

// Loaded is the tree of a file with its revs, its sessions and its history.
type Loaded struct {
	Summary
	Tree *store.Replay // as of End
}

// highestRev is the rev of a builder until the end of the snapshot tells the true one.
const highestRev = 1 << 62

// Load reads a file once, up to rev. The error is that of [ReadState], or wraps [store.ErrBadSnapshot].
func Load(in io.Reader, rev int64, c LoadConfig) (*Loaded, error) {
	l := &loading{LoadConfig: c, rev: rev, snapshot: store.NewBuilder(highestRev)}
	l.snapshot.Reuse(c.Similar)
	s, err := scan(in, l.take)
	switch {
	case err != nil:
		return nil, err
	case l.tree == nil && s.Damage != nil:
		return nil, s.Damage
	case l.tree == nil:
		return nil, &DamageError{Offset: s.Size, Torn: true, cause: io.ErrUnexpectedEOF}
	}
	return &Loaded{*s, l.tree}, nil
}

// Builder returns the tree for a store. It may be called once.
func (l *Loaded) Builder() (*store.Builder, error) { return l.Tree.Finish(l.End.Rev, nil) }

// Builder loads the tree of the snapshot with its history.
func (s *State) Builder(similar *store.Snapshot, maxChanges, maxBytes int) (*store.Builder, error) {
	if _, err := s.in.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	l, err := Load(s.in, s.Rev, LoadConfig{similar, maxChanges, maxBytes})
	if err != nil {
		return nil, err
	}
	return l.Builder()
}

type loading struct {
	LoadConfig
	rev int64

	snapshot   *store.Builder
	keyHistory [][]byte

	tree        *store.Replay // nil until the snapshot has ended
	transaction []store.Event // whose end has not come yet
}

func (l *loading) take(r *Record, _ string) error {
	switch {
	case r.Kind == File:
		return l.snapshot.Add(eventOf(*r))
	case r.Kind == KeyHistory:
		l.keyHistory = append(l.keyHistory, bytes.Clone(r.Body))
	case r.Kind == StateEnd:
		return l.endSnapshot(r)
	case r.Rev > l.rev:
		return errEnough
	case r.Kind != Position:
		return l.change(r)
	}
	return nil
}

func (l *loading) endSnapshot(end *Record) (err error) {
	if end.Rev > l.rev {
		return tooEarly(end.Rev)
	}
	if err := l.snapshot.EndAt(end.Rev); err != nil {
		return err
	}
	addKeyHistory(l.snapshot, l.keyHistory)
	log, err := DecodeUndoLog(end.Body)
	if err != nil {
		log = store.UndoLog{Since: end.Rev, CtlSince: end.Rev}
	}
	l.tree, err = l.snapshot.Replay(log, l.MaxChanges, l.MaxBytes)
	l.snapshot, l.keyHistory = nil, nil
	return err
}

func (l *loading) change(r *Record) error {
	e := r.Event()
	e.Body = l.keep(r)
	if l.transaction = append(l.transaction, e); r.More {
		return nil
	}
	for _, e := range l.transaction {
		if err := l.tree.Apply(e); err != nil {
			return err
		}
	}
	l.transaction = l.transaction[:0]
	return nil
}

// keep returns the body of r in memory that the tree may keep.
func (l *loading) keep(r *Record) []byte {
	if l.Similar != nil {
		if body, rev, _ := l.Similar.Get(r.Path); rev == r.Rev && bytes.Equal(body, r.Body) {
			return body
		}
	}
	return bytes.Clone(r.Body)
}
