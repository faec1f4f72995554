package store

import (
	"encoding/binary"
	"iter"
	"slices"
	"strings"
)

const (
	// maxPathLogBytes limits a pathLog, to about 100,000 paths of 32 bytes.
	maxPathLogBytes = 4 << 20

	// pathLogShare is the part of Limits.HistoryBytes that a pathLog may take: one pathLogShare-th.
	pathLogShare = 4

	// pathLogBlocks is the number of blocks in a full pathLog.
	pathLogBlocks = 64
)

// A pathLog has the paths of the newest changes other than pulses. It reaches back much further than their events, and
// so proves that a reader from before the history has missed nothing. The paths are packed into blocks without pointers,
// which cost the garbage collector nothing. Readers may keep a pathLog: the writer makes a new one.
type pathLog struct {
	since int64       // it has all changes after this rev
	full  []pathBlock // the oldest first
	tail  string      // the entries after these

	// Only the writer uses these.
	buffer *strings.Builder // the memory of tail
	size   int64            // the memory of all blocks
}

// A pathBlock is a sequence of encoded entries.
type pathBlock struct {
	entries string
	until   int64 // later blocks have the revs after this one
	size    int64 // its memory
}

// A pathEntry is what a pathLog knows of an event.
type pathEntry struct {
	rev  int64
	more bool
	path string
}

// pathHeaderSize is the size of an encoded entry before its path: 8 bytes for the rev, 2 for the length and 1 for more.
const pathHeaderSize = 11

func (e pathEntry) encode(to *strings.Builder) {
	var header [pathHeaderSize]byte
	binary.LittleEndian.PutUint64(header[:], uint64(e.rev))
	binary.LittleEndian.PutUint16(header[8:], uint16(len(e.path)))
	if e.more {
		header[10] = 1
	}
	to.Write(header[:])
	to.WriteString(e.path)
}

func decodePathEntry(entries string) (first pathEntry, rest string) {
	header := []byte(entries[:pathHeaderSize])
	end := pathHeaderSize + int(binary.LittleEndian.Uint16(header[8:]))
	return pathEntry{int64(binary.LittleEndian.Uint64(header)), header[10] == 1, entries[pathHeaderSize:end]}, entries[end:]
}

// with returns the log after these versions. It appends in place, so l must be the newest log. Of a transaction it keeps
// pulses, too, because any change may be the one that ends it.
func (l *pathLog) with(versions []*version, transaction bool, maxBytes int64) *pathLog {
	next := *l
	for _, v := range versions {
		switch e := &v.event; {
		case v.lost:
			next = pathLog{since: v.snapshot.rev}
		case v.hasEvent() && (transaction || e.Op == Del || !IsPulse(e.Path)):
			next.add(pathEntry{e.Rev, e.More, e.Path}, maxBytes)
		}
	}
	return &next
}

func (l *pathLog) add(e pathEntry, maxBytes int64) {
	size := pathHeaderSize + len(e.path)
	if l.buffer == nil || l.buffer.Len()+size > l.buffer.Cap() {
		l.beginBlock(e.rev, max(size, int(maxBytes/pathLogBlocks)))
		l.trim(maxBytes)
	}
	e.encode(l.buffer)
	l.tail = l.buffer.String()
}

// beginBlock begins a block of at least size bytes, for the changes from rev on.
func (l *pathLog) beginBlock(rev int64, size int) {
	if l.buffer != nil {
		l.full = append(l.full, pathBlock{l.tail, rev - 1, int64(l.buffer.Cap())})
	}
	l.buffer = new(strings.Builder)
	l.buffer.Grow(size)
	l.size += int64(l.buffer.Cap())
}

// trim drops the oldest full blocks until the log is within maxBytes.
func (l *pathLog) trim(maxBytes int64) {
	for l.size > maxBytes && len(l.full) > 0 {
		l.since = l.full[0].until
		l.size -= l.full[0].size
		l.full = slices.Clone(l.full[1:]) // frees the block
	}
}

// upTo returns a copy of l without the changes after rev. l must have reached rev. The caller may append to the copy.
func (l *pathLog) upTo(rev, maxBytes int64) *pathLog {
	part := &pathLog{since: min(l.since, rev)}
	for e := range l.from(0) {
		if e.rev <= rev {
			part.add(e, maxBytes)
		}
	}
	return part
}

// from yields the entries at rev or later.
func (l *pathLog) from(rev int64) iter.Seq[pathEntry] {
	return func(yield func(pathEntry) bool) {
		for _, block := range l.full {
			if block.until >= rev && !yieldEntries(block.entries, rev, yield) {
				return
			}
		}
		yieldEntries(l.tail, rev, yield)
	}
}

func yieldEntries(entries string, from int64, yield func(pathEntry) bool) bool {
	for entries != "" {
		e, rest := decodePathEntry(entries)
		if e.rev >= from && !yield(e) {
			return false
		}
		entries = rest
	}
	return true
}
