package peer

import (
	"github.com/ha/doozerd/peer/internal/core"
	"github.com/ha/doozerd/peer/internal/disks"
)

// Errors of a proposal.
var (
	// ErrReadOnly means that the node is not a voter. The mutation was not applied.
	ErrReadOnly = core.ErrReadOnly

	// ErrNoMajority means that no majority responded in time. The mutation was not applied, and never will be.
	ErrNoMajority = core.ErrNoMajority

	// ErrOutcomeUnknown reports a proposal whose decision this node does not know. It may have happened, or
	// happen later.
	ErrOutcomeUnknown = core.ErrOutcomeUnknown
)

// Errors of [Node.Escape].
var (
	// ErrMajority: the cluster has a majority, so there is no reason to escape.
	ErrMajority = core.ErrMajority

	// ErrHearsVoter: this node is an observer and hears a voter, which may have a majority.
	ErrHearsVoter = core.ErrHearsVoter

	// ErrFormerVoter: this node became a voter by a change that is not complete, and hears a voter from before the
	// change, which may know decisions that this node does not. The error that wraps ErrFormerVoter names that voter.
	ErrFormerVoter = core.ErrFormerVoter
)

// leftClusterError refuses an escape at a node that still serves reads, although other hosts may already rely on its
// promise or on its votes. The error matches [ErrReadOnly], but has another text, because the node need not be an observer.
type leftClusterError struct{}

func (leftClusterError) Unwrap() error { return ErrReadOnly }

func (leftClusterError) Error() string {
	return "this node has left its cluster for a recovery with other hosts, so it cannot escape: " +
		"follow 'doozer status', which may suggest 'doozer salvage' instead"
}

// Errors of [Node.ChangeDisks].
var (
	// ErrDisksPending: the change is not complete. The error that wraps it says what it waits for.
	ErrDisksPending = core.ErrDisksPending

	// ErrNoDiskQuorum: the cluster has no stored list of disks.
	ErrNoDiskQuorum = disks.ErrNoRecord
)

// ErrOtherName reports the journal of a cluster that has another name.
var ErrOtherName = core.ErrOtherName
