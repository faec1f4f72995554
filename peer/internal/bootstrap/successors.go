package bootstrap

import (
	"slices"

	"github.com/ha/doozerd/peer/internal/recovery"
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
