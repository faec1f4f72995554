package membership

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/internal/version"
	"github.com/ha/doozerd/store"
)

var commit = version.Commit()

// Status returns the status of this node and of its cluster, whose id is given.
func (c *Controller) Status(cluster string) *clusterstatus.Status {
	s := &clusterstatus.Status{ID: c.config.ID, Name: c.config.Cluster, Cluster: cluster, Commit: commit, Writable: c.isWritable(), Advice: append([]string{}, c.config.Advice...)}
	if c.engine == nil {
		s.Report("this node has not joined its cluster yet")
		return s
	}
	tree := c.store.Snapshot()
	s.Rev, s.Instance, s.Counters = tree.Rev(), c.engine.LastApplied(), c.engine.Counters()
	s.Majority = c.Majority()
	if c.Decides() {
		s.Tolerates = new(c.spareVoters())
	}
	known := map[string]consensus.Peer{}
	for p := range c.engine.Peers() {
		known[p.ID] = p
	}
	for _, id := range c.allIDs() {
		s.Members = append(s.Members, c.memberStatus(tree, id, known))
	}
	s.Trouble = []string{}
	c.findProblems(s)
	return s
}

// allIDs returns the sorted ids of all members and voters, and of this node, which may not be registered yet.
func (c *Controller) allIDs() []string {
	ids := append(slices.Clone(c.engine.Voters()), c.config.ID)
	for _, m := range c.roster.members {
		ids = append(ids, m.id)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

func (c *Controller) memberStatus(tree *store.Snapshot, id string, known map[string]consensus.Peer) clusterstatus.Member {
	m := clusterstatus.Member{
		ID:       id,
		Addr:     bodyOf(tree, nodePath(id, addrFile)),
		Hostname: bodyOf(tree, nodePath(id, hostnameFile)),
		Version:  bodyOf(tree, nodePath(id, versionFile)),
		Self:     id == c.config.ID,
		Voter:    slices.Contains(c.engine.Voters(), id),
	}
	if l, ok := c.roster.slotOf(id); ok {
		m.Slot = l.path[len(calDir):]
	}
	m.Rev, _ = strconv.ParseInt(bodyOf(tree, AppliedPath(id)), 10, 64) // 0 if a client wrote something else
	if m.Self {
		m.Addr, m.Hostname, m.Version = cmp.Or(m.Addr, c.config.Addr), cmp.Or(m.Hostname, c.config.Hostname), cmp.Or(m.Version, c.config.Version)
		m.Rev, m.Known, m.Applied = tree.Rev(), true, c.engine.LastApplied()
		return m
	}
	if p, ok := known[id]; ok && (c.engine.Writable() || c.hearsNow(p)) {
		m.Known, m.Applied, m.RoundTrip, m.Silence = true, p.Applied, p.RoundTrip, p.Silence
		m.Lag = c.engine.LastApplied() - min(p.Applied, c.engine.LastApplied())
	}
	return m
}

// hearsNow reports whether an observer hears p. If it does not, p may still be alive: an observer exchanges
// heartbeats with one voter only.
func (c *Controller) hearsNow(p consensus.Peer) bool {
	return p.RoundTrip > 0 && p.Silence < c.silenceLimit()
}
