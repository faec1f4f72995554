package web

import (
	"log/slog"
	"sync"
	"time"

	"github.com/ha/doozerd/store"
)

// pastKept is how long the last tree that a journal had stays in memory after it was used.
const pastKept = 5 * time.Minute

// pastTimeout is how long a request waits for the journal, whose file system may hang.
const pastTimeout = 10 * time.Second

// A journal has what the node no longer has in memory. A page asks again after each change, and reading may take a second, so the last
// answer is kept.
type journal struct {
	treeAt func(time.Time) (*store.Snapshot, time.Time, error)
	author func(store.Event) *store.Author // may be nil
	log    *slog.Logger
	turn   chan struct{} // has an element while a goroutine reads: see inTurn

	mu     sync.Mutex // held while the journal is read
	at     time.Time  // of the last answer; zero if it was dropped
	tree   *store.Snapshot
	from   time.Time
	unused *time.Timer

	authors map[fileVersion]*store.Author // that were looked up
}

// read returns the tree at a time, and its time, both as exact as moments are. The tree is nil if there is none,
// or after pastTimeout.
func (j *journal) read(at time.Time) (*store.Snapshot, time.Time) {
	type past struct {
		tree *store.Snapshot
		from time.Time
	}
	p := inTurn(j, func() past {
		tree, from := j.load(at)
		return past{tree, from}
	})
	return p.tree, p.from
}

// inTurn returns the result of read, or the zero value after pastTimeout. Only one read runs at a time, so a file
// system that hangs keeps only one goroutine.
func inTurn[T any](j *journal, read func() T) (zero T) {
	turn, done, tooLate := j.turn, make(chan T, 1), time.After(pastTimeout)
	for {
		select {
		case turn <- struct{}{}:
			turn = nil
			go func() {
				defer func() { <-j.turn }()
				done <- read()
			}()
		case result := <-done:
			return result
		case <-tooLate:
			return zero
		}
	}
}

// load is read without a timeout.
func (j *journal) load(at time.Time) (*store.Snapshot, time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if later := at.Sub(j.at); j.at.IsZero() || later < 0 || later > max(momentInterval, time.Since(at)/momentSpacing) {
		var err error
		if j.tree, j.from, err = j.treeAt(at); err != nil {
			j.log.Warn("the journal beside this node cannot be read: the page shows only changes that the node has in memory", "err", err)
		}
		j.at = at
	}
	if j.unused != nil {
		j.unused.Stop()
	}
	j.unused = time.AfterFunc(pastKept, j.drop)
	return j.tree, j.from
}

type fileVersion struct {
	path string
	rev  int64
}

// maxPastAuthors limits the authors that are remembered.
const maxPastAuthors = 1024

// authorOf returns who has set a file before the history in memory began, or nil.
func (j *journal) authorOf(file store.Event) *store.Author {
	if j.author == nil || file.Changed == 0 || store.IsInCtl(file.Path) {
		return nil
	}
	return inTurn(j, func() *store.Author { return j.loadAuthor(file) })
}

// loadAuthor is authorOf without a timeout.
func (j *journal) loadAuthor(file store.Event) *store.Author {
	j.mu.Lock()
	defer j.mu.Unlock()
	key := fileVersion{file.Path, file.Rev}
	if _, known := j.authors[key]; !known {
		if j.authors == nil || len(j.authors) >= maxPastAuthors {
			j.authors = map[fileVersion]*store.Author{}
		}
		j.authors[key] = j.author(file)
	}
	return j.authors[key]
}

func (j *journal) drop() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.at, j.tree = time.Time{}, nil
}
