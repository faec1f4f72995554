package explorer

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/disks"
	"github.com/ha/doozerd/peer/internal/epoch"
	"github.com/ha/doozerd/store"
)

// This file asks the real tracker what a member commits, confirms and proposes. A state has no trackers: each question
// builds one from the log.

// allRevs is the limit of a member that has missed no report.
const allRevs = math.MaxInt64

// A roster is an epoch with its members, one of which is asked.
type roster struct {
	log   id
	self  int16
	hosts [maxHosts]struct {
		list    letters // 0 unless the host is a member
		disk    byte
		promise int8
	}
}

func (w *world) rosterOf(s *state, e int8, self int) roster {
	r := roster{log: s.logs[e], self: int16(self)}
	for k := range maxHosts {
		h := w.host(s, k)
		if h.isMember && w.epochOf(h.memory) == e {
			r.hosts[k].list, r.hosts[k].disk, r.hosts[k].promise = h.list, h.disk, h.promise
		}
	}
	return r
}

// A member is the node of a tracker. Methods that the tracker does not call here are missing.
type member struct {
	disks.Node
	disks.Members
	tracker *disks.Tracker
	cluster string
	tree    *store.Snapshot
	sent    []codec.Note
	records []string
}

func (m *member) Cluster() string                     { return m.cluster }
func (m *member) Tree() *store.Snapshot               { return m.tree }
func (m *member) Joined() bool                        { return true }
func (m *member) TakesPart() bool                     { return true }
func (m *member) Writable() bool                      { return true }
func (m *member) Rank() int                           { return 0 }
func (m *member) Peers() []string                     { return nil }
func (m *member) Hosts() []codec.Voter                { return nil }
func (m *member) HasMemberAt(string) bool             { return true }
func (m *member) IsRemovedAt(string) bool             { return false }
func (m *member) AddrOf(string) string                { return "" }
func (m *member) Instance() uint64                    { return 0 }
func (m *member) Request(store.Mutation) bool         { return true }
func (m *member) Send(n codec.Note)                   { m.sent = append(m.sent, n) }
func (m *member) ProposeRecord(q ctl.Quorum, _ int64) { m.records = append(m.records, q.String()) }

func (m *member) hear(c codec.Confirmation) {
	m.tracker.Take(&codec.Note{Kind: codec.Confirmed, Confirmation: c})
}

// replay returns a member at the host k that has applied a whole log. It has heard of no disk with more than the rev upTo.
func (w *world) replay(l log, k int, list letters, upTo int64) *member {
	m := &member{cluster: w.entries.all[l.first].Cluster, tree: w.treeOf(l.first)}
	t := disks.New(disks.Config{
		ID: "self", Addr: addrOf(k), Hosts: list.addrs(), Durable: true, FillDelay: time.Second, WriteTimeout: time.Minute,
	}, m, m)
	m.tracker = t
	t.SetTime(time.Second, time.Second)
	t.ReadRecord(m.tree)
	t.NoteInstalled(m.tree.Rev())
	if committed := min(w.rev(l.committed), upTo); committed >= m.tree.Rev() {
		m.hear(codec.Confirmation{Committed: committed})
	}
	for k, r := range l.reports {
		if r.disk != 0 {
			m.hear(codec.Confirmation{Host: addrOf(k), Disk: nameOf(r.disk), Stored: min(w.rev(r.stored), upTo)})
		}
	}
	for at := l.first; ; {
		if rev := t.NextCommit(); rev > 0 {
			t.NoteCommitted(rev)
		}
		if at == l.last {
			return m
		}
		at = w.next(at, l.last)
		m.tree = w.treeOf(at)
		if w.isRecord(at) {
			t.ReadRecord(m.tree)
		}
		t.NoteApplied("", nil, m.tree.Rev())
	}
}

// commit returns the log with all that some member can commit.
func (w *world) commit(l log) id {
	return remember(w.commits, l, func() id {
		committed := w.rev(l.committed)
		for k := range maxHosts {
			committed = max(committed, w.replay(l, k, 0, allRevs).tracker.Committed())
		}
		l.committed = w.upTo(l.last, committed)
		return w.logs.id(l)
	})
}

// askRound lets some members report and confirm, long after the others were last heard.
func (w *world) askRound(m *member, r roster, answering letters, upTo int64) (isConfirmed bool) {
	l, t := w.logs.all[r.log], m.tracker
	t.SetTime(2*disks.JointTimeout, 2*disks.JointTimeout)
	round := t.NextRound()
	t.SendRound()
	t.AwaitRound(round, func(ok bool) { isConfirmed = ok })
	t.NoteMark(disks.Mark{})
	for k, h := range r.hosts {
		if h.list == 0 || !answering.has(k) {
			continue
		}
		if l.reports[k].disk == h.disk {
			t.NoteJournal(codec.JournalReport{
				Name: addrOf(k), Host: addrOf(k), Hosts: w.reportedList(r, k, answering), Cluster: m.cluster,
				Disk: nameOf(h.disk), Stored: min(w.rev(l.reports[k].stored), upTo),
			})
		}
		for _, n := range w.answerTo(question{l.first, k, h.disk, h.promise, round}) {
			m.hear(n.Confirmation)
		}
	}
	return isConfirmed
}

// reportedList returns the -a that the member k reports. It knows the aliases of the hosts that answer.
func (w *world) reportedList(r roster, k int, answering letters) string {
	list := ctl.JoinHosts(r.hosts[k].list.addrs())
	if w.aliases == "" {
		return list
	}
	aliases := map[string]string{}
	for pair := range strings.FieldsSeq(w.aliases) {
		name, host := index(rune(pair[0])), index(rune(pair[1]))
		if r.hosts[host].list != 0 && answering.has(host) {
			aliases[addrOf(name)] = addrOf(host)
		}
	}
	last := w.logs.all[r.log].last
	t := w.replay(log{first: last, last: last}, k, 0, 0).tracker
	t.NoteMark(disks.Mark{ID: nameOf(r.hosts[k].disk), IsMarked: true})
	return t.ResolveAliases(list, aliases)
}

// A question asks a member of the epoch with some first entry to confirm a round.
type question struct {
	first   id
	host    int
	disk    byte
	promise int8
	round   uint64
}

func (w *world) answerTo(q question) []codec.Note {
	return remember(w.answers, q, func() []codec.Note {
		m := w.replay(log{first: q.first, last: q.first}, q.host, 0, 0)
		m.tracker.NoteMark(disks.Mark{ID: nameOf(q.disk), Least: epoch.First(int64(q.promise)), IsMarked: true})
		m.tracker.Take(&codec.Note{Kind: codec.Confirm, Confirmation: codec.Confirmation{Round: q.round}})
		return m.sent
	})
}

// isConfirmed reports whether a renewal succeeds if all members of an epoch answer.
func (w *world) isConfirmed(r roster) bool {
	return remember(w.confirms, r, func() bool {
		return w.askRound(w.replay(w.logs.all[r.log], 0, 0, allRevs), r, everybody, allRevs)
	})
}

// proposals are the records that a member proposes.
type proposals struct {
	informed []string // if it hears everything
	possible []string // also if it misses one other member, or the reports for the last record
}

func (w *world) recordsBy(r roster) proposals {
	return remember(w.proposals, r, func() proposals {
		l := w.logs.all[r.log]
		ask := func(answering letters, upTo int64) []string {
			m := w.replay(l, int(r.self), r.hosts[r.self].list, upTo)
			w.askRound(m, r, answering, upTo)
			m.tracker.Tick()
			if w.add+w.remove != "" {
				_ = m.tracker.ChangeRecord(lettersOf(w.add).addrs(), lettersOf(w.remove).addrs()) // the command repeats it
			}
			return m.records
		}
		informed := ask(everybody, allRevs)
		possible := slices.Concat(informed, ask(everybody, w.entries.all[l.last].recordRev-1))
		for k, h := range r.hosts {
			if h.list != 0 && k != int(r.self) {
				possible = append(possible, ask(everybody&^(1<<k), allRevs)...)
			}
		}
		slices.Sort(possible)
		return proposals{informed, slices.Compact(possible)}
	})
}
