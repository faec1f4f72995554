package web

import (
	"context"
	"sync"
	"time"

	"github.com/ha/doozerd/store"
)

const (
	// minFrameInterval is the least time between two frames: a tree may change faster than
	// a browser can draw, or anybody can read.
	minFrameInterval = 50 * time.Millisecond

	// maxChangedFiles limits the changed files that are remembered for the next frame. With as
	// many, the pages reload everything.
	maxChangedFiles = 1 << 16

	// maxKeptFrames is how many frames are kept for streams that are behind: those of a second. A stream that is further behind
	// gets one frame to the newest rev.
	maxKeptFrames = 20
)

// A hub builds the frames that all page streams share, in one goroutine.
//
// Invariant: frames is without a gap, and its last one leads to latest.
type hub struct {
	history history

	mu          sync.Mutex
	subscribers int             // number of page streams
	frames      []*frame        // the oldest first
	latest      *store.Snapshot // the version to which the frames lead
	changed     chan struct{}   // closed and replaced when a field above changes
}

func newHub(h history) *hub { return &hub{history: h, changed: make(chan struct{})} }

// subscribe makes the hub build frames, until unsubscribe is called.
func (h *hub) subscribe() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.subscribers++
	h.notify()
}

func (h *hub) unsubscribe() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.subscribers--
}

// notify wakes the goroutines that wait for a change. The caller holds h.mu.
func (h *hub) notify() {
	close(h.changed)
	h.changed = make(chan struct{})
}

// frameAfter returns one of three things:
//
//   - the frame that begins at rev;
//   - if no frame does, but latest is newer than rev: latest;
//   - otherwise a channel that is closed when that may have changed.
func (h *hub) frameAfter(rev int64) (f *frame, to *store.Snapshot, changed <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, f := range h.frames {
		if f.From == rev {
			return f, nil, nil
		}
	}
	if h.latest != nil && h.latest.Rev() > rev {
		return nil, h.latest, nil
	}
	return nil, nil, h.changed
}

// restart drops the frames and continues from a version.
func (h *hub) restart(s *store.Snapshot) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.frames, h.latest = nil, s
	h.notify()
}

// add publishes a frame that leads to a version.
func (h *hub) add(f *frame, to *store.Snapshot) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.frames, h.latest = append(h.frames, f), to
	if len(h.frames) > maxKeptFrames {
		h.frames[0] = nil
		h.frames = h.frames[1:]
	}
	h.notify()
}

// isFollowed reports whether there are page streams, and returns a channel that is closed when that may have changed.
func (h *hub) isFollowed() (followed bool, changed <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.subscribers > 0, h.changed
}

// run builds frames while there are page streams, until ctx ends.
func (h *hub) run(ctx context.Context) {
	for ctx.Err() == nil {
		followed, changed := h.isFollowed()
		if followed {
			h.follow(ctx)
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// follow restarts from the newest version, and builds frames from there on. It returns when there are no page streams any
// more, or when the store has passed over revs.
func (h *hub) follow(ctx context.Context) {
	pending, from, stop := h.watch()
	defer stop()
	defer h.restart(nil) // or the last version would stay in memory until the next page is opened
	h.restart(from)
	for followed := true; followed; followed, _ = h.isFollowed() {
		select {
		case c := <-pending:
			if c.err != nil {
				return
			}
			h.add(h.history.signed(newFrame(from, c.to, c.paths, MaxFrameFiles)), c.to)
			from = c.to
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(minFrameInterval):
		case <-ctx.Done():
		}
	}
}

// changes are what has happened since a version.
type changes struct {
	to    *store.Snapshot // the newest version
	paths map[string]bool // the files that may differ, or maxChangedFiles of them
	err   error           // store.ErrTooLate if the store has passed over revs
}

// watch returns a channel for what happens after the returned version. Changes are added up until they are received. The
// caller calls stop at the end.
func (h *hub) watch() (pending <-chan changes, from *store.Snapshot, stop func()) {
	sum := make(chan changes, 1)
	watcher, from := h.history.Watch(allFiles, 0, func(events []store.Event, err error) {
		var c changes
		select {
		case c = <-sum:
		default:
			c.paths = make(map[string]bool)
		}
		c.add(events)
		c.to, c.err = h.history.Snapshot(), err
		sum <- c // there is room, because nobody else sends
	})
	return sum, from, watcher.Cancel
}

func (c *changes) add(events []store.Event) {
	for _, e := range events {
		if len(c.paths) < maxChangedFiles {
			c.paths[e.Path] = true
		}
	}
}
