// Package overload lets a test decide when the requests of an overloaded port begin. It must not use a clock.
package overload

import "context"

// Slices implements turns.Slices. Each request waits until the test lets it go on.
type Slices chan chan struct{}

// IsOver is always true.
func (Slices) IsOver() bool { return true }

// Wait waits for the test, or for the end of ctx.
func (s Slices) Wait(ctx context.Context) error {
	released := make(chan struct{})
	select {
	case s <- released:
	case <-ctx.Done():
	}
	select {
	case <-released:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// Next returns when a request waits. The request goes on when release is called.
func (s Slices) Next() (release func()) {
	released := <-s
	return func() { close(released) }
}
