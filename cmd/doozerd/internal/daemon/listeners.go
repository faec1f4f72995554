package daemon

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// withFurtherAddrs makes l accept at all addresses that the search has chosen, and returns those that it serves. A further
// address that cannot be bound does not end the node: the others may not need it.
func (d *daemon) withFurtherAddrs(l net.Listener) (_ net.Listener, served []string) {
	if d.further == nil {
		return l, []string{l.Addr().String()}
	}
	all := newListeners(l, d.log)
	d.searchedPorts = append(d.searchedPorts, all)
	served, _ = all.serveOnly(d.chosenAddrs()) // l has the first address
	return all, served
}

// listeners accepts the connections of one port at several addresses, which can change.
type listeners struct {
	first   *net.TCPAddr
	log     *slog.Logger
	results chan acceptResult

	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	serving sync.WaitGroup // until all listeners are closed

	mu    sync.Mutex
	stops map[netip.Addr]context.CancelFunc
}

type acceptResult struct {
	conn net.Conn
	err  error
}

func newListeners(first net.Listener, log *slog.Logger) *listeners {
	t := &listeners{
		first: first.Addr().(*net.TCPAddr), log: log,
		results: make(chan acceptResult), stops: map[netip.Addr]context.CancelFunc{},
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.start(t.first.AddrPort().Addr().Unmap(), func(ctx context.Context) { t.serve(ctx, first) })
	return t
}

// serveOnly opens the port at addrs, and closes it at all other addresses. Only the first address is required.
func (t *listeners) serveOnly(addrs []netip.Addr) (served []string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() != nil {
		return nil, net.ErrClosed
	}
	for addr, stop := range t.stops {
		if !slices.Contains(addrs, addr) {
			stop()
			delete(t.stops, addr)
		}
	}
	for k, addr := range addrs {
		hostPort := net.JoinHostPort(addr.String(), boundPort(t))
		if t.stops[addr] != nil {
			served = append(served, hostPort)
			continue
		}
		switch l, err := listen("-a", hostPort, 0); {
		case err == nil:
			served = append(served, hostPort)
			t.start(addr, func(ctx context.Context) { t.serve(ctx, l) })
		case isTentative(err):
			t.log.Info("an address of this host is tentative, and is served when it becomes valid", "addr", hostPort)
			t.start(addr, func(ctx context.Context) { t.serveLater(ctx, hostPort) })
		case k == 0:
			return nil, err
		default:
			t.log.Warn("an address of this host is not served", "err", err)
		}
	}
	return served, nil
}

// start runs serve until the address is given up.
func (t *listeners) start(addr netip.Addr, serve func(context.Context)) {
	ctx, stop := context.WithCancel(t.ctx)
	t.stops[addr] = stop
	t.serving.Go(func() { serve(ctx) })
}

// serve accepts the connections of a listener until ctx ends.
func (t *listeners) serve(ctx context.Context, l net.Listener) {
	defer l.Close()
	go t.forward(ctx, l)
	<-ctx.Done()
}

// serveLater is serve for an address that is still tentative.
func (t *listeners) serveLater(ctx context.Context, addr string) {
	for pause(ctx, ownSearchInterval) {
		l, err := net.Listen("tcp", addr)
		if err == nil {
			t.serve(ctx, l)
			return
		}
		if !isTentative(err) {
			t.log.Warn("an address of this host is not served", "err", err)
			return
		}
	}
}

// pause waits for some time. It returns false if ctx ends before.
func pause(ctx context.Context, length time.Duration) bool {
	select {
	case <-time.After(length):
		return true
	case <-ctx.Done():
		return false
	}
}

func (t *listeners) forward(ctx context.Context, l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil && ctx.Err() != nil { // the server would take the end of one address for the end of the port
			return
		}
		select {
		case t.results <- acceptResult{conn, err}:
		case <-ctx.Done():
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
	case <-t.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Addr returns the address at which the port was first opened.
func (t *listeners) Addr() net.Addr { return t.first }

func (t *listeners) Close() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cancel()
	t.serving.Wait()
	return nil
}
