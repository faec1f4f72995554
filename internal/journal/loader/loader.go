package loader

import (
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"os"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/sys/localfile"
	"github.com/ha/doozerd/store"
)

// A Journal is what Load has found.
type Journal struct {
	Segment

	// Disk keeps the recorder from storing more until it is released. It is nil if the disk does not count: it is not
	// marked as this host's, or something that it had stored may be missing.
	Disk *diskmark.Held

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
	j.Segment.Close()
	j.releaseDisk()
}

func (j *Journal) releaseDisk() {
	if j.Disk != nil {
		j.Disk.Release()
		j.Disk = nil
	}
}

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
	s, err := Open(current, mark, Config{})
	if errors.As(err, new(UnreadableError)) {
		err = fmt.Errorf("%s: %w", path, err)
	}
	if err != nil {
		j.Close()
		return nil, err
	}
	j.Segment = *s
	j.warn(path, log)
	if j.State == nil {
		j.Close()
		return new(Journal), nil
	}
	if j.Damage != nil {
		j.releaseDisk()
	}
	return j, nil
}

// warn logs what the journal lacks. It names path, as the operator has spelled it.
func (j *Journal) warn(path string, log *slog.Logger) {
	switch {
	case j.File == nil:
		log.Warn("there is no journal to recover from: if this host had one, look for its disk before you start other hosts", "file", path)
	case j.State == nil:
		log.Warn("the journal to recover from is empty", "file", path)
	case j.Unread != nil:
		log.Warn(tornEnd, "file", path, "rev", j.State.Rev, "cause", j.Unread)
	}
	if j.State != nil && j.State.Header.Scope != "" {
		log.Warn("the journal to recover from lacks the users, because it was written without the administrator's secret", "file", path)
	}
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

const tornEnd = "the end of the journal cannot be read, as after a crash: the state before it counts"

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
