package client

import (
	"context"
	"errors"
	"iter"

	"github.com/ha/doozerd/internal/wire"
)

// A listing requests several entries ahead. It begins with firstWindow, because most directories
// are small, and requests one more with each response.
const (
	firstWindow = 8
	maxWindow   = 512

	// maxWindowBytes limits the memory for responses ahead, estimated from the largest value so
	// far.
	maxWindowBytes = 8 << 20
)

// Walk yields every file that matches the glob, in directory order (/a/x before /a-b). All are from
// one rev: the one given or, for [Now], the newest one at the time of the call. It ends with the
// first error, which is [ErrTooLate] if the rev leaves the server's history before the end.
func (c *Client) Walk(ctx context.Context, glob string, rev int64) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		c.list(ctx, wire.Request_WALK, glob, rev, func(p *wire.Response, err error) bool {
			return yield(eventOf(p), err)
		})
	}
}

// Getdir yields the names of a directory's entries in byte order, all from one rev, see
// [Client.Walk]. It ends with the first error, which is [ErrNoEnt] or [ErrNotDir] if there is no
// such directory.
func (c *Client) Getdir(ctx context.Context, dir string, rev int64) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		c.list(ctx, wire.Request_GETDIR, dir, rev, func(p *wire.Response, err error) bool {
			return yield(p.GetPath(), err)
		})
	}
}

// list yields the entries from offset 0 until the server responds RANGE.
func (c *Client) list(ctx context.Context, verb wire.Request_Verb, path string, rev int64, yield func(*wire.Response, error) bool) {
	ctx = c.inOneCluster(ctx)
	if rev == Now {
		var err error
		if rev, err = c.Rev(ctx); err != nil {
			yield(nil, err)
			return
		}
	}
	l := listing{c: c, verb: verb, path: path, rev: rev, window: firstWindow}
	defer l.abandon()
	for {
		resp, err := l.next(ctx)
		if errors.Is(err, ErrRange) || !yield(resp, err) || err != nil {
			return
		}
	}
}

// listing is the state of one Walk or Getdir.
type listing struct {
	c    *Client
	verb wire.Request_Verb
	path string
	rev  int64

	requested []*operation // in order of offset
	offset    int          // of the next request
	window    int          // how many entries to request ahead
	largest   int          // bytes of the largest value so far
}

// next returns the next entry and requests those after it.
func (l *listing) next(ctx context.Context) (*wire.Response, error) {
	for len(l.requested) < l.window {
		r := entryAt(l.verb, l.path, l.offset, l.rev)
		if l.verb == wire.Request_WALK {
			r.Session, r.Times = new(string), new(true) // asks for the session and the time of each file
		}
		op, err := l.c.begin(ctx, r)
		if err != nil {
			return nil, err
		}
		l.requested = append(l.requested, op)
		l.offset++
	}
	op := l.requested[0]
	l.requested = l.requested[1:]
	resp, err := l.c.finish(ctx, op)
	l.adjustWindow(resp)
	return resp, err
}

// adjustWindow widens the window by one, within the limits.
func (l *listing) adjustWindow(resp *wire.Response) {
	l.largest = max(l.largest, len(resp.GetValue()))
	l.window = min(l.window+1, maxWindow, max(1, maxWindowBytes/(l.largest+1)))
}

// abandon cancels the requests whose responses are not needed.
func (l *listing) abandon() {
	for _, op := range l.requested {
		op.call.cn.abandon(op.call)
	}
}
