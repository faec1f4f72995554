// Package resume detects watchers that resume at a rev which this cluster never had. Such a watcher comes from an
// earlier cluster at the same addresses, and would miss every change until the new one reaches its rev.
//
// The package must not judge by the rev of one node, which may lag. It reports a rev only if the node still lacks it
// after it has applied everything that the cluster had decided when the check began.
package resume

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ha/doozerd/store"
)

// Some interfaces do not say whether a watcher resumes or waits for a future rev. These limits decide there.
const (
	// MaxAhead is how far a watcher may start ahead of the cluster and still wait. An idle cluster makes that many revs
	// in a minute or two, and after that no check could detect the watcher anyway.
	MaxAhead = 100

	// Never is the first rev that counts as "wait for ever". No watcher has seen it: a cluster needs 16,384 jumps to
	// reach it.
	Never = 1 << 46
)

const (
	attemptTimeout = 5 * time.Second        // of one attempt to catch up
	retryDelay     = 250 * time.Millisecond // after a failed attempt
)

// Implied returns the rev that the cluster must have for a watch from first, if the watcher does not say whether it
// resumes. It is 0 if the watch may wait in any cluster.
func Implied(first int64) int64 {
	if first <= MaxAhead || first >= Never {
		return 0
	}
	return first - MaxAhead
}

// A Checker checks revs for the watchers of one node. All pending checks share one goroutine and one barrier.
type Checker struct {
	newest  func() int64
	catchUp func(context.Context) error

	mu      sync.Mutex
	pending map[*check]bool
	stop    context.CancelFunc // stops the goroutine; nil while no check is pending
}

type check struct {
	rev     int64
	unknown func(newest int64)
}

// NewChecker returns a checker. If catchUp returns nil, s must have everything that was decided before the call: see
// backend.CatchUp.
func NewChecker(s *store.Store, catchUp func(context.Context) error) *Checker {
	return NewCheckerOf(func() int64 { return s.Snapshot().Rev() }, catchUp)
}

// NewCheckerOf is NewChecker for any counter of the store, such as the revision of etcd's keys.
func NewCheckerOf(newest func() int64, catchUp func(context.Context) error) *Checker {
	return &Checker{newest: newest, catchUp: catchUp, pending: map[*check]bool{}}
}

// Check calls unknown with the newest rev if the cluster has not reached rev. While the node has no quorum, the check
// stays pending. unknown runs on another goroutine and must not block. It may still be called just after cancel.
func (c *Checker) Check(rev int64, unknown func(newest int64)) (cancel func()) {
	if rev <= c.newest() {
		return func() {}
	}
	k := &check{rev, unknown}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pending[k] = true
	if c.stop == nil {
		var ctx context.Context
		ctx, c.stop = context.WithCancel(context.Background())
		go c.run(ctx)
	}
	return func() { c.remove(k) }
}

// remove removes k, and reports whether it was pending.
func (c *Checker) remove(k *check) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.pending[k] {
		return false
	}
	if delete(c.pending, k); len(c.pending) == 0 {
		c.stop()
		c.stop = nil
	}
	return true
}

func (c *Checker) run(ctx context.Context) {
	for ctx.Err() == nil {
		if !c.attempt(ctx) {
			_ = pause(ctx, retryDelay)
		}
	}
}

// attempt decides the checks that were pending before it caught up. It reports whether it could catch up.
func (c *Checker) attempt(ctx context.Context) bool {
	c.mu.Lock()
	checks := slices.Collect(maps.Keys(c.pending))
	c.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	current := c.catchUp(ctx) == nil
	newest := c.newest()
	for _, k := range checks {
		switch {
		case k.rev <= newest:
			c.remove(k)
		case current && c.remove(k):
			k.unknown(newest)
		}
	}
	return current
}

// pause waits for d. The error is that of ctx.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
