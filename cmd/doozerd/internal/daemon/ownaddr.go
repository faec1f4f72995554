package daemon

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"
)

// This file lets a node find itself in the list of -a, so that all hosts can have the same command line.

// ownLookupTimeout limits the lookups of the names in the list. They run at the same time.
const ownLookupTimeout = 30 * time.Second

// A machine is what the search needs to know of this host.
type machine struct {
	hostname string
	addrs    []netip.Addr // of its interfaces

	// lookup returns the addresses of a name or of a literal, and none after an error.
	lookup func(ctx context.Context, host string) []netip.Addr

	// sourceFor returns the address by which the machine reaches another one.
	sourceFor func(netip.Addr) (netip.Addr, error)
}

func thisMachine() machine {
	m := machine{hostname: hostname(), lookup: lookupAddrs, sourceFor: sourceFor}
	addrs, _ := net.InterfaceAddrs() // without them, the name can still match
	for _, a := range addrs {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			m.addrs = append(m.addrs, prefix.Addr())
		}
	}
	return m
}

func lookupAddrs(ctx context.Context, host string) []netip.Addr {
	addrs, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // the links report a failed lookup
	for k := range addrs {
		addrs[k] = addrs[k].Unmap()
	}
	return addrs
}

// sourceFor asks the routing table. Connecting a UDP socket sends nothing.
func sourceFor(other netip.Addr) (netip.Addr, error) {
	const anyPort = 9
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(other, anyPort)))
	if err != nil {
		return netip.Addr{}, err
	}
	defer conn.Close()
	local, err := netip.ParseAddrPort(conn.LocalAddr().String())
	return local.Addr().Unmap(), err
}

// A listedHost is an entry of -a.
type listedHost struct {
	host, port string
	addrs      []netip.Addr
}

// resolve returns the valid entries of a list, each once.
func (m machine) resolve(list []string) []listedHost {
	var hosts []listedHost
	for _, entry := range list {
		host, port, err := net.SplitHostPort(withDefaultPort(entry))
		isRepeated := slices.ContainsFunc(hosts, func(h listedHost) bool { return h.host == host && h.port == port })
		if err == nil && !isRepeated {
			hosts = append(hosts, listedHost{host: host, port: port})
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), ownLookupTimeout)
	defer cancel()
	var lookups sync.WaitGroup
	for k := range hosts {
		lookups.Go(func() { hosts[k].addrs = m.lookup(ctx, hosts[k].host) })
	}
	lookups.Wait()
	return hosts
}

// hasInterface reports whether other hosts can reach this machine at addr.
func (m machine) hasInterface(addr netip.Addr) bool {
	return !addr.IsLoopback() && slices.Contains(m.addrs, addr.WithZone(""))
}

// is reports whether an entry stands for this machine. A name in another domain, such as db1.west for the host db1,
// counts only by its address.
func (m machine) is(h listedHost) bool {
	name := strings.TrimSuffix(h.host, ".")
	short, _, _ := strings.Cut(m.hostname, ".")
	hasName := strings.EqualFold(name, m.hostname) || strings.EqualFold(name, short)
	return hasName || slices.ContainsFunc(h.addrs, m.hasInterface) || slices.ContainsFunc(h.addrs, netip.Addr.IsLoopback)
}

// FindOwnAddress sets Name if exactly one of several hosts in Attach is this machine. Call it before Validate, and only
// if the operator has given no name.
func (o *Config) FindOwnAddress() { o.findOwnAddress(thisMachine()) }

func (o *Config) findOwnAddress(m machine) {
	if len(o.Attach) < 2 {
		return
	}
	hosts := m.resolve(o.Attach)
	others := slices.DeleteFunc(slices.Clone(hosts), m.is)
	if len(others) == 0 || len(others) != len(hosts)-1 {
		o.isNotInList = true
		return
	}
	own := hosts[slices.IndexFunc(hosts, m.is)]
	if isLoopback(own.host) { // another process of this machine: no other host could use that name
		return
	}
	o.Name = net.JoinHostPort(own.host, own.port)
	if o.Listen != "" {
		return
	}
	loopback := slices.IndexFunc(own.addrs, netip.Addr.IsLoopback)
	if loopback < 0 && slices.ContainsFunc(own.addrs, m.hasInterface) {
		return
	}
	// Debian resolves the name of the host to 127.0.1.1, and behind NAT no interface has its address.
	source, isKnown := m.sourceForAny(others)
	if !isKnown {
		o.Listen = net.JoinHostPort("", own.port) // the network or the other hosts are not up yet
		return
	}
	o.Listen = net.JoinHostPort(source.String(), own.port)
	if loopback >= 0 {
		o.alias = own.addrs[loopback]
	}
}

// sourceForAny returns the address by which the machine reaches the first host to which it has a route.
func (m machine) sourceForAny(hosts []listedHost) (source netip.Addr, ok bool) {
	for _, h := range hosts {
		for _, addr := range h.addrs {
			if source, err := m.sourceFor(addr); err == nil {
				return source, true
			}
		}
	}
	return netip.Addr{}, false
}

// otherSpelling returns the entry of -a that has the address of -l under another name, or "".
func (o *Config) otherSpelling(m machine) string {
	hosts := m.resolve(append([]string{o.Name}, o.Attach...))
	own := hosts[0]
	isOwn := func(addr netip.Addr) bool { return slices.Contains(own.addrs, addr) }
	for _, h := range hosts[1:] {
		if h.port == own.port && slices.ContainsFunc(h.addrs, isOwn) {
			return net.JoinHostPort(h.host, h.port)
		}
	}
	return ""
}
