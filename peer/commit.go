package peer

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/epoch"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// With the record in /ctl/quorum, consensus only orders the writes. The disks commit them, and clients see nothing
// before that. This file finds the committed rev.

// commits is what a member knows of the disks in its epoch.
type commits struct {
	record    ctl.Quorum // as applied
	recordRev int64
	identity  string          // see identityOf
	data      codec.EpochData // see epochData

	hasStorage bool // the disk of this host can get an identity, so the cluster can get the record

	applied    int64
	lastChange int64 // the newest rev that is no pulse
	isFresh    bool  // the last decision has made that

	// Revs of changes. A pulse does not qualify, because the next epoch may begin before it.
	newest, awaited int64 // the last one that this node has applied; and one that is not committed yet, or 0

	reports map[string]diskReport // by address
	moved   map[string]string     // where listed disks are that are not at their listed address, by id
	heard   int64                 // the highest rev that another member has found committed

	rev      int64         // is committed and visible; 0 until a quorum has the beginning of the epoch
	idleAt   time.Duration // when rev last grew, or had reached applied
	recordAt time.Duration // when the record last changed
}

// A diskReport says that a disk has everything of this epoch up to a rev.
type diskReport struct {
	disk   string
	stored int64
	at     time.Duration
}

// maxDiskReports is for how many hosts a member keeps a report.
const maxDiskReports = 64

func recordOf(tree *store.Snapshot) (ctl.Quorum, int64) {
	body, rev, _ := tree.Get(ctl.QuorumPath)
	if !tree.HasLevel3() {
		return ctl.Quorum{}, rev
	}
	return ctl.ParseQuorum(string(body)), rev
}

// Identity returns the id of the cluster that clients see. Unlike [Core.Cluster], it is the same in all epochs.
func (c *Core) Identity() string { return cmp.Or(c.commits.identity, c.cluster) }

// readRecord takes the rules from a tree that the store has, or is about to get.
func (c *Core) readRecord(tree *store.Snapshot) {
	k := &c.commits
	before := k.record.Mode
	k.record, k.recordRev = recordOf(tree)
	k.identity = identityOf(tree, c.cluster)
	k.recordAt, k.data.Quorum = c.now, ""
	if k.record.Mode != "" {
		k.data.Quorum = k.record.String()
	}
	if k.record.Commits() {
		c.wantDisks()
		c.quorum.nextRound()
	} else {
		k.rev = 0
	}
	if before != k.record.Mode && k.applied > 0 {
		c.log.Info("the disk quorum has changed its mode", "mode", cmp.Or(k.record.Mode, ctl.QuorumOff), "disks", k.record.Hosts().All())
	}
	c.disks.listsRev, c.disks.lookAt = -1, 0
	c.findMoved()
	c.diskChanges++
}

// installTree replaces the tree of the store. Clients never see it together with the id of another cluster.
func (c *Core) installTree(b *store.Builder, install func(*store.Builder) error) error {
	tree, err := b.Snapshot()
	if err != nil {
		return err
	}
	if c.readRecord(tree); c.commits.record.Commits() {
		c.store.DeferCommits(true)
	}
	c.entersCluster()
	if err := install(b); err != nil {
		return err
	}
	c.commits.applied, c.commits.lastChange = tree.Rev(), tree.Rev()
	c.store.DeferCommits(c.commits.record.Commits())
	return nil
}

// applyAll applies the mutations of a decision. If they write the record, clients do not see what follows it.
func (c *Core) applyAll(mutations [][]byte) []store.Event {
	k := &c.commits
	mayWriteRecord := slices.ContainsFunc(mutations, namesRecord)
	if mayWriteRecord {
		c.store.DeferCommits(true)
	}
	events := c.store.ApplyAll(mutations)
	tree := c.store.Snapshot()
	if mayWriteRecord {
		if rev, _ := tree.Stat(ctl.QuorumPath); rev != k.recordRev {
			c.readRecord(tree)
		}
		c.store.DeferCommits(k.record.Commits())
	}
	changed := tree.Rev()
	for i := len(events) - 1; i >= 0 && events[i].Rev == changed && store.IsPulse(events[i].Path); i-- {
		changed--
	}
	if k.isFresh = changed > k.applied; k.isFresh {
		k.lastChange, k.newest = changed, changed
	}
	k.applied = tree.Rev()
	return events
}

// namesRecord is true for each mutation by which a member writes the record, and for few others.
func namesRecord(mutation []byte) bool {
	const pathEnd = 64
	return bytes.Contains(mutation[:min(len(mutation), pathEnd)], []byte(ctl.QuorumPath))
}

// commit shows clients what a quorum of the disks has, and answers those who have waited for it. It reports
// whether there was more to show.
func (c *Core) commit() bool {
	k := &c.commits
	if !k.record.Commits() || k.rev == k.applied {
		k.idleAt = c.now
		return false
	}
	rev := min(max(k.record.Reached(k.storedOn), k.heard), k.applied)
	if rev < max(k.recordRev, epoch.First(epoch.Of(k.applied))) {
		return false // a recovery may find another list, or prefer the journal of another epoch
	}
	if rev >= k.lastChange { // journals leave out pulses, and the next epoch deletes them
		rev = k.applied
	}
	if rev <= k.rev || c.store.Commit(rev) < rev {
		return false
	}
	if k.rev < k.recordRev {
		c.disks.lookAt = 0
	}
	k.rev, k.idleAt = rev, c.now
	c.noteCommittedChange()
	c.noteDisks()
	return true
}

// noteCommittedChange raises the lower bound of the committed changes. Journals store it, and hosts find forks by it.
func (c *Core) noteCommittedChange() {
	k := &c.commits
	switch {
	case k.newest <= k.rev:
		k.data.Committed, k.awaited = k.newest, 0
	case k.awaited <= k.rev:
		k.data.Committed, k.awaited = max(k.data.Committed, k.awaited), k.newest
	}
}

// forgetCommits is called after an escape or a clean stop, which has deleted the record.
func (c *Core) forgetCommits() {
	tree := c.store.Snapshot()
	c.commits = commits{applied: tree.Rev(), lastChange: tree.Rev(), reports: map[string]diskReport{}, hasStorage: c.commits.hasStorage}
	c.readRecord(tree)
	c.store.DeferCommits(false)
}

// hasLostDisks reports whether nothing can be committed, although the voters may have a quorum.
func (c *Core) hasLostDisks() bool { return c.commits.record.Commits() && c.lacksDiskQuorum() }

// addrOf returns where a listed disk is.
func (k *commits) addrOf(d ctl.Disk) string { return cmp.Or(k.moved[d.ID], d.Addr) }

// storedOn returns up to which rev a listed disk has this epoch. Another disk at its address does not count.
func (k *commits) storedOn(d ctl.Disk) int64 {
	return k.storedAt(ctl.Disk{ID: d.ID, Addr: k.addrOf(d)})
}

func (k *commits) storedAt(d ctl.Disk) int64 {
	if r := k.reports[d.Addr]; r.disk == d.ID {
		return r.stored
	}
	return 0
}

// missesReports reports whether a report may have been lost. The answers to a round repeat them.
func (c *Core) missesReports() bool {
	k := &c.commits
	return k.record.Commits() && (c.now-k.idleAt >= c.config.FillDelay && k.rev < k.applied || !c.isConfirmedLately())
}

// diskAt returns the identity of the disk that has lately reported from an address, or "".
func (c *Core) diskAt(addr string) string {
	if r := c.commits.reports[addr]; c.now-r.at < confirmSilence {
		return r.disk
	}
	return ""
}

// findMoved looks for the listed disks that do not report from their addresses.
func (c *Core) findMoved() {
	k := &c.commits
	if k.moved = map[string]string{}; c.now < copyWait {
		return
	}
	for _, d := range k.record.All() {
		if c.diskAt(d.Addr) == d.ID {
			continue
		}
		for _, addr := range slices.Sorted(maps.Keys(k.reports)) {
			if c.diskAt(addr) == d.ID && !c.awaitsOriginal(d) {
				k.moved[d.ID] = addr
			}
		}
	}
}

// awaitsOriginal reports whether a disk at another address may be a copy of one whose host is only restarting. That is likely if the
// list of -a still has the old address.
func (c *Core) awaitsOriginal(d ctl.Disk) bool {
	if !slices.Contains(c.config.Hosts, d.Addr) {
		return false
	}
	wait := neededCopyWait
	if c.commits.record.HasQuorum(func(d ctl.Disk) bool { return c.diskAt(d.Addr) == d.ID }) {
		wait = spareCopyWait
	}
	return c.now-c.commits.reports[d.Addr].at < wait
}

// shareReport tells all members what a disk has stored.
func (c *Core) shareReport(r *codec.JournalReport) {
	if !isDiskID(r.Disk) || r.Cluster != c.cluster || !c.takesPart() {
		return
	}
	report := codec.Confirmation{Host: r.Host, Disk: r.Disk, Stored: r.Stored}
	c.takeReport(&report)
	report.Committed = c.commits.rev
	for _, m := range c.members.Hosts() {
		if m.ID != c.config.ID {
			c.note(codec.Note{Kind: codec.Confirmed, To: m.ID, Confirmation: report})
		}
	}
}

// isDiskID reports whether id can be a word of the record.
func isDiskID(id string) bool {
	return id != "" && len(id) <= wire.MaxPeerID && !strings.ContainsAny(id, " \n")
}

// takeReport notes what a disk has stored, and what its member has found committed.
func (c *Core) takeReport(r *codec.Confirmation) {
	k := &c.commits
	k.heard = max(k.heard, r.Committed)
	before, known := k.reports[r.Host]
	hasRoom := known || len(k.reports) < maxDiskReports || c.isDiskHost(r.Host)
	if !isDiskID(r.Disk) || r.Stored <= 0 || !hasRoom {
		return
	}
	if before.disk == r.Disk {
		k.reports[r.Host] = diskReport{r.Disk, max(r.Stored, before.stored), c.now}
		return
	}
	k.reports[r.Host] = diskReport{r.Disk, r.Stored, c.now}
	c.findMoved()
	c.diskChanges++
	c.disks.lookAt, c.journals.sharedAt = 0, -shareInterval
	c.quorum.nextRound()
}

// answerCommitted answers a proposal that has been applied, as soon as clients may see the result. A change that a
// quorum stores also proves that no later epoch had begun. Any other answer needs a confirmation for that.
func (c *Core) answerCommitted(p proposal, e store.Event) {
	rev, done := c.commits.applied, p.done
	if p.renews { // a held lock survives stalled disks, so only the beginning of the epoch must be committed
		rev = max(epoch.First(epoch.Of(rev)), 1)
	}
	isRead := p.mutation == nil
	p.done = func(e store.Event, err error) {
		if err != nil {
			done(e, err)
			return
		}
		c.awaitStored(diskWait{rev: rev, done: func(err error) {
			if err != nil && (isRead || e.Err != nil) { // a change that has failed is written in no epoch
				err = ErrNoMajority
			}
			done(e, err)
		}})
	}
	if isRead || !c.commits.isFresh {
		c.answerConfirmed(p, e)
		return
	}
	c.out.answered.add(p.answer(e, nil))
}

// awaitsCommit reports whether a client here waits for disks that are about to answer.
func (c *Core) awaitsCommit() bool {
	return c.commits.record.Commits() && len(c.disks.waits) > 0 && c.isConfirmedLately()
}

// canServe reports whether clients can renew their sessions, as far as the disks are concerned.
func (c *Core) canServe() bool {
	return !c.commits.record.Commits() || c.commits.rev > 0 && c.isConfirmedLately()
}

// diskPeers returns the members with which this one exchanges reports and confirmations.
func (c *Core) diskPeers() []codec.Voter {
	if !c.commits.record.Commits() && len(c.commits.reports) == 0 {
		return nil
	}
	hasDisk := c.isDiskHost(c.config.Addr)
	return slices.DeleteFunc(slices.Clone(c.members.Hosts()), func(m codec.Voter) bool { return !hasDisk && !c.isDiskHost(m.Addr) })
}

// mayVote leaves the free slots of a new epoch to the disk hosts for a moment.
func (c *Core) mayVote() bool {
	own, record := c.quorum.own, &c.commits.record
	return !record.Commits() || own != nil && record.Lists(own.id) || c.now >= slotsReserved
}
