package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/ha/doozerd/client"
)

const (
	lockPath   = "/lock"
	markerPath = "/d/marker"
	dataGlob   = "/d/**"
)

// An application holds a lock and keeps a watch through all power cuts. It must notice none of them.
type application struct {
	cl       *client.Client
	identity string // of the cluster
	lock     *client.Lock
	watch    context.Context // ends with the watch
	stop     context.CancelCauseFunc
	copies   chan copyAt // one for each write of the marker

	mu     sync.Mutex
	events map[version]bool // that the watch has got
	seen   []version        // in answers to other clients, since the last check
}

// A version is a file as a client has seen it.
type version struct {
	path, body string
	rev        int64
}

// A copyAt has the files that result from all events up to a rev.
type copyAt struct {
	rev   int64
	files map[string]version
}

// startApplication starts the application in a cluster that has no data yet.
func startApplication(ctx context.Context, addrs []string) (*application, error) {
	cl, err := client.DialConfig(ctx, client.Config{Addrs: addrs, RetryFor: time.Hour, MaxBackoff: 200 * time.Millisecond})
	if err != nil {
		return nil, err
	}
	a := &application{cl: cl, events: map[version]bool{}, copies: make(chan copyAt, 1)}
	a.watch, a.stop = context.WithCancelCause(context.Background())
	if err := a.start(ctx); err != nil {
		a.close()
		return nil, err
	}
	return a, nil
}

func (a *application) start(ctx context.Context) error {
	identity, rev, err := a.cl.Get(ctx, "@cluster", client.Now)
	if err != nil {
		return err
	}
	a.identity = string(identity)
	go func() { a.stop(a.follow(rev + 1)) }()
	s, err := a.cl.OpenSession(ctx, client.SessionConfig{TTL: time.Minute})
	if err == nil {
		a.lock, err = s.TryLock(ctx, lockPath)
	}
	return err
}

func (a *application) close() {
	a.stop(nil)
	a.cl.Close()
}

// follow watches the data from a rev on.
func (a *application) follow(next int64) error {
	files := map[string]version{}
	for e, err := range a.cl.Watch(a.watch, dataGlob, next) {
		if err != nil {
			return fmt.Errorf("the watch has ended before rev %d: %w", next, err)
		}
		if e.Rev < next {
			return fmt.Errorf("the watch has got rev %d after rev %d", e.Rev, next-1)
		}
		next, files[e.Path] = e.Rev+1, version{e.Path, string(e.Body), e.Rev}
		a.mu.Lock()
		a.events[files[e.Path]] = true
		a.mu.Unlock()
		if e.Path == markerPath {
			select {
			case a.copies <- copyAt{e.Rev, maps.Clone(files)}:
			case <-a.watch.Done():
			}
		}
	}
	return errors.New("the watch has ended without an error")
}

// note records the answer to a write or a read.
func (a *application) note(v version) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.seen = append(a.seen, v)
}

// catchUp writes the marker, and returns the watcher's copy as of that write.
func (a *application) catchUp(ctx context.Context) (c copyAt, err error) {
	var rev int64
	err = retry(ctx, func() (err error) {
		rev, err = a.cl.Set(ctx, markerPath, client.Clobber, nil)
		return err
	})
	for err == nil && c.rev < rev {
		select {
		case c = <-a.copies:
		case <-a.watch.Done():
			err = context.Cause(a.watch)
		case <-ctx.Done():
			err = fmt.Errorf("the watch does not get rev %d", rev)
		}
	}
	return c, err
}

// checkSeen checks that the watch has got each version that another client has seen.
func (a *application) checkSeen() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, v := range a.seen {
		if !a.events[v] {
			return fmt.Errorf("a client has seen %+v, and the watch has not", v)
		}
	}
	a.seen = nil
	return nil
}

// checkHost checks that a host has exactly the watcher's files, with their revs, and the lock.
func (a *application) checkHost(ctx context.Context, cl *client.Client, want copyAt) error {
	files := map[string]version{}
	for e, err := range cl.Walk(ctx, dataGlob, want.rev) {
		if err != nil {
			return err
		}
		files[e.Path] = version{e.Path, string(e.Body), e.Rev}
	}
	if !maps.Equal(files, want.files) {
		return fmt.Errorf("rev %d has %v, and the watch has seen %v", want.rev, files, want.files)
	}
	identity, _, identityErr := cl.Get(ctx, "@cluster", client.Now)
	_, token, lockErr := cl.Get(ctx, lockPath, want.rev)
	switch err := errors.Join(identityErr, lockErr); {
	case err != nil:
		return err
	case string(identity) != a.identity:
		return fmt.Errorf("the cluster is %s, and was %s", identity, a.identity)
	case a.lock.Context().Err() != nil:
		return fmt.Errorf("the lock is lost: %w", context.Cause(a.lock.Context()))
	case token != a.lock.Token():
		return fmt.Errorf("the lock has rev %d, and its holder has token %d", token, a.lock.Token())
	}
	return nil
}

// retry calls try until it succeeds. If ctx ends first, it returns the last error from before that.
func retry(ctx context.Context, try func() error) (last error) {
	for ; ; wait(50 * time.Millisecond) {
		err := try()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return errors.Join(last, err)
		}
		last = err
	}
}
