package recorder

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/segments"
	"github.com/ha/doozerd/internal/sys/localfile"
	"github.com/ha/doozerd/store"
)

// Segments follow each other without a gap, and the oldest are deleted.
func TestJournalInSegments(t *testing.T) {
	defer setTendInterval(time.Millisecond)()
	c := startCluster(t, 100000)
	file := journalIn(t)
	small := func(config *Config) { config.MinChanges = 5000 }
	r := c.record(file, small)
	r.expect(begins)
	var want []int64
	for range 5 {
		want = append(want, c.set(200, "/a", "0123456789"))
		r.expect(begins)
	}
	r.stop()
	c.expectSame(file)
	revs, warnings := revsOf(t, file)
	assert.Equal(t, []any{1000, 0}, []any{len(revs), warnings})
	assert.T(t, slices.IsSorted(revs))
	assert.Equal(t, want[4], revs[999])
	names, err := segments.List(file)
	assert.Equal(t, nil, err)
	assert.T(t, len(names) >= 6, names)

	r = c.record(file, func(config *Config) { config.MaxSize = 1 })
	r.expect(goesOn)
	waitFor(t, func() bool {
		names, err := segments.List(file)
		assert.Equal(t, nil, err)
		return len(names) == 2 // the newest old one stays
	})
	r.stop()
	c.expectSame(file)
	entries, err := os.ReadDir(filepath.Dir(file))
	assert.Equal(t, nil, err)
	assert.Equal(t, 3, len(entries)) // these, and the lock
}

// writeSegment writes a file with an empty snapshot at rev, followed by records. It was last changed at a time.
func writeSegment(t *testing.T, name string, changed time.Time, rev int64, records ...journal.Record) (size int64) {
	t.Helper()
	p, err := createSegment(name, journal.Record{Cluster: "CLUSTER", Time: changed})
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, p.endState(journal.Record{Kind: journal.StateEnd, Rev: rev, Time: changed}))
	for _, r := range records {
		r.Time = changed
		assert.Equal(t, nil, p.write(r))
	}
	assert.Equal(t, nil, p.w.Flush())
	p.close()
	assert.Equal(t, nil, os.Chtimes(name, changed, changed))
	return p.w.Size()
}

// clean applies the limits to the journal. It returns the suffixes of the files that are left, and the log.
func clean(t *testing.T, c Config, now time.Time) (left, log []string) {
	t.Helper()
	c.Log = func(text string) { log = append(log, strings.ReplaceAll(text, c.File, "FILE")) }
	r := &recorder{Config: c.withDefaults()}
	for range 2 { // the second time has nothing new to say
		var jobs sync.WaitGroup
		r.removeOld(t.Context(), &jobs, math.MaxInt64, now)
		jobs.Wait()
	}
	entries, err := os.ReadDir(filepath.Dir(c.File))
	assert.Equal(t, nil, err)
	for _, e := range entries {
		left = append(left, strings.TrimPrefix(e.Name(), filepath.Base(c.File)))
	}
	return left, log
}

func TestOldSegmentsAreDeleted(t *testing.T) {
	file, now := journalIn(t), time.Now()
	var size int64
	for i, rev := range []int64{5, 70, 70, 80, 5, 90, 90} {
		suffix := []string{".5", ".70", ".70-2", ".80", ".OTHER-5", ".new", ""}[i]
		size = writeSegment(t, file+suffix, now.Add(time.Duration(i-10)*time.Hour), rev)
	}
	assert.Equal(t, nil, os.Link(file, file+".90")) // a crash came between the two names
	left, log := clean(t, Config{File: file, MaxAge: 9*time.Hour + time.Minute, MaxSize: 3 * size}, now)
	assert.Equal(t, []string{"", ".70-2", ".80", ".OTHER-5", ".new"}, left)
	assert.Equal(t, []string{
		"deleted FILE.5: its last change was more than 9h1m0s ago",
		fmt.Sprintf("deleted FILE.70: the journal was larger than %d bytes", 3*size),
	}, log)
}

func TestNewestOldSegmentMayExceedTheSize(t *testing.T) {
	file, now := journalIn(t), time.Now()
	writeSegment(t, file+".5", now.Add(-2*time.Hour), 5)
	writeSegment(t, file+".70", now.Add(-time.Hour), 70)
	writeSegment(t, file, now, 90)
	left, _ := clean(t, Config{File: file, MaxSize: 1}, now)
	assert.Equal(t, []string{"", ".70"}, left)
}

func TestOldValueExpiresOnQuietCluster(t *testing.T) {
	defer setTendInterval(time.Millisecond)()
	c := startCluster(t, 1)
	file := journalIn(t)
	c.set(1, "/smtp", "password")
	r := c.record(file, func(config *Config) { config.MaxAge = 200 * time.Millisecond })
	defer r.stop()
	r.expect(begins)
	c.set(1, "/smtp", "host")
	c.set(2, "/other", "x")
	waitFor(t, func() bool {
		names, _ := segments.List(file)
		for _, name := range names {
			if data, err := os.ReadFile(name); err != nil || strings.Contains(string(data), "password") {
				return false
			}
		}
		return len(names) > 0
	})
}

func TestJournalHasTheTimeOfTheProposer(t *testing.T) {
	ahead := time.Now().Add(time.Hour).UnixMilli()
	assert.Equal(t, ahead, recordOf(&store.Event{Op: store.Set, Changed: ahead}).Time.UnixMilli())
}

// It may be the only good copy.
func TestCorruptSegmentIsNeverDeleted(t *testing.T) {
	file, now := journalIn(t), time.Now()
	writeSegment(t, file, now, 20)
	for _, infix := range []string{droppedInfix, corruptInfix} {
		writeSegment(t, file+infix+"7", now.Add(-2*DefaultMaxAge), 7)
	}
	left, _ := clean(t, Config{File: file, MaxSize: 1}, now)
	assert.Equal(t, []string{"", ".corrupt-7"}, left)
}

// Operators give backups names with dates.
func TestOnlySegmentsAreDeleted(t *testing.T) {
	file, now := journalIn(t), time.Now()
	old := now.Add(-40 * 24 * time.Hour)
	writeSegment(t, file, now, 20)
	writeSegment(t, file+".20261101", old, 7)
	assert.Equal(t, nil, os.WriteFile(file+".1", []byte("notes of the operator, which are no journal\n"), 0o600))
	assert.Equal(t, nil, os.Chtimes(file+".1", old, old))
	unfinished := journal.Record{Kind: journal.Set, Rev: 9, Path: "/a", More: true}
	writeSegment(t, file+".8", old, 8, unfinished) // as named after a crash
	writeSegment(t, file+".9", old, 8, unfinished) // as named by a recorder that runs
	left, log := clean(t, Config{File: file}, now)
	assert.Equal(t, []string{"", ".1", ".20261101"}, left)
	assert.Equal(t, 4, len(log), log)
	assert.Equal(t, "FILE.20261101 is not deleted: it is no segment of this journal: its last rev is 7", log[3])
}

// Without hard links, the journal still begins again.
func TestSegmentsWithoutHardLinks(t *testing.T) {
	defer setTendInterval(time.Millisecond)()
	defer func(before func(string, string) error) { localfile.Link = before }(localfile.Link)
	localfile.Link = func(string, string) error { return syscall.EPERM }
	c := startCluster(t, 100000)
	file := journalIn(t)
	r := c.record(file, func(config *Config) { config.MinChanges = 1000 })
	r.expect(begins)
	c.set(200, "/a", "0123456789")
	r.expect(begins)
	r.stop()
	c.expectSame(file)
	revs, warnings := revsOf(t, file)
	assert.Equal(t, []any{200, 0}, []any{len(revs), warnings})
}

// A link leads to the journal, with all its segments. While its target is missing, its disk may not be mounted, so the recorder waits.
func TestJournalBehindLink(t *testing.T) {
	defer setTendInterval(time.Millisecond)()
	c := startCluster(t, 100000)
	dir := t.TempDir()
	file, target := filepath.Join(dir, "link"), filepath.Join(dir, "mount", "journal")
	assert.Equal(t, nil, os.Symlink(target, file))
	assert.Equal(t, nil, os.Mkdir(filepath.Dir(target), 0o700))
	r := c.record(file, func(config *Config) { config.MinChanges = 1000 })
	r.expect("which does not exist: mount its disk")
	_, missing := segments.List(file)
	assert.T(t, missing != nil && strings.Contains(missing.Error(), "mount its disk"), missing)
	assert.Equal(t, nil, os.WriteFile(target, nil, 0o600))
	r.expect(begins)
	c.set(200, "/a", "0123456789")
	r.expect(begins)
	r.stop()
	c.expectSame(target)
	revs, warnings := revsOf(t, file)
	assert.Equal(t, []any{200, 0}, []any{len(revs), warnings})
	isLink, err := os.Readlink(file)
	assert.Equal(t, []any{target, nil}, []any{isLink, err})
}
