package recorder

import (
	"errors"
	"fmt"
	"math"
	"os"
	"slices"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/localfile"
	"github.com/ha/doozerd/store"
)

// This file has what a journal does for the epochs of a durable cluster: see doc/dev/epochs.md.

// isOfThisLine reports whether a part is of an epoch of the durable cluster that is followed.
func (f *follower) isOfThisLine(found *foundPart) bool {
	identity := f.cluster.Quorum.Identity
	return identity != "" && (found.identity == identity || found.header.Cluster == identity)
}

// mayHaveReported returns the highest rev that the disk may have reported under its present identity. found may be nil.
func (f *follower) mayHaveReported(found *foundPart) int64 {
	if f.highest > 0 {
		return f.highest
	}
	isIntact := found != nil && found.isWhole() && found.end.Offset > found.stateSize // a backup ends with its state
	if isIntact && (found.header.Cluster == f.cluster.Cluster || f.isOfThisLine(found)) {
		return found.end.rev
	}
	return math.MaxInt64
}

// keepIdentity is called before a part with everything up to rev becomes the current one. If that may be less than the
// disk has reported, it gets a new identity. Otherwise a recovery could count on it for a write that it has lost.
func (f *follower) keepIdentity(mark diskmark.Mark, rev int64) (diskmark.Mark, error) {
	if mark.ID != "" && rev < f.reported {
		mark.ID = diskmark.NewID()
		if err := f.marked.Store(mark); err != nil {
			return mark, err
		}
		f.highest = 0
	}
	f.reported = 0
	return mark, nil
}

// adoptedUpTo returns the last rev that the cluster has kept of the epoch of a rev, or 0 if it has kept none.
func (f *follower) adoptedUpTo(rev int64) int64 {
	epoch := rev / store.LeapSize
	if epoch >= f.cluster.Rev/store.LeapSize {
		return math.MaxInt64
	}
	for _, a := range f.cluster.Origin {
		switch {
		case a.Rev/store.LeapSize == epoch:
			return a.Rev
		case a.Rev/store.LeapSize < epoch:
			return 0
		}
	}
	return math.MaxInt64 // the origin does not reach back so far
}

// dropTails removes the changes that no later epoch has adopted from the old parts. No client has seen them.
func (f *follower) dropTails() {
	if !f.cluster.Quorum.Commits() {
		return
	}
	parts, err := Parts(f.File)
	for _, name := range slices.Backward(parts) {
		if rev := revInName(name); name != f.File && rev > f.adoptedUpTo(rev) && rev >= f.cluster.Quorum.Since {
			err = errors.Join(err, f.dropTail(name, rev))
		}
	}
	if err != nil {
		f.warnf("the old segments may have changes that never took effect: %v", err)
	}
}

func (f *follower) dropTail(name string, rev int64) error {
	found, err := examine(name, "", func(string) bool { return false })
	if err != nil || found == nil || !f.isOfThisLine(found) || found.end.rev != rev { // it may be a file of the operator
		return err
	}
	end, err := endAt(name, f.adoptedUpTo(rev))
	if err != nil {
		return err
	}
	if end.rev > 0 {
		if err := os.Truncate(name, end.Offset); err != nil {
			return err
		}
		if _, err := localfile.Keep(name, fmt.Sprintf("%s.%d", f.File, end.rev)); err != nil {
			return err
		}
	}
	if found.change > end.rev {
		f.logf("the changes after rev %d in %s were never committed, and are dropped", end.rev, name)
	}
	if err := os.Remove(name); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// endAt returns the last place up to a rev in a part that has later ones. Its rev is 0 if the part begins later.
func endAt(name string, rev int64) (end place, err error) {
	file, err := localfile.Open(name)
	if err != nil {
		return end, err
	}
	defer file.Close()
	r, err := journal.NewReader(file)
	for err == nil {
		var record journal.Record
		switch record, err = r.Next(); {
		case err != nil || record.Kind == journal.File:
		case record.Rev > rev:
			return end, nil
		case !record.More:
			end = place{Mark: r.Mark(), rev: record.Rev}
		}
	}
	return end, err
}
