package backend

import (
	"context"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/past"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// This file adapts the nodes of other programs. Packages server and web accept any value with a few methods, and
// releases up to 1.4.0 use further methods if the value has them. That list is closed: a new ability gets no entry here.

// An Ability is a group of methods of [Node] that the node of another program may lack.
type Ability uint

// The abilities.
const (
	Transactions  Ability = 1 << iota // Transact
	Keys                              // ProposeKeys
	Requests                          // Request
	AdminSessions                     // Sessions without leases, for administrators
	EndingSession                     // EndSessionAs, for administrators
	UserSessions                      // the envelopes of Sessions count, so users can have sessions
	Reports                           // NoteJournal
	Uncommitted                       // Applied and EpochCluster
	Syncs                             // Sync and AwaitSync
	Operated                          // Operations
	ClusterID                         // Cluster
)

// The groups of methods that releases ask for.
type (
	reader interface {
		ID() string
		Store() *store.Store
	}
	voter interface {
		Writable() bool
		Barrier(context.Context, func(error)) error
	}
	proposer interface {
		Propose(context.Context, store.Mutation, func(store.Event, error)) error
	}
	transactor interface {
		Transact(context.Context, store.Transaction, func(store.Event, error)) error
	}
	keyWriter interface {
		ProposeKeys(context.Context, *store.Envelope, *keyspace.Txn, func(*keyspace.Result, error)) error
	}
	requester    interface{ Request(store.Mutation) }
	releaseGuard interface{ EarlierMember() string }
	userSessions interface {
		OpenSessionAs(*store.Envelope, string, ctl.Session, func(int64, error))
		EndSessionAs(*store.Envelope, string, func(error))
		MarkSessionAs(*store.Envelope, string, func(error))
	}
	bulkRenewer interface {
		RenewSessions([]string, func(time.Duration, error))
	}
	reporter    interface{ NoteJournal(*wire.JournalReport) }
	uncommitted interface {
		Applied() *store.Store
		EpochCluster() string
	}
	syncer interface {
		Sync(int64, func(error))
		AwaitSync(func(bool))
	}

	// These are methods of the desk.
	clusterDesk interface{ Cluster() string }
	durableDesk interface{ Durable() bool }

	// These have another form in Node.
	sessionEnder  interface{ EndSession(string, func(error)) }
	sessionKeeper interface {
		sessionEnder
		OpenSession(id string, ttl time.Duration, owner, addr string, done func(int64, error))
		RenewSession(string, func(time.Duration, error))
		MarkSession(string, func(error))
	}
	storedNoter interface{ NoteStored(string, int64) }
)

// A Provider is peer.Node or peer.Desk, or a type that embeds one of them.
type Provider interface{ Backend() Node }

// An adapter has a field for each group. The methods of no group come from rest, which is embedded one level deeper.
type adapter struct {
	rest
	reader
	voter
	proposer
	transactor
	keyWriter
	requester
	releaseGuard
	userSessions
	bulkRenewer
	reporter
	uncommitted
	syncer
	Operations
	clusterDesk
	durableDesk

	abilities Ability
	past      *past.Reader
}

type rest struct{ Node }

func (a *adapter) Has(ability Ability) bool { return a.abilities&ability == ability }
func (a *adapter) Past() *past.Reader       { return a.past }

// ReadBarrier uses the released method where that is enough, because the value may have replaced it.
func (a *adapter) ReadBarrier(ctx context.Context, done func(error)) error {
	if a.Writable() {
		return a.Barrier(ctx, done)
	}
	return a.rest.ReadBarrier(ctx, done)
}

// Of returns node if that is a [Node], and otherwise adapts it. desk is the desk of a server, or nil.
//
// A value that embeds peer.Node may replace some of its methods. So the adapter calls each released method on the
// value itself, and only the others on the Backend.
func Of(node, desk any) Node {
	if whole, ok := node.(Node); ok {
		return whole
	}
	a := &adapter{rest: rest{Unsupported{}}}
	for _, value := range []any{desk, node} {
		if provider, ok := value.(Provider); ok {
			a.rest.Node = provider.Backend()
		}
	}
	a.reader = group[reader](a, node, 0)
	a.voter = group[voter](a, node, 0)
	a.proposer = group[proposer](a, node, 0)
	a.transactor = group[transactor](a, node, Transactions)
	a.keyWriter = group[keyWriter](a, node, Keys)
	a.requester = group[requester](a, node, Requests)
	a.releaseGuard = group[releaseGuard](a, node, 0)
	a.uncommitted = group[uncommitted](a, node, Uncommitted)
	a.syncer = group[syncer](a, node, Syncs)
	a.Operations = group[Operations](a, node, Operated)
	a.clusterDesk = group[clusterDesk](a, desk, ClusterID)
	a.durableDesk = group[durableDesk](a, desk, 0)
	a.adaptSessions(node)
	a.adaptReports(node)
	a.past = past.New(past.Config{History: past.InStore(a.Store(), nil)})
	return a
}

// group returns value if it has the methods of Group, and then notes the ability. Otherwise it returns [Unsupported].
func group[Group any](a *adapter, value any, ability Ability) Group {
	methods, ok := value.(Group)
	if !ok {
		return any(Unsupported{}).(Group)
	}
	a.abilities |= ability
	return methods
}

func (a *adapter) adaptSessions(node any) {
	a.userSessions, a.bulkRenewer = Unsupported{}, Unsupported{}
	if ender, ok := node.(sessionEnder); ok {
		a.abilities |= EndingSession
		a.userSessions = onlyEnding{ender: ender}
	}
	if keeper, ok := node.(sessionKeeper); ok {
		a.abilities |= AdminSessions
		a.userSessions = adminSessions{keeper}
		a.bulkRenewer = adminSessions{keeper}
	}
	if sessions, ok := node.(userSessions); ok {
		a.abilities |= UserSessions
		a.userSessions = sessions
	}
	if renewer, ok := node.(bulkRenewer); ok {
		a.bulkRenewer = renewer
	}
}

// onlyEnding ends sessions without an envelope.
type onlyEnding struct {
	Unsupported
	ender sessionEnder
}

func (s onlyEnding) EndSessionAs(_ *store.Envelope, id string, done func(error)) {
	s.ender.EndSession(id, done)
}

// adminSessions keeps sessions without envelopes, and renews one at a time.
type adminSessions struct{ keeper sessionKeeper }

func (s adminSessions) OpenSessionAs(_ *store.Envelope, id string, session ctl.Session, done func(int64, error)) {
	s.keeper.OpenSession(id, session.TTL, session.Owner, session.Addr, done)
}

func (s adminSessions) RenewSessions(ids []string, done func(time.Duration, error)) {
	for _, id := range ids {
		s.keeper.RenewSession(id, done)
	}
}

func (s adminSessions) EndSessionAs(_ *store.Envelope, id string, done func(error)) {
	s.keeper.EndSession(id, done)
}

func (s adminSessions) MarkSessionAs(_ *store.Envelope, id string, done func(error)) {
	s.keeper.MarkSession(id, done)
}

func (a *adapter) adaptReports(node any) {
	a.reporter = Unsupported{}
	noter, ok := node.(storedNoter)
	if !ok {
		return
	}
	a.abilities |= Reports
	a.reporter = shortReports{noter}
	if whole, ok := node.(reporter); ok {
		a.reporter = whole
	}
}

// shortReports passes on only the name and the rev of a report.
type shortReports struct{ noter storedNoter }

func (s shortReports) NoteJournal(r *wire.JournalReport) { s.noter.NoteStored(r.Name, r.Stored) }
