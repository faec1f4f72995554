package past

import (
	"time"

	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/internal/plan"
	"github.com/ha/doozerd/store"
)

// This file finds the rev of a time. The time of a change is that of its proposer, whose clock may be wrong. So only the
// selected changes decide, and only if their times are in order around the moment.

// MaxSkew is by how much the clocks of two hosts may differ before that counts as a wrong clock.
const MaxSkew = 5 * time.Second

// A large batch has the time at which its upload began, and small writes pass it. That shows no wrong clock.
const (
	maxUpload   = 5 * time.Minute
	uploadBytes = memory.LargeMessage / 2 // of paths and values, which are only a part of a batch
)

// A batchOrder says how the time of the newest batch fits the earlier ones. The changes of a batch have the same time.
type batchOrder struct {
	at    time.Time
	bytes int           // of its selected changes so far
	lag   time.Duration // by how much at is before the time of an earlier change that matters for the moment
}

func (b *batchOrder) showsWrongClock() bool {
	mayBeUpload := b.bytes >= uploadBytes && b.lag <= maxUpload
	return b.lag > MaxSkew && !mayBeUpload
}

// A timeFinder follows a whole replay, and knows the rev of a time at its end.
type timeFinder struct {
	at    Moment
	isAll bool

	isFound bool
	rev     int64 // the last one before the first change after the moment

	latest       time.Time // of the selected changes up to the first one after the moment
	beforeLatest int64     // the last rev before the change with the latest time before the moment
	batch        batchOrder
}

func (f *timeFinder) edge(e Edge, lastKnown time.Time) error {
	// A gap that ends before it begins shows a wrong clock.
	isOrdered := e.Time.IsZero() || lastKnown.Sub(e.Time) <= MaxSkew
	switch {
	case f.isFound || !f.at.isBefore(e):
		return nil
	case e.After > 0 && f.at.Time.Before(lastKnown) && isOrdered:
		f.isFound = true
		f.rev = e.After
		return nil
	case e.After == 0 && !f.isAll && !e.IsBeginning():
		return errEarlier
	}
	return &Refusal{Reason: TooEarly, Edge: e}
}

func (f *timeFinder) transaction(first int64, at time.Time, changes []Change) error {
	if !hasPlainFile(changes) {
		return nil
	}
	isLater := at.After(f.at.Time)
	if f.isFound && !isLater {
		return &Refusal{Reason: Unordered, Rev: f.rev}
	}
	if !at.Equal(f.batch.at) {
		if err := f.checkOrder(); isLater && err != nil {
			return err
		}
		f.batch = batchOrder{at: at, lag: f.latest.Sub(at)}
	}
	for i := range changes {
		f.batch.bytes += len(changes[i].Path) + len(changes[i].Body)
	}
	if at.After(f.latest) && !f.latest.After(f.at.Time) {
		f.latest = at
		if !isLater {
			f.beforeLatest = first - 1
		}
	}
	if isLater && !f.isFound {
		f.isFound = true
		f.rev = first - 1
	}
	return nil
}

// checkOrder judges the last batch before the moment, and each one after it.
func (f *timeFinder) checkOrder() error {
	switch {
	case !f.batch.showsWrongClock():
		return nil
	case f.batch.at.After(f.at.Time): // the first change after the moment may have been made before the moment
		return &Refusal{Reason: Unordered, Rev: f.rev}
	}
	return &Refusal{Reason: Unordered, Rev: f.beforeLatest} // the batch may have been made after the moment
}

// hasPlainFile reports whether one of the changes finds or leaves a file that undo may change.
func hasPlainFile(changes []Change) bool {
	for i := range changes {
		if isPlain(changes[i].Before) || isPlain(fileAfter(&changes[i].Event)) {
			return true
		}
	}
	return false
}

func isPlain(file *store.Event) bool {
	return file != nil && !plan.IsBound(file) && !plan.IsExempt(file.Path)
}

func (q *question) sinceTime(at Moment, segments int, isAll bool) (*Difference, error) {
	q.stopRev = noStop
	f := &timeFinder{at: at, isAll: isAll}
	r, err := q.replay(segments, f)
	r.files.release()
	if err != nil {
		return nil, err
	}
	if err := f.checkOrder(); err != nil {
		return nil, err
	}
	if !f.isFound {
		f.rev = q.history.Rev
	}
	if f.rev >= q.history.Edge.Rev {
		segments = 0
	}
	d, err := q.sinceRev(f.rev, segments, isAll)
	if err != nil {
		return nil, err
	}
	// The replay may have begun too late, if the change at its edge has a wrong time.
	later, err := q.fileSetAfter(d, at.Time)
	switch {
	case err != nil:
		return nil, err
	case later == nil:
		return d, nil
	case !isAll:
		return nil, errEarlier
	}
	return nil, &Refusal{Reason: Unordered, Rev: later.Rev - 1}
}

// fileSetAfter returns a file of the old state of d that was set after a time, or nil.
func (q *question) fileSetAfter(d *Difference, t time.Time) (*store.Event, error) {
	isLater := func(file *store.Event) bool {
		return file.Changed > t.UnixMilli() && file.Rev <= d.Rev && isPlain(file) && q.filter.Has(file.Path)
	}
	for i := range d.Past {
		if isLater(&d.Past[i]) {
			return &d.Past[i], nil
		}
	}
	if q.history.IsUnrelated {
		return nil, nil
	}
	for file, err := range q.history.Files {
		if err != nil {
			return nil, err
		}
		if isLater(&file) {
			return new(file), nil
		}
	}
	return nil, nil
}
