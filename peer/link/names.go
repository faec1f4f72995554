package link

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"sync"
	"time"
)

// errLookup reports that no host was dialled, because its name has no address yet. It comes with a *net.DNSError.
var errLookup = errors.New("the name cannot be looked up")

// A nameCache looks up the name of a host for each connection. A lookup outlasts the attempt that has begun it, because a
// resolver takes seconds to pass over a silent name server. Meanwhile, connections use the last addresses.
type nameCache struct {
	lookUp func(ctx context.Context, network, host string) ([]netip.Addr, error)
	life   context.Context // of the lookups
	work   *sync.WaitGroup // counts them
	limit  int             // of the names

	mu    sync.Mutex
	names map[string]*name // by host
}

// A name is what the lookups of one host have found.
type name struct {
	ips     []netip.Addr
	err     error         // of the last lookup
	running chan struct{} // closed when the lookup under way ends; nil if there is none
}

// isName reports whether addr needs a lookup. An empty host means this host.
func isName(addr string) bool {
	host, _, _ := net.SplitHostPort(addr) // the dialer reports a malformed address
	_, notIP := netip.ParseAddr(host)
	return host != "" && notIP != nil
}

// resolve returns the IP addresses of addr, each with its port.
func (c *nameCache) resolve(ctx context.Context, addr string) (all []string, err error) {
	if !isName(addr) {
		return []string{addr}, nil
	}
	host, port, _ := net.SplitHostPort(addr)
	n, done := c.renew(host)
	select {
	case <-done:
	case <-time.After(lookupPatience):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, ip := range n.ips {
		all = append(all, net.JoinHostPort(ip.Unmap().String(), port))
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%w: %w", errLookup, n.err)
	}
	return all, nil
}

// renew begins a lookup of host, unless one is under way. The channel is closed when that has ended.
func (c *nameCache) renew(host string) (*name, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names[host]
	if n == nil {
		if len(c.names) >= c.limit {
			maps.DeleteFunc(c.names, func(_ string, n *name) bool { return n.running == nil })
		}
		n = &name{err: &net.DNSError{Name: host, Err: "no name server has answered yet", IsTimeout: true}}
		c.names[host] = n
	}
	if n.running == nil {
		n.running = make(chan struct{})
		c.work.Go(func() { c.run(host, n) })
	}
	return n, n.running
}

func (c *nameCache) run(host string, n *name) {
	ctx, cancel := context.WithTimeout(c.life, lookupTimeout)
	defer cancel()
	ips, err := c.lookUp(ctx, "ip", host)
	failure, _ := errors.AsType[*net.DNSError](err)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		n.err = err
	}
	isAnswer := err == nil || (failure != nil && failure.IsNotFound)
	if isAnswer {
		n.ips = ips
	}
	close(n.running)
	n.running = nil
}
