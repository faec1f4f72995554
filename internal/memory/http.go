package memory

import (
	"context"
	"net/http"
	"time"
)

// EnterHTTP waits for room for the body of a request, if that is large. A body of unknown length counts as maxSize.
// evict makes reading and writing fail. It does nothing once the handler has returned.
func (g *Gate) EnterHTTP(w http.ResponseWriter, r *http.Request, maxSize int64) (p *Pass, evict func(), err error) {
	evict = func() { Interrupt(r.Context(), w) }
	size := r.ContentLength
	if size < 0 {
		size = maxSize
	}
	if size > LargeMessage {
		p, err = g.Enter(r.Context(), min(size, maxSize))
		p.OnStall(StallTimeout, evict)
	}
	return p, evict, err
}

// Interrupt makes reading and writing fail, unless the request has ended.
func Interrupt(request context.Context, w http.ResponseWriter) {
	if c := http.NewResponseController(w); request.Err() == nil {
		_ = c.SetReadDeadline(time.Now()) // both fail only if the connection is closed already
		_ = c.SetWriteDeadline(time.Now())
	}
}
