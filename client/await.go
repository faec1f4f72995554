package client

import (
	"context"
	"errors"
)

// awaitChange returns nil when the file has another rev than this one. That of a missing file is Missing.
func (c *Client) awaitChange(ctx context.Context, path string, rev int64) error {
	return c.await(ctx, path, func(file Event) bool { return file.Rev != rev })
}

// await returns nil when isGood accepts the file. If that is missing, it is an event whose rev is Missing.
func (c *Client) await(ctx context.Context, path string, isGood func(file Event) bool) error {
	return c.retryTransient(ctx, func() error {
		var file Event
		for ev, err := range c.WatchState(ctx, path) {
			switch {
			case err != nil:
				return err
			case ev.IsDel():
				file = Event{}
			case ev.IsSet():
				file = ev
			}
			if isGood(file) {
				return nil
			}
		}
		return ctx.Err()
	})
}

// newestBefore returns the newest file that matches the glob and is older than rev. Without one, the rev of the event is Missing.
func (c *Client) newestBefore(ctx context.Context, glob string, rev int64) (newest Event, err error) {
	err = c.retryTransient(ctx, func() error {
		newest = Event{}
		for ev, err := range c.WatchState(ctx, glob) {
			switch {
			case err != nil:
				return err
			case ev.IsStateEnd():
				return nil
			case ev.Rev < rev && ev.Rev > newest.Rev:
				newest = ev
			}
		}
		return ctx.Err()
	})
	return newest, err
}

// retryTransient calls f again as long as it fails for a reason that may pass. Before it reports a lost connection, the client has tried to
// find another server for some time.
func (c *Client) retryTransient(ctx context.Context, f func() error) error {
	blocked := trouble{report: &c.troubles}
	defer blocked.abandon()
	for {
		err := f()
		if err == nil || errors.Is(err, ErrLocked) {
			blocked.end()
		}
		if err == nil || !IsTemporary(err) {
			return err
		}
		if errors.Is(err, ErrNoSpace) { // c.outage has the other causes
			blocked.note(err)
		}
		if !sleep(ctx, c.randomTime(c.cfg.MaxBackoff/10)) {
			return err
		}
	}
}
