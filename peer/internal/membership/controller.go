package membership

import (
	"log/slog"
	"slices"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// Config says which member a Controller works for, and gives it access to the rest of the node.
type Config struct {
	ID       string // of this process
	Addr     string
	Hostname string
	Version  string
	Cluster  string // name of the cluster
	NS       bool   // voters list their address in /ctl/ns

	FillDelay time.Duration // as in consensus.Config
	Timeout   time.Duration // a voter that is silent for this long is evicted

	Advice []string // hints for the operator about how this process was started; clusterstatus.Status repeats them
	Logger *slog.Logger

	// Propose proposes a mutation. It is called only while this node is a voter. done gets the event, or the
	// error if the outcome is not known.
	Propose func(mutation []byte, done func(store.Event, error))
	// Send sends a note to another member. The note may be lost.
	Send func(codec.Note)
	// HasEnded reports whether a voter has ended, as far as this node knows. nil means that none has.
	HasEnded func(id string) bool

	// DialFailure returns why the last attempt to connect to an address has failed, or nil. It may be nil itself.
	DialFailure func(addr string) error
	// OthersStay reports whether another member has the data and stays longer than this node, which was asked to stop. nil
	// means that none does.
	OthersStay func() bool
	// IsLeaving reports whether another member has said that it was asked to stop. nil means that none has.
	IsLeaving func(id string) bool

	// HasJournal reports whether this process keeps a journal that has nearly all data now. nil means no.
	HasJournal func() bool

	// IsDurable reports whether a quorum of the disks has all that clients have seen. nil means no.
	IsDurable func() bool
	// MayVote reports whether this node may claim a free slot now. nil means yes.
	MayVote func() bool
	// AwaitsAllHosts reports whether writes wait until all hosts of -a run, as in a durable cluster after an escape. nil means no.
	AwaitsAllHosts func() bool

	// Fetch begins to fetch a snapshot from a process. It returns false if another fetch is under way.
	Fetch func(from string) bool
	// RaiseNew proposes the level of a new cluster, just before its first files. It may be nil.
	RaiseNew func()
}

// A Controller keeps the registrations and the slots in /ctl as they should be. It works like a controller of
// Kubernetes: each reconciler compares /ctl with the desired state and requests a change. A request may be lost,
// repeated, or made by two members at once. None of this does harm, because a reconciler runs again until /ctl
// is right, and every request has a guard.
//
// A Controller reads no clock and starts no goroutine. Only the node's loop may use it.
type Controller struct {
	config Config
	log    *slog.Logger
	store  *store.Store
	engine *consensus.Engine // nil until Begin

	now time.Duration // advances only while the loop runs; measures the silence of other processes
	raw time.Duration // real time

	// The membership in /ctl, as of the newest rev.
	roster     roster
	stale      bool               // an event changed /ctl since roster was read
	lastChange rosterChange       // the change that led to roster
	changes    uint64             // counts changes of the roster and of this node's role
	hadOthers  bool               // a roster has named another member, or a process has begun to join here
	hasVoted   bool               // this process has been a voter, and not merely in the place of a disk host
	vacancies  map[string]vacancy // by the path of the slot

	// Requests under way.
	nextReconcile time.Duration
	requests      map[string]request // by path
	forward       [][]byte           // mutations that a voter is to propose for this node

	// Which processes are alive.
	silence        failureDetector
	idAtAddr       map[string]string        // process id by dialled address; "" if nobody listens there
	refusals       map[string]string        // what helps against it that this node and the process at an address refuse each other
	linkClosedAt   map[string]time.Duration // when the remote kernel closed the link, by id; removed once the process is heard again
	messageAt      map[string]time.Duration // when the last message arrived, by id
	switchingUntil time.Duration            // until then an observer assumes that one of the new voters is alive
	noMajority     bool                     // the state that was logged last

	// Changes of the membership that take several steps.
	founding  *codec.Founding // nil once the first files are written
	escaping  bool
	leaving   leaving
	leftovers leftovers
	isolation isolation
}

// New returns the controller of a member whose tree is s.
func New(c Config, s *store.Store) *Controller {
	if c.DialFailure == nil {
		c.DialFailure = func(string) error { return nil }
	}
	if c.HasEnded == nil {
		c.HasEnded = func(string) bool { return false }
	}
	if c.IsDurable == nil {
		c.IsDurable = func() bool { return false }
	}
	if c.HasJournal == nil {
		c.HasJournal = func() bool { return false }
	}
	if c.AwaitsAllHosts == nil {
		c.AwaitsAllHosts = func() bool { return false }
	}
	if c.MayVote == nil {
		c.MayVote = func() bool { return true }
	}
	if c.IsLeaving == nil {
		c.IsLeaving = func(string) bool { return false }
	}
	if c.OthersStay == nil {
		c.OthersStay = func() bool { return false }
	}
	return &Controller{
		config:       c,
		log:          c.Logger,
		store:        s,
		requests:     map[string]request{},
		silence:      newFailureDetector(),
		leftovers:    leftovers{since: map[string]time.Duration{}},
		vacancies:    map[string]vacancy{},
		idAtAddr:     map[string]string{},
		refusals:     map[string]string{},
		messageAt:    map[string]time.Duration{},
		linkClosedAt: map[string]time.Duration{},
	}
}

// Begin sets the consensus engine, which Reconcile and Refresh need.
func (c *Controller) Begin(e *consensus.Engine) { c.engine = e }

// Found says that this node is one of the first voters of a cluster whose first files are not written yet.
func (c *Controller) Found(f *codec.Founding) { c.founding = f }

// Founding returns the argument of Found until the first files of the cluster are written, and nil afterwards.
func (c *Controller) Founding() *codec.Founding { return c.founding }

// HadOthers reports whether another process has ever been a member, or has begun to join here.
func (c *Controller) HadOthers() bool { return c.hadOthers }

// Changes returns a counter that grows whenever the result of [Controller.PeersToDial] may have changed.
func (c *Controller) Changes() uint64 { return c.changes }

// Isolated reports whether this node is a member of a cluster with other voters and hears none of them.
func (c *Controller) Isolated() bool { return c.isolation.isolated }

// Tick sets the time. now advances only while the node's loop runs; raw is real time.
func (c *Controller) Tick(now, raw time.Duration) { c.now, c.raw = now, raw }

// A view is the state that one run of the reconcilers sees.
type view struct {
	tree   *store.Snapshot
	voter  bool     // this node is a current voter
	voters []string // the current voters, sorted
	roster *roster
}

// reconcilers run in this order. They depend only on the view, with one exception: takeSlot also looks at the
// requests under way, so that a node never claims two slots.
var reconcilers = []func(*Controller, *view){
	(*Controller).keepFounded,
	(*Controller).keepEscaped,
	(*Controller).keepRegistered,
	(*Controller).restoreVoterSlot,
	(*Controller).takeSlot,
	(*Controller).keepOneSlot,
	(*Controller).keepVoterFiles,
	(*Controller).forgetFormer,
	(*Controller).logMajority,
	(*Controller).report,
	(*Controller).evict,
	(*Controller).replaceRestarted,
	(*Controller).removeSilentObservers,
	(*Controller).clearLeftovers,
	(*Controller).leave,
	(*Controller).forgetTurns,
	(*Controller).findCurrentMembers,
}

// Reconcile runs the reconcilers if the membership has changed, and otherwise every half fill delay.
func (c *Controller) Reconcile() {
	if c.now < c.nextReconcile {
		return
	}
	c.nextReconcile = c.now + c.config.FillDelay/2
	v := &view{
		tree:   c.store.Snapshot(),
		voter:  c.engine.Writable(),
		voters: c.engine.Voters(),
		roster: &c.roster,
	}
	for _, reconcile := range reconcilers {
		reconcile(c, v)
	}
	c.forgetRequests()
}

// Take handles a note of another member. It returns false if the note is not for the controller.
func (c *Controller) Take(n *codec.Note) bool {
	c.isolation.sender = n.From
	switch n.Kind {
	case codec.Forward:
		c.onForward(n)
	case codec.Report:
		c.onReport(n)
	default:
		return false
	}
	return true
}

// Met says that the process at addr, which this node dialled, proved to be id.
func (c *Controller) Met(addr, id string) {
	if len(c.idAtAddr) >= MaxMembers {
		clear(c.idAtAddr)
	}
	c.idAtAddr[addr] = id
	c.nextReconcile = c.now
	delete(c.refusals, addr)
}

// RefusedBy says that this node has dialled addr, and that the process there and this one refuse each other. remedy says what an operator
// can do.
func (c *Controller) RefusedBy(addr, remedy string) {
	if len(c.refusals) >= MaxMembers {
		clear(c.refusals)
	}
	c.refusals[addr] = remedy
}

// Refused says that this node dialled addr and the host answered that nobody listens there.
func (c *Controller) Refused(addr string) {
	if id, ok := c.idAtAddr[addr]; !ok || id != "" || c.refusals[addr] != "" {
		c.Met(addr, "")
	}
}

// Lost says that the remote kernel closed the link to id. The process has probably ended.
func (c *Controller) Lost(id string) { c.linkClosedAt[id] = c.now }

// Heard says that a message came from id. Messages may still arrive that the process sent before its link was
// closed, so the process counts as alive only if the message comes a fill delay later.
func (c *Controller) Heard(id string) {
	c.messageAt[id] = c.now
	if at, ok := c.linkClosedAt[id]; ok && c.now-at >= c.config.FillDelay {
		delete(c.linkClosedAt, id)
	}
	if c.leaving.on {
		c.leaving.heardAt[id] = c.now
	}
}

// Applied takes in an event that the store has applied.
func (c *Controller) Applied(e store.Event) {
	if ConcernsRoster(e.Path) {
		c.noteChange(e)
	}
}

// Refresh reads /ctl again if the membership may have changed. It returns the voters for
// [consensus.Engine.Applied], or nil if they are the same as before. During an escape it returns them every
// time, because the engine waits to be told that this node is alone.
func (c *Controller) Refresh() []string {
	switch {
	case c.stale:
	case c.escaping:
		return c.roster.voters
	default:
		return nil
	}
	c.stale = false
	before := c.roster.voters
	c.read()
	c.noteSwitch()
	switch {
	case before == nil || slices.Equal(before, c.roster.voters):
	case len(c.roster.voters) == 0:
		c.log.Warn("no slot names a member: the last voters go on", "rev", c.lastChange.rev, "cause", c.lastChange.words, "voters", c.engine.Voters())
	default:
		c.log.Info("voters changed", "rev", c.lastChange.rev, "cause", c.lastChange.words, "voters", c.roster.voters, "before", before)
	}
	return c.roster.voters
}

// read reads the membership from /ctl.
func (c *Controller) read() {
	before := c.roster
	c.roster = rosterOf(c.store.Snapshot())
	c.noteVacancies(before)
	c.hadOthers = c.hadOthers || slices.ContainsFunc(c.roster.members, func(m member) bool { return m.id != c.config.ID })
	c.changes++
	c.nextReconcile = c.now
}

// Promoted says that this node becomes a voter, or stops being one, after instance until.
func (c *Controller) Promoted(until uint64, voter bool) {
	c.leaving.until = until
	c.changes++
	c.silence = newFailureDetector() // what it holds is out of date
	what := "this node is an observer now"
	if voter {
		what = "this node is a voter now"
	}
	c.log.Info(what, "rev", c.lastChange.rev, "cause", c.lastChange.words, "beyond", until)
}

// Installed says that the store and the engine continue from a snapshot, and whether this node was a voter
// before.
func (c *Controller) Installed(s consensus.Snapshot, wasVoter bool) {
	rev := c.store.Snapshot().Rev()
	c.lastChange = rosterChange{rev: rev, words: "a snapshot was taken"}
	c.read()
	if isFounded(c.store.Snapshot()) {
		c.founding = nil
	}
	until := max(c.leaving.until, s.Instance, s.Eras[len(s.Eras)-1].From-1) // this node may have voted up to there
	if voter := c.engine.Writable(); voter != wasVoter {
		c.Promoted(until, voter)
	}
	c.leaving.until = until
}

// Escape begins to remove all other members.
func (c *Controller) Escape() { c.escaping = true }

// Escaping reports whether /ctl still names other members or voters after an escape.
func (c *Controller) Escaping() bool { return c.escaping }

// Jumped says that the store has raised its revs above those of the former members. It returns the voters.
func (c *Controller) Jumped() []string {
	c.lastChange = rosterChange{rev: c.store.Snapshot().Rev(), words: "this node escaped"}
	c.read() // the revs in the roster are used as guards
	return c.roster.voters
}

// PeersToDial returns the members that this node keeps connected. A voter connects to all members, and so does a
// node that hears no voter. An observer connects to the voters. While a cluster is being founded, its first
// voters connect to each other.
func (c *Controller) PeersToDial() []codec.Voter {
	var with []codec.Voter
	if c.founding != nil {
		with = append(with, c.founding.Voters...)
	}
	if c.engine == nil {
		return with
	}
	for _, m := range c.roster.members {
		if m.id != c.config.ID && (c.engine.Writable() || c.isolation.isolated || slices.Contains(c.engine.Voters(), m.id)) {
			with = append(with, codec.Voter{ID: m.id, Addr: m.addr})
		}
	}
	if c.engine.Writable() {
		for _, g := range c.goneVoters() { // a process that starts there learns that the cluster goes on
			with = append(with, codec.Voter{ID: g.ID, Addr: g.Addr})
		}
	}
	return with
}

func (c *Controller) send(n codec.Note) {
	n.From = c.config.ID
	c.config.Send(n)
}

// isWritable reports whether this node accepts writes.
func (c *Controller) isWritable() bool {
	return c.engine != nil && c.founding == nil && c.engine.Writable()
}
