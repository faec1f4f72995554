package store

import (
	"cmp"
	"slices"
	"strings"
)

// maxCtlLogBytes limits the size of a ctlLog.
const maxCtlLogBytes = 2 << 20

// A ctlLog has the newest events in /ctl other than pulses, without their trees. Together with changes, it lets a watch
// of any glob resume from a rev that has left history. Readers may keep a ctlLog: the writer makes a new one.
type ctlLog struct {
	since  int64 // it has all such events after this rev
	events []Event
	size   int64
}

// IsPulse reports whether path is the file that a member rewrites all the time to show that it is alive.
func IsPulse(path string) bool {
	return strings.HasPrefix(path, ctlDir+"/node/") && strings.HasSuffix(path, "/applied")
}

func (e *Event) isForCtlLog() bool { return IsInCtl(e.Path) && (e.Op == Del || !IsPulse(e.Path)) }

func (e *Event) size() int64 { return int64(eventOverhead + len(e.Path) + len(e.Body)) }

// with returns the log after these versions. It appends in place, so l must be the newest log.
func (l *ctlLog) with(versions []*version, maxEvents int, maxBytes int64) *ctlLog {
	next := *l
	for _, v := range versions {
		if v.event.isForCtlLog() {
			next.events, next.size = append(next.events, v.event), next.size+v.event.size()
		}
	}
	if len(next.events) == len(l.events) {
		return l
	}
	isTooLarge := next.size > maxBytes
	if isTooLarge {
		maxBytes -= maxBytes / 4 // so that copies are rare
	}
	if next.trim(maxEvents, maxBytes); isTooLarge {
		next.events = clone(next.events) // frees the values that were dropped
	}
	return new(next)
}

// trim drops the oldest events until the rest is within these limits.
func (l *ctlLog) trim(maxEvents int, maxBytes int64) {
	for len(l.events) > maxEvents || l.size > maxBytes {
		l.since, l.size, l.events = max(l.since, l.events[0].Rev), l.size-l.events[0].size(), l.events[1:]
	}
}

// from returns the events at rev or later.
func (l *ctlLog) from(rev int64) []Event {
	i, _ := slices.BinarySearchFunc(l.events, rev, func(e Event, rev int64) int { return cmp.Compare(e.Rev, rev) })
	return l.events[i:]
}

// next returns the version of rev. If that has left the ring, it returns the first one from rev on whose event is kept,
// and all revs before that are pulses or were skipped. The result may lack a tree. The error is ErrTooLate or ErrFuture.
func (h *history) next(rev int64) (*version, error) {
	v, err := h.at(rev)
	if err != ErrTooLate {
		return v, err
	}
	v = h.oldestInRing() // first: both logs then have everything before it
	change, err := h.changes.from(rev)
	log := h.ctl.Load()
	if err != nil || rev <= log.since {
		return nil, ErrTooLate
	}
	if change != nil && change.snapshot.rev < v.snapshot.rev {
		v = change
	}
	if events := log.from(rev); len(events) > 0 && events[0].Rev < v.snapshot.rev {
		v = &version{snapshot: Snapshot{rev: events[0].Rev}, event: events[0]}
	}
	return v, nil
}

// oldestInRing returns the oldest version of the ring, or a later one if the writer adds versions meanwhile.
func (h *history) oldestInRing() *version {
	oldest := h.newest.Load()
	for low := max(oldest.snapshot.rev-int64(len(h.ring)), 0); low+1 < oldest.snapshot.rev; {
		middle := low + (oldest.snapshot.rev-low)/2
		if v, err := h.at(middle); err == nil {
			oldest = v
		} else {
			low = middle
		}
	}
	return oldest
}
