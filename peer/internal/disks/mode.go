package disks

import (
	"slices"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// A Mode says which list of disks counts. It follows from the log, so all members agree on it, whatever their flags are.
type Mode int

// The modes, in the order in which a cluster gets them.
const (
	// NoList: nobody has waited for the disks.
	NoList Mode = iota

	// FirstList: /ctl/disks has a list that counts as soon as all of its disks have stored it.
	FirstList

	// ByAddress: /ctl/disks counts, and the identity of a disk is the address of its host. An answer may wait for the
	// disks, but readers see a change at once. A durable cluster has this mode only until it is upgraded to level 3.
	ByAddress

	// ByIdentity: the record in /ctl/quorum counts. The disks commit the writes, and clients see nothing before that.
	ByIdentity
)

// Mode returns the mode as of the last applied change.
func (t *Tracker) Mode() Mode {
	switch lists, _ := t.lists(); {
	case t.Commits():
		return ByIdentity
	case len(lists.Current) > 0:
		return ByAddress
	case len(lists.Next) > 0:
		return FirstList
	}
	return NoList
}

// Commits reports whether the mode is ByIdentity. Unlike Mode, it reads no file.
func (t *Tracker) Commits() bool { return t.record.Commits() }

// A record is the content of /ctl/quorum, as it was applied.
type record struct {
	ctl.Quorum
	text string // "" if there is none
	rev  int64
	at   time.Duration // when it was applied
}

// An addressList is the content of /ctl/disks as of a rev.
type addressList struct {
	ctl.Quorum
	rev int64
}

// lists returns the disks that count in any mode, and the rev of the file that names them.
func (t *Tracker) lists() (*ctl.Quorum, int64) {
	if t.Commits() {
		return &t.record.Quorum, t.record.rev
	}
	body, rev, _ := t.node.Tree().Get(ctl.DisksPath)
	if rev != t.byAddress.rev {
		t.byAddress = addressList{ctl.ParseDisks(string(body)).Quorum(), rev}
	}
	return &t.byAddress.Quorum, rev
}

// ListedHosts returns the addresses of the disks that count in any mode, or are about to.
func (t *Tracker) ListedHosts() []string {
	lists, _ := t.lists()
	hosts := lists.Hosts()
	return slices.Concat(hosts.Current, hosts.Next)
}

// RecordOf returns the record in a tree, and the rev of its file.
func RecordOf(tree *store.Snapshot) (ctl.Quorum, int64) {
	body, rev, _ := tree.Get(ctl.QuorumPath)
	if !tree.HasLevel3() {
		return ctl.Quorum{}, rev
	}
	return ctl.ParseQuorum(string(body)), rev
}

// ReadRecord takes the rules from a tree that the store has, or is about to get.
func (t *Tracker) ReadRecord(tree *store.Snapshot) {
	q, rev := RecordOf(tree)
	t.record = record{Quorum: q, rev: rev, at: t.now}
	if q.Mode != "" {
		t.record.text = q.String()
	}
	if q.Commits() {
		t.wantDisks()
		t.NextRound()
	} else {
		t.progress.committed = 0
	}
	t.byAddress.rev = -1 // the tree may be of another cluster
	t.review.at = 0
	t.changes++
}

// Record returns the record. It is the zero value if there is none.
func (t *Tracker) Record() ctl.Quorum { return t.record.Quorum }

// RecordFile returns the content and the rev of the file of the record. The content is "" if it is no record.
func (t *Tracker) RecordFile() (text string, rev int64) { return t.record.text, t.record.rev }

// isDiskHost reports whether a host is listed, or may be soon.
func (t *Tracker) isDiskHost(host string) bool {
	if _, reports := t.progress.reports[host]; reports {
		return true
	}
	if t.Mode() == NoList {
		return slices.Contains(t.Hosts, host)
	}
	lists, _ := t.lists()
	return lists.HasHost(host)
}

// AwaitsFirstRecord reports whether this is a new cluster that will be durable, as far as this node knows, and has no record yet.
func (t *Tracker) AwaitsFirstRecord() bool {
	if !t.Durable || t.record.Mode != "" || !t.HasStorage || !t.node.Tree().HasLevel3() {
		return false
	}
	lacksFlag := func(host string) bool {
		answer, isKnown := t.rounds.answers[host]
		return isKnown && !answer.Durable
	}
	return t.Mode() < ByAddress && len(t.Hosts) <= ctl.MaxDisks && !slices.ContainsFunc(t.Hosts, lacksFlag)
}

// IsDiskExpected reports whether a list of disks names this host, or the first list will. A host with another -a than most, such as
// one that waits for doozer member add, must not mark its disk yet: its reports would keep the hosts from agreeing on a list.
func (t *Tracker) IsDiskExpected() bool {
	if lists, _ := t.lists(); lists.HasHost(t.Addr) || t.AwaitsFirstRecord() {
		return true
	}
	usual := t.journals.longestList(t.node.Cluster(), t.raw)
	if usual == "" { // observers may hold all slots, so that no host has marked its disk
		return t.journals.hasHeardAll(t.raw)
	}
	return usual == ctl.JoinHosts(t.Hosts)
}

// NeedsFirstList reports whether all writes wait for the disks, and no list of them counts yet. Then this node asks for
// the reports of the journals as if somebody waited, so that the first write need not wait for the list.
func (t *Tracker) NeedsFirstList() bool {
	return t.Durable && t.node.Joined() && t.Mode() < ByAddress
}

// isTurningDurable reports whether there can be no first list of disks yet, because a host that is not durable has no
// journal, or is being restarted.
func (t *Tracker) isTurningDurable() bool {
	return t.Mode() < ByAddress && slices.ContainsFunc(t.Hosts, func(host string) bool {
		a, known := t.rounds.answers[host]
		return known && !a.Durable && (!a.HasJournal || !t.answersLately(host))
	})
}
