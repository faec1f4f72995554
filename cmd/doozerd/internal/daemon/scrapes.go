package daemon

import (
	"context"
	"net/http"
	"sync/atomic"
)

const metricsPath = "/metrics"

// sharedKey finds an *atomic.Bool in the context of a connection: whether the connection serves anybody but a scraper.
type sharedKey struct{}

// withSharedMark prepares the context of a new connection for [closeAfterScrape].
func withSharedMark(ctx context.Context) context.Context {
	return context.WithValue(ctx, sharedKey{}, new(atomic.Bool))
}

// closeAfterScrape makes each scrape verify the current certificate, as a new client does. Otherwise Prometheus keeps its
// first connection, and reports a node as up while no client can connect.
//
// A shared connection must stay open: with HTTP/2, a proxy sends writes on the same connection, and fails those that
// meet its end. X-Forwarded-For reveals a proxy even if its first request is a scrape.
func closeAfterScrape(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isShared := r.Context().Value(sharedKey{}).(*atomic.Bool)
		if r.URL.Path != metricsPath || r.Header.Get("X-Forwarded-For") != "" {
			isShared.Store(true)
		}
		if r.TLS != nil && !isShared.Load() {
			w.Header().Set("Connection", "close")
		}
		h.ServeHTTP(w, r)
	})
}
