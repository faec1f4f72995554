package daemon

import (
	"errors"
	"log/slog"
	"net"
	"sync"
)

// withFurtherAddrs makes l accept at the further addresses of this host, too, and returns all that it serves. An address
// that cannot be bound does not end the node: the others may not need it.
func (o *Config) withFurtherAddrs(l net.Listener, log *slog.Logger) (_ net.Listener, served []string) {
	all := &listeners{Listener: l, results: make(chan acceptResult), closed: make(chan struct{})}
	served = append(served, l.Addr().String())
	for _, addr := range o.further {
		further, err := net.Listen("tcp", net.JoinHostPort(addr.String(), boundPort(l)))
		if err != nil {
			log.Warn("an address of this host is not served", "err", err)
			continue
		}
		all.further = append(all.further, further)
		served = append(served, further.Addr().String())
		go all.forward(further)
	}
	if all.further == nil {
		return l, served
	}
	go all.forward(l)
	return all, served
}

// listeners accepts the connections of several listeners, and has the address of the first.
type listeners struct {
	net.Listener
	further []net.Listener

	results   chan acceptResult
	closeOnce sync.Once
	closed    chan struct{}
}

type acceptResult struct {
	conn net.Conn
	err  error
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
	err := t.Listener.Close()
	for _, l := range t.further {
		err = errors.Join(err, l.Close())
	}
	return err
}
