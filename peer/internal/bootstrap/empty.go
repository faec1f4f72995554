package bootstrap

import (
	"slices"

	"github.com/ha/doozerd/peer/codec"
)

// An empty durable cluster is founded only by all hosts of the list together, however long that takes. A missing host
// may have the data, such as a backup that the operator is still copying. Clients would then read an empty tree, and the
// late host would join the empty cluster. The wait costs no write, because a new durable cluster needs all its disks.
//
// The rule applies when a process accepts a founding, and not to the waits before. So it also holds if a host leaves
// during a ballot, and if the proposer runs a release without the rule.

// mayHideData reports whether f is an empty cluster that a durable process must not accept, because it leaves out a host
// that may have data. A voter of f checks its own journal.
func (a *Assembly) mayHideData(f *codec.Founding) bool {
	if !a.config.Durable || f.Source != "" {
		return false
	}
	return slices.ContainsFunc(a.candidates, func(l candidate) bool {
		isVoter := slices.ContainsFunc(f.Voters, func(v codec.Voter) bool { return v.Addr == l.addr })
		return !isVoter && !l.isKnownEmpty()
	})
}

// isKnownEmpty reports whether a process is present and has no data. A process that only attaches has no journal.
func (l *candidate) isKnownEmpty() bool {
	hasEmptyJournal := l.journal != nil && !l.journal.HasData() && !l.journal.Damaged
	return l.id != "" && (hasEmptyJournal || l.listMatch == noList)
}

// needsAllHosts reports whether the processes that are present would found an empty durable cluster.
func (a *Assembly) needsAllHosts() bool {
	return a.config.Durable && !slices.ContainsFunc(a.candidates, func(l candidate) bool { return l.hasData() })
}
