package memory

import (
	"context"
	"net/http"
	"sync"
	"time"
)

// EnterHTTP waits for room for the body of a request, if that is large. A body of unknown length counts as maxSize.
// The request must come from an [Evictable] handler.
func (g *Gate) EnterHTTP(r *http.Request, maxSize int64) (p *Pass, err error) {
	size := r.ContentLength
	if size < 0 {
		size = maxSize
	}
	if size > LargeMessage {
		p, err = g.Enter(r.Context(), min(size, maxSize))
		p.OnStall(StallTimeout, Evictor(r.Context()))
	}
	return p, err
}

// Evictable returns a handler whose requests have an [Evictor]. The handler waits for an eviction in progress before
// it returns, and later evictions do nothing. With HTTP/2, a use of the writer after the return would panic.
func Evictable(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		e := &eviction{writer: w}
		defer e.forbid()
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), evictionKey{}, e)))
	})
}

// Evictor returns a function that makes reading and writing fail for a request of an [Evictable] handler. Any goroutine
// may call the function at any time.
func Evictor(request context.Context) func() { return request.Value(evictionKey{}).(*eviction).run }

type evictionKey struct{}

type eviction struct {
	mu     sync.Mutex
	writer http.ResponseWriter // nil once the handler has returned
}

func (e *eviction) run() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.writer == nil {
		return
	}
	c := http.NewResponseController(e.writer)
	_ = c.SetReadDeadline(time.Now()) // both fail only if the connection is closed already
	_ = c.SetWriteDeadline(time.Now())
}

func (e *eviction) forbid() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.writer = nil
}
