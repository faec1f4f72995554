package etcd

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"

	"google.golang.org/grpc/status"
)

// This file passes each request of the HTTP server to the probes, the metrics, the gateway or the gRPC server.

type httpConnKey struct{}

// An httpConn is a connection of the HTTP server.
type httpConn struct {
	*clientConn
	relay *http.Transport
}

func (s *Server) withConn(ctx context.Context, conn net.Conn) context.Context {
	c := conn.(*clientConn)
	return context.WithValue(ctx, httpConnKey{}, httpConn{c, s.newRelay(c)})
}

// routes returns the handler of the HTTP server. api serves JSON.
func (s *Server) routes(api http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /health", s.json.health)
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { writeProbe(w, s.json.live()) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) { writeProbe(w, s.json.ready(r.Context())) })
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, r *http.Request) {
		r = r.WithContext(r.Context())
		r.TLS = r.Context().Value(httpConnKey{}).(httpConn).tlsState()
		s.config.Metrics.ServeHTTP(w, r)
	})
	mux.Handle("/", s.afterJoin(api))
	calls := s.afterJoin(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		relay(w, r, r.Context().Value(httpConnKey{}).(httpConn).relay)
	}))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn := r.Context().Value(httpConnKey{}).(httpConn).clientConn
		next := calls
		if !isGRPC(r) {
			next = mux
		}
		release, err := s.service.admitCall(conn)
		switch {
		case err == nil:
			defer release()
			next.ServeHTTP(w, r)
		case isGRPC(r):
			refuseCall(w, status.Convert(err))
		default:
			http.Error(w, status.Convert(err).Message(), http.StatusTooManyRequests)
		}
	})
}

// afterJoin holds requests back until the node has joined its cluster. If that takes long, they get no answer: see
// renewalWriter.
func (s *Server) afterJoin(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !s.awaitJoin(r.Context()) {
			panic(http.ErrAbortHandler) // package http recovers from this, and logs nothing
		}
		next.ServeHTTP(w, r)
	})
}

var errNotJoined = errors.New("the node is looking for its cluster")

func (c *Config) hasJoined() bool {
	select {
	case <-c.Joined:
		return true
	default:
		return c.Joined == nil
	}
}

// awaitJoin reports whether the node has joined its cluster, or does so in time.
func (s *Server) awaitJoin(ctx context.Context) bool {
	if s.config.hasJoined() {
		return true
	}
	select {
	case <-s.config.Joined:
		return true
	case <-time.After(joinTimeout):
	case <-ctx.Done():
	case <-s.closed:
	}
	return false
}
