package peer

import (
	"fmt"
	"math/rand/v2"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/disks"
	"github.com/ha/doozerd/peer/membership"
	"github.com/ha/doozerd/peer/session"
	"github.com/ha/doozerd/store"
)

// Found returns the core of one of the first voters of a cluster. If it is the only one, the cluster exists when
// Found returns. The error is that of [Config.Validate], or says what is wrong with f.
var Found func(config Config, f codec.Founding) (*Core, error) = foundCore

func foundCore(config Config, f codec.Founding) (*Core, error) {
	c, err := newFounder(config, f)
	if err != nil {
		return nil, err
	}
	if err := c.found(f); err != nil || len(f.Voters) > 1 {
		return c, err
	}
	return c, c.level.raiseAlone()
}

// newFounder returns a core without an engine, for one of the first voters.
func newFounder(config Config, f codec.Founding) (*Core, error) {
	c, err := newCore(config, f.Cluster)
	if err == nil && !f.Has(c.config.ID) {
		err = fmt.Errorf("found a cluster: %s is not among its first voters", c.config.ID)
	}
	return c, err
}

// found begins to decide with the other first voters.
func (c *Core) found(f codec.Founding) error {
	var ids []string
	for _, v := range f.Voters {
		ids = append(ids, v.ID)
	}
	if err := c.begin(consensus.Founding(ids...)); err != nil {
		return fmt.Errorf("found a cluster: %w", err)
	}
	if len(ids) == 1 {
		return c.foundAlone()
	}
	c.members.Found(&f)
	return nil
}

// Join returns the core of a process that joins a cluster. It fetches a snapshot from one of the members vias,
// and cannot be used before that: see [Core.Joined]. The error is that of [Config.Validate].
var Join func(config Config, cluster string, vias ...string) (*Core, error) = joinCore

func joinCore(config Config, cluster string, vias ...string) (*Core, error) {
	c, err := newCore(config, cluster)
	if err != nil {
		return nil, err
	}
	c.fetcher.seeds = vias
	return c, nil
}

func newCore(config Config, cluster string) (*Core, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	config = config.withDefaults()
	if config.store == nil {
		config.store = config.newStore()
	}
	c := &Core{
		joinedAt:  config.Time(),
		config:    config,
		cluster:   cluster,
		log:       config.Logger,
		store:     config.store,
		proposals: newProposals(config.WriteTimeout / marksKept),
		level:     level{supported: map[string]int{}},
		pulse:     pulse{at: config.Pulse},
	}
	c.level.core, c.source.core, c.fetcher.core = c, c, c
	c.regroup = newRegrouping(c)
	c.members = membership.New(membership.Config{
		ID:        config.ID,
		Addr:      config.Addr,
		Hostname:  config.Hostname,
		Version:   config.Version,
		Cluster:   config.Cluster,
		NS:        config.NS,
		FillDelay: config.FillDelay,
		Timeout:   config.Timeout,
		Advice:    config.Advice,
		Logger:    config.Logger,
		Propose: func(mutation []byte, done func(store.Event, error)) {
			c.submit(proposal{mutation: mutation, done: done})
		},
		Send:       func(n codec.Note) { c.out.Notes = append(c.out.Notes, n) },
		HasEnded:   func(id string) bool { return !c.regroup.Lives(id) },
		OthersStay: c.regroup.OthersStay,
		IsLeaving:  c.regroup.IsLeaving,
		IsDurable:  func() bool { return c.disks.Record().Continues() && c.disks.Committed() > 0 },
		HasJournal: func() bool { return c.disks.HasOwnJournal() },
		MayVote:    func() bool { return c.disks.MayVote() },
		RaiseNew:   c.level.raiseNew,
		Fetch:      func(from string) bool { return c.fetcher.fetchFrom(from, isolatedTries) },
	}, c.store)
	c.disks = disks.New(diskConfig(&config), diskView{c}, c.members)
	c.sessions = session.New(session.Config{
		ID:     config.ID,
		Store:  c.store,
		Logger: config.Logger,
		Clock:  config.Clock,
		Voters: func() []string {
			if !c.disks.CanServe() {
				return nil // no session may expire while no client can renew
			}
			return c.members.Eligible()
		},
		PulseOf: func(id string) int64 {
			rev, _ := c.store.Snapshot().Stat(membership.AppliedPath(id))
			return rev
		},
		Pulse:       config.Pulse,
		HasSessions: func() bool { return c.engine != nil && c.level.hasTransactions(c.engine.LastApplied()) },

		Cluster: func() string {
			if config.links() < linksWithLimit {
				return "" // this node ignores the limit
			}
			return c.cluster
		},
		// A durable recovery suspends nothing, and lifting a limit would delay locks while a voter is down.
		AllSupportLimit: func() bool { return c.level.allSupportLimit() && !c.disks.Commits() },
		Applied:         func() uint64 { return c.engine.LastApplied() },
		AppliedBy:       c.appliedBy,
		AllHaveApplied:  c.allHaveApplied,
		Request:         func(m store.Mutation) { c.members.Request(m) },

		Propose: c.Propose,
		Barrier: func(done func(error)) {
			c.propose(proposal{renews: true, done: func(_ store.Event, err error) { done(err) }})
		},
		Send: c.note,
	})
	return c, nil
}

// begin creates the engine, which continues from start.
func (c *Core) begin(start consensus.Snapshot) (err error) {
	tuning := c.config.Engine
	tuning.ID = c.config.ID
	tuning.FillDelay = c.config.FillDelay
	if tuning.Rand == nil {
		tuning.Rand = rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	}
	tuning.KnowsNames = func(id string) bool { return c.level.supported[id] >= linksOfRelease15 }
	c.engine, err = consensus.New(tuning, start)
	c.members.Begin(c.engine)
	return err
}

// foundAlone writes the /ctl files of a new cluster of one. It applies each before it proposes the next, so that
// the files get the revs that clients expect.
func (c *Core) foundAlone() error {
	for _, m := range c.members.FoundAlone() {
		if err := c.createFile(m); err != nil {
			return err
		}
	}
	rev := c.store.Snapshot().Rev()
	applied := store.Mutation{Op: store.Set, Path: membership.AppliedPath(c.config.ID), Guard: store.Missing, Body: membership.AppliedBody(rev)}
	if err := c.createFile(applied); err != nil {
		return err
	}
	c.members.LogFounded(c.cluster)
	return nil
}

// createFile proposes a mutation and applies it.
func (c *Core) createFile(m store.Mutation) error {
	err := fmt.Errorf("%w: no decision", ErrOutcomeUnknown)
	c.submit(proposal{mutation: m.Append(nil), done: func(e store.Event, failure error) {
		err = failure
		if err == nil {
			err = e.Err
		}
	}})
	c.Ready() // a single voter decides without sending anything
	if err != nil {
		return fmt.Errorf("found a cluster: %s: %w", m.Path, err)
	}
	return nil
}
