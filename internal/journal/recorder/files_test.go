package recorder

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/localfile"
)

// Parts follow each other without a gap, and the oldest are deleted.
func TestJournalInParts(t *testing.T) {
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
	parts, err := Parts(file)
	assert.Equal(t, nil, err)
	assert.T(t, len(parts) >= 6, parts)

	r = c.record(file, func(config *Config) { config.MaxSize = 1 })
	r.expect(goesOn)
	waitFor(t, func() bool {
		parts, err := Parts(file)
		assert.Equal(t, nil, err)
		return len(parts) == 1
	})
	r.stop()
	c.expectSame(file)
	entries, err := os.ReadDir(filepath.Dir(file))
	assert.Equal(t, nil, err)
	assert.Equal(t, 2, len(entries)) // the journal and its lock
}

func TestOldPartsAreDeleted(t *testing.T) {
	file := journalIn(t)
	now := time.Now()
	for i, name := range []string{".5", ".70", ".70-2", ".800", ".OTHER-5", ".new", ""} {
		assert.Equal(t, nil, os.WriteFile(file+name, make([]byte, 100), 0o600))
		at := now.Add(time.Duration(i-10) * time.Hour)
		assert.Equal(t, nil, os.Chtimes(file+name, at, at))
	}
	assert.Equal(t, nil, os.Link(file, file+".900")) // a crash came between the two names
	r := &recorder{Config: Config{File: file, MaxAge: 9*time.Hour + time.Minute, MaxSize: 300, Log: func(text string) { t.Error(text) }}}
	r.removeOld(now)
	parts, err := Parts(file)
	assert.Equal(t, nil, err)
	assert.Equal(t, []string{file + ".800", file}, parts)
	_, err = os.Stat(file + ".OTHER-5")
	assert.Equal(t, nil, err)
}

// Without hard links, the journal still begins again.
func TestPartsWithoutHardLinks(t *testing.T) {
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

// A link leads to the journal, with all its parts. While its target is missing, its disk may not be mounted, so the recorder waits.
func TestJournalBehindLink(t *testing.T) {
	defer setTendInterval(time.Millisecond)()
	c := startCluster(t, 100000)
	dir := t.TempDir()
	file, target := filepath.Join(dir, "link"), filepath.Join(dir, "mount", "journal")
	assert.Equal(t, nil, os.Symlink(target, file))
	assert.Equal(t, nil, os.Mkdir(filepath.Dir(target), 0o700))
	r := c.record(file, func(config *Config) { config.MinChanges = 1000 })
	r.expect("which does not exist: mount its disk")
	for _, err := range Changes(file, Query{Matches: func(string) bool { return true }}) {
		assert.T(t, err != nil && strings.Contains(err.Error(), "mount its disk"), err)
	}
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
