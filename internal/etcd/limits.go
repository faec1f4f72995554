package etcd

import "time"

// Limits of one server. doc/reference.md has them.
const (
	// DefaultMaxConns is the default of [Config.MaxConns].
	DefaultMaxConns = 4096
	// MaxReceiving is how many requests arrive at the same time on one connection, without those of watches and renewals.
	MaxReceiving = 16
	// MaxWatches is how many watches one connection has.
	MaxWatches = 4096

	maxStreams    = 1024     // calls in progress on one connection
	maxRenewals   = 256      // renewals of leases in progress on one connection
	workers       = 128      // goroutines that are kept for calls: a new one takes time until its stack is large enough
	maxHeader     = 16 << 10 // bytes of the header of a request
	maxOperations = 128      // in each list of a transaction, as in etcd
	maxNested     = 1024     // in a transaction, with all that are in it
	maxAnswer     = 64 << 20 // bytes; also of all answers that one connection has not read
	keyOverhead   = 64       // about what a key takes in an answer besides its name and its value, in bytes
	maxChunk      = 1 << 20  // bytes of keys in a fragment of a watch or a part of RangeStream, unless one key has more
	deleteStep    = 100      // keys that one transaction deletes

	// Bytes that a client may send before we read them. gRPC would let both windows grow to 16 MiB, and keeps what is in that of a stream.
	streamWindow = 64 << 10
	connWindow   = 1 << 20

	watchOverhead = 8 << 10 // about the bytes of a watch, with the stack of its goroutine
	maxQueue      = 1 << 20 // bytes of changes that wait for one watch
	historyStep   = 1 << 20 // bytes of changes that a watch reads from history at once
	maxElsewhere  = 8       // times that a client asks for changes that this node lacks, until it hears that nobody has them

	// requestSlack is how many bytes a request may have besides the values, as in etcd.
	requestSlack = 512 << 10
	// messageSlack lets the server read a request that is too large, and say so.
	messageSlack = 512 << 10

	helloTimeout     = 5 * time.Second  // from the connection to the first bytes
	headerTimeout    = 10 * time.Second // for the header of a request with JSON
	idleTimeout      = 2 * time.Minute  // of a connection without requests, with JSON
	keepAlive        = 30 * time.Second // of silence until the server asks whether the client is there
	keepAliveTimeout = 20 * time.Second
	unreadTimeout    = 30 * time.Second // for which an answer waits until the client has read earlier ones
	closeTimeout     = 2 * time.Second

	progressInterval = time.Minute           // between two reports of a watch that has asked for them
	progressRetry    = 10 * time.Millisecond // until a requested report is tried again, while a watch sends events

	probeTimeout    = 10 * time.Second // of the barrier of /readyz and /health
	quorumInterval  = time.Second      // between two checks of the quorum, while a stream requires a leader
	noQuorumTimeout = 3 * time.Second  // without a quorum, until such a stream is closed

	advertiseInterval = 10 * time.Second       // between two checks that the tree has the URL of this node
	advertiseRetry    = 100 * time.Millisecond // while it does not
)
