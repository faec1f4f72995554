package bootstrap

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ha/doozerd/peer/internal/reach"
	"github.com/ha/doozerd/peer/internal/recovery"
	"github.com/ha/doozerd/peer/link"
)

// A host that has left a running cluster knows from its journal who the voters were then: its successors. They need no
// other host for a quorum. So one that is unreachable may still serve, however long that lasts.

// SetSuccessors names the addresses of the voters, if the journal of this host ends after it has left their cluster.
func (a *Assembly) SetSuccessors(addrs []string) { a.successors = addrs }

func (a *Assembly) successorTimeout(l *candidate) timeout {
	if l.presence == silent && slices.Contains(a.successors, l.addr) && a.knowsLastVoters() {
		return forever
	}
	return timeout{}
}

// knowsLastVoters reports whether no process is present that has seen more of the cluster. That one would decide.
func (a *Assembly) knowsLastVoters() bool {
	own := a.own().journal
	return own.HasData() && !slices.ContainsFunc(a.candidates, func(l candidate) bool {
		if !l.hasData() {
			return false
		}
		hasStayed := slices.Contains(a.successors, l.addr) && l.journal.Cluster == own.Cluster
		return hasStayed || recovery.IsBetter(l.journal, own)
	})
}

// Remedy tells the operator how to end the wait. It is "" if no host or disk is missing, and no mistake is known.
// show formats addresses, which may come from other processes.
func (a *Assembly) Remedy(show func(string) string) string {
	if mistake := a.mistake(show); mistake != "" {
		return mistake
	}
	missing := a.Missing()
	if len(missing) == 0 && len(a.missingDisks) > 0 {
		return fmt.Sprintf("most disks of the former cluster must show their data: start %s with their disks (%s). If they are lost, see doozer help salvage",
			show(strings.Join(a.missingDisks, ", ")), movedJournalHint)
	}
	if len(missing) == 0 {
		return ""
	}
	hosts := show(strings.Join(missing, " and "))
	_, reported := a.waits(reportedBlocker)
	isSuccessor := func(w wait) bool { return a.at(w.addr) != nil && slices.Contains(missing, w.addr) }
	if !a.mustWait(silentSuccessor) && !slices.ContainsFunc(reported, isSuccessor) {
		return fmt.Sprintf("%s. Or wait: after %v, the others go on if they are the majority", a.reach(missing, show), a.config.Patience)
	}
	rest := slices.DeleteFunc(slices.Clone(a.Addrs()), func(addr string) bool { return slices.Contains(missing, addr) })
	for i := range rest {
		rest[i] = show(rest[i])
	}
	return fmt.Sprintf("the cluster may still run on %s: %s. If that is gone for good, "+
		"accept the loss of its writes: restart the other hosts with doozerd -a %s", hosts, a.reach(missing, show), strings.Join(rest, ","))
}

// reach says what to do about each of some missing hosts.
func (a *Assembly) reach(missing []string, show func(string) string) string {
	var remedies []string
	for _, addr := range missing {
		var failure error
		switch l := a.at(addr); {
		case l == nil:
		case l.presence == vacant:
			failure = link.ErrNobody
		case l.presence == silent:
			failure = l.cause
		}
		remedies = append(remedies, reach.Remedy(show(addr), failure))
	}
	return strings.Join(remedies, "; ")
}
