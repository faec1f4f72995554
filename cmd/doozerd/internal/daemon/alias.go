package daemon

import (
	"errors"
	"net"
	"sync"
)

// withAlias makes l also accept at the loopback address to which this host resolves its own name. Otherwise the name
// would reach the node from every host but its own. If that address is taken, l stays as it is.
func (o *Config) withAlias(l net.Listener) net.Listener {
	if !o.alias.IsValid() {
		return l
	}
	second, err := net.Listen("tcp", net.JoinHostPort(o.alias.String(), boundPort(l)))
	if err != nil {
		return l
	}
	both := &twoListeners{Listener: l, second: second, results: make(chan acceptResult), closed: make(chan struct{})}
	go both.forward(l)
	go both.forward(second)
	return both
}

// twoListeners accepts the connections of two listeners, and has the address of the first.
type twoListeners struct {
	net.Listener
	second net.Listener

	results   chan acceptResult
	closeOnce sync.Once
	closed    chan struct{}
}

type acceptResult struct {
	conn net.Conn
	err  error
}

func (t *twoListeners) forward(l net.Listener) {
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

func (t *twoListeners) Accept() (net.Conn, error) {
	select {
	case r := <-t.results:
		return r.conn, r.err
	case <-t.closed:
		return nil, net.ErrClosed
	}
}

func (t *twoListeners) Close() error {
	t.closeOnce.Do(func() { close(t.closed) })
	return errors.Join(t.Listener.Close(), t.second.Close())
}
