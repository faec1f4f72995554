// Package reach words the remedy for a host that does not answer. It says what was observed, and must not guess that the
// node there has ended.
package reach

import (
	"errors"
	"net"

	"github.com/ha/doozerd/peer/link"
)

// Remedy returns what to do about a host, given why the last attempt to connect has failed. The failure is nil if none
// has, as while a link is open and silent.
func Remedy(host string, failure error) string {
	switch {
	case IsLookup(failure):
		return "the name of " + host + " cannot be looked up here: check the name servers and /etc/hosts"
	case errors.Is(failure, link.ErrNobody):
		return "start doozerd on " + host + ", which refuses connections (if it runs, check -listen and the firewall)"
	case errors.Is(failure, link.ErrProtocol):
		return host + " answers, but " + link.Remedy(failure)
	}
	return host + " is unreachable: check that host, its doozerd, and the network and firewalls in between"
}

// IsLookup reports whether no host was dialled, because its name has no address.
func IsLookup(failure error) bool { return errors.As(failure, new(*net.DNSError)) }

// Lagging returns what to do about a host that answers, and does not get or apply the changes in time.
func Lagging(host string) string {
	return "check the load of " + host + ", and the bandwidth and the MTU of the network to it"
}
