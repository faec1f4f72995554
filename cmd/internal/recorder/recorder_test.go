package recorder

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/segments"
	"github.com/ha/doozerd/store"
)

// The journal has the snapshot, every change, transactions, and the sessions to which files are bound.
func TestJournalHasEverything(t *testing.T) {
	c := startCluster(t, 1000)
	cl := c.client()
	session, err := cl.OpenSession(t.Context(), client.SessionConfig{})
	assert.Equal(t, nil, err)
	defer session.Close(context.Background())
	_, err = session.Set(t.Context(), "/lock/a", client.Clobber, []byte("before"))
	assert.Equal(t, nil, err)
	c.set(100, "/before/%d", "x")
	file := journalIn(t)
	r := c.record(file, nil)
	r.expect(begins)
	c.expectSame(file)
	first := c.Store().Snapshot().Rev() + 1
	_, err = session.Set(t.Context(), "/lock/b", client.Clobber, []byte("after"))
	assert.Equal(t, nil, err)
	c.set(100, "/before/%d", "y")
	assert.Equal(t, nil, cl.Del(t.Context(), "/before/7", client.Clobber))
	_, err = cl.Txn().Set("/txn/1", client.Missing, []byte("1")).Set("/txn/2", client.Missing, []byte("2")).Commit(t.Context())
	assert.Equal(t, nil, err)
	last := c.Store().Snapshot().Rev()
	r.stop()
	c.expectSame(file)
	revs, _ := revsOf(t, file)
	revs = slices.DeleteFunc(revs, func(rev int64) bool { return rev < first || rev > last }) // the cluster may have written something of its own
	var want []int64
	for rev := first; rev <= last; rev++ {
		want = append(want, rev)
	}
	assert.Equal(t, fmt.Sprint(want), fmt.Sprint(revs))
	got, _ := filesOf(t, file, last-1)
	assert.T(t, !strings.Contains(got, "/txn/1")) // a part of the transaction
}

// A recorder that is started again goes on, whatever a crash has left at the end of the file.
func TestJournalGoesOn(t *testing.T) {
	c := startCluster(t, 10000)
	file := journalIn(t)
	r := c.record(file, nil)
	r.expect(begins)
	r.stop()
	var want []int64
	for i, damage := range []func([]byte) []byte{
		func(b []byte) []byte { return b },
		func(b []byte) []byte { return b[:len(b)-1] },
		func(b []byte) []byte { return append(b, make([]byte, 5000)...) },
		func(b []byte) []byte { return append(b, 0, 0, 0, 99, 1, 2, 3, 4, 5) },
	} {
		want = append(want, c.set(1, "/%d", fmt.Sprint(i)))
		r = c.record(file, nil)
		r.expect(goesOn)
		r.stop()
		content, err := os.ReadFile(file)
		assert.Equal(t, nil, err)
		assert.Equal(t, nil, os.WriteFile(file, damage(content), 0o600))
	}
	r = c.record(file, nil)
	r.expect(goesOn)
	r.stop()
	c.expectSame(file)
	revs, warnings := revsOf(t, file)
	assert.Equal(t, []any{want, 0}, []any{revs, warnings})
}

// If the file is damaged before its end, a new one begins, and the old one is kept.
func TestDamagedJournal(t *testing.T) {
	c := startCluster(t, 10000)
	file := journalIn(t)
	r := c.record(file, nil)
	r.expect(begins)
	rev := c.set(1, "/a%d", "intact")
	c.set(100, "/b/%d", "damaged")
	r.stop()
	content, err := os.ReadFile(file)
	assert.Equal(t, nil, err)
	content[strings.Index(string(content), "damaged")] ^= 1
	assert.Equal(t, nil, os.WriteFile(file, content, 0o600))
	r = c.record(file, nil)
	r.expect("a checksum is wrong")
	r.expect(begins)
	r.stop()
	c.expectSame(file)
	old, err := os.ReadFile(fmt.Sprintf("%s.%d", file, rev))
	assert.Equal(t, nil, err)
	assert.T(t, string(old) == string(content))
	revs, warnings := revsOf(t, file)
	assert.Equal(t, []any{[]int64{rev}, 2}, []any{revs, warnings}) // the damage, and the changes behind it
}

// If changes have left the history of the servers, a new segment begins, and it is known that some are missing.
func TestJournalMissesChanges(t *testing.T) {
	c := startCluster(t, 50)
	file := journalIn(t)
	r := c.record(file, nil)
	r.expect(begins)
	before := c.set(1, "/%d", "x")
	r.stop()
	c.set(200, "/%d", "y")
	r = c.record(file, nil)
	r.expect("does not reach back to rev")
	r.expect(begins)
	after := c.set(1, "/%d", "z")
	r.stop()
	c.expectSame(file)
	revs, warnings := revsOf(t, file)
	assert.Equal(t, []any{[]int64{before, after}, 1}, []any{revs, warnings})
}

// expectWarning waits until the status says that a journal has data of another cluster, or does not say so.
func (c *cluster) expectWarning(want bool) {
	c.t.Helper()
	waitFor(c.t, func() bool {
		s := c.Status()
		return len(s.Journals) > 0 && want == strings.Contains(strings.Join(s.Trouble, "|"), "has data of another cluster, which this one lacks: ")
	})
}

// A journal of another cluster is kept under another name, unless this cluster has taken over its data.
func TestJournalOfAnotherCluster(t *testing.T) {
	defer setTendInterval(10 * time.Millisecond)()
	for _, taken := range []bool{false, true} {
		first, second := startCluster(t, 1000), startCluster(t, 1000)
		file := journalIn(t)
		r := first.record(file, nil)
		r.expect(begins)
		rev := first.set(10, "/%d", "x")
		r.stop()
		content, err := os.ReadFile(file)
		assert.Equal(t, nil, err)
		kept := fmt.Sprintf("%s.%s-%d", file, first.Cluster(), rev)
		if taken {
			kept = fmt.Sprintf("%s.%d", file, rev)
			origin := ctl.Ancestors(nil).With(first.Cluster(), rev)
			second.Request(store.Mutation{Op: store.Set, Path: ctl.OriginPath, Body: origin.Append(nil)})
			assert.Equal(t, nil, second.client().Nop(t.Context()))
		}
		r = second.record(file, nil)
		said := r.expect("another cluster", "has taken over")
		assert.Equal(t, taken, strings.Contains(said, "has taken over"))
		r.expect(begins)
		second.expectWarning(!taken)
		assert.Equal(t, nil, os.Rename(kept, kept+".away"))
		second.expectWarning(false)
		assert.Equal(t, nil, os.Rename(kept+".away", kept))
		r.stop()
		second.expectSame(file)
		old, err := os.ReadFile(kept)
		assert.Equal(t, nil, err)
		assert.T(t, string(content) == string(old))
	}
}

func TestOnlyOneProcessWrites(t *testing.T) {
	c := startCluster(t, 1000)
	file := journalIn(t)
	r := c.record(file, nil)
	r.expect(begins)
	assert.T(t, errors.Is(<-c.record(file, nil).ended, segments.ErrLocked))
	r.stop()
	c.expectSame(file)
}

// Nothing happens to a file that is no journal.
func TestFilesThatAreNoJournal(t *testing.T) {
	c := startCluster(t, 1000)
	for content, want := range map[string]error{"precious": journal.ErrFormat, "doozer journal 5\n": journal.ErrVersion} {
		file := journalIn(t)
		assert.Equal(t, nil, os.WriteFile(file, []byte(content), 0o600))
		assert.T(t, errors.Is(<-c.record(file, nil).ended, want), content)
		got, err := os.ReadFile(file)
		assert.Equal(t, []any{content, nil}, []any{string(got), err})
	}
	assert.T(t, errors.Is(<-c.record(t.TempDir(), nil).ended, errNoFile))
}

// The recorder waits for a directory that is missing, and for a disk that fails.
func TestJournalWaitsForDisk(t *testing.T) {
	defer setTendInterval(time.Millisecond)()
	c := startCluster(t, 100000)
	dir := filepath.Join(t.TempDir(), "mount")
	file := filepath.Join(dir, "journal")
	r := c.record(file, nil)
	r.expect("no such file or directory: trying again")
	assert.Equal(t, nil, os.Mkdir(dir, 0o700))
	r.expect(begins)
	r.stop()

	var works atomic.Bool
	defer replaceDisk(func(f *os.File) error {
		if !works.Load() {
			return errors.New("the disk is broken")
		}
		return nil
	})()
	c.set(10, "/%d", "y")
	r = c.record(file, nil)
	r.expect("the disk is broken: trying again")
	works.Store(true)
	r.expect(goesOn)
	c.set(10, "/%d", "z")
	r.stop()
	c.expectSame(file)
}

// After the errors of the disks have ended, the writes of a durable cluster wait for the next attempt.
func TestDurableJournalRetriesSoon(t *testing.T) {
	c := startCluster(t, 100)
	for isDurable, want := range map[bool]time.Duration{true: maxServerPause, false: maxPause} {
		config := Config{File: filepath.Join(t.TempDir(), "missing", "journal"), Open: c.source(), Durable: isDurable}
		r := &recorder{Config: config.withDefaults()}
		assert.T(t, errors.Is(r.follow(t.Context()), os.ErrNotExist))
		assert.Equal(t, want, r.longestPause())
	}
}

// A journal that somebody moves or deletes begins again: nobody would find what is written to the old file.
func TestMovedJournal(t *testing.T) {
	defer setTendInterval(time.Millisecond)()
	c := startCluster(t, 100000)
	file := journalIn(t)
	r := c.record(file, nil)
	r.expect(begins)
	c.set(10, "/%d", "x")
	assert.Equal(t, nil, os.Rename(file, file+"-moved"))
	r.expect(errMoved.Error())
	r.expect(begins)
	r.stop()
	c.expectSame(file)
}

// A journal knows the place of each change in the log of the cluster, also if a pulse is the last one. So votes can be added to it.
func TestJournalHasLogIndexes(t *testing.T) {
	defer setTendInterval(10 * time.Millisecond)()
	c := startCluster(t, 1000)
	cl := c.client()
	file := journalIn(t)
	r := c.record(file, nil)
	r.expect(begins)
	c.set(50, "/x/%d", "x")
	c.set(1, "/large", strings.Repeat("x", 100<<10))
	_, err := cl.Txn().Set("/txn/1", client.Missing, []byte("1")).Set("/txn/2", client.Missing, []byte("2")).Commit(t.Context())
	assert.Equal(t, nil, err)
	r.stop()
	c.set(20, "/missed/%d", "y") // comes from history
	r = c.record(file, nil)
	r.expect(goesOn)
	pulse := "/ctl/node/" + c.ID() + "/applied"
	c.set(1, pulse, "7")
	r.stop()
	c.expectSame(file)

	f, err := os.Open(file)
	assert.Equal(t, nil, err)
	defer f.Close()
	s, err := journal.ReadState(f, journal.Latest)
	assert.Equal(t, nil, err)
	assert.T(t, s.LogIndex > 0)
	assert.Equal(t, c.Store().Last().LogIndex, s.LogIndex)
	seen := 0
	changes, faults := changesIn(t, file)
	assert.Equal(t, 0, faults)
	for _, change := range changes {
		events, _, err := c.Store().Events(store.MustParseGlob("/**"), change.Rev, change.Rev, 1)
		assert.Equal(t, nil, err)
		assert.Equal(t, events[0].LogIndex, change.LogIndex, change.Path)
		seen++
	}
	assert.T(t, seen >= 73, seen) // and the level of the cluster was raised
}
