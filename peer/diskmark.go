package peer

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/localfile"
	"github.com/ha/doozerd/peer/bootstrap"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// A member marks the disk of the journal beside it, so that the disk counts as that of its host. A disk without a mark is new, perhaps in
// the place of one that has failed. It must not get the data of a cluster that another one has replaced: this node may be the last member
// of it. So a new disk is marked only after a barrier, and takes nothing older. In a durable cluster, the other disks confirm that barrier.

const (
	markInterval = time.Second      // between two looks at the mark
	markPatience = 10 * time.Second // for a journal that is storing something
)

// marking is the state of a node that marks its disk.
type marking struct {
	at     time.Duration
	result chan markResult // of the look that is under way; nil if none is
	log    bootstrap.Reminder
}

type markResult struct {
	isNew bool // the disk has no mark, and needs a barrier before it gets one
	err   error
}

// A markReading is the state of a member that reads what its disk has promised. Only a recovery of this process changes
// that, so a mark is read once.
type markReading struct {
	at     time.Duration
	result chan *diskmark.Mark // of the read that is under way; nil if none is. It gets nil after an error
}

// readMark tells the core what the disk has promised. It does not wait for the lock of the mark, so a journal that is
// storing a large snapshot delays no confirmation.
func (s *running) readMark() {
	r, own := &s.markReading, s.core.quorum.own
	switch {
	case s.config.Journal == "":
		if own == nil {
			s.core.NoteDiskMark(0, false)
		}
	case r.result != nil:
		select {
		case m := <-r.result:
			if r.result = nil; m != nil {
				s.core.NoteDiskMark(m.Least, m.Host == s.config.Addr)
			}
		default:
		}
	case s.now >= r.at && (own == nil || !own.isMarked):
		result := make(chan *diskmark.Mark, 1)
		r.result, r.at = result, s.now+diskInterval
		s.run(func() {
			if m, err := diskmark.Read(s.config.Journal); err == nil { // markDisk logs the error
				result <- &m
				return
			}
			result <- nil
		})
	}
}

// markDisk looks at the mark from time to time, on another goroutine.
func (s *running) markDisk() {
	m := &s.marking
	if s.config.Journal == "" || !s.isMember || !s.core.Joined() || s.core.lacksQuorum() {
		return
	}
	if m.result != nil {
		select {
		case r := <-m.result:
			m.result = nil
			if r.err != nil && m.log.Due(s.now, r.err.Error()) {
				s.log.Warn("the disk of the journal cannot be marked, so it does not count", "cause", r.err)
			}
			if r.isNew {
				s.core.Propose(nil, func(_ store.Event, err error) {
					if err == nil {
						s.beginMarking(s.core.store.Snapshot().Rev(), true)
					}
				})
			}
		default:
		}
		return
	}
	if s.now >= m.at {
		rev := s.core.store.Snapshot().Rev()
		s.beginMarking(rev/store.LeapSize*store.LeapSize, false)
	}
}

func (s *running) beginMarking(least int64, isNew bool) {
	m := &s.marking
	if m.result != nil {
		return
	}
	result := make(chan markResult, 1)
	m.result, m.at = result, s.now+markInterval
	if s.core.needsFirstList() { // the journal is being created
		m.at = s.now + diskInterval
	}
	want := diskmark.Mark{Host: s.config.Addr, Hosts: ctl.JoinHosts(s.config.Hosts), Least: least}
	s.run(func() { result <- markJournal(s.config.Journal, want, isNew) })
}

// markJournal makes the mark of a journal as wanted. It never lowers the rev. A disk without a mark of this host gets one only if isNew is set.
func markJournal(journal string, want diskmark.Mark, isNew bool) (r markResult) {
	file, err := localfile.ResolveExisting(journal)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !diskmark.Exists(file) {
		return r // no journal was ever written there
	}
	if err != nil {
		return markResult{err: err}
	}
	ctx, cancel := context.WithTimeoutCause(context.Background(), markPatience, errors.New("the disk does not answer"))
	defer cancel()
	f, err := diskmark.Lock(ctx, file, true)
	if err != nil {
		return markResult{err: err}
	}
	defer f.Close()
	now := f.Mark()
	if now.Host != want.Host && !isNew {
		return markResult{isNew: true}
	}
	if want.Least = max(want.Least, now.Least); want != now {
		r.err = f.Store(want)
	}
	return r
}

// storeAlone stores the beginning of a cluster of one host, which goes on with the data of a journal.
func storeAlone(f *codec.Founding, r *Recovery, addr string) (err error) {
	lists := ctl.ParseDisks(r.Journal.Disks)
	needsDisk := lists.Exists() && !r.Journal.Backup
	if needsDisk && (r.Disk == nil || !lists.HasMajority(func(host string) bool { return host == addr })) {
		return errOtherDisks
	}
	if r.Disk == nil {
		return nil
	}
	f.First = r.Journal.First
	if f.First <= r.Disk.Least() {
		if f.First, err = store.NextLeap(r.Disk.Least()); err != nil {
			return err
		}
	}
	if !needsDisk {
		return nil
	}
	return r.Disk.Raise(f.First)
}

// errOtherDisks means that other hosts may have newer data.
var errOtherDisks = errors.New("the journal belongs to a cluster of several hosts, and the others may have newer data: start each host with the addresses of all")
