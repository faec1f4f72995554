package peer

import (
	"iter"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/core"
	"github.com/ha/doozerd/peer/membership"
	"github.com/ha/doozerd/peer/session"
	"github.com/ha/doozerd/store"
)

// Neither doozerd nor doozer uses this file, except for NewRecovery: to run a node, use [Start]. The file keeps the released
// API of package core, which a node uses directly.

// Core is used by neither doozerd nor doozer, and is kept for compatibility. To run a node, use [Start]. To simulate one, use a
// [Stepper].
//
// A Core is a node without its loop. It connects consensus, the store and the membership, and handles proposals,
// messages and the passing of time. It reads no clock, starts no goroutine and opens no connection, so a
// simulation can run it exactly as a [Node] does: some calls that report events, then [Core.Ready]. Only one
// goroutine may use a Core.
type Core struct{ core *core.Core }

func wrap(c *core.Core, err error) (*Core, error) {
	if err != nil {
		return nil, err
	}
	return &Core{c}, nil
}

// Output is what the caller of a Core has to send. Its slices are valid until the next call of Ready.
type Output struct {
	Messages []consensus.Message // any message may be lost
	Notes    []codec.Note        // any note may be lost
}

// Found returns the core of one of the first voters of a cluster. If it is the only one, the cluster exists when
// Found returns. The error is that of [Config.Validate], or says what is wrong with f.
var Found = func(config Config, f codec.Founding) (*Core, error) {
	return wrap(foundCore(config, f))
}

// Join returns the core of a process that joins a cluster. It fetches a snapshot from one of the members vias,
// and cannot be used before that: see [Core.Joined]. The error is that of [Config.Validate].
var Join = func(config Config, cluster string, vias ...string) (*Core, error) {
	return wrap(joinCore(config, cluster, vias...))
}

// Recover is like [Found] for a cluster that goes on with the data of a journal. If this process is the source of f, r is that
// data. Any other voter fetches it from the source or, if that one has ended, from member via, unless that is "". Until then, its core has
// not joined.
var Recover = func(config Config, f codec.Founding, r *Recovery, via string) (*Core, error) {
	return wrap(recoverCore(config, f, r, via))
}

// NewRecovery prepares the tree of the new cluster. j says which cluster wrote the journal, the newest rev and its time. name is
// the name of the new cluster, and now the time of day. The files are in directory order. The error is one of files, or wraps
// ErrOtherName, store.ErrBadSnapshot or store.ErrNoLeap.
//
// The revs leap as in an escape, and further the older the data is: see [store.Store.Leap]. Files about former members are left
// out. Sessions stay until they have expired at every client, so no lock gets a second holder.
var NewRecovery func(j codec.Journal, name string, now time.Time, files iter.Seq2[store.Event, error]) (*Recovery, error) = core.NewRecovery

// Abandon answers all proposals under way with ErrOutcomeUnknown.
func (c *Core) Abandon() { c.core.Abandon() }

// Associates returns the processes that this node keeps connected.
func (c *Core) Associates() []codec.Voter { return c.core.Associates() }

// AwaitSync calls done as soon as somebody waits for the disks, or after a while.
func (c *Core) AwaitSync(done func(wanted bool)) { c.core.AwaitSync(done) }

// ChangeDisks adds the disks at some addresses to the stored list, and removes others. Call it again while the error
// is [ErrDisksPending]. It returns nil when the list is as wanted, and committed. Only a voter changes the list.
func (c *Core) ChangeDisks(add, remove []string) error { return c.core.ChangeDisks(add, remove) }

// ChangeMembers takes the next step of a change. Call it until the error is no [membership.Pending]. The disks change
// before the voters, because they are the authority.
func (c *Core) ChangeMembers(ch membership.Change) error { return c.core.ChangeMembers(ch) }

// Check returns an error for the first broken invariant of consensus, or nil. It is for tests, because it
// inspects the whole window.
func (c *Core) Check() error { return c.core.Check() }

// Cluster returns the id of the cluster. It changes when the node escapes.
func (c *Core) Cluster() string { return c.core.Cluster() }

// Counters returns the counters of consensus.
func (c *Core) Counters() consensus.Counters { return c.core.Counters() }

// DiskQuorum returns how this member sees the disks.
func (c *Core) DiskQuorum() DiskQuorum { return c.core.DiskQuorum() }

// Escape makes this node, whose cluster has lost its majority for good, a cluster of one with a new id and the
// same data. It adopts every value that it had accepted, because that may have been decided and acknowledged.
// From then on it refuses the former members. The revs must have room for [store.Store.Leap].
//
// Escape acknowledges none of the writes that wait here. A waiting write may have a guard with a rev of the
// former members and overwrite another waiting write.
func (c *Core) Escape(cluster string) { c.core.Escape(cluster) }

// Identity returns the id of the cluster that clients see. Unlike [Core.Cluster], it is the same in all epochs.
func (c *Core) Identity() string { return c.core.Identity() }

// Joined reports whether the store can be read: the cluster has been founded, or a first snapshot is installed.
func (c *Core) Joined() bool { return c.core.Joined() }

// LearnLevel takes in the LevelFrom of another member, before the messages in its frame. It returns false if this node has
// applied that instance without knowing the level. Then the sender has another history, and its frame must be dropped.
func (c *Core) LearnLevel(from uint64) bool { return c.core.LearnLevel(from) }

// Leave begins to hand over the duties of this node. Poll [Core.Left] and [Core.LeaveOverdue] to learn when it
// may stop.
func (c *Core) Leave() { c.core.Leave() }

// LeaveOverdue reports whether the node has waited for the other members as long as it may.
func (c *Core) LeaveOverdue() bool { return c.core.LeaveOverdue() }

// Left reports whether the other members no longer need this node.
func (c *Core) Left() bool { return c.core.Left() }

// LevelFrom returns the first instance of LevelTransaction, or 0 if this node does not know of one. Every frame that this
// node sends has to contain it.
func (c *Core) LevelFrom() uint64 { return c.core.LevelFrom() }

// Lost says that the remote kernel closed the link to id. The process has probably ended.
func (c *Core) Lost(id string) { c.core.Lost(id) }

// Majority reports whether this node hears a majority of the voters.
func (c *Core) Majority() bool { return c.core.Majority() }

// Met says that the process at addr, which this node dialled, proved to be id.
func (c *Core) Met(addr, id string) { c.core.Met(addr, id) }

// NextTick returns how long after the last Tick the next one is due, if nothing else happens.
func (c *Core) NextTick() time.Duration { return c.core.NextTick() }

// NoteDiskMark says which is the lowest rev that the disk of this host takes, and whether the disk has a mark of this
// host. The node confirms nothing before the first call.
func (c *Core) NoteDiskMark(least int64, isMarked bool) { c.core.NoteDiskMark(least, isMarked) }

// NoteJournal takes the report of a journal that follows this node. The members that wait for disks get it at once.
func (c *Core) NoteJournal(r codec.JournalReport) { c.core.NoteJournal(r) }

// Position returns the last applied instance and the voters of every instance in the window after it. Before the
// first snapshot it is the zero value.
func (c *Core) Position() consensus.Snapshot { return c.core.Position() }

// Propose proposes an encoded mutation, or a barrier if mutation is nil. When a barrier is answered, everything
// that was decided anywhere before the call has been applied here. done is called exactly once, during this call
// or a later one: with the event after it has been applied, or with ErrReadOnly, ErrNoMajority or
// ErrOutcomeUnknown.
func (c *Core) Propose(mutation []byte, done func(store.Event, error)) {
	c.core.Propose(mutation, done)
}

// RaiseLevel is [Node.RaiseLevel] for a Core.
func (c *Core) RaiseLevel(done func(error)) { c.core.RaiseLevel(done) }

// Ready makes progress as far as possible without other members, applies what was decided, and returns what is
// to be sent. Call it after every turn of the loop.
func (c *Core) Ready() Output {
	o := c.core.Ready()
	return Output{Messages: o.Messages, Notes: o.Notes}
}

// Refused says that this node dialled addr and the host answered that nobody listens there.
func (c *Core) Refused(addr string) { c.core.Refused(addr) }

// Sessions returns what handles the sessions of clients. Use it only while the node has joined.
func (c *Core) Sessions() *session.Keeper { return c.core.Sessions() }

// Status returns how this node sees itself and its cluster.
func (c *Core) Status() *membership.Status { return c.core.Status() }

// Step handles a message of consensus. m.From must be the proved sender, a member of this cluster.
func (c *Core) Step(m consensus.Message) { c.core.Step(m) }

// Store returns the store of the node, for reading.
func (c *Core) Store() *store.Store { return c.core.Store() }

// Supports says that process id has proved in a handshake which level it supports.
func (c *Core) Supports(id string, level int) { c.core.Supports(id, level) }

// Sync calls done when a majority of the disks has everything up to rev. The error says why that is not so within [SyncTimeout]. It is
// store.ErrTooLate if rev is from a former cluster: this one may have gone on without it.
func (c *Core) Sync(rev int64, done func(error)) { c.core.Sync(rev, done) }

// Take handles a note. It returns false if the note is not for this node. n.From must be the proved sender, a
// member of this cluster.
func (c *Core) Take(n codec.Note) bool { return c.core.Take(n) }

// Tick sets the time, by any clock that does not go back. Call it before every turn of the loop, and when
// NextTick says so. A step longer than FillDelay counts as FillDelay: while the loop of this node did not run,
// the silence of others proves nothing.
func (c *Core) Tick(now time.Duration) { c.core.Tick(now) }

// Writable reports whether the node accepts proposals, which is true for a current voter.
func (c *Core) Writable() bool { return c.core.Writable() }
