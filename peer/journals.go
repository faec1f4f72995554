package peer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/membership"
	"github.com/ha/doozerd/store"
)

const (
	// MaxJournals is how many journals a node remembers. A further one replaces the one that is furthest behind.
	MaxJournals = 16

	// JournalPatience is how far a journal may be behind before the status says so.
	JournalPatience = 30 * time.Second

	// JournalMemory is the time after which a node forgets a journal that stores nothing any more.
	JournalMemory = 48 * time.Hour
)

// shareInterval is the time between two notes by which members tell each other about the journals.
const shareInterval = 5 * time.Second

// hearJournals is how long a node that has joined may know no journal although there is one.
const hearJournals = 3 * shareInterval

// A journalTable has what each journal of the cluster has reported last, to this node or to another member.
type journalTable struct {
	marks    map[string]*journalProgress // see keyOf
	own      string                      // the name of the journal that this process keeps; "" if there is none
	joinedAt time.Duration
	sharedAt time.Duration
}

// hasHeardAll reports whether the other members have had the time to say which journals there are.
func (t *journalTable) hasHeardAll(now time.Duration) bool {
	return t.joinedAt > 0 && now-t.joinedAt > hearJournals
}

// A journalProgress is the last report of a journal. The journal had everything at currentAt. When it reaches
// probeRev, it had everything at probeAt.
type journalProgress struct {
	stored    int64
	currentAt time.Duration
	probeRev  int64
	probeAt   time.Duration

	reportedAt time.Duration
	member     string // to which it has reported
	problem    string // why it can store nothing, or ""
	ended      bool   // it was asked to end
	former     string // the file with data of another cluster that this one has not taken over, or ""

	// Of the journal of a host whose disk counts: see disks.go.
	host, hosts, cluster string
	onDisk               int64 // as the journal has reported last, so it is 0 while that is not sure
	took                 time.Duration

	claimedHost string // what a journal without write access has named as its host
}

// counts reports whether m is a recent report of a disk that counts. m may be nil.
func (m *journalProgress) counts(now time.Duration) bool {
	return m != nil && m.host != "" && !m.ended && now-m.reportedAt < JournalPatience
}

// keyOf returns the key of a report in the table: its name, which is made of a host name and a path. Cloned machines
// have equal ones. Then the address tells the later ones apart.
func (t *journalTable) keyOf(r *codec.JournalReport) string {
	m := t.marks[r.Name]
	if r.Host == "" || m != nil && m.host == r.Host {
		return r.Name
	}
	key := r.Name + keySeparator + r.Host
	if m == nil || m.host == "" {
		delete(t.marks, key)
		return r.Name
	}
	return key
}

const keySeparator = " of "

// note is called when a journal reports to this node, which has the id self. The journal has stored everything up to rev, or does not know
// that if rev is 0. newest is the newest rev here.
func (t *journalTable) note(r codec.JournalReport, self string, newest int64, now time.Duration) {
	r.Name = t.keyOf(&r)
	m := t.marks[r.Name]
	if m == nil {
		m = t.add(r.Name, &journalProgress{currentAt: now, probeRev: newest, probeAt: now}, now)
	}
	m.reportedAt, m.member, m.problem, m.ended, m.former = now, self, r.Problem, r.Ended, r.Former
	m.host, m.hosts, m.cluster, m.onDisk, m.took = r.Host, r.Hosts, r.Cluster, r.Stored, r.Took
	m.claimedHost = ""
	if r.Stored == 0 {
		return
	}
	m.stored = r.Stored
	if r.Stored >= m.probeRev {
		m.currentAt = m.probeAt
		m.probeRev, m.probeAt = newest, now
	}
	if r.Stored >= newest {
		m.currentAt = now
	}
}

func (t *journalTable) add(name string, m *journalProgress, now time.Duration) *journalProgress {
	if t.marks[name] == nil && len(t.marks) >= MaxJournals {
		delete(t.marks, t.furthestBehind(now))
	}
	t.marks[name] = m
	return m
}

// furthestBehind returns the journal to forget. Journals of hosts come last, because any reader can report others.
func (t *journalTable) furthestBehind(now time.Duration) string {
	names := slices.Sorted(maps.Keys(t.marks))
	if others := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return t.marks[name].counts(now) }); len(others) > 0 {
		names = others
	}
	return slices.MinFunc(names, func(a, b string) int { return cmp.Compare(t.marks[a].currentAt, t.marks[b].currentAt) })
}

// take takes what another member knows. The newest report of a journal counts: it may have moved on from this node, which has the id self.
func (t *journalTable) take(reports []codec.JournalReport, self string, now time.Duration) {
	for _, r := range reports {
		r.Name = t.keyOf(&r)
		m := t.marks[r.Name]
		if r.Member == self || max(r.Age, r.Behind) > JournalMemory || m != nil && m.reportedAt >= now-r.Age && !m.isFollowedBy(&r) {
			continue
		}
		t.add(r.Name, &journalProgress{
			stored: r.Stored, currentAt: now - r.Behind, probeRev: r.Stored, probeAt: now - r.Behind,
			reportedAt: now - r.Age, member: r.Member, problem: r.Problem, ended: r.Ended, former: r.Former,
			host: r.Host, hosts: r.Hosts, cluster: r.Cluster, onDisk: r.Stored, took: r.Took,
		}, now)
	}
}

// isFollowedBy reports whether a report of the same member is newer, although it seems to be as old. While somebody waits for the disks,
// there may be several in a moment.
func (m *journalProgress) isFollowedBy(r *codec.JournalReport) bool {
	return m.member == r.Member && m.cluster == r.Cluster && m.host == r.Host && m.onDisk > 0 && m.onDisk < r.Stored
}

// shareJournals tells the members that this node hears what it knows. An observer hears only one voter, so it gets what that one knows.
func (c *Core) shareJournals() {
	t := &c.journals
	if t.joinedAt == 0 {
		t.joinedAt = c.raw
	}
	if len(t.marks) == 0 || c.raw-t.sharedAt < shareInterval {
		return
	}
	t.sharedAt = c.raw
	c.forgetJournals()
	c.tellOthers(codec.Note{Kind: codec.Journals, Journals: t.reports(c.raw)})
}

// reports returns what the node knows, for other members.
func (t *journalTable) reports(now time.Duration) (reports []codec.JournalReport) {
	for _, name := range slices.Sorted(maps.Keys(t.marks)) {
		reports = append(reports, t.marks[name].report(name, now))
	}
	return reports
}

func (m *journalProgress) report(name string, now time.Duration) codec.JournalReport {
	stored := m.stored
	if m.host != "" {
		stored = m.onDisk
	}
	return codec.JournalReport{
		Name: strings.TrimSuffix(name, keySeparator+m.host), Member: m.member, Stored: stored, Age: now - m.reportedAt, Behind: now - m.currentAt, Problem: m.problem, Ended: m.ended, Former: m.former,
		Host: m.host, Hosts: m.hosts, Cluster: m.cluster, Took: m.took,
	}
}

// addTo adds the journals that follow this node to the status, and what is wrong with any journal of the cluster.
func (t *journalTable) addTo(s *membership.Status, now time.Duration) {
	s.Volatile = len(t.marks) == 0 && t.hasHeardAll(now)
	for _, name := range slices.Sorted(maps.Keys(t.marks)) {
		m := t.marks[name]
		behind, host := now-m.currentAt, membership.Printable(name)
		if behind > JournalMemory || m.ended && now-m.reportedAt > JournalMemory {
			delete(t.marks, name)
			continue
		}
		if m.ended {
			behind = 0
		}
		if m.member == s.ID {
			s.Journals = append(s.Journals, membership.JournalStatus{Name: name, Stored: m.stored, Behind: behind, Ended: m.ended})
		}
		if m.former != "" && !m.ended {
			text := fmt.Sprintf("the journal %s has data of another cluster, which this one lacks: %s", host, membership.Printable(m.former))
			s.Trouble = append(s.Trouble, text)
			s.Problems = append(s.Problems, membership.Problem{Text: text, Steps: []membership.Step{
				{Text: "if the data is missing, run 'doozer restore' with that file, on that host. Then move the file away"},
			}})
		}
		switch {
		case m.ended:
		case m.problem != "":
			text := fmt.Sprintf("the journal %s stores nothing: %s", host, membership.Printable(m.problem))
			s.Trouble = append(s.Trouble, text)
			s.Problems = append(s.Problems, membership.Problem{Text: text, For: behind, Steps: []membership.Step{
				{Text: "remove the cause on that host, such as a full disk: the journal then goes on by itself. Until then, a power cut of all hosts can lose changes"},
			}})
		case behind > JournalPatience:
			s.Advice = append(s.Advice, fmt.Sprintf("the journal %s is %v behind, at rev %d: look at the log of doozerd on that host, or of doozer journal if that runs there", host, behind.Round(time.Second), m.stored))
		}
	}
}

// NoteStored is called when everything up to rev is on a disk, in the journal with this name. It implements the interface JournalNode of
// package server.
func (n *Node) NoteStored(journal string, rev int64) {
	n.NoteJournal(&wire.JournalReport{Name: journal, Stored: rev})
}

// Tree returns the newest tree, and the id of the cluster to which it belongs. The id is "" while the node is no member of a cluster.
func (n *Node) Tree() (cluster string, tree *store.Snapshot) {
	done := make(chan struct{})
	n.withCore(func(c *Core) {
		if !c.isFenced() {
			cluster, tree = c.cluster, c.store.Snapshot()
		}
		close(done)
	}, func() { close(done) })
	<-done
	return cluster, tree
}

// LastCommitted returns the rev of a recent change that a quorum of the disks has, or 0. It is for the journal.
func (e *environment) LastCommitted() int64 { return e.lastCommitted.Load() }

// NoteJournal is NoteStored for a journal that reports more.
func (n *Node) NoteJournal(r *wire.JournalReport) {
	report := reportOf(r)
	note := (*Core).NoteJournal
	if r.ReadOnly {
		note = (*Core).noteReadOnlyJournal
	}
	n.withCore(func(c *Core) { note(c, report) }, func() {})
}

// NoteOwnJournal is NoteJournal for the journal that this process keeps. It does not wait until the loop has taken the report.
func (n *Node) NoteOwnJournal(r *wire.JournalReport) {
	report := reportOf(r)
	n.passEvent(func(s stage) {
		if s, ok := s.(*running); ok && s.core.Joined() {
			s.noteOwnJournal(report)
		}
	})
}

func (s *running) noteOwnJournal(r codec.JournalReport) {
	s.core.journals.own = s.core.journals.keyOf(&r)
	s.core.NoteJournal(r)
	if r.Disk != "" {
		s.epochs.ownStored = r.Stored
	}
}

func reportOf(r *wire.JournalReport) codec.JournalReport {
	return codec.JournalReport{
		Name: r.Name, Stored: r.Stored, Problem: r.Problem, Ended: r.Ended, Former: r.Former, Host: r.Host, Hosts: r.Hosts, Cluster: r.Cluster, Took: r.Took,
		Disk: r.Disk,
	}
}

// ownDelay is how far the journal of this process may be behind while the disk works.
const ownDelay = 2 * time.Second

// hasJournal reports whether this process keeps a journal that works. When it ends, the journal gets the rest.
func (c *Core) hasJournal() bool {
	m := c.journals.marks[c.journals.own]
	return m != nil && m.stored > 0 && m.problem == "" && !m.ended && c.raw-m.currentAt < ownDelay
}

// forgetJournals forgets the journals of hosts that are gone for good: they are silent, no member is there, and no list names them.
func (c *Core) forgetJournals() {
	lists, _ := c.diskLists()
	known := slices.Concat(lists.All(), c.config.Attach)
	for _, m := range c.members.Hosts() {
		known = append(known, m.Addr)
	}
	maps.DeleteFunc(c.journals.marks, func(_ string, m *journalProgress) bool {
		return m.host != "" && c.raw-m.reportedAt > JournalPatience && !slices.Contains(known, m.host)
	})
}

// NoteJournal takes the report of a journal that follows this node. The members that wait for disks get it at once.
func (c *Core) NoteJournal(r codec.JournalReport) {
	key := c.journals.keyOf(&r)
	if m := c.journals.marks[key]; r.Former != "" && (m == nil || m.former != r.Former) {
		c.log.Warn("a journal has data of another cluster, which this one lacks: if it is missing, run 'doozer restore' with that file", "journal", r.Name, "file", r.Former)
	}
	c.journals.note(r, c.config.ID, c.store.Snapshot().Rev(), c.raw)
	if r.Ended && c.engine != nil { // this node may end next
		c.tellOthers(codec.Note{Kind: codec.Journals, Journals: []codec.JournalReport{c.journals.marks[key].report(key, c.raw)}})
	}
	c.shareReport(&r)
	if r.Host == "" || !c.disks.wanted {
		return
	}
	c.tellWaiting(c.journals.marks[key].report(key, c.raw))
	c.noteDisks()
}

// noteReadOnlyJournal takes the report of a journal without write access. Any reader can send one. So it does not count
// toward the disk quorum, and does not replace a report that counts.
func (c *Core) noteReadOnlyJournal(r codec.JournalReport) {
	if c.journals.marks[r.Name].counts(c.raw) {
		return
	}
	host := r.Host
	r.Host, r.Hosts, r.Cluster, r.Disk = "", "", "", ""
	c.NoteJournal(r)
	c.journals.marks[r.Name].claimedHost = host
}

// takeJournals takes what another member knows of the journals.
func (c *Core) takeJournals(n *codec.Note) {
	c.journals.take(n.Journals, c.config.ID, c.raw)
	if n.Sync {
		c.otherWaits(n.From)
	}
	c.noteDisks()
}
