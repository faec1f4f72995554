package web

import (
	"context"
	"math"
	"net/http"

	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/internal/past"
)

// This file reserves the memory of values from the journal. Package past limits them only while it reads, but a
// request keeps them until its answer is sent.

// An oldValues is the reservation of one request, which must release it.
type oldValues struct {
	gate *memory.Gate
	pass *memory.Pass
}

func (v *View) newOldValues() *oldValues { return &oldValues{gate: v.oldFiles} }

func (o *oldValues) release() { o.pass.Release() }

// writer returns the writer for the answer that needs the values.
func (o *oldValues) writer(w http.ResponseWriter, r *http.Request) http.ResponseWriter {
	return progressWriter{w, r.Context(), o.pass}
}

// A progressWriter disconnects a reader that makes no progress while others wait for the room of a pass.
type progressWriter struct {
	http.ResponseWriter
	request context.Context
	pass    *memory.Pass
}

func (w progressWriter) Write(p []byte) (int, error) {
	w.pass.OnStall(memory.StallTimeout, memory.Evictor(w.request))
	defer w.pass.Keep(math.MaxInt64) // stops the timeout, because the server may be slow to make the next part
	return w.ResponseWriter.Write(p)
}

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
	if hasRoom {
		return result, nil
	}
	o.pass, err = o.gate.Enter(ctx, size)
	if err != nil {
		return nil, err
	}
	return read()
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
