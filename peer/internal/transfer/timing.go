package transfer

import (
	"time"
)

// Times of a transfer.
const (
	// A request for a snapshot is repeated after so many fill delays without an answer, then after twice as long each time.
	fetchRetry = 1

	sameDistance     = 2 * time.Millisecond // round trips that differ by no more do not decide which member sends
	FetchKeepAlive   = time.Second          // the longest pause between two requests, once parts arrive
	fetchLogInterval = 2 * time.Second      // the log shows the progress of a fetch
	FetchPatience    = 10 * time.Second     // a member that has sent parts, and then nothing, is given up
	collectTimeout   = 30 * time.Second     // a member that has not read the missed changes sends a snapshot
	SnapshotFresh    = time.Second          // a process that begins to fetch gets a kept snapshot that is not older
	SnapshotKept     = 30 * time.Second     // a snapshot is dropped if nobody asks for a part of it
)
