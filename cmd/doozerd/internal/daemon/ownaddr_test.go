package daemon

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

// machineDB1 has the address 10.0.0.1, and a route only to that network.
func machineDB1(names map[string]string) machine {
	own := netip.MustParseAddr("10.0.0.1")
	return machine{
		hostname: "db1.example",
		addrs:    []netip.Addr{netip.MustParseAddr("127.0.0.1"), own},
		lookup: func(_ context.Context, host string) []netip.Addr {
			for _, text := range []string{host, names[host]} {
				if addr, err := netip.ParseAddr(text); err == nil {
					return []netip.Addr{addr}
				}
			}
			return nil
		},
		sourceFor: func(other netip.Addr) (netip.Addr, error) {
			if !netip.MustParsePrefix("10.0.0.0/24").Contains(other) {
				return netip.Addr{}, errors.New("no route")
			}
			return own, nil
		},
	}
}

func TestNodeFindsItselfInTheList(t *testing.T) {
	for _, c := range []struct {
		what, list   string
		own          string // the address to which db1 resolves
		name, listen string
	}{
		{"by an address", "10.0.0.2,10.0.0.1:7000", "", "10.0.0.1:7000", ""},
		{"by a name", "db1,db2,db3", "10.0.0.1", "db1:8046", ""},
		{"by another name", "store,db2,db3", "10.0.0.1", "store:8046", ""},
		{"listed twice", "db1,db2,db1:8046", "10.0.0.1", "db1:8046", ""},
		{"Debian", "db1,db2,db3", "127.0.1.1", "db1:8046", "10.0.0.1:8046"},
		{"behind NAT", "db1,db2,db3", "192.0.2.1", "db1:8046", "10.0.0.1:8046"},
		{"its own name is unknown", "DB1.example.,db2", "", "DB1.example.:8046", "10.0.0.1:8046"},
		{"the others are unknown", "db1,db8,db9", "127.0.1.1", "db1:8046", ":8046"},
		{"one host", "db1", "10.0.0.1", defaultListen, ""},
		{"not listed", "db2,db3", "10.0.0.1", defaultListen, ""},
		{"a namesake in another domain", "db1.west,db2", "10.0.0.1", defaultListen, ""},
		{"several entries", "db1:1,db1:2,db2", "10.0.0.1", defaultListen, ""},
		{"several on loopback", "127.0.0.1,127.0.0.2,127.0.0.3", "", defaultListen, ""},
		{"a neighbour on loopback", "127.0.0.2,db2", "", defaultListen, ""},
	} {
		names := map[string]string{"db1": c.own, "store": c.own, "db2": "10.0.0.2", "db3": "10.0.0.3", "db1.west": "10.0.0.9"}
		o := Defaults()
		o.Attach = strings.Split(c.list, ",")
		o.findOwnAddress(machineDB1(names))
		assert.Equal(t, []string{c.name, c.listen}, []string{o.Name, o.Listen}, c.what)
		assert.Equal(t, c.what == "Debian", o.alias.IsValid(), c.what)
	}
}

func TestGivenListenAddressStays(t *testing.T) {
	o := Defaults()
	o.Attach, o.Listen = []string{"db1", "db2"}, "0.0.0.0:9000"
	o.findOwnAddress(machineDB1(map[string]string{"db1": "127.0.1.1", "db2": "10.0.0.2"}))
	assert.Equal(t, []string{"db1:8046", "0.0.0.0:9000"}, []string{o.Name, o.Listen})
}
