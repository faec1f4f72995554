package daemon

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/warning"
)

// This file handles addresses that come or go while a node runs.

// chosenAddrs returns the addresses that the search has chosen.
func (o *Config) chosenAddrs() []netip.Addr {
	return append([]netip.Addr{netip.MustParseAddrPort(o.Listen).Addr()}, o.further...)
}

// searchAgain repeats the search for the own address until ctx ends, and sends each result to which the node should move.
// The first search may have run before a VPN was up, and followed the default route.
func (o *Config) searchAgain(ctx context.Context, look func() machine) <-chan *Config {
	if o.further == nil {
		return nil
	}
	moves := make(chan *Config)
	current := new(*o)
	go func() {
		for pause(ctx, ownSearchInterval) {
			next := &Config{Attach: current.Attach}
			err := next.findOwnAddress(ctx, look())
			if err != nil || next.Name != current.Name || !current.shouldMoveTo(next) {
				continue
			}
			select {
			case moves <- next:
				current = next
			case <-ctx.Done():
			}
		}
	}()
	return moves
}

// shouldMoveTo reports whether a later search has found a private network that has come up. After the failure of a VPN, a
// search follows the default route instead, whose address must stay closed.
func (o *Config) shouldMoveTo(next *Config) bool {
	from, to := o.chosenAddrs()[0], next.chosenAddrs()
	switch {
	case slices.ContainsFunc(to, isPublic):
		return false
	case !slices.ContainsFunc(next.others, listedHost.hasPrivateAddr): // a spare route leads to public hosts, not a VPN
		return false
	case !next.searched.hasInterface(from): // the VPN may be down
		return false
	case slices.Contains(to, from): // the VPN may have lost its route to one host
		return false
	case slices.Contains(o.chosenAddrs(), to[0]): // a host that needs another address may lack its name for a moment
		return false
	}
	// The VPN may have lost all routes. In a cloud, the default route has a private address that stands for a public one,
	// so a node leaves a private address only for a new one.
	return isPublic(from) || !o.searched.hasInterface(to[0])
}

// moveTo serves the addresses of a later search. The node keeps running: a new one would lack the record of a clean stop,
// which can be read only once.
func (d *daemon) moveTo(next *Config) error {
	d.Listen, d.further, d.leftOut, d.searched = next.Listen, next.further, next.leftOut, next.searched
	d.firstAddr.Store(&d.chosenAddrs()[0])
	for k, port := range d.searchedPorts {
		_, err := port.serveOnly(d.chosenAddrs())
		switch isClientPort := k == 0; {
		case err == nil:
			d.log.Info("a private network now leads to the other hosts", "addrs", d.chosenAddrs(), "port", boundPort(port))
		case isClientPort:
			return err
		default:
			d.log.Warn("no WebView: give another address with -w", "cause", err)
		}
	}
	return nil
}

// addrCheckInterval is the time between two checks that the host still has the address of the node.
const addrCheckInterval = 2 * time.Second

// watchAddress reports while the host lacks the first address of the client port, until stop is called. The node's own
// connections work from any address, so nothing else would show the cause.
func (d *daemon) watchAddress() (stop func()) {
	ctx, stop := context.WithCancel(context.Background())
	bound := d.clients.Addr().(*net.TCPAddr).AddrPort()
	d.firstAddr.Store(new(bound.Addr().Unmap()))
	if bound.Addr().IsLoopback() || isGone(bound.Addr()) { // no interface has a wildcard
		return stop
	}
	go func() {
		for pause(ctx, addrCheckInterval) {
			addr := *d.firstAddr.Load()
			var advice *string
			if isGone(addr) {
				advice = new(fmt.Sprintf("the address %s is gone from this host: unless it returns, restart doozerd. "+
					"With -listen :%d, the node serves every address", addr, bound.Port()))
			}
			before := d.addrAdvice.Swap(advice)
			if advice != nil && before == nil {
				d.log.Warn(*advice)
			} else if advice == nil && before != nil {
				d.log.Info("the address of this node is back", "address", addr)
			}
		}
	}()
	return stop
}

// isGone reports whether the addresses of the host can be listed, and lack addr.
func isGone(addr netip.Addr) bool {
	source, _ := sourceFor(addr)
	if source == addr { // saves the list, which has thousands of entries on a host of containers
		return false
	}
	present, err := net.InterfaceAddrs()
	return err == nil && !slices.ContainsFunc(present, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(addr.AsSlice())
	})
}

// currentWarnings returns the warnings for the status that can change.
func (d *daemon) currentWarnings() (warnings []warning.Warning) {
	if text := d.addrAdvice.Load(); text != nil {
		warnings = append(warnings, warning.Warning{Kind: warning.Address, Text: *text})
	}
	for _, text := range d.certificateAdvice() {
		warnings = append(warnings, warning.Warning{Kind: warning.Certificate, Text: text})
	}
	return warnings
}
