package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/ha/doozerd/internal/wire"
)

// A listing requests pages of entries, and several of them ahead. Most listings fit into one page, so the first request goes
// alone. The window then has firstWindow pages, and one more with each response.
const (
	maxPage     = 1024 // entries
	firstWindow = 8
	maxWindow   = 512

	// maxWindowBytes limits the memory for responses ahead, estimated from the largest one so far.
	maxWindowBytes = 8 << 20

	// maxPageTime is how long the program may take for a page. A server keeps an old rev only while requests come.
	maxPageTime = 200 * time.Millisecond
)

// Walk yields every file that matches the glob, in directory order (/a/x before /a-b). All are from
// one rev: the one given or, for [Now], the newest one at the time of the call. It ends with the
// first error, which is [ErrTooLate] if the rev leaves the server's history before the end.
func (c *Client) Walk(ctx context.Context, glob string, rev int64) iter.Seq2[Event, error] {
	return list(ctx, listing{c: c, verb: wire.Request_WALK, path: glob, rev: rev}, decodedEvent)
}

// Paths is like [Client.Walk], but yields only the paths, and does not fetch the bodies.
func (c *Client) Paths(ctx context.Context, glob string, rev int64) iter.Seq2[string, error] {
	return list(ctx, listing{c: c, verb: wire.Request_WALK, path: glob, rev: rev, isBare: true}, pathOf)
}

// Getdir yields the names of a directory's entries in byte order, all from one rev, see
// [Client.Walk]. It ends with the first error, which is [ErrNoEnt] or [ErrNotDir] if there is no
// such directory.
func (c *Client) Getdir(ctx context.Context, dir string, rev int64) iter.Seq2[string, error] {
	return list(ctx, listing{c: c, verb: wire.Request_GETDIR, path: dir, rev: rev}, pathOf)
}

// An Entry is a name in a directory, with the results of [Client.Stat] for it. Rev is [Missing] if the server has not sent
// those results, as servers before 1.17.0 never do.
type Entry struct {
	Name string
	Rev  int64
	Len  int
}

// Entries is like [Client.Getdir], but saves a call of [Client.Stat] for each name.
func (c *Client) Entries(ctx context.Context, dir string, rev int64) iter.Seq2[Entry, error] {
	return list(ctx, listing{c: c, verb: wire.Request_GETDIR, path: dir, rev: rev}, func(e *wire.Event) Entry {
		return Entry{Name: e.Path, Rev: e.Rev, Len: int(e.Len)}
	})
}

func pathOf(e *wire.Event) string { return e.Path }

// list yields the entries of a listing in the form that convert gives them.
func list[T any](ctx context.Context, l listing, convert func(*wire.Event) T) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		l := l // the program may range over the result again
		if err := l.run(l.c.inOneCluster(ctx), func(e *wire.Event) bool { return yield(convert(e), nil) }); err != nil {
			yield(*new(T), err)
		}
	}
}

// listing is the state of one Walk or Getdir.
type listing struct {
	c      *Client
	verb   wire.Request_Verb
	path   string
	rev    int64
	isBare bool // no values are needed

	offset    int          // of the next entry for the program
	nextPage  int          // the offset of the next page to request
	limit     int          // entries of that page
	ceiling   int          // of limit: the server has cut a larger page
	requested []*operation // the pages from offset on
	window    int          // how many pages to request ahead
	largest   int          // bytes of the largest response so far
}

// run yields the entries from offset 0 to the end.
func (l *listing) run(ctx context.Context, yield func(*wire.Event) bool) (err error) {
	if l.rev == Now {
		if l.rev, err = l.c.Rev(ctx); err != nil {
			return err
		}
	}
	l.limit, l.ceiling, l.window = maxPage, maxPage, 1
	defer l.abandon()
	for {
		resp, asked, err := l.next(ctx)
		if errors.Is(err, ErrRange) {
			return nil
		}
		if err != nil {
			return err
		}
		received := time.Now()
		count, hasMore, err := l.yieldPage(ctx, resp, received, yield)
		if err != nil || !hasMore {
			return err
		}
		l.offset += count
		l.adjustLimit(count, asked, time.Since(received))
	}
}

// adjustLimit is called when the program has taken count entries of a page that should have had asked.
func (l *listing) adjustLimit(count, asked int, took time.Duration) {
	if count == asked {
		if took < maxPageTime/4 {
			l.limit = min(max(l.limit, 2*count), l.ceiling)
		}
		return
	}
	l.abandon() // the pages ahead begin at the wrong offsets
	l.limit = max(min(count, asked)/2, 1)
	if took <= maxPageTime { // the values are large, or the server knows no pages. That wastes the window ten times at most
		l.ceiling = l.limit
	}
}

// yieldPage yields entries of a response, and returns their number. It also reports whether the listing goes on.
func (l *listing) yieldPage(ctx context.Context, resp *wire.Response, received time.Time, yield func(*wire.Event) bool) (count int, hasMore bool, err error) {
	var e wire.Event
	if resp.GetFlags()&wire.FlagPage == 0 {
		e = wire.Event{
			Flags: resp.GetFlags(), Rev: resp.GetRev(), Path: resp.GetPath(), Value: resp.GetValue(),
			Session: resp.GetSession(), Time: resp.GetTime(), Key: resp.GetKey(),
		}
		return 1, yield(&e), nil
	}
	hasMore = resp.GetFlags()&wire.FlagMore != 0
	frames, began := resp.Value, l.c.generationOf(ctx)
	for {
		var ok bool
		if frames, ok = e.Cut(frames); !ok {
			return count, false, fmt.Errorf("%w: a malformed page", ErrProtocol)
		}
		e.Value = bytes.Clone(e.Value) // else each file would keep its whole page alive
		count++
		switch {
		case !yield(&e):
			return count, false, nil
		case len(frames) == 0:
			return count, hasMore, nil
		case ctx.Err() != nil, l.c.generation.Load() != began:
			return count, true, nil // the next request reports the error, if there is one
		case hasMore && time.Since(received) > maxPageTime:
			return count, true, nil
		}
	}
}

// next returns the next page and the number of entries that were asked for. It requests the pages after that one.
func (l *listing) next(ctx context.Context) (resp *wire.Response, asked int, err error) {
	for len(l.requested) < l.window {
		op, err := l.c.begin(ctx, l.request(l.nextPage))
		if err != nil {
			return nil, 0, err
		}
		l.nextPage += l.limit
		l.requested = append(l.requested, op)
	}
	op := l.requested[0]
	l.requested = l.requested[1:]
	resp, err = l.c.finish(ctx, op)
	l.adjustWindow(resp)
	return resp, int(op.req.GetLimit()), err
}

// request returns the request for the page at an offset.
func (l *listing) request(offset int) *wire.Request {
	r := entryAt(l.verb, l.path, offset, l.rev)
	r.Limit = new(int32(l.limit))
	switch {
	case l.isBare:
		r.Bare = new(true)
	case l.verb == wire.Request_WALK:
		r.Session, r.Times = new(string), new(true) // asks for the session and the time of each file
	}
	return r
}

// adjustWindow widens the window, within the limits.
func (l *listing) adjustWindow(resp *wire.Response) {
	l.largest = max(l.largest, len(resp.GetValue()))
	l.window = min(max(l.window+1, firstWindow), maxWindow, max(1, maxWindowBytes/(l.largest+1)))
}

// abandon cancels the requests whose responses are not needed.
func (l *listing) abandon() {
	for _, op := range l.requested {
		op.call.cn.abandon(op.call)
	}
	l.requested, l.nextPage = nil, l.offset
}
