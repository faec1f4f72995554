package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/recovery"
	"github.com/ha/doozerd/peer/link"
)

// An Assembly finds out for one process whether there is a cluster to join, and if not, founds one together with
// the other processes of a list. All of them are started with the same list of addresses, which includes their
// own.
//
// A founding (the id of the new cluster and its first voters) is one Paxos decision among the listed addresses.
// The Paxos of package consensus relies on acceptors that never forget. These acceptors do forget: a process
// that is restarted at the same address knows nothing of its predecessor. Two rules make up for that.
//
// Rule 1: a founding is decided when every one of its voters has accepted it, and these are a majority of the
// list. The proposer learns the decision, unless it has promised a higher ballot in the meantime. So if one
// voter of a founding is gone, and all others have promised a higher ballot, none of them has learned it. No
// write was ever acknowledged in that cluster, and another founding may be proposed. "Gone" means that another
// process, or nobody, listens at its address. A process that is only out of reach is not gone.
//
// Rule 2: a process that has learned a founding is a member of the cluster, and says so to everybody who asks.
// So no process proposes anything before it has heard from every address of the list. An address counts as heard
// from if a process answered, if the host refused the connection, or if it was out of reach for the patience of
// the configuration; before that, it may be a member that has the data. For the same reason nobody proposes a
// new founding before every process of the list has promised, or has owed its promise for the patience. A
// process that only attaches to the list owes no promise.
//
// No process founds a cluster while it knows of a member that it cannot join because the two refuse each other:
// see blocker.go.
//
// The data of a former cluster may be in journals, or in the memory of its last members: see recovery.go and members.go.
//
// Each process sends its list to the others. If a listed process has another list, the processes that have met
// it propose nothing, because a majority of one list and a majority of another need not have a process in
// common.
type Assembly struct {
	config     AssemblyConfig
	now        time.Duration  // advances only while the loop runs
	raw        time.Duration  // the last argument of Tick
	candidates []candidate    // sorted by address; one of them is this process
	listFrom   codec.Voter    // the process whose list this one has taken over; zero if it has its own
	listData   *codec.Journal // of that process
	listAt     time.Duration  // when that process last said something

	acceptor
	proposer

	firstToStore   int64         // see FirstToStore
	shownAt        time.Duration // when this process has said what its journal has
	greetAt        time.Duration // when to ask for lists again
	inboundBlocker blocker       // the last blocker that dialled this process
	offer          offer         // the last one of a process that is not in the list
	unlisted       []*unlistedMember
	outsiders      []outsider
	successors     []string // see SetSuccessors
	missingDisks   []string // the hosts for whose data the founding waits

	out      []codec.Note
	result   *Outcome
	fewHosts Reminder
	warned   map[string]bool  // by the id or address that the log has named
	absent   map[string]error // by address: why the last attempt to connect has failed; nil if that is not known

	mismatches map[string]time.Duration // when a process with another list was first met, by its id
}

// An acceptor is what this process has promised and accepted. It lasts as long as the process, also when the assembly
// is resumed.
type acceptor struct {
	promised     uint64
	accepted     ballotValue
	acceptedFrom codec.Voter // the proposer
}

// A proposer is the ballot that this process has begun. It has a value once a majority has promised.
type proposer struct {
	ballot   uint64 // 0 if none is under way
	value    *codec.Founding
	chosen   *codec.Founding        // becomes the value when the disk of this process has stored what it must
	promises map[string]ballotValue // by address
	accepts  map[string]bool        // by id

	majoritySince time.Duration // since when a majority is present; 0 if it is not
	startedAt     time.Duration // when the ballot began
	resendAt      time.Duration // when to repeat the question
	retryAt       time.Duration // when the ballot ends, or the next one may begin
	attempts      int           // number of ballots that this process has begun
}

// AssemblyConfig says which process takes part, and in which list.
type AssemblyConfig struct {
	ID    string
	Addr  string   // of this process; one of Addrs
	Addrs []string // at most codec.MaxAssembly

	// Others are hosts beside Addrs that may have a journal. If Addrs come from a survivor, they are the addresses that this process
	// was started with.
	Others []string

	// Patience is how long an address that neither answers nor refuses may belong to a member that has the data
	// of a running cluster. 0 means DefaultPatience.
	Patience time.Duration

	// Recover says that this process may have a journal. The caller reads it when [Assembly.NeedsJournal] says so.
	Recover bool

	// Durable says that writes wait for the disks. The process then takes part in founding an empty cluster only while no host
	// of the list is missing, whatever Patience says.
	Durable bool

	// Left is the id of the lost cluster that this process has left; "" if there is none. The process has its data in memory, and
	// [Assembly.SetJournal] says what that is.
	Left string

	NewCluster func() string // returns the id of a new cluster; nil means codec.NewID
	Logger     *slog.Logger  // nil means slog.Default()
}

// maxWarned bounds the ids and addresses that an assembly remembers for its messages.
const maxWarned = 64

// ErrAssembly is wrapped by the errors of AssemblyConfig.Validate.
var ErrAssembly = errors.New("bad list of addresses")

// Validate returns an error if c cannot be used.
func (c AssemblyConfig) Validate() error {
	switch n := len(c.Addrs); {
	case !slices.Contains(c.Addrs, c.Addr):
		return fmt.Errorf("%w: %s is not in it", ErrAssembly, c.Addr)
	case n > codec.MaxAssembly:
		return fmt.Errorf("%w: %d addresses, more than %d", ErrAssembly, n, codec.MaxAssembly)
	}
	return nil
}

// A candidate is an address of the list, and what is known about the process there.
type candidate struct {
	addr            string
	id              string    // of the process there; "" if none is known
	listMatch       listMatch // of that process
	list            string    // its list, if that is another one
	presence        presence
	since           time.Duration  // when that began; for a process, also when its cluster or the list has changed last
	awaitingPromise time.Duration  // since when this process needs a promise from there; 0 if it does not
	awaitedID       string         // the process that owes the promise; "" if it is not known
	ballotsOver     uint64         // that process learns nothing by a ballot up to this one, as it says
	journal         *codec.Journal // of that process; nil if it has not shown one
	cause           error          // why the address is silent; nil if it is not known
	left            string         // id of the lost cluster that the process there has left; "" if there is none
	blocks          bool           // the process there is a blocker
	reminder        Reminder       // for the log message about the blocker
	blockedBy       string         // address of a process that blocks the one there, as that one says; "" if there is none
	membership
}

// A presence says whether a process answers at an address.
type presence int

const (
	untried  presence = iota // nobody has answered yet, and no attempt has failed
	occupied                 // a process answers
	vacant                   // the host refuses connections: nobody listens there
	silent                   // the address neither answers nor refuses
)

// A listMatch is the result of comparing the list of another process with our own.
type listMatch int

const (
	unknownList listMatch = iota
	sameList
	otherList
	noList // the process only attaches, and takes no part in a founding
)

// A ballotValue is a founding that was accepted at a ballot. Ballot 0 means that none was.
type ballotValue struct {
	ballot uint64
	value  *codec.Founding
}

// An Outcome is the result of an assembly: a cluster to found, or a cluster to join.
type Outcome struct {
	Found   *codec.Founding // the new cluster, of which this process is a voter; nil if there is one to join
	Cluster string          // id of the cluster to join; if it is the one that this process has left, only a new process can join it
	Via     string          // id of a member of that cluster; "" if this process does not know of another one yet
}

// NewAssembly returns the assembly of one process. The error is that of [AssemblyConfig.Validate].
func NewAssembly(c AssemblyConfig) (*Assembly, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	c.Patience = cmp.Or(c.Patience, DefaultPatience)
	if c.NewCluster == nil {
		c.NewCluster = codec.NewID
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	c.Addrs = slices.Compact(slices.Sorted(slices.Values(c.Addrs)))
	a := &Assembly{config: c, warned: map[string]bool{}, absent: map[string]error{}, mismatches: map[string]time.Duration{}}
	for _, addr := range c.Addrs {
		l := candidate{addr: addr}
		if addr == c.Addr {
			l.id, l.presence, l.listMatch, l.left = c.ID, occupied, sameList, c.Left
			if !c.Recover && c.Left == "" {
				l.journal = &codec.Journal{}
			}
		}
		a.candidates = append(a.candidates, l)
	}
	for _, addr := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(c.Addrs, c.Others)))) {
		a.outsiders = append(a.outsiders, outsider{addr: addr, expected: true})
	}
	return a, nil
}

// hasEnded reports whether process id, which was at this address, has ended: nobody listens there any more, or another process does.
func (l *candidate) hasEnded(id string) bool {
	return recovery.HasEnded(id, l.id, l.presence == vacant)
}

// hasData reports whether a process is present, and has shown data.
func (l *candidate) hasData() bool { return l.id != "" && l.journal.HasData() }

// isOther reports whether another process is present at l.
func (a *Assembly) isOther(l candidate) bool { return l.id != "" && l.id != a.config.ID }

// isSurvivor reports whether this process has left a lost cluster.
func (a *Assembly) isSurvivor() bool { return a.config.Left != "" }

// hasAccepted reports whether this process has accepted the founding of a cluster.
func (a *Assembly) hasAccepted(cluster string) bool {
	return a.accepted.value != nil && a.accepted.value.Cluster == cluster
}

// Result returns the outcome, or nil as long as there is none.
func (a *Assembly) Result() *Outcome { return a.result }

// Resume continues after the cluster of the outcome could not be joined. What this process promised and accepted
// stays valid. Everything it knew about the other addresses is forgotten, so that it meets the processes there
// again.
func (a *Assembly) Resume() {
	a.askAgain()
	a.result, a.unlisted, a.ballot, a.majoritySince, a.firstToStore = nil, nil, 0, 0, 0
	for k := range a.candidates {
		if l := &a.candidates[k]; l.addr != a.config.Addr {
			*l = candidate{addr: l.addr}
		} else if a.config.Recover || a.isSurvivor() {
			l.journal = nil // the caller may have something else now
		}
	}
}

// Ready returns the notes to be sent since the last call.
func (a *Assembly) Ready() []codec.Note {
	out := a.out
	a.out = nil
	return out
}

// Met says that the process at addr, which this process dialled, proved to be id. If cluster is not "", it is a
// member of that cluster.
func (a *Assembly) Met(addr, id, cluster string) {
	l := a.at(addr)
	if id == a.config.ID {
		return
	}
	delete(a.absent, addr)
	a.setOutsider(addr, id)
	if l == nil {
		a.greetAt = a.now
		if cluster != "" {
			a.Inbound(addr, id, cluster)
		}
		return
	}
	a.processAt(l, id)
	a.setMember(l, cluster)
}

// Inbound says that a member of cluster has dialled this process: the member knows this address as that of
// another member. id and addr are those of the dialling member.
//
// If addr is in the list, this process dials it anyway, and calls Met. It repeats its questions now, because the member had no link for
// the answer before. If addr is not in the list, it asks the member what that has: see unlisted.go, and [Assembly.mayJoin] for a process
// that has data in memory.
func (a *Assembly) Inbound(addr, id, cluster string) {
	if a.at(addr) != nil {
		a.greetAt = a.now
		return
	}
	a.send(id, codec.Assemble{Kind: codec.AssembleGreet})
	if !a.isSurvivor() {
		a.noteUnlisted(addr, id, cluster)
	}
}

// processAt records that process id is at an address of the list. A new process is asked for its list soon, but
// not at once: the same news may come from the link and in a note, and one question is enough.
func (a *Assembly) processAt(l *candidate, id string) {
	if l.id != id {
		l.id, l.presence, l.since, l.listMatch, l.membership = id, occupied, a.now, unknownList, membership{}
		l.blockedBy, l.journal, l.left, l.ballotsOver = "", nil, "", 0
		a.greetAt = a.now
	}
	if l.awaitedID != id {
		l.awaitedID, l.awaitingPromise = id, 0
	}
	l.cause, l.blocks = nil, false
	a.forgetInbound(l.addr)
}

// nobody records that no process is known at an address any more.
func (l *candidate) nobody(as presence, now time.Duration) {
	if l.presence != as {
		l.presence, l.since = as, now
	}
	l.id, l.membership = "", membership{}
}

// Refused says that the host at addr answered that nobody listens there.
func (a *Assembly) Refused(addr string) {
	if l := a.at(addr); l != nil && addr != a.config.Addr {
		l.nobody(vacant, a.now)
		l.blocks = false
	}
	a.noteAbsent(addr, link.ErrNobody)
	a.forgetInbound(addr)
}

// Failed says that this process could not talk to anybody at addr. cause may be nil.
func (a *Assembly) Failed(addr string, cause error) {
	if l := a.at(addr); l != nil && addr != a.config.Addr {
		if l.presence != silent {
			l.nobody(silent, a.now)
		}
		l.cause = cause
	}
	a.noteAbsent(addr, cause)
}

// Present returns the processes that are known to be at the addresses of the list.
func (a *Assembly) Present() (present []codec.Voter) {
	for _, l := range a.candidates {
		if l.id != "" {
			present = append(present, codec.Voter{ID: l.id, Addr: l.addr})
		}
	}
	return present
}

func (a *Assembly) at(addr string) *candidate {
	k := slices.IndexFunc(a.candidates, func(l candidate) bool { return l.addr == addr })
	if k < 0 {
		return nil
	}
	return &a.candidates[k]
}

// member ends the assembly, because there is a cluster. If this process has accepted the founding of that
// cluster, it is one of the first voters and did not know yet that the founding was decided.
func (a *Assembly) member(via, cluster string) {
	if a.result != nil || cluster == a.config.Left {
		return
	}
	a.result = &Outcome{Cluster: cluster, Via: via}
	if v := a.accepted.value; a.hasAccepted(cluster) && v.Has(a.config.ID) {
		a.result = &Outcome{Found: v, Via: via}
		a.logRecovery(v)
	}
}

// Tick sets the time. A step longer than ResendEvery counts as ResendEvery: while the loop of this process did
// not run, nobody could answer it.
func (a *Assembly) Tick(now time.Duration) {
	if now > a.raw {
		a.now += min(now-a.raw, ResendEvery)
		a.raw = now
	}
	a.returnToList()
	a.addOutsider()
	switch {
	case a.result != nil:
	case a.joinsUnlisted():
	case a.joinsMember():
	case a.ballot > 0 && (a.now >= a.retryAt || a.isBlocked()):
		a.ballot = 0
		a.retryAt = a.now + a.proposeDelay()
	case a.ballot > 0 && a.value == nil:
		a.propose()
		a.resend()
	case a.ballot > 0:
		a.resend()
	default:
		if a.settle(); a.mayPropose() {
			a.prepare()
		}
	}
	if a.result == nil {
		a.logWait(outsiderJournal) // also while another reason comes first
		a.logWait(silentSuccessor)
	}
	a.greet()
}

// greet asks for the list of each process whose list is unknown or different, because it may have joined a
// cluster since. It also asks for journals. While there is a blocker, greet asks all processes, because then nobody asks for promises, and
// the others may not be blocked any more. A process that has accepted a founding asks all, too: they may have learned it.
func (a *Assembly) greet() {
	if a.now < a.greetAt || a.result != nil {
		return
	}
	a.greetAt = a.now + ResendEvery
	a.greetUnlisted()
	a.greetOutsiders()
	asksAll := a.isBlocked() || a.accepted.value != nil
	for _, l := range a.candidates {
		hasNews := l.listMatch != sameList || l.journal == nil && a.recovers()
		if a.isOther(l) && (asksAll || hasNews) {
			a.send(l.id, codec.Assemble{Kind: codec.AssembleGreet})
		}
	}
}

func (a *Assembly) send(to string, m codec.Assemble) {
	m.Addr, m.List, m.BlockedBy, m.Journal, m.Left = a.config.Addr, a.list(), a.blocker(), a.own().journal, a.config.Left
	if isGreeting(&m) {
		m.Ballot = a.ballotsOver()
	}
	a.out = append(a.out, codec.Note{Kind: codec.Assembling, From: a.config.ID, To: to, Assemble: &m})
}

func isGreeting(m *codec.Assemble) bool {
	return m.Kind == codec.AssembleGreet || m.Kind == codec.AssembleGreeted
}

func (a *Assembly) list() string { return strings.Join(a.Addrs(), " ") }

// Take handles a note of another process that takes part, or of a member that was asked.
func (a *Assembly) Take(n codec.Note) {
	m := recovery.Classify(&n)
	isOurs := n.Kind == codec.Assembling && m.Role != 0 && n.To == a.config.ID
	if !isOurs || a.result != nil {
		return
	}
	a.noteOutsider(m)
	if m.Role == recovery.Member {
		a.takeMember(m)
		return
	}
	a.takeList(m)
	if l := a.at(m.Addr); l != nil {
		a.takeListed(l, m)
	} else {
		a.takeUnlisted(m)
	}
}

// takeMember handles the answer of a member that has a quorum.
func (a *Assembly) takeMember(m recovery.Message) {
	switch {
	case m.Cluster == a.config.Left:
		a.metFormerCluster(m)
	case a.at(m.Addr) == nil && !a.isSurvivor() && m.Journal.HasData():
		a.unlistedAnswered(m)
	case a.at(m.Addr) != nil && !a.isSurvivor() && !a.hasAccepted(m.Cluster):
		a.listedAnswered(m)
	case a.mayJoin(m):
		a.member(m.From, m.Cluster)
	}
}

// takeUnlisted handles any other message of a process that is not in the list.
func (a *Assembly) takeUnlisted(m recovery.Message) {
	switch {
	case m.Role == recovery.Survivor && m.Journal.HasData():
		a.takeOffer(m)
	case !m.InMemory():
		a.listMismatch(m)
	case !a.isSurvivor(): // the member may have dialled this process before the assembly began
		a.unlistedAnswered(m)
		if m.Greets() { // it stays in a lost cluster while this host is silent
			a.onGreet(m.From, m.Assemble)
		}
	case m.Greets():
		a.Inbound(m.Addr, m.From, m.Journal.Cluster)
	}
}

// takeListed handles any other message of a process of the list.
func (a *Assembly) takeListed(l *candidate, m recovery.Message) {
	a.processAt(l, m.From)
	a.setBlockedBy(l, m.BlockedBy)
	if l.left = m.Left; m.Journal != nil {
		l.journal = m.Journal
	}
	if isGreeting(m.Assemble) {
		l.ballotsOver = max(l.ballotsOver, m.Ballot)
	}
	if a.waitsFor(l, m) {
		return
	}
	switch m.List {
	case "":
		l.listMatch = noList
		return
	case a.list():
		l.listMatch = sameList
		delete(a.mismatches, m.From)
	default:
		l.listMatch = otherList
		l.list = m.List
		a.listMismatch(m)
		return
	}
	if !a.hasValidValue(m.Assemble) {
		a.logOnce(slog.LevelError, m.From, "ignored a proposal for a new cluster: its voters do not match this list of addresses", "addr", m.Addr, "voters", m.Value.Voters)
		return
	}
	if handle := assembleHandlers[m.Kind]; handle != nil {
		handle(a, m.From, m.Assemble)
	}
}

// hasValidValue reports whether the founding in m, if any, fits the list. A promise may have one of another list.
func (a *Assembly) hasValidValue(m *codec.Assemble) bool {
	if m.Value == nil || a.isValid(m.Value) {
		return true
	}
	return m.Kind == codec.AssemblePromise && isPlausible(m.Value)
}

// listMismatch handles a note of a process that has another list. Processes take over the lists of others, so the log names only a difference
// that stays.
func (a *Assembly) listMismatch(m recovery.Message) {
	if m.Greets() {
		a.onGreet(m.From, m.Assemble)
	}
	first, known := a.mismatches[m.From]
	if !known && len(a.mismatches) < maxWarned {
		a.mismatches[m.From] = a.now
	}
	if !known || m.List == "" || a.now-first < warnTime {
		return
	}
	a.logOnce(slog.LevelError, m.From, "another process was started with another list of addresses: start all of them with the same list",
		"addr", m.Addr, "its", m.List, "ours", a.list())
}

// logOnce logs a message about a process or cluster with this id, unless one was logged before.
func (a *Assembly) logOnce(level slog.Level, id, what string, args ...any) {
	if !a.warned[id] && len(a.warned) < maxWarned {
		a.warned[id] = true
		a.config.Logger.Log(context.Background(), level, what, args...)
	}
}

var assembleHandlers = map[codec.AssembleKind]func(*Assembly, string, *codec.Assemble){
	codec.AssemblePrepare:  (*Assembly).onPrepare,
	codec.AssemblePromise:  (*Assembly).onPromise,
	codec.AssembleAccept:   (*Assembly).onAccept,
	codec.AssembleAccepted: (*Assembly).onAccepted,
	codec.AssembleGreet:    (*Assembly).onGreet,
}

func (a *Assembly) onGreet(from string, _ *codec.Assemble) {
	a.send(from, codec.Assemble{Kind: codec.AssembleGreeted})
}
