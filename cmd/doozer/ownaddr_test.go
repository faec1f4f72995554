package main

import (
	"context"
	"net"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/testnode"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/server"
)

func TestURIOfHost(t *testing.T) {
	var own []net.Addr
	for _, text := range []string{"127.0.0.1/8", "10.0.0.5/24", "::1/128", "fe80::1/64", "2001:db8::5/64"} {
		ip, network, err := net.ParseCIDR(text)
		assert.Equal(t, nil, err)
		own = append(own, &net.IPNet{IP: ip, Mask: network.Mask})
	}
	assert.Equal(t, "doozer:?ca=10.0.0.5%3A8046&ca=%5B2001%3Adb8%3A%3A5%5D%3A8046&ca=127.0.1.1%3A8046",
		uriOfHost([]string{"127.0.1.1", "127.0.0.1", "192.0.2.1"}, own))
	assert.Equal(t, "", uriOfHost(nil, own[:1]))
}

// A command without -a finds a node that does not serve at 127.0.0.1.
func TestDialHost(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	assert.Equal(t, nil, err)
	_, stop, err := testnode.Serve(l, peer.Config{}, func(n *peer.Node) server.Config {
		return server.Config{Node: n, Desk: peer.Desk{Node: n}, RWSecret: "a b"}
	})
	assert.Equal(t, nil, err)
	defer stop()
	interfaceAddrs = func() ([]net.Addr, error) { return []net.Addr{&net.IPNet{IP: net.IPv4(10, 0, 0, 5)}}, nil }
	defer func() { interfaceAddrs = net.InterfaceAddrs }()
	for _, c := range []struct {
		uri, found string
	}{{defaultURI, "doozer:?ca=10.0.0.5%3A8046"}, {wire.ExpandURI("sk=a+b"), "doozer:?ca=10.0.0.5%3A8046&sk=a+b"}, {"doozer:?ca=127.0.0.1:8047", ""}} {
		o := defaultOptions(env{})
		o.uri = c.uri
		cl, err := (&call{options: o, dialConfig: client.Config{DialFunc: func(ctx context.Context, network, addr string) (net.Conn, error) {
			if host, _, _ := net.SplitHostPort(addr); host == "127.0.0.1" {
				return nil, syscall.ECONNREFUSED
			}
			return new(net.Dialer).DialContext(ctx, network, l.Addr().String())
		}}}).dial(t.Context())
		assert.Equal(t, c.found != "", err == nil, err)
		if err == nil {
			assert.Equal(t, nil, cl.Close())
			assert.Equal(t, c.found, o.uri)
		}
	}
}
