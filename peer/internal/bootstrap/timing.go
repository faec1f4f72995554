package bootstrap

import "time"

// Times of an assembly, in the order in which they pass. The first cluster of a list is founded about settleTime after
// the last process has started.
//
//	ResendEvery          0.3 s        an unanswered question is repeated
//	settleTime           1.5 s        once a majority is present, it waits for the rest of the list, and for members that are
//	                                  not in the list to dial it; they do so once a second
//	answerTime           2 s          a member says within this time whether its cluster has a majority
//	lookAgainTime        2 s          a disk that does not count is looked at again
//	turnTime             3 s          each process leaves the proposing to those before it in the list; a ballot gets as long,
//	                                  and twice as long at each attempt, up to 48 s on slow networks
//	offerTime            5 s          a process that is not in the list offers its data again within this time, or has ended
//	warnTime             5 s          the log names a process that owes a promise
//	listTime             10 s         a process that was met must have sent its list; a broken link is noticed before
//	observeTime          10 s         a process joins a cluster that has no majority, so that clients can read
//	DefaultPatience      2 min        an address that is out of reach no longer counts as a member that has the data
//	reminderInterval     5 min        the log repeats that a blocker is there
const (
	ResendEvery = 300 * time.Millisecond

	// DefaultPatience is the default of [AssemblyConfig.Patience].
	DefaultPatience = 2 * time.Minute

	settleTime       = 1500 * time.Millisecond
	answerTime       = 2 * time.Second
	lookAgainTime    = 2 * time.Second
	turnTime         = 3 * time.Second
	maxDoublings     = 4 // of turnTime
	offerTime        = 5 * time.Second
	warnTime         = 5 * time.Second
	listTime         = 10 * time.Second
	observeTime      = 10 * time.Second
	reminderInterval = 5 * time.Minute
)
