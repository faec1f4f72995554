package main

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"

	"golang.org/x/sync/semaphore"

	"github.com/ha/doozerd/client"
)

// No glob matches exactly /app and the files below it. So a watch of that path asks for /app**, and also receives the
// changes of /apps. This file keeps those from ending the watch.

// An eventSeq is a watch. An error is its last pair.
type eventSeq = iter.Seq2[client.Event, error]

// acrossOthersGaps yields events, which are those of path** from a rev on. It continues after a gap in which nothing at or
// below path is lost.
func acrossOthersGaps(ctx context.Context, cl *client.Client, path string, from int64, events eventSeq) eventSeq {
	return func(yield func(client.Event, error) bool) {
		for {
			var end error
			for ev, err := range events {
				if err != nil {
					end = err
					break
				}
				if !yield(ev, nil) {
					return
				}
				from = ev.Rev + 1
			}
			missed, next, err := changesInGap(ctx, cl, path, from, end)
			if err != nil {
				yield(client.Event{}, err)
				return
			}
			for _, ev := range missed {
				if !yield(ev, nil) {
					return
				}
			}
			from, events = next, cl.Watch(ctx, path+"**", next)
		}
	}
}

// changesInGap returns the changes at or below path from a rev up to the present, and the rev after that. If the watch has
// not ended with a gap, or these changes cannot be read, it returns the reason of that end.
func changesInGap(ctx context.Context, cl *client.Client, path string, from int64, end error) (changes []client.Event, next int64, err error) {
	if !isGap(end) {
		return nil, 0, end
	}
	now, err := cl.Rev(ctx)
	if err != nil {
		return nil, 0, err
	}
	for _, glob := range []string{path + "/**", path} {
		for ev, err := range cl.History(ctx, glob, from) {
			switch {
			case errors.Is(err, client.ErrNewCluster):
				return nil, 0, err
			case err != nil:
				return nil, 0, end
			case ev.Rev <= now:
				changes = append(changes, ev)
			}
		}
	}
	slices.SortFunc(changes, func(a, b client.Event) int { return cmp.Compare(a.Rev, b.Rev) })
	return changes, max(from, now+1), nil
}

func isGap(err error) bool {
	return errors.Is(err, client.ErrTooLate) && !errors.Is(err, client.ErrNewCluster)
}

const (
	// maxReadAhead limits the events that readAhead keeps, in bytes.
	maxReadAhead = 8 << 20

	// eventOverhead is about the memory of an event besides its path and its body, in bytes.
	eventOverhead = 256
)

// readAhead yields the events of a watch that runs in a goroutine of its own. So the watch drops the events of other files
// while a handler is slow, and they do not fill the buffer of the client.
func readAhead(ctx context.Context, watch func(context.Context) eventSeq) eventSeq {
	size := func(ev *client.Event) int64 { return int64(min(eventOverhead+len(ev.Path)+len(ev.Body), maxReadAhead)) }
	return func(yield func(client.Event, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		queue, room := make(chan *client.Event, maxReadAhead/eventOverhead), semaphore.NewWeighted(maxReadAhead)
		var end error
		go func() {
			defer close(queue)
			for ev, err := range watch(ctx) {
				end = err
				if end == nil {
					end = room.Acquire(ctx, size(&ev))
				}
				if end != nil {
					return
				}
				queue <- &ev
			}
		}()
		for ev := range queue {
			room.Release(size(ev))
			if ctx.Err() == nil && !yield(*ev, nil) {
				return
			}
		}
		yield(client.Event{}, end)
	}
}
