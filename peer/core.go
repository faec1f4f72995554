package peer

import (
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/ctl/successor"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/disks"
	"github.com/ha/doozerd/peer/internal/recovery"
	"github.com/ha/doozerd/peer/membership"
	"github.com/ha/doozerd/peer/session"
	"github.com/ha/doozerd/store"
)

// A Core is a node without its loop. It connects consensus, the store and the membership, and handles proposals,
// messages and the passing of time. It reads no clock, starts no goroutine and opens no connection, so the
// simulation runs it exactly as a [Node] does: some calls that report events, then [Core.Ready]. Only one
// goroutine may use a Core.
//
// The cluster agrees on the content of the store. Everything else in a Core may be lost without harm.
type Core struct {
	config   Config
	cluster  string // id of the cluster, drawn when it was founded
	identity string // see identityOf
	origin   origin
	log      *slog.Logger
	now      time.Duration // advances only while the loop runs: see Tick
	raw      time.Duration // the last argument of Tick

	engine   *consensus.Engine // nil until the first snapshot is installed
	store    *store.Store
	members  *membership.Controller
	sessions *session.Keeper
	disks    *disks.Tracker

	proposals proposals
	readIndex readIndex
	level     level
	pulse     pulse
	lag       lagMeter
	source    source
	fetcher   fetcher
	regroup   *recovery.Machine
	tail      logTail // once this node has left a lost cluster
	joinedAt  time.Time

	rosterChanges uint64
	rosterAt      time.Duration // when the members have last changed

	mutations [][]byte // of the decision that is applied

	out   Output // collects the next result of Ready
	spare Output // memory of the result before, to be reused

	compacting bool // a proposal of compactKeys is under way

	protectionRecorded bool // see recordProtection
}

// Output is what the caller of a Core has to send. Its slices are valid until the next call of Ready.
type Output struct {
	Messages []consensus.Message // any message may be lost
	Notes    []codec.Note        // any note may be lost
	answered weight
}

// Check returns an error for the first broken invariant of consensus, or nil. It is for tests, because it
// inspects the whole window.
func (c *Core) Check() error {
	if c.engine == nil {
		return nil
	}
	return c.engine.Check()
}

// Cluster returns the id of the cluster. It changes when the node escapes.
func (c *Core) Cluster() string { return c.cluster }

// Store returns the store of the node, for reading.
func (c *Core) Store() *store.Store { return c.store }

// Joined reports whether the store can be read: the cluster has been founded, or a first snapshot is installed.
func (c *Core) Joined() bool { return c.engine != nil && c.members.Founding() == nil }

// Writable reports whether the node accepts proposals, which is true for a current voter.
func (c *Core) Writable() bool { return c.Joined() && c.engine.Writable() && !c.isFenced() }

// Tick sets the time, by any clock that does not go back. Call it before every turn of the loop, and when
// NextTick says so. A step longer than FillDelay counts as FillDelay: while the loop of this node did not run,
// the silence of others proves nothing.
func (c *Core) Tick(now time.Duration) {
	if now <= c.raw {
		return
	}
	c.now += min(now-c.raw, c.config.FillDelay)
	c.raw = now
	c.disks.SetTime(c.now, c.raw)
	c.members.Tick(c.now, c.raw)
	c.proposals.tick(c.now)
	c.fetcher.tick()
	if c.engine == nil {
		return
	}
	heldWrites := c.waitsForMajority()
	c.act(c.regroup.Tick())
	if c.isFenced() {
		return
	}
	if !heldWrites && c.waitsForMajority() && !c.engine.Uploading() { // a large write on a slow link must get its turn
		c.withdrawWrites()
	}
	c.reproposeReads()
	c.engine.Tick(c.now)
	c.endOverdue()
	c.level.tick()
	c.source.forget(c.now)
	c.source.sendCollected()
	c.disks.Tick()
	c.members.Reconcile()
	c.noteRoster()
	if c.Joined() && !c.config.FirstRelease {
		c.sessions.Tick(c.now)
		c.compactKeys()
		c.recordProtection()
	}
	if c.now >= c.pulse.at {
		c.pulse.at = c.now + c.config.Pulse
		c.sendPulse()
	}
}

// NextTick returns how long after the last Tick the next one is due, if nothing else happens.
func (c *Core) NextTick() time.Duration {
	if !c.takesPart() || c.members.IsLeaving() || c.members.Founding() != nil {
		return c.config.FillDelay / 4
	}
	return min(c.engine.NextTick(), max(c.pulse.at-c.now, 0), c.sessions.NextTick(), c.disks.NextTick())
}

// Step handles a message of consensus. m.From must be the proved sender, a member of this cluster.
func (c *Core) Step(m consensus.Message) {
	if !c.takesPart() || c.level.isTooOld(m.From) || c.isKeptOut(m.From) {
		return
	}
	c.members.Heard(m.From)
	c.engine.Step(m)
}

// Take handles a note. It returns false if the note is not for this node. n.From must be the proved sender, a
// member of this cluster.
func (c *Core) Take(n codec.Note) bool { return c.take(n, recovery.Classify(&n)) }

// take is Take for a note whose Assemble, if it has one, is classified.
func (c *Core) take(n codec.Note, m recovery.Message) bool {
	if n.To != c.config.ID {
		return false
	}
	if c.level.isTooOld(n.From) || needsLimitLifted(n.Kind) && c.isKeptOut(n.From) {
		return true
	}
	switch n.Kind {
	case codec.FetchPart:
		c.source.onFetch(&n)
	case codec.PartOf:
		c.fetcher.onPart(&n)
	case codec.Assembling:
		c.act(c.regroup.Take(m))
	case codec.VotesOf:
		c.onVotes(&n)
	case codec.Journals, codec.Confirm, codec.Confirmed:
		c.disks.Take(&n)
	case codec.Barrier:
		c.onBarrier(n.From, n.Confirmation.Round)
	case codec.Passed:
		c.onPassed(n.Confirmation)
	case codec.EpochOf:
		return n.Epoch != nil // the node has handled it
	default:
		return c.Joined() && c.sessions.Take(&n) || c.members.Take(&n)
	}
	return true
}

// Met says that the process at addr, which this node dialled, proved to be id.
func (c *Core) Met(addr, id string) {
	c.members.Met(addr, id)
	c.regroup.Met(addr, id)
}

// Refused says that this node dialled addr and the host answered that nobody listens there.
func (c *Core) Refused(addr string) {
	c.members.Refused(addr)
	c.regroup.Refused(addr)
}

// Lost says that the remote kernel closed the link to id. The process has probably ended.
func (c *Core) Lost(id string) {
	if c.fetcher.fetching != nil && c.fetcher.fetching.from == id {
		c.fetcher.fetching = nil // another member can send the rest
	}
	if c.engine != nil {
		c.members.Lost(id)
		c.engine.Suspect(id)
		c.regroup.CheckSoon()
	}
}

// Ready makes progress as far as possible without other members, applies what was decided, and returns what is
// to be sent. Call it after every turn of the loop.
func (c *Core) Ready() Output {
	for c.takesPart() && (c.advance() || c.disks.SendRound() || c.commit()) {
	}
	c.advanceReads()
	c.members.SendForward()
	c.sessions.Flush()
	c.level.dropTooOld(&c.out)
	lent := c.out
	c.out = Output{Messages: emptied(c.spare.Messages), Notes: emptied(c.spare.Notes)}
	c.spare = lent
	return lent
}

// advance handles the output of the engine. It reports whether there may be more.
func (c *Core) advance() (more bool) {
	c.level.submitWaiting()
	if !c.config.FirstRelease {
		c.engine.SetTimeOfDay(c.config.Time())
	}
	r := c.engine.Ready()
	c.out.Messages = append(c.out.Messages, r.Messages...)
	for _, f := range r.Failures {
		c.answer(f.Tag, store.Event{}, failureOf(f.Err))
	}
	if r.SnapshotFrom != "" {
		c.fetcher.takeAdvice(r.SnapshotFrom)
	}
	c.engine.ExtendLog(len(c.source.held) > 0)
	for _, d := range r.Decisions {
		c.apply(d)
	}
	if len(c.source.held) == 0 && c.engine.Alone() {
		c.engine.Trim() // no other process needs the log to catch up
	}
	return len(r.Decisions) > 0
}

// apply applies one decision and answers its proposals.
func (c *Core) apply(d consensus.Decision) {
	var raise codec.Raise
	if len(d.Batch.Mutations) > 0 {
		c.store.SetTime(c.config.Time())
		c.store.SetChanged(d.Batch.Time())
		c.store.SetLogIndex(firstLogIndex(d.Instance))
	}
	c.mutations = c.mutations[:0]
	for _, m := range d.Batch.Mutations {
		if r, ok := codec.DecodeRaise(m); ok {
			raise = r
		}
		c.mutations = append(c.mutations, c.level.applicable(m, d.Instance))
	}
	for i, event := range c.applyAll(c.mutations) {
		c.members.Applied(event)
		c.sessions.Changed(event)
		c.pulseTogether(event.Path)
		if i < len(d.Tags) {
			c.answer(d.Tags[i], event, nil)
		}
	}
	c.mutations = emptied(c.mutations)
	wasVoter := c.engine.Writable()
	voters := c.members.Refresh()
	c.engine.Applied(d.Instance, voters)
	if voters != nil {
		c.regroup.RememberAddrs()
	}
	if now := c.engine.Writable(); now != wasVoter {
		c.members.Promoted(d.Instance+c.engine.Window()-1, now)
		c.pulse.at = c.now
	}
	if raise.Level > 0 {
		c.level.raised(d.Instance, raise)
	}
	for _, tag := range d.Barriers {
		c.answer(tag, store.Event{}, nil)
	}
}

// note queues n to be sent.
func (c *Core) note(n codec.Note) {
	n.From = c.config.ID
	c.out.Notes = append(c.out.Notes, n)
}

// Status returns how this node sees itself and its cluster.
func (c *Core) Status() *membership.Status {
	s := c.members.Status(c.cluster)
	s.Level = c.level.current()
	if c.engine != nil {
		if words := c.level.describe(); words != "" {
			s.Advice = append(s.Advice, words)
		}
	}
	c.disks.AddJournals(s)
	if c.engine != nil {
		c.disks.AddDisks(s)
	}
	c.fetcher.addStatus(s)
	return s
}

// Sessions returns what handles the sessions of clients. Use it only while the node has joined.
func (c *Core) Sessions() *session.Keeper { return c.sessions }

// Majority reports whether this node hears a majority of the voters.
func (c *Core) Majority() bool { return c.members.Majority() }

// mayEscape returns an error if the cluster may only be slow, so that a mistake loses no data.
func (c *Core) mayEscape() error {
	hasLostDisks := c.disks.Commits() && c.disks.LacksQuorum() // nothing can be committed, although the voters may have a quorum
	switch {
	case !c.Joined() || c.isFenced(): // other hosts may have its votes already, and create the next cluster with them
		return ErrReadOnly
	case c.members.HearsVoter() && !c.members.Decides():
		return ErrHearsVoter
	case c.Majority() && !hasLostDisks:
		return ErrMajority
	case c.regroup.OthersRecover():
		return errRegroups
	}
	if id := c.members.BetterSurvivor(); id != "" {
		return fmt.Errorf("%w: %s", ErrFormerVoter, c.members.Named(id))
	}
	_, err := store.NextLeap(c.store.Snapshot().Rev())
	return err
}

// Associates returns the processes that this node keeps connected.
func (c *Core) Associates() []codec.Voter { return append(c.members.PeersToDial(), c.disks.Peers()...) }

// linkChanges returns a counter that grows whenever the associates may have changed.
func (c *Core) linkChanges() uint64 { return c.members.Changes() + c.disks.Changes() }

// Leave begins to hand over the duties of this node. Poll [Core.Left] and [Core.LeaveOverdue] to learn when it
// may stop.
func (c *Core) Leave() { c.members.Leave() }

// Left reports whether the other members no longer need this node.
func (c *Core) Left() bool { return c.members.Left() && !c.disks.AwaitsCommit() }

// LeaveOverdue reports whether the node has waited for the other members as long as it may.
func (c *Core) LeaveOverdue() bool { return c.members.LeaveOverdue() }

// Position returns the last applied instance and the voters of every instance in the window after it. Before the
// first snapshot it is the zero value.
func (c *Core) Position() consensus.Snapshot {
	if c.engine == nil {
		return consensus.Snapshot{}
	}
	return c.engine.Snapshot()
}

// Counters returns the counters of consensus.
func (c *Core) Counters() consensus.Counters {
	if c.engine == nil {
		return consensus.Counters{}
	}
	return c.engine.Counters()
}

// Escape makes this node, whose cluster has lost its majority for good, a cluster of one with a new id and the
// same data. It adopts every value that it had accepted, because that may have been decided and acknowledged.
// From then on it refuses the former members. [store.NextLeap] must have returned a rev before.
//
// Escape acknowledges none of the writes that wait here. A waiting write may have a guard with a rev of the
// former members and overwrite another waiting write.
func (c *Core) Escape(cluster string) {
	former := c.cluster
	c.cluster = cluster
	c.members.Escape()
	c.source.forgetAll() // they name former voters
	c.fetcher.fetching = nil
	c.engine.Escape()
	c.withdraw(c.proposals.lastTag)
	c.level.endWaiting(ErrNoMajority)
	c.leap(former)
	c.abandonUpTo(c.proposals.lastTag, errEscaped)
	c.disks.EndWaits()
	c.log.Warn("escaped from a lost majority: this node is the cluster now", "cluster", cluster, "rev", c.store.Snapshot().Rev())
}

// firstLogIndex returns the log index of the first mutation that an instance decides. A log index is the place of a mutation in the log, which
// is the same at all nodes. Journals keep it: see journalvotes.go.
func firstLogIndex(instance uint64) uint64 { return instance * consensus.MaxBatch }

// mutationsOf returns the mutations that some decisions apply, in their order.
func (c *Core) mutationsOf(decisions []consensus.Decision) (mutations [][]byte) {
	for _, batch := range c.batchesOf(decisions) {
		mutations = append(mutations, batch...)
	}
	return mutations
}

// batchesOf returns the mutations that each of the next decisions applies.
func (c *Core) batchesOf(decisions []consensus.Decision) [][][]byte {
	batches, isRaised := make([][][]byte, len(decisions)), false
	for k, d := range decisions {
		for _, m := range d.Batch.Mutations {
			if !isRaised {
				m = c.level.applicable(m, d.Instance)
			}
			batches[k] = append(batches[k], m)
		}
		isRaised = isRaised || slices.ContainsFunc(d.Batch.Mutations, store.IsRaise)
	}
	return batches
}

// leap applies what the escape decided, at revs above those of all former members. Clients may come from these
// with guards, and with revs to watch from. These must not match revs of this cluster by accident. Only this
// store leaps; a node that joins later fetches a snapshot of the result.
func (c *Core) leap(former string) {
	decisions := c.engine.Ready().Decisions // the messages are for former members
	mutations := c.mutationsOf(decisions)
	tree := c.store.Snapshot()
	origin, _, _ := tree.Get(ctl.OriginPath)
	changes := successor.Escape.Changes(successor.Former{
		Cluster: former, Rev: tree.Rev(), Origin: string(origin),
		HasDisks:  c.disks.Mode() != disks.NoList,
		HasRecord: c.disks.Record().Mode != "" || slices.ContainsFunc(mutations, namesRecord),
	})
	c.store.SetChanged(c.config.Time())
	c.store.SetLogIndex(0)
	c.store.Leap(append(mutations, encodeAll(changes)...))
	c.forgetCommits()
	voters := c.members.Leapt()
	for _, d := range decisions {
		c.engine.Applied(d.Instance, voters)
	}
	if last := c.engine.LastApplied(); c.level.from > last {
		c.level.from = last + 1 // nobody else has this history
	}
}
