package bootstrap

import (
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/recovery"
)

// This file is about processes that are not in the list, but may have the data of its hosts:
//
//   - A member dials this process, because it knows this address as that of another member. If no host of the list is a member, this
//     process joins it.
//   - A process has left a lost cluster, and looks for the next one: see offer.

// An unlistedMember is a member that has dialled this process and is not in the list.
type unlistedMember struct {
	addr, id, cluster string
	since             time.Duration
	answered          bool
	hasMajority       bool
	regroups          bool           // it leaves its lost cluster, because its host is needed to create the next one
	data              *codec.Journal // nil if it has not said what it has
	heardAt           time.Duration  // when it last said something
}

// maxUnlisted bounds the members that this process remembers.
const maxUnlisted = codec.MaxAssembly

// noteUnlisted records a member that is not in the list.
func (a *Assembly) noteUnlisted(addr, id, cluster string) *unlistedMember {
	k := slices.IndexFunc(a.unlisted, func(m *unlistedMember) bool { return m.addr == addr })
	if k >= 0 && a.unlisted[k].id == id && a.unlisted[k].cluster == cluster {
		return a.unlisted[k]
	}
	m := &unlistedMember{addr: addr, id: id, cluster: cluster, since: a.now}
	switch {
	case k >= 0:
		a.unlisted[k] = m
	case len(a.unlisted) == maxUnlisted:
		a.unlisted = append(a.unlisted[1:], m)
	default:
		a.unlisted = append(a.unlisted, m)
	}
	return m
}

// unlistedAnswered records what a member has said that is not in the list.
func (a *Assembly) unlistedAnswered(m recovery.Message) {
	if a.hasAccepted(m.Journal.Cluster) { // with another list; it has learned the founding, and may need this voter
		a.member(m.From, m.Journal.Cluster)
		return
	}
	u, stranded := a.noteUnlisted(m.Addr, m.From, m.Journal.Cluster), m.Role == recovery.StrandedMember
	u.answered, u.hasMajority, u.data, u.heardAt = true, !stranded, m.Journal, a.now
	u.regroups = stranded && slices.Contains(m.Hosts(), m.Addr)
}

// greetUnlisted repeats the question to members that have not answered. It also asks the process with the last offer: that may have joined
// a cluster since.
func (a *Assembly) greetUnlisted() {
	for _, m := range a.unlisted {
		if !m.answered {
			a.send(m.id, codec.Assemble{Kind: codec.AssembleGreet})
		}
	}
	if a.offer.isCurrent(a) {
		a.send(a.offer.id, codec.Assemble{Kind: codec.AssembleGreet})
	}
}

// joinsUnlisted ends the assembly if this process may join a member that is not in the list. That member may be the last
// one that has the data of our predecessors. But it may also belong to another cluster, which knows this address from
// the past. So members in the list come first: every address must have been tried. If this process has accepted a
// founding that other voters may have learned, it joins nobody else.
func (a *Assembly) joinsUnlisted() bool {
	if len(a.unlisted) == 0 || a.othersMayFound() || slices.ContainsFunc(a.candidates, func(l candidate) bool {
		return l.presence == untried || l.cluster != ""
	}) {
		return false
	}
	best := a.bestUnlisted()
	if best == nil {
		return false
	}
	a.member(best.id, best.cluster)
	return true
}

// unlistedWaits returns the members that are not in the list and may have data which is missing here. No cluster is
// founded before they take part, or this process joins them.
func (a *Assembly) unlistedWaits() (waits []wait) {
	if a.othersMayFound() {
		return nil
	}
	for _, m := range a.unlisted {
		if !m.answered || a.isMissing(m.data) {
			waits = append(waits, wait{m.addr, timeout{m.since, answerTime}})
		}
		if a.needsVotesOf(m) {
			waits = append(waits, wait{m.addr, timeout{m.since, a.config.Patience}})
		}
	}
	return waits
}

// needsVotesOf reports whether a member is about to leave its lost cluster, and its votes may have more than the newest journal of that.
func (a *Assembly) needsVotesOf(m *unlistedMember) bool {
	return m.regroups && a.now-m.heardAt < offerTime && slices.ContainsFunc(a.candidates, func(l candidate) bool {
		return l.hasData() && l.journal.Cluster == m.cluster
	})
}

// offerWaits returns the process with the last offer, if it must take part, or the hosts of its list create the cluster.
func (a *Assembly) offerWaits() []wait {
	switch o := &a.offer; {
	case !o.isCurrent(a):
	case o.journal == nil: // it was asked whether it has an offer
		return []wait{{o.addr, timeout{o.heardAt, answerTime}}}
	case a.isMissing(o.journal), recovery.Claim{Data: o.journal, Hosts: strings.Fields(o.list)}.Outranks(a.claim(true)):
		return []wait{{o.addr, timeout{o.heardAt, offerTime}}}
	}
	return nil
}

// isMissing reports whether j has data that no process of the list has.
func (a *Assembly) isMissing(j *codec.Journal) bool {
	return j.HasData() && !slices.ContainsFunc(a.candidates, func(l candidate) bool { return l.hasData() && recovery.IsNewer(l.journal, j) })
}

// bestUnlisted returns the member to join, or nil if there is none yet. Without a majority, a member may belong to a cluster that another one
// has gone on from. So this process waits a moment for others, and does not join if its own journal is newer, or not read yet.
func (a *Assembly) bestUnlisted() (best *unlistedMember) {
	for _, m := range a.unlisted {
		switch waited, stranded := a.now-m.since, m.answered && !m.hasMajority; {
		case !m.answered && waited < answerTime, stranded && waited < settleTime:
			return nil
		case stranded && !a.includedBy(m.data):
		case best == nil || covers(m.data, best.data):
			best = m
		}
	}
	return best
}

// An offer is what a process has said that is not in the list, and has left a lost cluster with the data. Either it looks for a member, and
// takes part with a list that names it, too, if there is none: see takeList. Or it founds the next cluster with the hosts of another list.
// While the journal is nil, the process was asked whether it has an offer.
type offer struct {
	addr, id string
	list     string // "" while it looks for a member
	journal  *codec.Journal
	heardAt  time.Duration
}

// askAgain is called when this process could not join a member. That one may have left its cluster with the data. It has said so, but that came
// while this process was trying to join it.
func (a *Assembly) askAgain() {
	if a.result == nil || a.offer.isCurrent(a) {
		return
	}
	for _, m := range a.unlisted {
		if m.id == a.result.Via {
			a.offer = offer{addr: m.addr, id: m.id, heardAt: a.now}
		}
	}
}

func (a *Assembly) takeOffer(m recovery.Message) {
	if o := &a.offer; o.id != m.From && o.isCurrent(a) && !covers(m.Journal, o.journal) {
		return
	}
	a.offer = offer{m.Addr, m.From, m.List, m.Journal, a.now}
	if a.awaited(offeredData|unlistedData) == m.Addr {
		a.logOnce(slog.LevelInfo, "offer "+m.From, "a process that is not in the list has data which is missing here: waiting for it", "addr", m.Addr, "data", m.Journal)
	}
	if m.Assembles() {
		a.onGreet(m.From, m.Assemble)
	}
}

// isCurrent reports whether the process with the offer was heard lately, and is still not in the list.
func (o *offer) isCurrent(a *Assembly) bool {
	return o.id != "" && a.now-o.heardAt < offerTime && a.at(o.addr) == nil
}
