package recorder

import (
	"context"
	"errors"
	"iter"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// A Source is the cluster that a recorder follows. It is a client, or a node in this process: see [FromClient] and [FromNode]. Its methods
// are safe for concurrent use.
type Source interface {
	// Describe says which cluster it is now.
	Describe(ctx context.Context) (Description, error)

	// Scope returns the part of the cluster that the source shows now: see [journal.Record].
	Scope(ctx context.Context) (string, error)

	// Rev returns the newest rev.
	Rev(ctx context.Context) (int64, error)

	// Changes yields the events from a rev on, in blocks. It collects them for a moment, unless somebody waits for the disks. A slice is valid
	// until the loop asks for the next one. The error is store.ErrTooLate or client.ErrTooLate if events have left the history.
	Changes(ctx context.Context, rev int64, wanted bool) iter.Seq2[[]store.Event, error]

	// State yields the files as of one rev, in directory order, and then an event that has this rev and no path.
	// Its body may have the history: see [journal.EncodeUndoLog]. Those of [journal.KeyHistoryEvent] may precede it.
	State(ctx context.Context) iter.Seq2[store.Event, error]

	// Report tells the cluster what the journal has.
	Report(ctx context.Context, r *wire.JournalReport) error

	// AwaitSync is Report, and returns when somebody waits for the disks, or after a while.
	AwaitSync(ctx context.Context, r *wire.JournalReport) (wanted bool, err error)

	Close() error
}

// A Description says which cluster a source is.
type Description struct {
	Cluster, Name string        // id and name of the cluster
	Origin        ctl.Ancestors // the clusters whose data it has taken over
	Quorum        ctl.Quorum    // of a durable cluster
	Rev           int64         // the cluster is at this rev, or later

	Scope string // see [journal.Record]

	// See [journal.Fetched].
	Snapshots  int
	IsMismatch bool
}

// line returns the cluster and its ancestors.
func (d *Description) line() ctl.Ancestors { return d.Origin.Line(d.Cluster, d.Rev) }

// everything matches all files.
const everything = "/**"

var allFiles = store.MustParseGlob(everything)

// errChanging means that the cluster has become another one.
var errChanging = errors.New("the cluster has just become another one")

// namePath is the path of the file with the name of the cluster.
const namePath = "/ctl/name"
