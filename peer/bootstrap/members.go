package bootstrap

import (
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/succession"
	"github.com/ha/doozerd/peer/codec"
)

// This file is about members that an assembly meets. A member of a cluster with a majority ends the assembly: this process joins
// it. A member without a majority says that this process should wait:
//
//   - If the majority of its cluster comes back, the member says so, and this process joins.
//   - If the majority has ended, the member leaves its cluster, and takes part in the assembly with the data that it has in
//     memory. That counts like a journal.
//   - If neither happens for a while, some host does not answer. This process joins the cluster as an observer, so that clients
//     can read here. Members of a cluster without a majority can take part in an assembly later.

// A membership is what is known of a process that was met as a member.
type membership struct {
	cluster string        // its id; "" if the process there is no member
	metAt   time.Duration // when this process met it there, or heard that it waits
	waits   bool          // it has no majority
	lacks   bool          // its cluster does not have the data of this process

	// goesOnSince is since when the process there has reported a majority of the cluster that this process has left; 0 if it does not.
	goesOnSince time.Duration
}

// setMember records the cluster of the process at l, which may be "".
func (a *Assembly) setMember(l *candidate, cluster string) {
	if l.cluster == cluster {
		return
	}
	l.membership = membership{cluster: cluster, metAt: a.now}
	l.listMatch, l.since, a.greetAt = unknownList, a.now, a.now
}

// waitsFor handles what a note says about the cluster of its sender. It reports whether this process has to wait for it.
func (a *Assembly) waitsFor(l *candidate, m *codec.Assemble) bool {
	switch v := a.accepted.value; {
	case m.NoMajority && m.Journal != nil && v != nil && v.Cluster == m.Journal.Cluster: // it has learned the founding, and may need this voter
		a.member(l.id, v.Cluster)
		return true
	case m.NoMajority && m.Journal != nil:
		a.setMember(l, m.Journal.Cluster)
		l.goesOnSince = 0
		if !l.waits {
			l.waits, l.metAt = true, a.now
			a.logOnce(slog.LevelInfo, "waits "+l.id, "a member has the data, and its cluster has no majority: waiting for it", "addr", l.addr)
		}
		return true
	case m.List != "" && (m.Kind != codec.AssembleGreet || m.Left != ""): // it has left its cluster
		a.setMember(l, "")
	}
	return l.cluster != ""
}

// joinsMember ends the assembly if a member has not said that this process should wait, or if it has waited long enough. A
// process whose journal may have more than the member does not join.
func (a *Assembly) joinsMember() bool {
	for _, l := range a.candidates {
		limit := answerTime
		if l.waits {
			limit = observeTime
		}
		if l.cluster == "" || l.cluster == a.config.Left || l.lacks || a.now-l.metAt < limit || l.waits && (a.config.Left != "" || a.own().journal == nil || !a.includedBy(&l)) {
			continue
		}
		a.member(l.id, l.cluster)
		return true
	}
	return false
}

// metFormerCluster handles a member that reports a majority of the cluster that this process has left. If it has done so for observeTime,
// and has newer data, that cluster goes on, and the outcome names it. An earlier report proves nothing: an observer notices the end of the
// majority some seconds later.
func (a *Assembly) metFormerCluster(from string, m *codec.Assemble) {
	l, own := a.at(m.Addr), a.own().journal
	if a.config.Left == "" || l == nil || l.id != from || own == nil || m.Journal == nil || m.Journal.Rev <= own.Rev {
		return
	}
	if l.goesOnSince == 0 {
		l.goesOnSince = max(a.now, 1)
	}
	if a.now-l.goesOnSince >= observeTime {
		a.result = &Outcome{Cluster: m.Cluster, Via: from}
	}
}

// mayJoin reports whether this process may join the cluster of a member. If this process has data of a lost cluster in memory, the
// other cluster must go on from there. Otherwise both have data that the other one lacks, and a person has to decide.
func (a *Assembly) mayJoin(m *codec.Assemble) bool {
	if v := a.accepted.value; v != nil && v.Cluster == m.Cluster {
		return true // it begins with the data of this process, or of another one that was newer
	}
	if a.config.Left == "" || m.Cluster == a.config.Left || m.Journal != nil && ctl.ParseOrigin([]byte(m.Journal.Origin)).Has(a.config.Left) {
		return true
	}
	if l := a.at(m.Addr); l != nil && l.cluster == m.Cluster {
		l.lacks = true
	}
	a.logOnce(slog.LevelError, m.Cluster, "a cluster lives that does not have the data of this process: save that by 'doozer backup' if you need it, and start this process again",
		"member", m.Addr, "cluster", m.Cluster, "left", a.config.Left)
	return false
}

// includedBy reports whether a member has all that the journal of this process has.
func (a *Assembly) includedBy(l *candidate) bool {
	own := a.own().journal
	return !own.HasData() || l.journal.HasData() && succession.IsNewer(l.journal, own)
}

// takeList takes over the list of a process that has the data of a former cluster in memory, if its claim outranks that of this process. The
// list names the hosts of the voters, and these may have changed since this process got its own list.
func (a *Assembly) takeList(from string, m *codec.Assemble) {
	if from == a.listFrom.ID {
		a.listAt = a.now
	}
	if !m.Journal.HasData() || !m.Journal.Memory && m.Left == "" || m.NoMajority || m.List == "" || m.List == a.list() {
		return
	}
	theirs := succession.Claim{Data: m.Journal, Hosts: strings.Fields(m.List)}
	if !slices.Contains(theirs.Hosts, a.config.Addr) || len(theirs.Hosts) > codec.MaxAssembly || a.config.Left != "" && (a.own().journal == nil || a.othersMayFound()) || !theirs.Outranks(a.claim(false)) {
		return
	}
	a.config.Logger.Info("taking over the list of addresses of a process that has the data", "addr", m.Addr, "list", m.List, "before", a.list())
	a.setList(theirs.Hosts)
	a.listFrom, a.listData, a.listAt = codec.Voter{ID: from, Addr: m.Addr}, m.Journal, a.now
}

// claim returns the list, and the newest data of the survivors that have the same list, or of all disks, too. The data that the list
// came from counts also if its process is not in the list.
func (a *Assembly) claim(disks bool) succession.Claim {
	c := succession.Claim{Data: a.listData, Hosts: a.Addrs()}
	for _, l := range a.candidates {
		if l.id != "" && l.listMatch == sameList && l.journal.HasData() && (l.journal.Memory || l.left != "" || disks) && (c.Data == nil || !succession.IsNewer(c.Data, l.journal)) {
			c.Data = l.journal
		}
	}
	return c
}

// returnToList gives up a list that this process has taken over, if the process that it came from has ended, and no other one has the data.
// Processes that were started since have never heard of that list.
func (a *Assembly) returnToList() {
	if a.listFrom.ID == "" {
		return
	}
	switch l := a.at(a.listFrom.Addr); {
	case l == nil && a.now-a.listAt < offerTime: // it is not in its own list
		return
	case l != nil && !l.hasEnded(a.listFrom.ID):
		return
	}
	if a.config.Left != "" { // this process claims the list itself now
		a.listFrom, a.listData = codec.Voter{}, nil
		return
	}
	if slices.ContainsFunc(a.candidates, func(l candidate) bool {
		return a.outOfReach(l) || l.id != "" && l.listMatch == unknownList && a.now-l.since < listTime
	}) {
		return // it may have the data, too
	}
	if k := slices.IndexFunc(a.candidates, func(l candidate) bool { return l.id != "" && l.left != "" }); k >= 0 {
		a.listFrom, a.listData = codec.Voter{ID: a.candidates[k].id, Addr: a.candidates[k].addr}, nil
		return
	}
	a.config.Logger.Info("using the own list of addresses again: the process that had the data has ended", "addr", a.listFrom.Addr)
	a.setList(a.config.Addrs)
	a.listFrom, a.listData = codec.Voter{}, nil
}

// setList makes addrs the list. What is known of the hosts that were in it before stays.
func (a *Assembly) setList(addrs []string) {
	if !a.othersMayFound() { // its voters may not be in the new list, so this process could not find that out again
		a.accepted = ballotValue{}
	}
	var candidates []candidate
	for _, addr := range slices.Sorted(slices.Values(addrs)) {
		if l := a.at(addr); l != nil {
			candidates = append(candidates, *l)
		} else {
			candidates = append(candidates, candidate{addr: addr})
		}
	}
	a.candidates, a.ballot, a.majoritySince = candidates, 0, 0
	for k := range a.candidates {
		if l := &a.candidates[k]; l.addr != a.config.Addr {
			l.listMatch = unknownList
			if l.presence == occupied {
				l.since = a.now
			}
		}
	}
}

// othersMayFound reports whether this process has accepted a founding that its proposer or another voter may have learned, or may still learn
// without asking this process again. A process that has ended cannot, nor one that still assembles and has said that the ballot is over.
func (a *Assembly) othersMayFound() bool {
	f := a.accepted.value
	return f != nil && slices.ContainsFunc(append([]codec.Voter{a.acceptedFrom}, f.Voters...), func(v codec.Voter) bool {
		l := a.at(v.Addr)
		return v.ID != a.config.ID && (l == nil || !l.hasEnded(v.ID) && (l.id == "" || l.cluster != "" || l.ballotsOver < a.accepted.ballot))
	})
}

// Addrs returns the addresses of the list, which may have changed since the assembly began.
func (a *Assembly) Addrs() (addrs []string) {
	for _, l := range a.candidates {
		addrs = append(addrs, l.addr)
	}
	return addrs
}

// slots returns how many slots a cluster has that begins with the data of j, which may be nil.
func (a *Assembly) slots(j *codec.Journal) int {
	if j.HasData() && j.Memory {
		return min(max(j.Slots, len(a.candidates)), codec.MaxAssembly)
	}
	return len(a.candidates)
}

// settleTime returns how long to wait for the rest of the list, and for members that are not in it. Members that come from a lost
// cluster have found out before that nobody else is there.
func (a *Assembly) settleTime() time.Duration {
	if a.present() == len(a.candidates) && slices.ContainsFunc(a.candidates, func(l candidate) bool { return l.journal.HasData() && l.journal.Memory }) {
		return 0
	}
	return settleTime
}
