package bootstrap

import (
	"log/slog"
	"slices"
	"time"

	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/recovery"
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

	hasQuorum bool     // as it has answered
	hosts     []string // those of the list that it counts to its cluster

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
func (a *Assembly) waitsFor(l *candidate, m recovery.Message) bool {
	switch {
	case m.Role == recovery.StrandedMember && a.hasAccepted(m.Journal.Cluster): // it has learned the founding, and may need this voter
		a.member(l.id, m.Journal.Cluster)
		return true
	case m.Role == recovery.StrandedMember:
		a.setMember(l, m.Journal.Cluster)
		l.goesOnSince, l.hasQuorum = 0, false
		if !l.waits {
			l.waits, l.metAt = true, a.now
			a.logOnce(slog.LevelInfo, "waits "+l.id, "a member has the data, and its cluster has no majority: waiting for it", "addr", l.addr)
		}
		return true
	case m.List != "" && (!m.Greets() || m.Role == recovery.Survivor): // it has left its cluster
		a.setMember(l, "")
	}
	return l.cluster != ""
}

// listedAnswered handles a member of the list that has a quorum.
func (a *Assembly) listedAnswered(m recovery.Message) {
	l := a.at(m.Addr)
	a.processAt(l, m.From)
	a.setMember(l, m.Cluster)
	l.waits, l.hasQuorum, l.hosts = false, true, m.Hosts()
	a.joinsMember()
}

// joinsMember ends the assembly if there is a member of the list to join. Another cluster may have taken an address of
// the list, so the cluster with most of its hosts comes first.
func (a *Assembly) joinsMember() bool {
	joinable := slices.DeleteFunc(slices.Clone(a.candidates), func(l candidate) bool { return !a.isJoinable(l) })
	if len(joinable) == 0 {
		return false
	}
	best := slices.MaxFunc(joinable, func(x, y candidate) int { return a.shareOf(x) - a.shareOf(y) })
	a.member(best.id, best.cluster)
	return true
}

// shareOf returns how many hosts of the list belong to the cluster of a member, or 0 unless it has reported a quorum.
func (a *Assembly) shareOf(member candidate) (share int) {
	for _, l := range a.candidates {
		isClaimed := l.cluster == "" && slices.Contains(member.hosts, l.addr)
		if member.hasQuorum && (l.cluster == member.cluster || isClaimed) {
			share++
		}
	}
	return share
}

// mayHaveRival reports whether another cluster than that of a member may still turn out to have more hosts of the list.
func (a *Assembly) mayHaveRival(member candidate) bool {
	return 2*a.shareOf(member) <= len(a.candidates) && slices.ContainsFunc(a.candidates, func(l candidate) bool {
		owesAnswer := l.cluster != "" && l.cluster != member.cluster && !l.hasQuorum && !l.waits
		return l.presence == untried || owesAnswer
	})
}

// isJoinable reports whether l is a member that has not said that this process should wait, or for which it has waited
// long enough. A process whose data may be newer than that of the member does not join.
func (a *Assembly) isJoinable(l candidate) bool {
	switch {
	case l.cluster == "" || l.cluster == a.config.Left || l.lacks:
		return false
	case l.hasQuorum && !a.mayHaveRival(l):
		return true
	case !l.waits:
		return a.now-l.metAt >= answerTime
	}
	return a.now-l.metAt >= observeTime && !a.isSurvivor() && a.includedBy(l.journal)
}

// metFormerCluster handles a member that reports a majority of the cluster that this process has left. If it has done so for observeTime,
// and has newer data, that cluster goes on, and the outcome names it. An earlier report proves nothing: an observer notices the end of the
// majority some seconds later.
func (a *Assembly) metFormerCluster(m recovery.Message) {
	l, own := a.at(m.Addr), a.own().journal
	isListed := l != nil && l.id == m.From
	isAhead := own != nil && m.Journal != nil && m.Journal.Rev > own.Rev
	if !a.isSurvivor() || !isListed || !isAhead {
		return
	}
	if l.goesOnSince == 0 {
		l.goesOnSince = max(a.now, 1)
	}
	if a.now-l.goesOnSince >= observeTime {
		a.result = &Outcome{Cluster: m.Cluster, Via: m.From}
	}
}

// mayJoin reports whether this process may join the cluster of a member. If this process has data of a lost cluster in memory, the
// other cluster must go on from there. Otherwise both have data that the other one lacks, and a person has to decide.
func (a *Assembly) mayJoin(m recovery.Message) bool {
	if a.hasAccepted(m.Cluster) {
		return true // it begins with the data of this process, or of another one that was newer
	}
	if !a.isSurvivor() || m.Cluster == a.config.Left || m.Succeeds(a.config.Left) {
		return true
	}
	if l := a.at(m.Addr); l != nil && l.cluster == m.Cluster {
		l.lacks = true
	}
	a.logOnce(slog.LevelError, m.Cluster, "a cluster lives that does not have the data of this process: save that by 'doozer backup' if you need it, and start this process again",
		"member", m.Addr, "cluster", m.Cluster, "left", a.config.Left)
	return false
}

// includedBy reports whether this process has read its journal, and the data of a member has all that it has.
func (a *Assembly) includedBy(data *codec.Journal) bool {
	own := a.own().journal
	return own != nil && covers(data, own)
}

// takeList takes over the list of a process that has the data of a former cluster in memory, if its claim outranks that of this process. The
// list names the hosts of the voters, and these may have changed since this process got its own list.
func (a *Assembly) takeList(m recovery.Message) {
	if m.From == a.listFrom.ID {
		a.listAt = a.now
	}
	claims := (m.Role == recovery.Survivor || m.Role == recovery.LeavingMember) && m.Journal.HasData()
	if !claims || m.List == a.list() {
		return
	}
	theirs := m.Claim()
	fits := slices.Contains(theirs.Hosts, a.config.Addr) && len(theirs.Hosts) <= codec.MaxAssembly
	keepsList := a.isSurvivor() && (a.own().journal == nil || a.othersMayFound())
	if !fits || keepsList || !theirs.Outranks(a.claim(false)) {
		return
	}
	a.config.Logger.Info("taking over the list of addresses of a process that has the data", "addr", m.Addr, "list", m.List, "before", a.list())
	a.setList(theirs.Hosts)
	a.listFrom, a.listData, a.listAt = codec.Voter{ID: m.From, Addr: m.Addr}, m.Journal, a.now
}

// claim returns the list, and the newest data of the survivors that have the same list, or of all disks, too. The data that the list
// came from counts also if its process is not in the list.
func (a *Assembly) claim(disks bool) recovery.Claim {
	c := recovery.Claim{Data: a.listData, Hosts: a.Addrs()}
	for _, l := range a.candidates {
		if !l.hasData() || l.listMatch != sameList {
			continue
		}
		counts := disks || l.journal.Memory || l.left != ""
		if counts && (c.Data == nil || !recovery.IsNewer(c.Data, l.journal)) {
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
	if a.isSurvivor() { // this process claims the list itself now
		a.listFrom, a.listData = codec.Voter{}, nil
		return
	}
	if slices.ContainsFunc(a.candidates, func(l candidate) bool {
		return a.outOfReach(&l) || l.listMatch == unknownList && a.listTimeout(&l).runs(a.now)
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
	return f != nil && (a.mayLearn(a.acceptedFrom) || slices.ContainsFunc(f.Voters, a.mayLearn))
}

// mayLearn is othersMayFound for one process.
func (a *Assembly) mayLearn(v codec.Voter) bool {
	l := a.at(v.Addr)
	if v.ID == a.config.ID || l == nil {
		return v.ID != a.config.ID
	}
	gaveUp := l.id != "" && l.cluster == "" && l.ballotsOver >= a.accepted.ballot
	return !l.hasEnded(v.ID) && !gaveUp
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
