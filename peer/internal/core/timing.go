package core

import (
	"time"
)

// Times after which a node sends clients to other nodes.
const (
	QuorumSilence         = 4               // fill delays in which a voter has missed its quorum
	observerQuorumSilence = 8               // the same for an observer, which may only be switching to another voter
	MaxLag                = 2 * time.Second // for which the node has lacked a decision
)

// readIndexRetry is after how many fill delays an observer asks again for a barrier.
const readIndexRetry = 2

// afterUpload is how long the last batches of an upload have for their decision, if their write timeout has passed.
const afterUpload = 5 * time.Second
