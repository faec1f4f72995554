package daemon

import (
	"log/slog"
	"net"
	"sync"
	"time"
)

// withFurtherAddrs makes l accept at the further addresses of this host, too, and returns all that it serves. An address
// that cannot be bound does not end the node: the others may not need it.
func (o *Config) withFurtherAddrs(l net.Listener, log *slog.Logger) (_ net.Listener, served []string) {
	all := &listeners{Listener: l, results: make(chan acceptResult), closed: make(chan struct{})}
	served = append(served, l.Addr().String())
	for _, addr := range o.further {
		hostPort := net.JoinHostPort(addr.String(), boundPort(l))
		switch further, err := net.Listen("tcp", hostPort); {
		case isTentative(err):
			log.Info("an address of this host is tentative, and is served when it becomes valid", "addr", hostPort)
			all.further.Go(func() { all.serveLater(hostPort, log) })
		case err != nil:
			log.Warn("an address of this host is not served", "err", err)
		default:
			served = append(served, further.Addr().String())
			all.further.Go(func() { all.serve(further) })
		}
	}
	if len(o.further) == 0 {
		return l, served
	}
	go all.forward(l)
	return all, served
}

// listeners accepts the connections of several listeners, and has the address of the first.
type listeners struct {
	net.Listener
	further sync.WaitGroup // until the other listeners are closed

	results   chan acceptResult
	closeOnce sync.Once
	closed    chan struct{}
}

type acceptResult struct {
	conn net.Conn
	err  error
}

// serve accepts the connections of a further listener until t is closed.
func (t *listeners) serve(l net.Listener) {
	defer l.Close()
	go t.forward(l)
	<-t.closed
}

// serveLater is serve for an address that is still tentative.
func (t *listeners) serveLater(addr string, log *slog.Logger) {
	for {
		select {
		case <-time.After(ownSearchInterval):
		case <-t.closed:
			return
		}
		l, err := net.Listen("tcp", addr)
		if err == nil {
			t.serve(l)
			return
		}
		if !isTentative(err) {
			log.Warn("an address of this host is not served", "err", err)
			return
		}
	}
}

func (t *listeners) forward(l net.Listener) {
	for {
		conn, err := l.Accept()
		select {
		case t.results <- acceptResult{conn, err}:
		case <-t.closed:
			if err == nil {
				conn.Close()
			}
			return
		}
	}
}

func (t *listeners) Accept() (net.Conn, error) {
	select {
	case r := <-t.results:
		return r.conn, r.err
	case <-t.closed:
		return nil, net.ErrClosed
	}
}

func (t *listeners) Close() error {
	t.closeOnce.Do(func() { close(t.closed) })
	t.further.Wait()
	return t.Listener.Close()
}
