package codec

import (
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer/internal/flow"
	"github.com/ha/doozerd/store"
)

// A Note is a message between members that is not part of consensus. It may be lost, repeated or late.
type Note struct {
	Kind     NoteKind
	From, To string

	Mutations [][]byte  // Forward
	Silent    []string  // Report
	Heard     []string  // Report
	Fetch     Fetch     // FetchPart; in a PartOf without a part, the instance of the snapshot
	Part      *Part     // PartOf; nil if the note only counts the parts that were sent
	Assemble  *Assemble // Assembling
	Renewals  []Renewal // Renew, Renewed
	Handover  Handover  // Renewed
	Votes     *Votes    // VotesOf

	Sequence flow.Sequence // FetchPart, PartOf

	Journals []JournalReport // Journals
	Sync     bool            // Journals: somebody waits for the disks

	Confirmation Confirmation // Confirm, Confirmed. Barrier has only the round, and Passed also the committed rev
	Epoch        *EpochState  // EpochOf
}

// A Confirmation is a question whether a disk host has promised a later epoch, or the answer that it has not.
type Confirmation struct {
	Round  uint64 // chosen by the member that asks
	Marked bool   // Confirmed: the disk has a mark of its host, so it remembers its promises

	Durable, HasJournal bool // Confirmed: how the sender was started

	// A Confirmed without a round only reports the following.
	Host, Disk string // address and identity of a disk
	Stored     int64  // it has everything of this epoch up to this rev
	Committed  int64  // a quorum of the disks has
}

// NoteKind is the kind of a note.
type NoteKind uint8

// The kinds of notes.
const (
	// Forward asks a voter to propose mutations for an observer. They change /ctl and have guards, so it does no
	// harm to propose them twice.
	Forward NoteKind = iota + 1
	// Report says whom a voter hears. Silent are the voters that have not answered it for the eviction timeout.
	// Heard are the members that follow it.
	Report
	// FetchPart asks for a part of a snapshot.
	FetchPart
	// PartOf is a part of a snapshot.
	PartOf
	// Assembling is a message between processes that have no cluster yet.
	Assembling
	// Renew asks the session leader to renew some sessions.
	Renew
	// Renewed answers Renew, or has a handover.
	Renewed
	// VotesOf asks a member of a lost cluster what it knows of the log, or answers that.
	VotesOf
	// Journals says how far the journals of the cluster are.
	Journals
	// Confirm asks the member on a disk host to confirm that it has promised no later epoch.
	Confirm
	// Confirmed answers Confirm. A member that cannot confirm does not answer.
	Confirmed
	// EpochOf tells the state of a host in a view change. It may go to another cluster.
	EpochOf
	// Barrier asks a voter to pass a barrier for an observer.
	Barrier
	// Passed answers Barrier. A voter that cannot pass the barrier does not answer.
	Passed

	noteKinds
)

var noteNames = [noteKinds]string{
	"?", "Forward", "Report", "FetchPart", "PartOf", "Assembling", "Renew", "Renewed", "VotesOf", "Journals", "Confirm", "Confirmed",
	"EpochOf", "Barrier", "Passed",
}

// String returns the name of the kind, or "?" if there is no such kind.
func (k NoteKind) String() string {
	if k >= noteKinds {
		k = 0
	}
	return noteNames[k]
}

// Fetch names a part of a snapshot.
type Fetch struct {
	Instance uint64 // of the snapshot; 0 means the newest
	Offset   int    // index of the first file of the part
	Above    uint64 // the last instance that the sender has applied: it has no use for a snapshot that is not newer
	After    int64  // the sender has all changes up to this rev, and would take the later ones in place of a snapshot; or 0
}

// A Part is a part of a snapshot: some of its files, in directory order. The snapshot is the state after its
// instance.
type Part struct {
	Snapshot consensus.Snapshot
	Rev      int64 // of the snapshot
	Files    int   // number of files in the whole snapshot
	Offset   int   // index of the first file in Content
	Content  []File
	Deleted  string // in the first part: the path that was deleted at Rev; "" if Rev was a set

	History *History // nil if the sender gives none

	// KeyHistory is an encoded [keyspace.HistoryPart]. At level 3, the part that reaches Length has the first one, and
	// the offset of further parts counts on through their changes.
	KeyHistory []byte

	// A part of a difference has a piece of its encoding in place of files and history. Offset counts these bytes.
	DifferenceSize int
	Difference     []byte
}

// History has the changes that led to a snapshot. They follow its files, the newest first, and the offset of
// a [Part] counts on through them.
type History struct {
	Since, CtlSince int64        // see [store.UndoLog]
	Changes         int          // the number of changes
	Undo            []store.Undo // those in this part
}

// A File is a file of a snapshot.
type File struct {
	Path    string
	Rev     int64
	Body    []byte
	Session string          // to which the file is bound, or ""
	Changed int64           // see [store.Event]
	Key     *keyspace.Attrs // likewise
}

// Votes is what a member of a lost cluster knows of its log: see [consensus.Engine.Votes]. It travels in parts. Without
// messages, it is a question.
type Votes struct {
	Cluster  string // the lost one
	Above    uint64 // the last instance that the process that asks has applied
	Offset   int    // index of the first message
	Total    int    // number of messages in all parts
	Messages []byte // a frame of the lost cluster

	// A process whose journal has everything up to Rev asks for the mutations that the votes decide after it. Then Offset and Total count
	// mutations.
	Rev       int64
	LogIndex  uint64 // of Rev; 0 if the journal does not have it
	Mutations [][]byte
}

// A JournalReport is what a journal has told a member last.
type JournalReport struct {
	Name    string
	Member  string        // id of the member to which it has reported
	Stored  int64         // everything up to this rev is on its disk
	Age     time.Duration // of the report
	Behind  time.Duration // how long ago the disk had everything
	Problem string        // why it can store nothing, or ""
	Ended   bool          // it was asked to end
	Former  string        // the file with data of another cluster that this one has not taken over, or ""
	Since   int64         // when its oldest segment began, in milliseconds since 1970; 0 unless the member keeps it itself

	// Of the journal of a host whose disk counts: see package diskmark.
	Host    string        // address of the node beside the journal, or ""
	Hosts   string        // the list with which that node was started
	Cluster string        // id of the cluster whose data the journal has
	Disk    string        // identity of the disk, or "". It is not sent: see Confirmation
	Took    time.Duration // of the last fsync
}

// A Renewal is a request to renew a session, or its answer.
type Renewal struct {
	Number  uint64 // of the request
	Session string // Renew
	// Left is for how long the session lives on. 0 means that it was not renewed.
	Left  time.Duration
	Ended bool // the session was not renewed, and never will be

	Lease int64 // Renew: the id of a lease, in place of a session
	Peek  bool  // Renew: only tell the time left of the lease
}

// A Handover has timers of a session leader that was replaced. It is for the successor.
type Handover struct {
	Term   int64 // the rev of the file that named the sender
	Timers []Timer
}

// A Timer is the expiry timer of a session or a lease.
type Timer struct {
	Session string
	Lease   int64         // in place of a session
	Rev     int64         // of the file
	Age     time.Duration // for how long the timer has run
}

// An Assemble is a message of an assembly, the Paxos instance by which processes found a cluster. See package
// bootstrap.
type Assemble struct {
	Kind      AssembleKind
	Addr      string    // of the sender
	List      string    // the sender's list; "" if it only attaches. Of AssembleMember: its hosts in the receiver's list
	Ballot    uint64    // in a greeting and its answer: the sender learns no founding by this ballot or a lower one; 0 if it does not say
	Accepted  uint64    // AssemblePromise: the ballot at which Value was accepted; 0 if none was
	Value     *Founding // AssembleAccept, AssemblePromise
	Cluster   string    // AssembleMember
	BlockedBy string    // address of a member that keeps the sender from founding a cluster, because the two refuse each other; "" if there is none
	Journal   *Journal  // of the sender; nil if it has not read it yet, or belongs to a release without journals

	// NoMajority says in an AssembleGreeted that the sender is a member of a cluster without a majority. The receiver should
	// wait, because the two may found the next cluster together.
	NoMajority bool
	Leaving    bool   // the sender is a member, and was asked to stop
	Left       string // the id of the lost cluster that the sender was a member of, and takes part in no more; or ""
}

// AssembleKind is the kind of an Assemble.
type AssembleKind uint8

// The kinds of messages of an assembly.
const (
	AssemblePrepare AssembleKind = iota + 1
	AssemblePromise
	AssembleAccept
	AssembleAccepted
	// AssembleMember says that the sender is a member of Cluster, so that there is nothing to found.
	AssembleMember
	// AssembleGreet tells the sender's list and asks for the receiver's.
	AssembleGreet
	// AssembleGreeted answers AssembleGreet.
	AssembleGreeted

	assembleKinds
)

var assembleNames = [assembleKinds]string{"?", "Prepare", "Promise", "Accept", "Accepted", "Member", "Greet", "Greeted"}

// String returns the name of the kind, or "?" if there is no such kind.
func (k AssembleKind) String() string {
	if k >= assembleKinds {
		k = 0
	}
	return assembleNames[k]
}

// Limits of notes.
const (
	MaxForward    = 16                   // mutations in a Forward
	MaxRenewals   = wire.MaxPeerRenewals // renewals in a Renew or Renewed, and timers in a handover
	MaxPartBytes  = 1 << 19              // bytes of paths and bodies in a Part, unless one file is larger
	MaxDifference = 256 << 20            // bytes of a difference
	MaxPartFiles  = 4096                 // files in a Part
)
