package peer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/membership"
	"github.com/ha/doozerd/store"
)

// SyncTimeout is how long a write waits for a majority of the disks.
const SyncTimeout = 10 * time.Second

const (
	// syncMemory is how long the journals store each change at once after somebody has waited for them.
	syncMemory = 2 * time.Second

	// awaitTime is how long a journal is left without an answer while nobody waits.
	awaitTime = 30 * time.Second

	// diskInterval is the time between two looks at the list of disks, and between two notes that somebody waits.
	diskInterval = 250 * time.Millisecond

	// firstRecordInterval replaces it while a new cluster waits for its record.
	firstRecordInterval = 25 * time.Millisecond

	// quietInterval is the time between two looks at the list while nobody waits.
	quietInterval = time.Second
)

// disks are the writes that wait until a majority of the disks has them. The disks are those of the hosts in /ctl/disks: see package
// ctl. Their journals report what they have, to this node or to another member. Nothing else waits for a disk.
type disks struct {
	waits    []diskWait // by rev
	wantedAt time.Duration
	wanted   bool                     // somebody waits, here or at another member, or did until syncMemory ago
	awaits   []diskAwait              // journals that want to know that
	others   map[string]time.Duration // the other members that wait, and when they last said so
	tellAt   time.Duration            // when to tell the others again that somebody waits here
	lookAt   time.Duration            // when to look at the list again
	changeAt time.Duration            // when this node may change the list; 0 if there is nothing to change
	lists    ctl.DiskLists            // in /ctl/disks, as of listsRev
	listsRev int64

	// The last change as of recentAt, and as of the look before, which comes first.
	recent   [2]int64
	recentAt time.Duration
}

type diskWait struct {
	rev   int64
	until time.Duration
	done  func(error)

	isImplied bool // see syncWrite
}

type diskAwait struct {
	until time.Duration
	done  func(wanted bool)
}

// notStoredError says why a write is not on a majority of the disks in time. Package server tells the text to the client.
type notStoredError string

func (e notStoredError) Error() string { return wire.DetailNotStored + string(e) }

// Timeout returns true.
func (notStoredError) Timeout() bool { return true }

// Sync calls done when a majority of the disks has everything up to rev. The error says why that is not so within [SyncTimeout]. It is
// store.ErrTooLate if rev is from a former cluster: this one may have gone on without it.
func (c *Core) Sync(rev int64, done func(error)) {
	switch newest := c.store.Snapshot().Rev(); {
	case !c.Joined() || c.isFenced():
		done(ErrNoMajority)
		return
	case rev/store.LeapSize < cmp.Or(c.commits.record.Since, newest)/store.LeapSize:
		done(store.ErrTooLate)
		return
	}
	c.awaitStored(diskWait{rev: rev, done: done})
}

// syncWrite is Sync for a write that waits only because this node is durable. It does not while that is being turned on.
func (c *Core) syncWrite(rev int64, done func(error)) {
	if c.isTurningDurable() {
		done(nil)
		return
	}
	c.awaitStored(diskWait{rev: rev, done: done, isImplied: true})
}

// isTurningDurable reports whether there can be no first list of disks yet, because a host that is not durable has no
// journal, or is being restarted.
func (c *Core) isTurningDurable() bool {
	if lists, _ := c.diskLists(); len(lists.Current) > 0 {
		return false
	}
	return slices.ContainsFunc(c.config.Hosts, func(host string) bool {
		a, known := c.quorum.answers[host]
		return known && !a.Durable && (!a.HasJournal || !c.answersLately(host))
	})
}

// awaitStored answers w when a majority of the disks has its rev, or after SyncTimeout.
func (c *Core) awaitStored(w diskWait) {
	d, rev := &c.disks, w.rev
	if (c.commits.rev > 0 || c.journals.anyHas(rev)) && rev <= c.storedRev() {
		w.done(nil)
		return
	}
	at, _ := slices.BinarySearchFunc(d.waits, rev+1, func(w diskWait, rev int64) int { return cmp.Compare(w.rev, rev) })
	w.until = c.raw + SyncTimeout
	d.waits = slices.Insert(d.waits, at, w)
	c.wantDisks()
}

// AwaitSync calls done as soon as somebody waits for the disks, or after awaitTime.
func (c *Core) AwaitSync(done func(wanted bool)) {
	if c.disks.wanted {
		done(true)
		return
	}
	c.disks.awaits = append(c.disks.awaits, diskAwait{c.raw + awaitTime, done})
}

// wantDisks notes that somebody waits for the disks, and tells the journals that follow this node.
func (c *Core) wantDisks() {
	d := &c.disks
	if !d.wanted {
		d.lookAt = 0
	}
	d.wanted, d.wantedAt = true, c.raw
	for _, a := range d.awaits {
		a.done(true)
	}
	d.awaits = nil
}

// diskLists returns the hosts whose disks count, and the rev of the file that names them.
func (c *Core) diskLists() (ctl.DiskLists, int64) {
	if k := &c.commits; k.record.Commits() {
		if c.disks.listsRev != k.recordRev {
			c.disks.lists, c.disks.listsRev = k.record.Hosts(), k.recordRev
		}
		return c.disks.lists, k.recordRev
	}
	if body, rev, _ := c.store.Snapshot().Get(ctl.DisksPath); rev != c.disks.listsRev {
		c.disks.lists, c.disks.listsRev = ctl.ParseDisks(string(body)), rev
	}
	return c.disks.lists, c.disks.listsRev
}

// storedRev returns the rev up to which a majority of the disks has everything, or 0.
func (c *Core) storedRev() int64 {
	if c.commits.record.Commits() {
		return c.commits.rev
	}
	lists, _ := c.diskLists()
	if len(lists.Current) == 0 {
		return 0
	}
	rev := c.majorityRev(lists.Current)
	if len(lists.Next) > 0 {
		rev = min(rev, c.majorityRev(lists.Next))
	}
	return rev
}

// majorityRev returns the rev up to which a majority of some hosts has everything on disk. In the order of their revs, all hosts from the
// middle on have that of the middle: 2 of 3, 3 of 4, or 3 of 5.
func (c *Core) majorityRev(hosts []string) int64 {
	var revs []int64
	for _, host := range hosts {
		revs = append(revs, c.journals.onDisk(c.cluster, host))
	}
	slices.Sort(revs)
	return revs[(len(revs)-1)/2]
}

// noteDisks is called when a journal has reported. It answers those who have waited for that.
func (c *Core) noteDisks() {
	d := &c.disks
	if len(d.waits) == 0 {
		return
	}
	stored, n := c.storedRev(), 0
	for n < len(d.waits) && d.waits[n].rev <= stored {
		n++
	}
	over := d.waits[:n]
	d.waits, d.wantedAt = d.waits[n:], c.raw
	for _, w := range over { // an answer may add a wait
		w.done(nil)
	}
	clear(over)
}

// endSyncs answers all who wait, because the cluster ends or this node does.
func (c *Core) endSyncs() {
	for _, w := range c.disks.waits {
		w.done(notStoredError("the server has left its cluster"))
	}
	for _, a := range c.disks.awaits {
		a.done(false)
	}
	c.disks = disks{}
	c.failWaits(func(roundWait) bool { return true })
}

// tickDisks answers those who have waited for too long, and keeps the list of disks.
func (c *Core) tickDisks() {
	d := &c.disks
	if c.commits.record.Commits() { // each change is stored and reported at once, without a request
		d.wantedAt, d.tellAt = c.raw, c.raw+diskInterval
	}
	if d.wanted && len(d.waits) == 0 && c.raw-d.wantedAt > syncMemory {
		d.wanted, d.others = false, nil
	}
	d.awaits = slices.DeleteFunc(d.awaits, func(a diskAwait) bool {
		if c.raw >= a.until {
			a.done(false)
		}
		return c.raw >= a.until
	})
	if c.raw >= d.tellAt && (len(d.waits) > 0 || c.needsFirstList()) {
		c.wantDisks()
		c.askForReports()
	}
	if c.raw < d.lookAt {
		return
	}
	d.lookAt = c.raw + diskInterval
	if c.awaitsFirstRecord() {
		d.lookAt = c.raw + firstRecordInterval
	}
	c.reviewReports()
	if !d.wanted {
		d.lookAt = c.raw + quietInterval
		if lists, _ := c.diskLists(); lists.Exists() || c.config.Durable { // a host may have been replaced, and the next one may fail before somebody writes
			c.keepDiskLists()
		}
		return
	}
	maps.DeleteFunc(d.others, func(_ string, at time.Duration) bool { return c.raw-at > syncMemory })
	c.keepDiskLists()
	c.endOverdueSyncs()
}

// needsFirstList reports whether all writes wait for the disks, and no list of them counts yet. Then this node asks for the reports of the journals
// as if somebody waited, so that the first write need not wait for the list.
func (c *Core) needsFirstList() bool {
	return c.config.Durable && c.Joined() && len(c.disks.lists.Current) == 0
}

// nextTick returns when tickDisks has something to do.
func (d *disks) nextTick(now time.Duration) time.Duration {
	switch {
	case len(d.waits) > 0:
		return max(min(d.lookAt, d.tellAt)-now, 0)
	case d.wanted:
		return max(d.lookAt-now, 0)
	case len(d.awaits) > 0:
		return max(d.awaits[0].until-now, 0)
	}
	return time.Hour
}

func (c *Core) endOverdueSyncs() {
	reason, isTurning := "", c.isTurningDurable()
	c.disks.waits = slices.DeleteFunc(c.disks.waits, func(w diskWait) bool {
		if w.isImplied && isTurning {
			w.done(nil)
			return true
		}
		if c.raw < w.until {
			return false
		}
		if reason == "" {
			reason = c.missingDisks()
		}
		w.done(notStoredError(reason))
		return true
	})
}

// missingDisks says which disks keep writes waiting.
func (c *Core) missingDisks() string {
	lists, rev := c.diskLists()
	if len(lists.Current) > 0 {
		rev = c.disks.waits[0].rev
	}
	hosts := lists.All()
	if k := &c.commits; k.record.Commits() {
		missing := slices.DeleteFunc(k.record.All(), func(d ctl.Disk) bool { return k.storedOn(d) >= max(rev, k.recordRev) })
		return "missing is " + membership.Printable(strings.Join(ctl.Quorum{Current: missing}.Hosts().All(), ", "))
	}
	if !lists.Exists() {
		if hosts = strings.Fields(c.journals.longestList(c.cluster, c.raw)); len(hosts) == 0 {
			return "no host has a journal: start doozerd with -journal FILE on each"
		}
		hosts = slices.DeleteFunc(hosts, func(host string) bool { return c.journals.ofHost(c.cluster, host) != nil })
		if len(hosts) == 0 {
			return "the hosts were started with different lists of -a"
		}
		return "the journals of all hosts are needed once, and missing is " + membership.Printable(strings.Join(hosts, ", "))
	}
	missing := slices.DeleteFunc(hosts, func(host string) bool { return c.journals.onDisk(c.cluster, host) >= rev && rev > 0 })
	return "missing is " + membership.Printable(strings.Join(missing, ", "))
}

// slowSync is the time of an fsync from which on a disk is called slow.
const slowSync = time.Second

// addDisks adds the disks to the status. It is a problem if writes that wait for a majority of them wait for long.
func (c *Core) addDisks(s *membership.Status) {
	if c.engine == nil {
		return
	}
	lists, _ := c.diskLists()
	if lists.Exists() || c.config.Durable {
		c.addReadOnlyJournals(s)
	}
	var bad []string
	for _, host := range lists.All() {
		d := membership.DiskStatus{Host: membership.Printable(host)}
		switch m := c.journals.ofHost(c.cluster, host); {
		case m != nil:
			d.Stored, d.Sync, d.Problem = m.onDisk, m.took, m.trouble(c.raw)
		case c.journals.hasHeardAll(c.raw):
			d.Problem = "there is no journal"
		}
		if d.Problem != "" {
			bad = append(bad, host)
		}
		s.Disks = append(s.Disks, d)
	}
	if !lists.Exists() {
		if c.config.Durable && c.journals.agreedHosts(c.cluster, c.raw) == "" && c.journals.hasHeardAll(c.raw) { // else the list comes soon
			s.Add(membership.Problem{Text: "writes are acknowledged only when most disks have them, but " + c.missingDisks(), Urgent: true})
		}
		return
	}
	s.OnDisks = c.storedRev()
	if lists.HasMajority(func(host string) bool { return !slices.Contains(bad, host) }) {
		return
	}
	hosts := membership.Printable(strings.Join(bad, ", "))
	text := "writes are in memory only, because most disks do not keep up: " + hosts
	s.Add(membership.Problem{Text: text, Urgent: c.config.Durable && !lists.HasMajority(c.storesAtAll), Steps: []membership.Step{
		{Text: "look at the log of doozerd on " + hosts + ", or of doozer journal if that runs there: it says what is wrong with the disk"},
	}})
}

// storesAtAll reports whether the journal of a host works, however slowly.
func (c *Core) storesAtAll(host string) bool {
	m := c.journals.ofHost(c.cluster, host)
	return m != nil && slices.Contains([]string{"", "slow"}, m.trouble(c.raw))
}

// addReadOnlyJournals reports the journals of members whose disks would count if the journals had write access.
func (c *Core) addReadOnlyJournals(s *membership.Status) {
	for _, member := range c.members.Hosts() {
		if !c.journals.isOnlyClaimed(c.cluster, member.Addr, c.raw) {
			continue
		}
		text := "the disk of " + membership.Printable(member.Addr) + " does not count, because its journal has no write access"
		s.Trouble = append(s.Trouble, text)
		s.Problems = append(s.Problems, membership.Problem{Text: text, Steps: []membership.Step{
			{Text: "give doozer journal the read-write secret there, or stop it and start doozerd with -journal"},
		}})
	}
}

// isOnlyClaimed reports whether all recent reports for a host come from journals without write access.
func (t *journalTable) isOnlyClaimed(cluster, host string, now time.Duration) bool {
	for _, m := range t.marks {
		if m.claimedHost == host && !m.ended && now-m.reportedAt < JournalPatience {
			return !t.ofHost(cluster, host).counts(now)
		}
	}
	return false
}

// trouble says why the disk of a journal does not keep up, or "".
func (m *journalProgress) trouble(now time.Duration) string {
	switch behind := now - m.currentAt; {
	case m.problem != "":
		return membership.Printable(m.problem)
	case m.ended:
		return "the journal has ended"
	case behind > JournalPatience:
		return fmt.Sprintf("%v behind", behind.Round(time.Second))
	case m.took > slowSync:
		return "slow"
	}
	return ""
}

// keepDiskLists makes /ctl/disks name the hosts of the list with which the servers were started. It changes the list in two steps, so that
// a majority of the former disks and of the new ones knows of the change before it counts. The first list needs all disks: a disk that has
// data then knows that there is a list, and hosts that found the next cluster cannot miss it.
func (c *Core) keepDiskLists() {
	if c.commits.record.Commits() {
		c.keepRecord()
		return
	}
	lists, rev := c.diskLists()
	lists, changes := c.nextDiskLists(lists, rev)
	record, begins := c.firstRecord(lists.Current)
	begins = begins && len(lists.Next) == 0
	if len(lists.Current) > 0 && !begins && c.awaitsFirstRecord() { // the list alone would let writes be acknowledged
		changes = false
	}
	if !changes && !begins {
		c.disks.changeAt = 0
		return
	}
	if !c.isTurnToChange() {
		return
	}
	if changes {
		m := store.Mutation{Op: store.Set, Path: ctl.DisksPath, Guard: rev, Body: []byte(lists.String())}
		c.submit(proposal{mutation: m.Append(nil), done: func(store.Event, error) {}}) // the next look shows what became of it
	}
	if begins { // in the same batch, so that no write of a new cluster is acknowledged before
		c.requestRecord(record)
	}
}

// nextDiskLists returns what /ctl/disks should be, which has this rev, and whether that is a change.
func (c *Core) nextDiskLists(lists ctl.DiskLists, rev int64) (ctl.DiskLists, bool) {
	agreed := strings.Fields(c.journals.agreedHosts(c.cluster, c.raw))
	switch {
	case len(lists.Next) > 0:
		if lists.IsStored(func(host string) bool { return c.journals.onDisk(c.cluster, host) >= rev }) {
			return ctl.DiskLists{Current: lists.Next}, true
		}
	case len(agreed) > 0 && !slices.Equal(agreed, lists.Current) && !c.restoresRemovedHost(lists, agreed):
		return ctl.DiskLists{Current: lists.Current, Next: agreed}, true
	}
	return lists, false
}

// isTurnToChange reports whether this node makes a change that is due. Each voter leaves it to those before it for a while.
func (c *Core) isTurnToChange() bool {
	if !c.Writable() {
		return false
	}
	if c.disks.changeAt == 0 {
		c.disks.changeAt = c.raw + time.Duration(slices.Index(c.engine.Voters(), c.config.ID))*4*diskInterval
	}
	if c.raw < c.disks.changeAt {
		return false
	}
	c.disks.changeAt = 0
	return true
}

// tellOthers sends a note to all members that this node keeps connected.
func (c *Core) tellOthers(n codec.Note) {
	for p := range c.engine.Peers() {
		n.To = p.ID
		c.note(n)
	}
}

// anyHas reports whether any journal has everything up to rev on its disk.
func (t *journalTable) anyHas(rev int64) bool {
	for _, m := range t.marks {
		if m.onDisk >= rev {
			return true
		}
	}
	return false
}

// onDisk returns the rev up to which the disk of a host has everything in a cluster, or 0.
func (t *journalTable) onDisk(cluster, host string) int64 {
	if m := t.ofHost(cluster, host); m != nil {
		return m.onDisk
	}
	return 0
}

// ofHost returns the newest report of a journal of a host, or nil.
func (t *journalTable) ofHost(cluster, host string) (newest *journalProgress) {
	for _, m := range t.marks {
		if m.host == host && m.cluster == cluster && (newest == nil || m.reportedAt > newest.reportedAt) {
			newest = m
		}
	}
	return newest
}

// lists returns how many hosts have reported each list within JournalPatience.
func (t *journalTable) lists(cluster string, now time.Duration) map[string]int {
	lists := map[string]int{}
	for _, m := range t.marks {
		if m.counts(now) && m.cluster == cluster && t.ofHost(cluster, m.host) == m {
			lists[m.hosts]++
		}
	}
	return lists
}

// agreedHosts returns the list with which all of its hosts were started, unless other hosts were started with another one.
func (t *journalTable) agreedHosts(cluster string, now time.Duration) string {
	lists := t.lists(cluster, now)
	for hosts, n := range lists {
		if len(lists) == 1 && n == len(strings.Fields(hosts)) {
			return hosts
		}
	}
	return ""
}

// longestList returns the list that most hosts have reported.
func (t *journalTable) longestList(cluster string, now time.Duration) (longest string) {
	lists := t.lists(cluster, now)
	for _, hosts := range slices.Sorted(maps.Keys(lists)) {
		if lists[hosts] > lists[longest] {
			longest = hosts
		}
	}
	return longest
}

// mustWait reports whether the answer to some changes waits for the disks. Files that are bound to a session, such as locks, end with it
// anyway.
func (n *Node) mustWait(changes ...store.Change) bool {
	return n.config.Durable && slices.ContainsFunc(changes, func(c store.Change) bool {
		return c.Op == store.Set && c.Session == "" || c.Op == store.Del && n.store.Snapshot().SessionOf(c.Path) == ""
	})
}

// Sync calls done when a majority of the disks has everything up to rev: see [Core.Sync].
func (n *Node) Sync(rev int64, done func(error)) {
	n.withCore(func(c *Core) { c.Sync(rev, done) }, func() { done(ErrNoMajority) })
}

// AwaitSync calls done as soon as somebody waits for the disks, or after a while.
func (n *Node) AwaitSync(done func(wanted bool)) {
	n.withCore(func(c *Core) { c.AwaitSync(done) }, func() { done(false) })
}

// withCore makes the loop call use, or fail if the node is no member.
func (n *Node) withCore(use func(*Core), fail func()) {
	ok := n.runOnLoop(func() {
		if s, ok := n.stage.(*running); ok && s.core.Joined() {
			use(s.core)
		} else {
			fail()
		}
	})
	if !ok {
		fail()
	}
}
