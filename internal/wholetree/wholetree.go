// Package wholetree lets package past ask a store for an old tree whose /ctl is of the same rev as its other files, without
// a public name in package store. This package keeps no trees.
package wholetree

// A Finder finds the trees, of type T, of one store. A store.Store embeds one.
type Finder[T any] struct{ find func(rev int64) (T, error) }

// NewFinder returns a Finder that calls find for [AtOrBefore].
func NewFinder[T any](find func(rev int64) (T, error)) Finder[T] { return Finder[T]{find} }

func (f *Finder[T]) finder() *Finder[T] { return f }

// AtOrBefore returns the tree of rev. If rev has left the history, it returns the tree of the last change outside /ctl up to
// rev, provided that the store has built that tree itself. The error is store.ErrTooLate or store.ErrFuture.
func AtOrBefore[T any](store interface{ finder() *Finder[T] }, rev int64) (T, error) {
	return store.finder().find(rev)
}
