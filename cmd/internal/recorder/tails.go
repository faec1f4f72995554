package recorder

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/segments"
	"github.com/ha/doozerd/internal/sys/localfile"
)

// A tail is the changes at the end of a segment that no later epoch has adopted. No client has seen them. They leave the
// journal, but nothing is erased on the word of another host: they move to a file of their own.

// endOfAdopted returns the place before the tail of a segment. Its Rev is 0 if the snapshot is not adopted.
func (f *segmentWriter) endOfAdopted(name string) (journal.Place, error) {
	file, err := localfile.OpenReader(name)
	if err != nil {
		return journal.Place{}, err
	}
	defer file.Close()
	adopted, err := journal.SummarizeAdopted(file, f.cluster.line())
	if err != nil {
		return journal.Place{}, fmt.Errorf("%s: %w", name, err)
	}
	return adopted.End, nil
}

// mayHaveTail reports whether the cluster lacks the last rev of an old segment, as far as its origin reaches back.
func (f *segmentWriter) mayHaveTail(rev int64) bool {
	line := f.cluster.line()
	epoch, _ := line.InEpochOf(rev)
	reachesBack := epochOf(line[len(line)-1].Rev) <= epochOf(rev)
	return reachesBack && rev > epoch.Rev && rev >= f.cluster.Quorum.Since && rev < f.cluster.Rev
}

// dropTails takes the tails off the old segments.
func (f *segmentWriter) dropTails() {
	if !f.cluster.Quorum.Commits() {
		return
	}
	names, err := segments.List(f.File)
	for _, name := range slices.Backward(names) {
		if rev := segments.RevInName(name); name != f.File && f.mayHaveTail(rev) {
			err = errors.Join(err, f.dropTail(name, rev))
		}
	}
	if err != nil {
		f.warnf("the old segments may have changes that never took effect: %v", err)
	}
}

func (f *segmentWriter) dropTail(name string, rev int64) error {
	found, err := examine(name, nil)
	if err != nil || found == nil || !f.isOfThisLine(found) || found.End.Rev != rev { // it may be a file of the operator
		return err
	}
	end, err := f.endOfAdopted(name)
	if err != nil {
		return err
	}
	next := f.droppedName(found)
	if end.Rev > 0 {
		if err := f.saveTail(name, found, end); err != nil {
			return err
		}
		if err := os.Truncate(name, end.Offset); err != nil {
			return err
		}
		next = fmt.Sprintf("%s.%d", f.File, end.Rev)
	} else {
		f.logf("%s was never committed, and is kept as %s", name, next)
	}
	if _, err := localfile.Keep(name, next); err != nil {
		return err
	}
	if err := os.Remove(name); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

func (f *segmentWriter) droppedName(found *Found) string {
	return fmt.Sprintf("%s%s%d", f.File, droppedInfix, found.End.Rev)
}

// saveTail stores the records of a segment behind a place in a file whose snapshot is empty.
func (f *segmentWriter) saveTail(name string, found *Found, from journal.Place) error {
	if from.Change == found.End.Change { // they only stand for pulses
		return nil
	}
	file, err := localfile.OpenReader(name)
	if err != nil {
		return err
	}
	defer file.Close()
	header := found.Header
	header.Cluster = from.Cluster
	tail, err := createSegment(f.droppedName(found), header)
	if err != nil {
		return err
	}
	defer tail.close()
	if err := tail.endState(journal.Record{Kind: journal.StateEnd, Rev: from.Rev, Time: header.Time}); err != nil {
		return err
	}
	if _, err := tail.copyChanges(io.NewSectionReader(file, from.Offset, found.End.Offset-from.Offset), from.Boundary); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if err := errors.Join(tail.sync(), localfile.SyncDirectory(filepath.Dir(name))); err != nil {
		return err
	}
	f.logf("the changes after rev %d in %s were never committed, and are moved to %s", from.Rev, name, tail.name)
	return nil
}
