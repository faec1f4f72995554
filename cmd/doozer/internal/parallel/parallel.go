// Package parallel makes many requests at the same time, which hides their round trips.
package parallel

import (
	"context"
	"iter"

	"golang.org/x/sync/errgroup"
)

// Limit is how many calls are made at the same time. It is far below the limit of a connection.
const Limit = 256

// Each calls f for the numbers from 0 to n-1, as All does.
func Each(n int, f func(i int) error) error {
	return All(func(yield func(func() error) bool) {
		for i := range n {
			if !yield(func() error { return f(i) }) {
				return
			}
		}
	})
}

// All makes the calls, many at the same time. After an error, it starts no more calls, waits for the
// others, and returns the first error.
func All(calls iter.Seq[func() error]) error {
	running, untilFailure := errgroup.WithContext(context.Background())
	running.SetLimit(Limit)
	for f := range calls {
		if untilFailure.Err() != nil {
			break
		}
		running.Go(f)
	}
	return running.Wait()
}
