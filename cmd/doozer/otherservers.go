package main

import (
	"bytes"
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/internal/history"
	"github.com/ha/doozerd/internal/past"
	"github.com/ha/doozerd/internal/wire"
)

// This file connects log and undo to the other given servers, whose journals may have what that of the first one lacks.
// member asks them what only a voter knows.

// otherServerPatience is how long they have to answer, and to catch up.
const otherServerPatience = 2 * time.Second

// pastOfCluster returns a source that begins with the server of cl. The caller calls end afterwards.
func (c *call) pastOfCluster(ctx context.Context, cl *client.Client) (source history.Cluster, end func()) {
	var others []*client.Client
	source.First = history.Server{Client: cl}
	source.Others = sync.OnceValue(func() (sources []past.Source) {
		others = c.dialOthers(ctx, cl)
		for _, other := range others {
			sources = append(sources, history.Server{Client: other})
		}
		return sources
	})
	return source, func() {
		for _, other := range others {
			other.Close()
		}
	}
}

// dialOthers returns a client for each address of the URI that has a working server of the same cluster, but that of cl.
func (c *call) dialOthers(ctx context.Context, cl *client.Client) []*client.Client {
	ctx, cancel := context.WithTimeout(ctx, otherServerPatience)
	defer cancel()
	configs := c.configOfEachServer(ctx)
	if len(configs) < 2 {
		return nil
	}
	self, _ := cl.Self(ctx)                                    // without it, one server is asked twice
	cluster, _, _ := cl.Get(ctx, wire.ClusterPath, client.Now) // a server of 2011 has none
	isUseful := func(other *client.Client) bool {
		id, _ := other.Self(ctx)
		theirs, _, _ := other.Get(ctx, wire.ClusterPath, client.Now)
		if id == self || !bytes.Equal(theirs, cluster) {
			return false
		}
		_, err := other.LatestFile(ctx, "/ctl/name") // the present files of a server that lags would make an undo incomplete
		return err == nil
	}
	others := make([]*client.Client, len(configs))
	var dials sync.WaitGroup
	for i, config := range configs {
		dials.Go(func() {
			other, err := client.DialConfig(ctx, config)
			switch {
			case err != nil:
			case isUseful(other):
				others[i] = other
			default:
				other.Close()
			}
		})
	}
	dials.Wait()
	return slices.DeleteFunc(others, func(other *client.Client) bool { return other == nil })
}

// configOfEachServer returns one configuration for each IP address of the URI. It keeps the name, which TLS checks.
func (c *call) configOfEachServer(ctx context.Context) (configs []client.Config) {
	u, uriErr := client.ParseURI(c.uri)
	tls, tlsErr := c.tlsFiles.load(c.tls)
	if uriErr != nil || tlsErr != nil || u.Name != "" && c.bootURI != "" { // a DzNS overrides the addresses
		return nil
	}
	for _, addr := range u.Addrs {
		host, _, _ := net.SplitHostPort(addr)               // ParseURI has checked it
		ips, _ := net.DefaultResolver.LookupHost(ctx, host) // a name without addresses has no server
		for _, ip := range ips {
			lookup := func(context.Context, string) ([]string, error) { return []string{ip}, nil }
			configs = append(configs, client.Config{Addrs: []string{addr}, Secret: u.Secret, TLS: tls, LookupHost: lookup, RetryFor: otherServerPatience})
		}
	}
	return configs[:min(len(configs), client.MaxAddrs)]
}
