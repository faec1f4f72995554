package core

import (
	"slices"
	"strings"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/ctl/successor"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/peer/internal/disks"
	"github.com/ha/doozerd/store"
)

// DecidesAlone reports whether no other process votes on any instance that this node has not applied.
func (c *Core) DecidesAlone() bool {
	return c.Writable() && !slices.ContainsFunc(c.engine.Snapshot().Eras, func(e consensus.Era) bool {
		return !slices.Equal(e.Voters, []string{c.config.ID})
	})
}

// Continue makes the next cluster keep everything if the journal has all changes up to a clean stop, and reports whether
// it has. load returns the tree of the journal with its history, and shares equal values with similar.
func (r *Recovery) Continue(stop diskmark.CleanStop, load func(similar *store.Snapshot) (*store.Builder, error)) (bool, error) {
	j := &r.Journal
	if stop.Cluster != j.Cluster || j.Rev < stop.LastChange || j.Rev > stop.Rev {
		return false, nil
	}
	whole, err := load(r.built)
	if err != nil {
		return false, err
	}
	// The stop counts as a rev, so this journal is newer than any other copy. No votes can add to it.
	r.whole, j.Rev, j.Known = whole, stop.Rev+1, stop.Rev+1
	return true, nil
}

var ctlFiles = store.MustParseGlob("/ctl/**")

// continueAfterStop installs the whole tree of r. Ordinary events then delete the files that any recovery leaves out.
func (c *Core) continueAfterStop(r *Recovery, first int64) error {
	if err := r.whole.SkipTo(max(first, r.Journal.First)); err != nil {
		return err
	}
	c.store.SetLogIndex(0)
	if err := c.store.Install(r.whole); err != nil {
		return err
	}
	c.store.SetTime(c.config.Time())
	c.store.SetChanged(c.config.Time())
	apply := func(op store.Op, path string, body []byte) {
		c.store.Apply(store.Mutation{Op: op, Path: path, Guard: store.Clobber, Body: body}.Append(nil))
	}
	tree, former := c.store.Snapshot(), &r.Journal
	for e := range tree.All(ctlFiles) {
		if rev, _ := r.built.Stat(e.Path); rev == store.Missing {
			apply(store.Del, e.Path, nil)
		}
	}
	for _, m := range successor.CleanStop.Changes(formerOf(former)) {
		apply(m.Op, m.Path, m.Body)
	}
	c.store.SetLogIndex(FirstLogIndex(1) - 1)
	apply(store.Set, ctl.IdentityPath, []byte(c.cluster+" "+identityOf(tree, former.Cluster)))
	c.forgetCommits()
	c.entersCluster()
	Discard(r)
	return nil
}

// identityOf returns the id that clients see for a cluster with this tree.
func identityOf(tree *store.Snapshot, cluster string) string {
	if record, _ := disks.RecordOf(tree); record.Identity != "" {
		return record.Identity
	}
	body, _, _ := tree.Get(ctl.IdentityPath)
	if identity, isOurs := strings.CutPrefix(string(body), cluster+" "); isOurs && tree.HasLevel3() {
		return identity
	}
	return cluster
}
