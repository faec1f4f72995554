package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/bmizerany/assert"
)

func parseAddrs(text string) (addrs []netip.Addr) {
	for word := range strings.FieldsSeq(text) {
		addrs = append(addrs, netip.MustParseAddr(word))
	}
	return addrs
}

// machineDB1 has two private interfaces, with a route to the network of each, and a public one.
func machineDB1(names map[string]string) machine {
	return machine{
		hostname: "db1.example",
		interfaces: [][]netip.Addr{
			parseAddrs("127.0.0.1 ::1"), parseAddrs("10.0.0.51 10.0.0.1 2001:db8::1 fe80::1"),
			parseAddrs("10.0.1.1"), parseAddrs("198.51.100.1"),
		},
		lookup: func(_ context.Context, host string) ([]netip.Addr, error) {
			if addr, err := netip.ParseAddr(host); err == nil {
				return []netip.Addr{addr}, nil
			}
			if names[host] == "" {
				return nil, errors.New("lookup " + host + ": no such host")
			}
			return parseAddrs(names[host]), nil
		},
		sourceFor: func(other netip.Addr) (netip.Addr, error) {
			for _, route := range []string{"10.0.0.51/24", "10.0.1.1/24", "2001:db8::1/64"} {
				if prefix := netip.MustParsePrefix(route); prefix.Contains(other) {
					return prefix.Addr(), nil
				}
			}
			return netip.Addr{}, errors.New("no route")
		},
	}
}

func TestNodeFindsItselfInTheList(t *testing.T) {
	const first, unchanged = "10.0.0.1:8046 [10.0.0.51", defaultListen + "  []"
	for _, c := range []struct {
		what, list string
		own        string // the addresses to which db1 resolves
		want       string // the name and the addresses that are served, or a part of the error
	}{
		{"by an address", "10.0.0.2,10.0.0.1:7000", "", "10.0.0.1:7000 10.0.0.1:7000 []"},
		{"by a name", "db1,db2,db3", "10.0.0.1", "db1:8046 10.0.0.1:8046 []"},
		{"by another name", "store,db2,db3", "10.0.0.1", "store:8046 10.0.0.1:8046 []"},
		{"IPv4 and IPv6", "db1,db2", "2001:db8::1 10.0.0.1", "db1:8046 10.0.0.1:8046 [2001:db8::1]"},
		{"listed twice", "db1,db2,db1:8046", "10.0.0.1", "db1:8046 10.0.0.1:8046 []"},
		{"only its own name is known", "db1,db8,db9", "10.0.0.1", "db1:8046 10.0.0.1:8046 []"},
		{"Debian", "db1,db2,db3", "127.0.1.1", "db1:8046 " + first + " 127.0.1.1]"},
		{"the others have IPv6", "db1,2001:db8::2", "127.0.1.1", "db1:8046 " + first + " 2001:db8::1 127.0.1.1]"},
		{"two networks", "db1,db2,10.0.1.3", "127.0.1.1", "[10.0.0.51 10.0.1.1 127.0.1.1]"},
		{"behind NAT", "db1,db2,db3", "192.0.2.1", "db1:8046 " + first + "]"},
		{"its own name is unknown", "DB1.example.,db2", "", "DB1.example.:8046 " + first + "]"},
		{"the others are unknown", "db1,db8,db9", "127.0.1.1", "yet: it reaches none of the others: lookup db9"},
		{"no route", "db1,192.0.2.2", "127.0.1.1", "yet: it reaches none of the others: no route"},
		{"a lookup fails", "store,db2", "", "yet: lookup store: no such host"},
		{"not listed", "db2,db3", "10.0.0.1", "or an address of this host: give its address with -l"},
		{"a namesake in another domain", "db1.west,db2", "10.0.0.1", "give its address with -l"},
		{"a cloned host name", "db1,10.0.0.1,db3", "10.0.0.9", "the entries [db1:8046 10.0.0.1:8046] all have"},
		{"several entries", "db1:1,db1:2,db2", "10.0.0.1", "give its entry with -l"},
		{"all on this machine", "db1:1,db1:2", "10.0.0.1", unchanged},
		{"several on loopback", "127.0.0.1,127.0.0.2,127.0.0.3", "", unchanged},
		{"a neighbour on loopback", "127.0.0.2,db2", "", unchanged},
	} {
		names := map[string]string{"db1": c.own, "store": c.own, "db2": "10.0.0.2", "db3": "10.0.0.3", "db1.west": "10.0.0.9"}
		o := Defaults()
		o.Attach = strings.Split(c.list, ",")
		err := o.findOwnAddress(t.Context(), machineDB1(names))
		got := fmt.Sprint(o.Name, " ", o.Listen, " ", o.further)
		if err != nil {
			got = err.Error()
		}
		assert.T(t, strings.Contains(got, c.want), c.what, got)
		assert.Equal(t, strings.HasPrefix(c.want, "yet"), errors.Is(err, errSearchAgain), c.what)
	}
}

// Release 1.6.0 served all addresses of the interface, so anybody could write to a cluster without secrets.
func TestPrivateClusterServesNoPublicAddress(t *testing.T) {
	const private = "10.0.0.1:8046 [100.64.0.1 fd00::1 127.0.1.1] [203.0.113.1 2001:db8::1]"
	for source, want := range map[string]string{
		"10.0.0.1": private, "100.64.0.1": private, "fd00::1": private,
		"203.0.113.1": "10.0.0.1:8046 [100.64.0.1 203.0.113.1 2001:db8::1 fd00::1 127.0.1.1] []",
	} {
		own := netip.MustParseAddr(source)
		m := machineDB1(map[string]string{"db1": "127.0.1.1", "db2": own.Next().String(), "db3": own.Next().Next().String()})
		m.interfaces = [][]netip.Addr{parseAddrs("10.0.0.1 100.64.0.1 203.0.113.1 fd00::1 2001:db8::1 fe80::1")}
		m.sourceFor = func(netip.Addr) (netip.Addr, error) { return own, nil }
		o := Defaults()
		o.Attach = []string{"db1", "db2", "db3"}
		assert.Equal(t, nil, o.findOwnAddress(t.Context(), m))
		assert.Equal(t, want, fmt.Sprint(o.Listen, " ", o.further, " ", o.leftOut), source)
	}
}

// With the suggested -l, each host behind the name was the only entry of its list, and became a separate store.
func TestSharedNameIsNotSuggestedAsOwnAddress(t *testing.T) {
	const separately, respell = "list each host separately in -a", "give -l db:8046"
	for _, c := range []struct{ what, own, addrs, want string }{
		{"all hosts", "10.0.0.1", "10.0.0.1 10.0.0.2 10.0.0.3", separately},
		{"two hosts", "10.0.0.1", "10.0.0.2 10.0.0.1", separately},
		{"one address", "10.0.0.1", "10.0.0.1", respell},
		{"IPv4, IPv6 and loopback", "10.0.0.1", "10.0.0.1 2001:db8::1 127.0.1.1", respell},
		{"behind NAT", "192.0.2.1", "192.0.2.1", respell},
	} {
		o := Defaults()
		o.Name, o.Attach = c.own+":8046", []string{"db:8046"}
		advice := o.listAdvice(machineDB1(map[string]string{"db": c.addrs}))
		assert.T(t, strings.Contains(advice, c.want), c.what, advice)
		assert.Equal(t, c.want == respell, strings.Contains(advice, "give -l"), c.what, advice)
	}
}

func TestGivenListenAddressStays(t *testing.T) {
	o := Defaults()
	o.Attach, o.Listen = []string{"db1", "db2"}, "0.0.0.0:9000"
	assert.Equal(t, nil, o.findOwnAddress(t.Context(), machineDB1(map[string]string{"db1": "127.0.1.1", "db2": "10.0.0.2"})))
	assert.Equal(t, []string{"db1:8046", "0.0.0.0:9000"}, []string{o.Name, o.Listen})
}

func TestSearchIsRepeatedAfterFailedLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said strings.Builder
		searches := 0
		look := func() machine {
			searches++
			if searches < 4 {
				return machineDB1(nil)
			}
			return machineDB1(map[string]string{"store": "10.0.0.1"})
		}
		o := Defaults()
		o.Attach = []string{"store", "db2"}
		assert.Equal(t, nil, o.awaitOwnAddress(t.Context(), look, slog.New(slog.NewTextHandler(&said, nil))))
		assert.Equal(t, "store:8046", o.Name)
		assert.Equal(t, 1, strings.Count(said.String(), "lookup store: no such host"), said.String())
	})
}

func TestNodeSaysThatItCannotListItsAddresses(t *testing.T) {
	m := machineDB1(map[string]string{"db1": "10.0.0.1", "store": "10.0.0.1", "db2": "10.0.0.2"})
	m.interfaces, m.interfacesErr = nil, errors.New("netlinkrib: address family not supported")
	for name, isFound := range map[string]bool{"db1": true, "store": false} {
		var said strings.Builder
		o := Defaults()
		o.Attach = []string{name, "db2"}
		err := o.awaitOwnAddress(t.Context(), func() machine { return m }, slog.New(slog.NewTextHandler(&said, nil)))
		assert.Equal(t, []bool{isFound, !isFound}, []bool{err == nil, errors.Is(err, m.interfacesErr)}, err)
		assert.T(t, strings.Contains(said.String(), "AF_NETLINK"), said.String())
	}
}
