package web

import (
	"context"
	"net/http"

	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/internal/past"
)

// This file reserves the memory of values from the journal. Package past limits them only while it reads, but a
// request keeps them until its answer is sent.

// An oldValues is the reservation of one request, which must release it.
type oldValues struct {
	gate  *memory.Gate
	evict func() // disconnects a reader that keeps others waiting; nil for a write, which must not end halfway
	pass  *memory.Pass
}

func (v *View) oldValuesOfReader(w http.ResponseWriter, r *http.Request) *oldValues {
	return &oldValues{gate: v.oldVersions, evict: func() { memory.Interrupt(r.Context(), w) }}
}

func (o *oldValues) release() { o.pass.Release() }

// readWithin calls read, and reserves the memory of its result. The size is not known before, and a reservation for the
// worst case would make ordinary pages wait. So a result without room is dropped, and read again when there is room.
func readWithin[T any](ctx context.Context, o *oldValues, sizeOf func(*T) int64, read func() (*T, error)) (*T, error) {
	o.release() // of an earlier attempt
	result, err := read()
	if err != nil {
		return nil, err
	}
	size := sizeOf(result)
	if size < minReservation {
		return result, nil
	}
	var hasRoom bool
	o.pass, hasRoom = o.gate.TryEnter(size)
	if !hasRoom {
		o.pass, err = o.gate.Enter(ctx, size)
		if err != nil {
			return nil, err
		}
		result, err = read()
	}
	if o.evict != nil {
		o.pass.OnStall(memory.StallTimeout, o.evict)
	}
	return result, err
}

// sizeOfDifference returns the bytes of the files that are not in the history.
func (v *View) sizeOfDifference(d *past.Difference) (size int64) {
	if v.history.HasFiles(d.Rev) {
		return 0
	}
	for _, file := range d.Past {
		size += int64(len(file.Path) + len(file.Body))
	}
	return size
}

// sizeOfCommand is sizeOfDifference for the changes of a command.
func (v *View) sizeOfCommand(d *past.Details) (size int64) {
	for _, c := range d.Changes {
		if !v.history.HasFiles(c.First - 1) {
			size += int64(len(c.Path) + len(c.Body) + len(bodyOf(c.Before)))
		}
	}
	return size
}
