package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/internal/clusterstatus"
)

// This file finds out whether the client's list of addresses leads to several clusters. No server can know that.

// listPatience limits how long status waits for the listed servers. Tests raise it.
var listPatience = time.Second

// A listedCluster is a cluster, and the listed addresses that lead to it.
type listedCluster struct {
	status *clusterstatus.Status // at the first address
	addrs  []string
}

// statusOfList runs status. If the first server refuses the secret, the error says which listed ones accept it.
func (c *call) statusOfList(ctx context.Context) error {
	list, _ := client.ParseURI(c.uri) // before connecting, which adds a secret and reports an invalid URI
	err := c.withClient(ctx, func(ctx context.Context, cl *client.Client) error { return c.status(ctx, cl, list) })
	if !errors.Is(err, client.ErrPermission) {
		return err
	}
	clusters, refusers := c.listedClusters(ctx, list)
	if len(clusters) == 0 || len(refusers) == 0 {
		return err
	}
	return console.Advise(err, "The "+refusalText(clusters, refusers)+". So "+refusalRemedy+".")
}

// listProblems returns what is wrong with a list of addresses.
func (c *call) listProblems(ctx context.Context, list client.URI) (problems []clusterstatus.Problem) {
	clusters, refusers := c.listedClusters(ctx, list)
	if len(clusters) > 1 {
		problems = append(problems, mixedListProblem(clusters))
	}
	if len(clusters) > 0 && len(refusers) > 0 {
		problems = append(problems, clusterstatus.Problem{
			Text:  "the " + refusalText(clusters, refusers),
			Steps: []clusterstatus.Step{{Text: refusalRemedy}},
		})
	}
	return problems
}

// listedClusters asks all addresses of a list, and also returns those that deny access. It leaves out those that do not
// answer.
func (c *call) listedClusters(ctx context.Context, uri client.URI) (clusters []listedCluster, refusers []string) {
	if len(uri.Addrs) < 2 {
		return nil, nil
	}
	patience := listPatience
	if deadline, ok := ctx.Deadline(); ok {
		patience = min(patience, time.Until(deadline)/2) // further requests follow
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	tlsConfig, _ := c.tlsFiles.load(c.tls) // it has succeeded once
	answers := make([]*clusterstatus.Status, len(uri.Addrs))
	failures := make([]error, len(uri.Addrs))
	var asking sync.WaitGroup
	for k, addr := range uri.Addrs {
		asking.Go(func() {
			for _, secret := range c.secretsFor(uri) {
				answers[k], failures[k] = statusAt(ctx, client.Config{Addrs: []string{addr}, Secret: secret, TLS: tlsConfig})
				if !errors.Is(failures[k], client.ErrPermission) {
					return
				}
			}
		})
	}
	asking.Wait()
	for k, s := range answers {
		if errors.Is(failures[k], client.ErrPermission) {
			refusers = append(refusers, uri.Addrs[k])
		}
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
	return clusters, refusers
}

// secretsFor returns what dialWithSecret tries. While a secret is changed, members may accept different ones.
func (c *call) secretsFor(uri client.URI) (secrets []*string) {
	if uri.Secret == nil {
		for _, secret := range append(c.secretOfReplacedURI(uri), environmentSecrets(c.environ)...) {
			secrets = append(secrets, &secret)
		}
	}
	return append(secrets, uri.Secret)
}

// statusAt returns the status of a server, or nil if the server is no member.
func statusAt(ctx context.Context, config client.Config) (*clusterstatus.Status, error) {
	cl, err := client.DialConfig(ctx, config)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	s, _, err := readStatus(ctx, cl)
	if err != nil || len(s.Members) == 0 {
		return nil, err
	}
	return &s, nil
}

// areApart reports whether two servers belong to different clusters. A clone has the id of its original, but other hosts.
func areApart(a, b *clusterstatus.Status) bool {
	shareHost := slices.ContainsFunc(a.Members, func(m clusterstatus.Member) bool {
		return slices.ContainsFunc(b.Members, func(other clusterstatus.Member) bool { return other.Addr == m.Addr })
	})
	return a.Cluster != b.Cluster || !shareHost
}

func mixedListProblem(clusters []listedCluster) clusterstatus.Problem {
	var parts []string
	for _, c := range clusters {
		parts = append(parts, fmt.Sprintf("%s (id %s) at %s", c.status.Name, c.status.Cluster, strings.Join(c.addrs, ", ")))
	}
	return clusterstatus.Problem{
		Text: "the listed addresses belong to different clusters: " + strings.Join(parts, "; "),
		Steps: []clusterstatus.Step{
			{Text: "give clients only the hosts of one cluster, in -a or " + uriVariable + ": each connection may go to any of them"},
			{Text: "if these hosts should be one cluster, back up each, and see Split brain in the manual's repair.md"},
		},
	}
}

const refusalRemedy = "list only the hosts of one cluster, in -a or " + uriVariable +
	", and give all its hosts the same secrets"

func refusalText(clusters []listedCluster, refusers []string) string {
	var accepters []string
	for _, c := range clusters {
		accepters = append(accepters, c.addrs...)
	}
	return fmt.Sprintf("listed addresses have different secrets: access is denied at %s, but not at %s",
		strings.Join(refusers, ", "), strings.Join(accepters, ", "))
}
