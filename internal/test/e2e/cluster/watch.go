package cluster

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
)

// watchEvent is an event, and the time when a watch received it.
type watchEvent struct {
	client.Event
	at time.Time
}

// A watcher follows the files of the workload.
type watcher struct {
	mu      sync.Mutex
	events  []watchEvent
	changed chan struct{} // closed with each event
	err     error
}

// startWatch starts a watch by package client, which begins with host k.
func (w *Workload) startWatch(k int) error {
	cl, err := client.DialConfig(w.ctx, w.config(k, nil))
	if err != nil {
		return err
	}
	f := &watcher{changed: make(chan struct{})}
	w.watches = append(w.watches, f)
	rev, err := cl.Rev(w.ctx)
	if err != nil {
		return err
	}
	w.from = rev
	w.follow.Go(func() {
		defer cl.Close()
		w.keepWatching(f, rev, func(rev int64) (last error) {
			for e, err := range cl.Watch(w.ctx, w.dir+"/*", rev) {
				if last = err; err == nil {
					w.receive(f, e, nil)
				}
			}
			return last
		})
	})
	return nil
}

// keepWatching calls follow, which watches from a rev on until it fails. If an escape has begun another history, the
// watch gets TOO_LATE, and starts again at the beginning of that history.
func (w *Workload) keepWatching(f *watcher, rev int64, follow func(rev int64) error) {
	for {
		err := follow(rev)
		if err == nil || w.ctx.Err() != nil {
			return
		}
		late := errors.Is(err, client.ErrTooLate) || strings.Contains(err.Error(), "TOO_LATE")
		if rev = w.lastJump(); rev <= f.last() || !late {
			w.receive(f, client.Event{}, err)
			return
		}
	}
}

// jumpSize divides the first rev after an escape. The history of the survivor begins there, and every file gets that
// rev.
const jumpSize = 1 << 32

// lastJump returns the first rev after the last escape, or 0 if there was none or no node answers.
func (w *Workload) lastJump() int64 {
	cl, err := client.DialConfig(w.ctx, w.config(0, nil))
	if err != nil {
		return 0
	}
	defer cl.Close()
	rev, _ := cl.Rev(w.ctx)
	return rev / jumpSize * jumpSize
}

// startWatchCommand starts a watch by the command doozer watch.
func (w *Workload) startWatchCommand() {
	f := &watcher{changed: make(chan struct{})}
	w.watches = append(w.watches, f)
	w.follow.Go(func() {
		w.keepWatching(f, w.from, func(rev int64) error { return w.runWatchCommand(f, rev) })
	})
}

func (w *Workload) runWatchCommand(f *watcher, rev int64) error {
	uri := "doozer:?ca=" + strings.Join(w.cluster.Addrs(w.hosts), "&ca=")
	if w.secret != "" {
		uri += "&sk=" + url.QueryEscape(w.secret)
	}
	cmd := exec.CommandContext(w.ctx, w.cluster.bins.Doozer, "-tlsca", w.cluster.Authority(), "-a", uri, "-r", fmt.Sprint(rev), "watch", w.dir+"/*")
	cmd.Env = append(e2e.Environ(), w.cluster.Env...)
	said := new(strings.Builder)
	cmd.Stderr = said
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return fmt.Errorf("doozer watch: %w", err)
	}
	for r := bufio.NewReader(out); ; {
		e, err := readEvent(r)
		if err != nil {
			return fmt.Errorf("doozer watch ended: %w, %w: %s", err, cmd.Wait(), said)
		}
		w.receive(f, e, nil)
	}
}

// readEvent reads an event from the output of doozer watch: a line with the path, the rev, the operation and the length
// of the body, and then the body.
func readEvent(r *bufio.Reader) (e client.Event, err error) {
	line, err := r.ReadString('\n')
	if err != nil {
		return e, err
	}
	var did string
	var size int
	if _, err := fmt.Sscanf(line, "%s %d %s %d\n", &e.Path, &e.Rev, &did, &size); err != nil || did != "set" {
		return e, fmt.Errorf("not the event of a set: %q (%w)", line, err)
	}
	body := make([]byte, size+1) // and the end of its line
	_, err = io.ReadFull(r, body)
	e.Body = body[:size]
	return e, err
}

// receive gives a watcher its next event, or the error that has ended its watch. The end of the workload is no error.
func (w *Workload) receive(f *watcher, e client.Event, err error) {
	if err == nil || w.ctx.Err() == nil {
		f.add(e, err)
	}
}

func (f *watcher) add(e client.Event, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err = err; err == nil {
		f.events = append(f.events, watchEvent{e, time.Now()})
	}
	close(f.changed)
	f.changed = make(chan struct{})
}

// last returns the rev of the newest event.
func (f *watcher) last() int64 {
	if len(f.events) == 0 {
		return 0
	}
	return f.events[len(f.events)-1].Rev
}

// awaitRev waits until the watch has reached rev.
func (f *watcher) awaitRev(rev int64) error {
	late := time.After(e2e.Patience)
	for {
		f.mu.Lock()
		err, changed, last := f.err, f.changed, f.last()
		f.mu.Unlock()
		if err != nil || last >= rev {
			return err
		}
		select {
		case <-changed:
		case <-late:
			return fmt.Errorf("the watch does not come from rev %d to rev %d", last, rev)
		}
	}
}
