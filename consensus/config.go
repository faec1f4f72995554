package consensus

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

// Limits that are not configurable. Each bounds the cost of a message or a peer.
const (
	MaxVoters      = 9        // voters of one instance
	MaxWindow      = 1 << 16  // instances that may be undecided at once
	MaxInstance    = 1 << 62  // no cluster gets there; prevents overflow in arithmetic on instances
	MaxFollowers   = 256      // observers that one engine sends the log to
	MaxBatch       = 4096     // mutations and barriers in one batch
	MaxBatchBytes  = 32 << 20 // of the mutations in one batch, unless it has only one
	MaxLogBatches  = 1024     // batches in one Log message
	MaxMessageSize = 1 << 20  // of the batches in a Log or the votes in a Promise (see Batch.size), unless there is only one
	MaxReplies     = 256      // messages in reply to one
	MaxReplySize   = 16 << 20 // of the contents of these messages, unless it is a single batch
	MaxKept        = 8        // kept batches that one Status lists
	MaxWaiting     = 1 << 16  // proposals and barriers that are in no batch yet
)

// Defaults of a Config.
const (
	DefaultWindow      = 8192
	DefaultFillDelay   = 100 * time.Millisecond
	DefaultMaxInFlight = 8
	DefaultBatchBytes  = 1 << 20
	DefaultRetain      = 1 << 15
	DefaultRetainBytes = 64 << 20
)

// Config configures an engine. A field that is zero has its default.
type Config struct {
	// ID identifies this process. No other process may ever have used it: an acceptor must remember its promises,
	// and a restarted process has forgotten them. Required.
	ID string

	// Rand is the source of jitter. Required. Engines with the same seed and inputs have the same outputs.
	Rand *rand.Rand

	// Window is how many instances may be undecided at once. Voters decided at instance i vote from i+Window on. It
	// must be the same on all engines of a cluster and never change. Default DefaultWindow, at most MaxWindow.
	Window int

	// FillDelay is how long an owner may be silent before its instances are revoked. It is extended where round
	// trips take longer. It is also the longest step of Tick that counts as waiting. Default DefaultFillDelay.
	FillDelay time.Duration

	// MaxInFlight is how many of our batches may be undecided at once. Proposals that arrive meanwhile wait and make
	// a larger batch. Default DefaultMaxInFlight.
	MaxInFlight int

	// BatchBytes is how many bytes of mutations a batch may have. A longer mutation makes a batch by itself. Default
	// DefaultBatchBytes, at most MaxBatchBytes.
	BatchBytes int

	// Retain and RetainBytes bound the log that is kept for other engines to catch up from, in instances and in
	// bytes of mutations. Defaults DefaultRetain and DefaultRetainBytes.
	Retain      int
	RetainBytes int

	// WindowBytes bounds the mutations of other voters that wait in the window behind an undecided instance. Further
	// ones are ignored, and pulled later, but each voter has room for one batch. An engine limits its own batches to half
	// of an equal share of this size. By default only Window bounds them.
	WindowBytes int
}

// Errors of a Config, a Snapshot or a proposal.
var (
	// ErrConfig is wrapped by the errors of Config.Validate and of a bad Snapshot. Their text names the field.
	ErrConfig = errors.New("consensus: bad configuration")
	// ErrReadOnly means that this engine is not a voter. The proposal was not decided and will not be.
	ErrReadOnly = errors.New("consensus: not a voter")
	// ErrBusy means that MaxWaiting proposals are waiting. The proposal was not accepted.
	ErrBusy = errors.New("consensus: too many proposals waiting")
	// ErrUnknown means that a snapshot covered the instance of the proposal, or see [Engine.Withdraw]. The proposal may have been decided or
	// not.
	ErrUnknown = errors.New("consensus: outcome unknown")
)

// Validate returns nil, or an error that names the first invalid field.
func (c Config) Validate() error {
	switch {
	case c.ID == "":
		return fmt.Errorf("%w: ID is empty", ErrConfig)
	case c.Rand == nil:
		return fmt.Errorf("%w: Rand is nil", ErrConfig)
	case c.Window < 0 || c.Window > MaxWindow:
		return fmt.Errorf("%w: Window %d is not in 1 to %d", ErrConfig, c.Window, MaxWindow)
	case c.FillDelay < 0:
		return fmt.Errorf("%w: FillDelay %v is negative", ErrConfig, c.FillDelay)
	case c.BatchBytes > MaxBatchBytes:
		return fmt.Errorf("%w: BatchBytes %d is more than %d", ErrConfig, c.BatchBytes, MaxBatchBytes)
	}
	for _, f := range []struct {
		name  string
		value int
	}{
		{"MaxInFlight", c.MaxInFlight}, {"BatchBytes", c.BatchBytes},
		{"Retain", c.Retain}, {"RetainBytes", c.RetainBytes}, {"WindowBytes", c.WindowBytes},
	} {
		if f.value < 0 {
			return fmt.Errorf("%w: %s %d is negative", ErrConfig, f.name, f.value)
		}
	}
	return nil
}

func (c Config) withDefaults() Config {
	c.Window = cmp.Or(c.Window, DefaultWindow)
	c.FillDelay = cmp.Or(c.FillDelay, DefaultFillDelay)
	c.MaxInFlight = cmp.Or(c.MaxInFlight, DefaultMaxInFlight)
	c.BatchBytes = cmp.Or(c.BatchBytes, DefaultBatchBytes)
	c.Retain = cmp.Or(c.Retain, DefaultRetain)
	c.RetainBytes = cmp.Or(c.RetainBytes, DefaultRetainBytes)
	return c
}
