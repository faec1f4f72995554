// Package loader reads the journal from which a node recovers. It finds the newest segment, and decides whether the
// disk counts toward the quorum of durable writes.
//
// It must not change the journal, and it knows nothing of nodes.
package loader

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/journal/recorder"
	"github.com/ha/doozerd/internal/localfile"
	"github.com/ha/doozerd/store"
)

// A Journal is what Load has found.
type Journal struct {
	// State is nil if the journal is missing or empty. It reads the bodies of its files from File.
	State *journal.State
	File  *os.File

	// Disk keeps the recorder from storing more until it is released. It is nil if the disk does not count: it is not
	// marked as this host's, or something that it had stored may be missing.
	Disk *diskmark.Held

	// IsBackup is set if the file has nothing but a snapshot, and the disk has no mark.
	IsBackup bool

	singleHost string // the address of the node, if it is the only host and has been before
}

// Files yields the files of State. A single host may have another address than before. Then its list of disks is left
// out, and the node writes a new one.
func (j *Journal) Files() iter.Seq2[store.Event, error] {
	return func(yield func(store.Event, error) bool) {
		for e, err := range j.State.Files() {
			if !j.namesFormerAddress(e) && !yield(e, err) {
				return
			}
		}
	}
}

func (j *Journal) namesFormerAddress(e store.Event) bool {
	if j.singleHost == "" || e.Path != ctl.DisksPath {
		return false
	}
	hosts := ctl.ParseDisks(string(e.Body)).All()
	return len(hosts) == 1 && hosts[0] != j.singleHost
}

// Close closes the file and releases the disk.
func (j *Journal) Close() {
	if j.File != nil {
		j.File.Close()
	}
	j.releaseDisk()
}

func (j *Journal) releaseDisk() {
	if j.Disk != nil {
		j.Disk.Release()
		j.Disk = nil
	}
}

// A PathError reports that the path of the journal cannot be followed.
type PathError struct{ error }

func (e PathError) Unwrap() error { return e.error }

// Load reads the journal or backup at path. host is the address of the node that owns the disk, and hosts are
// all hosts of its cluster.
func Load(path, host string, hosts []string, log *slog.Logger) (*Journal, error) {
	awaitQuiet(path)
	current, err := localfile.ResolveExisting(path)
	if err != nil {
		return nil, PathError{err}
	}
	j := new(Journal)
	mark, err := j.holdDisk(current, host, len(hosts) == 1)
	if err != nil {
		j.Close()
		return nil, err
	}
	if err := j.read(path, current, log); err != nil {
		j.Close()
		return nil, err
	}
	if j.State == nil {
		j.Close()
		return new(Journal), nil
	}
	if isComplete := j.File.Name() == current && isTornOnly(j.State.Damage); !isComplete {
		j.releaseDisk()
	}
	j.IsBackup = j.State.Damage == nil && isBackup(j.State.IsContinued, j.State.Rev == j.State.Begin.Rev, mark)
	return j, nil
}

// holdDisk holds the disk if it is that of this host, and returns its mark. The disk of a single host follows it to a new
// address.
func (j *Journal) holdDisk(current, host string, isSingle bool) (mark diskmark.Mark, err error) {
	if mark, err = diskmark.Read(current); err != nil {
		return mark, err
	}
	if wasSingle := mark.Host != "" && mark.Hosts == mark.Host; !isSingle || !wasSingle {
		j.Disk, err = diskmark.Hold(current, host)
		return mark, err
	}
	if j.Disk, err = diskmark.Hold(current, mark.Host); j.Disk == nil {
		return mark, err
	}
	j.singleHost = host
	if mark.Host != host {
		err = j.Disk.Move(host)
	}
	return mark, err
}

// read opens the newest segment and reads its state. Messages have path, as the operator has spelled it.
func (j *Journal) read(path, current string, log *slog.Logger) (err error) {
	j.File, err = openNewest(current)
	if errors.Is(err, errNoJournal) {
		log.Warn("there is no journal to recover from: if this host had one, look for its disk before you start other hosts", "file", path)
		return nil
	}
	if err != nil {
		return err
	}
	if info, err := j.File.Stat(); err == nil && info.Size() == 0 {
		log.Warn("the journal to recover from is empty", "file", path)
		return nil
	}
	if j.State, err = journal.ReadState(j.File, journal.Latest); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if j.State.Damage != nil {
		log.Warn(tornEnd, "file", path, "rev", j.State.Rev, "cause", j.State.Damage)
	}
	return nil
}

const tornEnd = "the end of the journal cannot be read, as after a crash: the state before it counts"

var errNoJournal = errors.New("there is no journal")

// openNewest opens the current segment, or the newest old one if there are only old ones. That may be so where a file
// cannot have two names.
func openNewest(current string) (*os.File, error) {
	f, err := localfile.Open(current)
	if !errors.Is(err, fs.ErrNotExist) {
		return f, err
	}
	parts, err := recorder.Parts(current)
	if err != nil {
		return nil, PathError{err}
	}
	if len(parts) == 0 {
		return nil, errNoJournal
	}
	for _, name := range slices.Backward(parts) { // the date in the name of a backup looks like a high rev
		if !errors.Is(recorder.CheckSegment(context.Background(), name), recorder.ErrNoSegment) {
			return localfile.Open(name)
		}
	}
	return localfile.Open(parts[len(parts)-1]) // a backup is better than an empty cluster
}

// isTornOnly reports whether a journal lacks only an end that was never stored.
func isTornOnly(damage error) bool {
	d := new(journal.DamageError)
	return damage == nil || errors.As(damage, &d) && d.Torn
}

// Before it reads a journal, a node waits until the file has not grown for quietTime, but no longer than maxQuietTime.
// doozer journal may still store the last changes of the node that ran here before.
const (
	quietTime    = 500 * time.Millisecond
	maxQuietTime = 5 * time.Second
)

func awaitQuiet(path string) {
	size, since := int64(-1), time.Now()
	for begin := since; time.Since(since) < quietTime && time.Since(begin) < maxQuietTime; <-time.After(quietTime / 10) {
		if info, err := os.Stat(path); err == nil && info.Size() != size {
			size, since = info.Size(), time.Now()
		}
	}
}
