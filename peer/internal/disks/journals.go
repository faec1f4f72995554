package disks

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/warning"
	"github.com/ha/doozerd/peer/codec"
)

// MaxJournals is how many journals a node remembers. A further one replaces the one that is furthest behind.
const MaxJournals = 16

// A journalTable has what each journal of the cluster has reported last, to this node or to another member.
type journalTable struct {
	marks    map[string]*journalProgress // see keyOf
	own      string                      // the name of the journal that this process keeps; "" if there is none
	joinedAt time.Duration
	sharedAt time.Duration
}

func newJournalTable() journalTable { return journalTable{marks: map[string]*journalProgress{}} }

// hasHeardAll reports whether the other members have had the time to say which journals there are.
func (t *journalTable) hasHeardAll(now time.Duration) bool {
	return t.joinedAt > 0 && now-t.joinedAt > HearJournals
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
	since      int64  // see codec.JournalReport

	// Of the journal of a host whose disk counts.
	host, hosts, cluster string
	onDisk               int64 // as the journal has reported last, so it is 0 while that is not sure
	took                 time.Duration

	claimedHost string // what a journal without write access has named as its host
}

// counts reports whether m is a recent report of a disk that counts. m may be nil.
func (m *journalProgress) counts(now time.Duration) bool {
	return m != nil && m.host != "" && !m.ended && now-m.reportedAt < JournalPatience
}

// trouble says why the disk of a journal does not keep up, or "".
func (m *journalProgress) trouble(now time.Duration) string {
	switch behind := now - m.currentAt; {
	case m.problem != "":
		return ctl.Printable(m.problem)
	case m.ended:
		return "the journal has ended"
	case behind > JournalPatience:
		return fmt.Sprintf("%v behind", behind.Round(time.Second))
	case m.took > slowSync:
		return diskSlow
	}
	return ""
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
	m.since = r.Since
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
			reportedAt: now - r.Age, member: r.Member, problem: r.Problem, ended: r.Ended, former: r.Former, since: r.Since,
			host: r.Host, hosts: r.Hosts, cluster: r.Cluster, onDisk: r.Stored, took: r.Took,
		}, now)
	}
}

// isFollowedBy reports whether a report of the same member is newer, although it seems to be as old. While somebody waits for the disks,
// there may be several in a moment.
func (m *journalProgress) isFollowedBy(r *codec.JournalReport) bool {
	return m.member == r.Member && m.cluster == r.Cluster && m.host == r.Host && m.onDisk > 0 && m.onDisk < r.Stored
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
		Host: m.host, Hosts: m.hosts, Cluster: m.cluster, Took: m.took, Since: m.since,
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

// isOnlyClaimed reports whether all recent reports for a host come from journals without write access.
func (t *journalTable) isOnlyClaimed(cluster, host string, now time.Duration) bool {
	for _, m := range t.marks {
		if m.claimedHost == host && !m.ended && now-m.reportedAt < JournalPatience {
			return !t.ofHost(cluster, host).counts(now)
		}
	}
	return false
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

// addTo adds the journals that follow this node to the status, and what is wrong with any journal of the cluster.
func (t *journalTable) addTo(s *clusterstatus.Status, now time.Duration, roleOf func(*journalProgress) journalRole, isDurable bool) {
	s.Volatile = len(t.marks) == 0 && t.hasHeardAll(now)
	for _, name := range slices.Sorted(maps.Keys(t.marks)) {
		m := t.marks[name]
		behind, host := now-m.currentAt, ctl.Printable(name)
		if behind > JournalMemory || m.ended && now-m.reportedAt > JournalMemory {
			delete(t.marks, name)
			continue
		}
		if m.ended {
			behind = 0
		}
		if m.member == s.ID {
			s.Journals = append(s.Journals, clusterstatus.Journal{Name: name, Stored: m.stored, Behind: behind, Ended: m.ended})
		}
		if k := slices.IndexFunc(s.Members, func(of clusterstatus.Member) bool { return of.ID == m.member }); k >= 0 && m.since > 0 {
			s.Members[k].JournalSince = time.UnixMilli(m.since).UTC()
		}
		if m.former != "" && !m.ended {
			text := fmt.Sprintf("the journal %s has data of another cluster, which this one lacks: %s", host, ctl.Printable(m.former))
			s.Add(clusterstatus.Problem{Text: text, Steps: []clusterstatus.Step{
				{Text: "if the data is missing, run 'doozer restore' with that file, on that host. " +
					"That does not restore users: to get them back, too, see Start from a backup in repair.md. Afterwards, move the file away"},
			}})
		}
		switch role := roleOf(m); {
		case m.ended, role == obsoleteJournal:
		case m.problem != "" && stillReports(s, m.member): // otherwise the disk may have recovered since
			p := clusterstatus.Problem{Text: fmt.Sprintf("the journal %s stores nothing: %s", host, ctl.Printable(m.problem)), For: behind}
			if role != quorumJournal {
				p.Steps = []clusterstatus.Step{{Text: journalRemedy(m.problem, isDurable)}}
			}
			s.Add(p)
		case role == quorumJournal:
		case behind > JournalPatience:
			s.Warn(warning.JournalLag, fmt.Sprintf("the journal %s is %v behind, at rev %d: look at the log of doozerd on that host, or of doozer journal if that runs there", host, behind.Round(time.Second), m.stored))
		}
	}
}

// sandboxAdvice is for a volume that is read-only for the service alone.
const sandboxAdvice = ". Under systemd, add the journal's directory to ReadWritePaths= of the unit, and restart the node"

// isReadOnly reports whether a journal's problem is EROFS. Reports have only the text of an error.
func isReadOnly(problem string) bool { return strings.Contains(problem, "read-only file system") }

// journalRemedy returns the step for a journal that reports a problem.
func journalRemedy(problem string, isDurable bool) string {
	const (
		repair       = "remove the cause on that host, such as a full disk: the journal then resumes automatically. "
		makeWritable = "make the journal's volume writable on that host: the journal then resumes automatically. "
		stillSafe    = "A write is still acknowledged only when a quorum of the disks has it"
		atRisk       = "Until then, a power cut of all hosts can lose changes"
		keepData     = ". Before you restart a node, run 'doozer backup', because the data may be only in memory. " +
			"If data is missing after the restart, restore that file"
	)
	switch {
	case problem == journal.ErrOtherCluster.Error():
		return journal.OtherClusterRemedy
	case isReadOnly(problem) && isDurable:
		return makeWritable + stillSafe + sandboxAdvice
	case isReadOnly(problem):
		return makeWritable + atRisk + keepData + sandboxAdvice
	case isDurable:
		return repair + stillSafe
	}
	return repair + atRisk
}

// stillReports reports whether a member is neither gone nor silent, so that its reports still arrive.
func stillReports(s *clusterstatus.Status, id string) bool {
	isHeard := func(m clusterstatus.Member) bool { return m.ID == id && m.Silence < ConfirmSilence }
	isGone := func(g clusterstatus.GoneVoter) bool { return g.ID == id }
	return id == s.ID || slices.ContainsFunc(s.Members, isHeard) && !slices.ContainsFunc(s.Gone, isGone)
}
