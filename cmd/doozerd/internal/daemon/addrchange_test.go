package daemon

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"
)

// routedMachine is a Debian host with one interface for each address. sources has those that lead to db2 and to db3.
func routedMachine(addrs, sources string) machine {
	m := machineDB1(map[string]string{"db1": "127.0.1.1", "db2": "10.0.0.2", "db3": "10.0.0.3"})
	m.interfaces = nil
	for _, addr := range parseAddrs(addrs) {
		m.interfaces = append(m.interfaces, []netip.Addr{addr})
	}
	m.sourceFor = func(other netip.Addr) (netip.Addr, error) { return parseAddrs(sources)[other.As4()[3]-2], nil }
	return m
}

func TestWaitingNodeMovesOnlyToALatePrivateNetwork(t *testing.T) {
	const vpn, public, cloud = "10.0.0.1 ", "203.0.113.1 ", "172.31.0.1 "
	on := routedMachine
	for name, c := range map[string]struct {
		first, later machine
		moves        bool
	}{
		"a late VPN":            {on(public, public+public), on(public+vpn, vpn+vpn), true},
		"late routes":           {on(public+vpn, public+public), on(public+vpn, vpn+vpn), true},
		"a late VPN in a cloud": {on(cloud, cloud+cloud), on(cloud+vpn, vpn+vpn), true},
		"no change":             {on(vpn, vpn+vpn), on(vpn, vpn+vpn), false},
		"a late public address": {on(vpn, vpn+vpn), on(public+vpn, public+public), false},
		"the VPN is down":       {on(vpn, vpn+vpn), on(cloud, cloud+cloud), false},
		"one route is lost":     {on(vpn, vpn+vpn), on("10.0.0.0 "+vpn, "10.0.0.0 "+vpn), false},
		"a remote host is lost": {on("192.0.2.1 192.168.0.1", "192.168.0.1 192.0.2.1"), on("192.0.2.1 192.168.0.1", "192.168.0.1 192.168.0.1"), false},
		"all routes are lost":   {on(cloud+vpn, vpn+vpn), on(cloud+vpn, cloud+cloud), false},
	} {
		synctest.Test(t, func(t *testing.T) {
			o := Defaults()
			o.Attach = []string{"db1", "db2", "db3"}
			assert.Equal(t, nil, o.findOwnAddress(t.Context(), c.first))
			select {
			case next := <-o.searchAgain(t.Context(), func() machine { return c.later }):
				assert.T(t, c.moves && next.Listen == "10.0.0.1:8046", name, next.Listen)
			case <-time.After(time.Minute):
				assert.T(t, !c.moves, name)
			}
		})
	}
}

// While the first link is down, a private network has the default route. A node that moved there would never come back.
func TestWaitingNodeStaysAmongPublicHosts(t *testing.T) {
	const public, spare = "203.0.113.1 ", "192.168.7.1 "
	routedBy := func(source string) machine {
		m := routedMachine(public+spare, source+source)
		m.lookup = machineDB1(map[string]string{"db1": "127.0.1.1", "db2": "203.0.113.2", "db3": "203.0.113.3"}).lookup
		return m
	}
	synctest.Test(t, func(t *testing.T) {
		o := Defaults()
		o.Attach = []string{"db1", "db2", "db3"}
		assert.Equal(t, nil, o.findOwnAddress(t.Context(), routedBy(public)))
		assert.Equal(t, "203.0.113.1:8046", o.Listen)
		select {
		case next := <-o.searchAgain(t.Context(), func() machine { return routedBy(spare) }):
			t.Errorf("the node moves to %s", next.Listen)
		case <-time.After(time.Minute):
		}
	})
}
