package backend

import (
	"context"
	"errors"
	"time"

	"github.com/ha/doozerd/store"
)

// pollInterval is how often an observer repeats its request and looks for the result.
const pollInterval = 50 * time.Millisecond

var errUnregistered = errors.New("the node is not registered")

// CatchUp returns a function that returns nil when n has applied everything that was decided before its call.
func CatchUp(n Node) func(context.Context) error {
	return func(ctx context.Context) error {
		if n.Writable() || !n.Has(Requests) {
			return barrier(ctx, n)
		}
		// An observer cannot propose a barrier, so it waits for a write of its own. The first change that it sees may
		// stem from an earlier call. The second is guarded by the rev of the first, so it was proposed during this one.
		path := "/ctl/node/" + n.ID() + "/hostname"
		if err := rewrite(ctx, n, path); err != nil {
			return err
		}
		return rewrite(ctx, n, path)
	}
}

func barrier(ctx context.Context, n Node) error {
	passed := make(chan error, 1)
	if err := n.Barrier(ctx, func(err error) { passed <- err }); err != nil {
		return err
	}
	select {
	case err := <-passed:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// rewrite sets a file to the value that it has, and returns when its rev has changed here.
func rewrite(ctx context.Context, n Node, path string) error {
	s := n.Store()
	body, rev, err := s.Snapshot().Get(path)
	if err != nil || rev == store.Missing {
		return errUnregistered
	}
	for now := rev; now == rev; now, _ = s.Snapshot().Stat(path) {
		n.Request(store.Mutation{Op: store.Set, Path: path, Guard: rev, Body: body})
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
