package past

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/maphash"

	"github.com/ha/doozerd/store"
)

// fileOverhead is about what a file occupies besides its path and its value, in bytes.
const fileOverhead = 256

// A fileSet is the files of a selection at some rev. It keeps only those that differ from the present ones, and these
// count toward the limit. So its memory depends on what has changed, and not on the size of the selection.
type fileSet struct {
	limits *limits
	files  map[string]*store.Event // nil stands for a missing file that exists now
	bytes  int64

	present     func(path string) *store.Event // nil if the present files are unknown
	rev         int64                          // the set has the present files up to this rev, unless files says otherwise
	withDigests bool                           // see digestOf
}

// maxKeptValue is the longest value that stands for itself in a set with digests, in bytes.
const maxKeptValue = 128

var digestSeed = maphash.MakeSeed()

// digestOf returns a short value itself. For a long one it returns a hash, which is short, and is never text.
func digestOf(value []byte) []byte {
	if len(value) <= maxKeptValue {
		return value
	}
	return binary.BigEndian.AppendUint64(make([]byte, 1, 9), maphash.Bytes(digestSeed, value))
}

// isSameValue compares two values, of which each may be a digest.
func isSameValue(a, b []byte) bool {
	if len(a) == len(b) {
		return bytes.Equal(a, b)
	}
	return min(len(a), len(b)) <= maxKeptValue && bytes.Equal(digestOf(a), digestOf(b))
}

// A tooLargeError reports that the changed files of all questions exceed the limit.
type tooLargeError int64

func (e tooLargeError) Error() string {
	return fmt.Sprintf("the files that have changed take more than the %d MiB that the server has for reading its journal: "+
		"name a smaller directory, or read the journal with -journal", e>>20)
}

func (l *limits) newFileSet() *fileSet { return &fileSet{limits: l, files: map[string]*store.Event{}} }

// newState returns an empty set for the files of a replay.
func (q *question) newState() *fileSet {
	s := q.limits.newFileSet()
	s.withDigests = q.withDigests
	if q.history == nil || q.history.IsUnrelated || !q.needsFiles {
		return s
	}
	s.present = func(path string) *store.Event {
		file, err := q.history.File(path, q.history.Rev)
		if err != nil {
			q.presentErr = err
		}
		return file
	}
	return s
}

func (s *fileSet) presentAt(path string) *store.Event {
	if s.present == nil {
		return nil
	}
	return s.present(path)
}

// get returns the file at a path, or nil.
func (s *fileSet) get(path string) *store.Event {
	if file, isKept := s.files[path]; isKept {
		return file
	}
	if now := s.presentAt(path); now != nil && now.Rev <= s.rev {
		return now
	}
	return nil
}

// put replaces the file at a path. Nil deletes it.
func (s *fileSet) put(path string, file *store.Event) error {
	growth := -sizeOf(s.files[path])
	now := s.presentAt(path)
	switch {
	case file == nil && now == nil:
		delete(s.files, path)
	case file != nil && now != nil && file.Rev == now.Rev && bytes.Equal(file.Body, now.Body):
		delete(s.files, path)
		s.rev = max(s.rev, now.Rev) // each present file with a lower rev was set before
	default:
		if file != nil && s.withDigests {
			file.Body = digestOf(file.Body)
		}
		s.files[path] = file
		growth += sizeOf(file)
	}
	return s.grow(growth)
}

func (s *fileSet) grow(n int64) error {
	s.bytes += n
	total, limit := s.limits.bytes.Add(n), s.limits.maxBytes
	if n > 0 && limit > 0 && total > limit {
		return tooLargeError(limit)
	}
	return nil
}

// release gives the memory back. s may be nil.
func (s *fileSet) release() {
	if s != nil {
		s.limits.bytes.Add(-s.bytes)
		s.bytes = 0
	}
}

func sizeOf(file *store.Event) int64 {
	if file == nil {
		return 0
	}
	return int64(fileOverhead + len(file.Path) + len(file.Body))
}
