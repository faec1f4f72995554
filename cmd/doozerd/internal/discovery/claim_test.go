package discovery

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/testnode"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/store"
)

type voter struct{ tree *store.Store }

func (v voter) Writable() bool      { return true }
func (v voter) Store() *store.Store { return v.tree }

// A site is a DzNS, at which clusters of one name register.
type site struct {
	t    *testing.T
	dzns *peer.Node
	addr string
}

func newSite(t *testing.T) *site {
	s := &site{t: t}
	s.dzns, s.addr = testnode.Start(t, peer.Config{})
	return s
}

// cluster returns the registrars of a new cluster with voters at addrs.
func (s *site) cluster(id string, addrs ...string) (voters []*registrar) {
	node := voter{store.New(10)}
	for _, addr := range addrs {
		config := Config{ID: id + addr, Addr: addr, Cluster: "app", Log: slog.New(slog.DiscardHandler)}
		config.DzNS = func() client.Config { return client.Config{Addrs: []string{s.addr}} }
		join := store.Mutation{Op: store.Set, Path: "/ctl/node/" + config.ID + "/addr", Guard: store.Clobber, Body: []byte(addr)}
		assert.Equal(s.t, nil, node.tree.Apply(join.Append(nil)).Err)
		voters = append(voters, &registrar{Config: config, node: node})
	}
	return voters
}

// register lets voters register in turn, and checks which addresses the DzNS then has.
func (s *site) register(want string, voters ...*registrar) {
	s.t.Helper()
	for _, r := range voters {
		r.update(s.t.Context(), true)
	}
	var addrs []string
	for file := range s.dzns.Store().Snapshot().All(store.MustParseGlob("/ctl/ns/app/*")) {
		addrs = append(addrs, string(file.Body))
	}
	assert.Equal(s.t, want, strings.Join(addrs, " "))
}

func outwait(r *registrar) { r.claim.since = r.claim.since.Add(-claimTimeout) }

func TestCloneDoesNotTakeTheName(t *testing.T) {
	s := newSite(t)
	production, clone := s.cluster("P", "db1")[0], s.cluster("C", "db4")[0]
	s.register("db1", production, clone, clone)
	s.register("db1", production)
	outwait(clone)
	s.register("db1", clone, clone)

	production.update(t.Context(), false) // production restarts
	s.register("", clone)
	s.register("db1", s.cluster("Q", "db1")[0], clone)
}

// The clone has got the name while production was down.
func TestRejectedClusterTakesTheNameWhenTheOtherHasStopped(t *testing.T) {
	s := newSite(t)
	clone, production := s.cluster("C", "db4")[0], s.cluster("P", "db1")[0]
	s.register("db4", clone, production, clone, production)
	assert.Equal(t, errNameTaken, production.failure)

	clone.update(t.Context(), false)
	outwait(production)
	s.register("db1", production)
}

// While the DzNS has no quorum, it still shows the claim, but production cannot reject it.
func TestCloneDoesNotTakeTheNameAfterAnOutageOfTheDzNS(t *testing.T) {
	dzns := testnode.StartTrio(t)
	s := &site{t: t, dzns: dzns.Nodes[2], addr: dzns.Addrs[2]}
	production, clone := s.cluster("P", "db1")[0], s.cluster("C", "db4")[0]
	s.register("db1", production, clone, production, clone)

	clone.claim.since = clone.claim.since.Add(-claimTimeout / 2)
	dzns.Nodes[0].Close()
	dzns.Nodes[1].Close()
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	clone.update(ctx, true)
	clone.claim.since = clone.claim.since.Add(-claimTimeout / 2)
	assert.T(t, !clone.claim.hasStood(clone.claim.rev), clone.failure)
}

func TestMovedClusterTakesTheName(t *testing.T) {
	s := newSite(t)
	s.register("db1", s.cluster("P", "db1")...)
	moved := s.cluster("M", "db7", "db8")
	s.register("db1", moved...)
	outwait(moved[0])
	s.register("db7 db8", moved...)
}

func TestClusterRegistersAtOnceAfterACrash(t *testing.T) {
	s := newSite(t)
	s.register("db1", s.cluster("P", "db1")...)
	s.register("db2", s.cluster("Q", "db1", "db2")[1])
}
