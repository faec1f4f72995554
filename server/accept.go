package server

import (
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/ha/doozerd/internal/sys/logbuf"
)

// Serve accepts connections on l and serves each one. It closes l, and returns when l or the server
// is closed: [ErrClosed] in the second case. Other failures of l do not end it, see
// [KeepAccepting].
func (s *Server) Serve(l net.Listener) error {
	l = KeepAccepting(l, s.config.Logger)
	if !s.listen(l) {
		l.Close()
		return ErrClosed
	}
	defer s.unlisten(l)
	for {
		nc, err := l.Accept()
		if err != nil {
			return s.serveError(err)
		}
		if c := s.open(nc); c != nil {
			go s.run(c)
		}
	}
}

func (s *Server) listen(l net.Listener) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	s.listeners[l] = true
	s.work.Add(1)
	return true
}

// unlisten closes l unless Close has already done so.
func (s *Server) unlisten(l net.Listener) {
	defer s.work.Done()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.listeners, l)
	if !s.closed {
		l.Close()
	}
}

func (s *Server) serveError(err error) error {
	if s.ctx.Err() != nil {
		return ErrClosed
	}
	return err
}

// KeepAccepting returns a listener whose Accept retries after every failure of l, such as a lack of
// file descriptors. Accept fails only when the listener is closed. Only one goroutine at a time may
// call it.
func KeepAccepting(l net.Listener, log *slog.Logger) net.Listener {
	return &retryingListener{Listener: l, log: log, closed: make(chan struct{})}
}

type retryingListener struct {
	net.Listener
	log      *slog.Logger
	delay    time.Duration // before the next attempt; 0 after a success
	errorLog logbuf.Limiter
	close    sync.Once
	closed   chan struct{}
}

func (l *retryingListener) Accept() (net.Conn, error) {
	for {
		nc, err := l.Listener.Accept()
		if err == nil {
			l.delay = 0
			return nc, nil
		}
		if errors.Is(err, net.ErrClosed) {
			return nil, err
		}
		if l.errorLog.Allow(nil) {
			l.log.Warn("cannot accept connections at the moment", "err", err)
		}
		if !l.backOff() {
			return nil, net.ErrClosed
		}
	}
}

// backOff waits, longer after each failure. It reports false if the listener was closed meanwhile.
func (l *retryingListener) backOff() bool {
	l.delay = min(max(2*l.delay, minAcceptDelay), maxAcceptDelay)
	timer := time.NewTimer(l.delay)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-l.closed:
		return false
	}
}

// Close also wakes an Accept that is backing off.
func (l *retryingListener) Close() error {
	l.close.Do(func() { close(l.closed) })
	return l.Listener.Close()
}
