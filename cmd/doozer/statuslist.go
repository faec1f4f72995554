package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/peer/membership"
)

// This file finds out whether the client's list of addresses leads to several clusters. No server can know that.

// listPatience limits how long status waits for the listed servers. Tests raise it.
var listPatience = time.Second

// A listedCluster is a cluster, and the listed addresses that lead to it.
type listedCluster struct {
	status *membership.Status // at the first address
	addrs  []string
}

// listedClusters asks all addresses of a list. It leaves out those that do not answer.
func (c *call) listedClusters(ctx context.Context) (clusters []listedCluster) {
	uri, _ := client.ParseURI(c.uri) // it has led to a server
	if len(uri.Addrs) < 2 {
		return nil
	}
	patience := listPatience
	if deadline, ok := ctx.Deadline(); ok {
		patience = min(patience, time.Until(deadline)/2) // further requests follow
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	tlsConfig, _ := c.tlsFiles.load(c.tls) // it has succeeded once
	answers := make([]*membership.Status, len(uri.Addrs))
	var asking sync.WaitGroup
	for k, addr := range uri.Addrs {
		asking.Go(func() {
			answers[k] = statusAt(ctx, client.Config{Addrs: []string{addr}, Secret: uri.Secret, TLS: tlsConfig})
		})
	}
	asking.Wait()
	for k, s := range answers {
		if s == nil {
			continue
		}
		i := slices.IndexFunc(clusters, func(known listedCluster) bool { return !areApart(known.status, s) })
		if i < 0 {
			i = len(clusters)
			clusters = append(clusters, listedCluster{status: s})
		}
		clusters[i].addrs = append(clusters[i].addrs, uri.Addrs[k])
	}
	return clusters
}

// statusAt returns the status of a member, or nil.
func statusAt(ctx context.Context, config client.Config) *membership.Status {
	cl, err := client.DialConfig(ctx, config)
	if err != nil {
		return nil
	}
	defer cl.Close()
	s, _, err := readStatus(ctx, cl)
	if err != nil || len(s.Members) == 0 {
		return nil
	}
	return &s
}

// areApart reports whether two servers belong to different clusters. A clone has the id of its original, but other hosts.
func areApart(a, b *membership.Status) bool {
	shareHost := slices.ContainsFunc(a.Members, func(m membership.MemberStatus) bool {
		return slices.ContainsFunc(b.Members, func(other membership.MemberStatus) bool { return other.Addr == m.Addr })
	})
	return a.Cluster != b.Cluster || !shareHost
}

func mixedListProblem(clusters []listedCluster) membership.Problem {
	var parts []string
	for _, c := range clusters {
		parts = append(parts, fmt.Sprintf("%s (id %s) at %s", c.status.Name, c.status.Cluster, strings.Join(c.addrs, ", ")))
	}
	return membership.Problem{
		Text: "the listed addresses belong to different clusters: " + strings.Join(parts, "; "),
		Steps: []membership.Step{
			{Text: "give clients only the hosts of one cluster, in -a or " + uriVariable + ": each connection may go to any of them"},
			{Text: "if these hosts should be one cluster, back up each, and see Split brain in the manual's repair.md"},
		},
	}
}
