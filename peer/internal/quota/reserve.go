package quota

import (
	"strings"
	"sync"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/store"
)

// A reserve is room above the quota for small writes, so that the user who fills the store does not stop the others.
//
// It counts the files that this node has admitted since the data reached the quota, as long as they exist. So it does
// not matter how many sessions a user had before, nor how far the data is above a quota that was lowered.
type reserve struct {
	mu       sync.Mutex
	quota    int64 // 0 until the first review
	accounts map[account]*ledger
}

// A pool is a kind of files. Each has a reserve of its own, so that ordinary writes cannot prevent a failover.
type pool uint8

// The pools. A write of several kinds counts for the last of them.
const (
	accessPool   pool = iota // users and roles
	sessionPool              // sessions, leases, and the files that are bound to them
	ordinaryPool             // all other files
)

// An account is the part of one user in a pool. All clients without a token are one user, and so are all administrators.
type account struct {
	pool pool
	user string
}

// A ledger has the files of one account.
type ledger struct {
	files     map[string]*charge // by path
	used      int64
	checkedAt int64 // the rev at which all files existed or were being written; 0 if that may have changed
}

type charge struct {
	cost
	writes int // in progress
}

// A cost is the bytes of one file. Its parts are kept apart, because later writes change only the value.
type cost struct{ entry, value int64 }

func (c cost) bytes() int64 { return c.entry + c.value }

// with returns the cost of a file that has had both.
func (c cost) with(other cost) cost {
	return cost{max(c.entry, other.entry), max(c.value, other.value)}
}

// A claim asks for room for some files. Without files, it stands for a write that may not use the reserve.
type claim struct {
	account account
	files   map[string]cost // by path
}

// add adds a file of a pool that gets a value, and so grows by some bytes.
func (c *claim) add(tree *store.Snapshot, p pool, path string, value []byte, growth int64) {
	if c.files == nil {
		c.files = map[string]cost{}
	}
	c.account.pool = max(c.account.pool, p)
	_, before := tree.Stat(path)
	entry := growth - int64(max(len(value)-before, 0))
	c.files[path] = c.files[path].with(cost{max(entry, 0), int64(len(value))})
}

// chargedTo returns the complete claim of a client, whose envelope may be nil.
func (c *claim) chargedTo(by *store.Envelope) claim {
	if by != nil && c.account.pool != accessPool {
		c.account.user = by.Author.User
	}
	return *c
}

// claimOfChanges returns the claim of changes that do not fit into the quota.
func claimOfChanges(by *store.Envelope, tree *store.Snapshot, changes []store.Change) claim {
	var c claim
	for _, change := range changes {
		growth := tree.Growth(change)
		switch {
		case growth == 0:
		case ctl.IsOfAccess(change.Path):
			c.add(tree, accessPool, change.Path, change.Body, growth)
		case len(change.Body) > memory.MaxReservedValue:
			return claim{}
		case change.Session != "" || strings.HasPrefix(change.Path, store.SessionDir):
			c.add(tree, sessionPool, change.Path, change.Body, growth)
		default:
			c.add(tree, ordinaryPool, change.Path, change.Body, growth)
		}
	}
	return c.chargedTo(by)
}

// claimOfKeys is claimOfChanges for a transaction of etcd's keys.
func claimOfKeys(by *store.Envelope, tree *store.Snapshot, t *keyspace.Txn) claim {
	keys := tree.Keys()
	if keys == nil {
		return claim{}
	}
	var c claim
	for op := range t.Ops() {
		if op.Kind == keyspace.Nested {
			continue
		}
		growth := keys.Growth(keyspace.Do(*op))
		path, _ := etcdfile.Path(op.Key) // a key without one fails when it is applied
		switch {
		case growth == 0:
		case op.Kind == keyspace.Grant:
			c.add(tree, sessionPool, keyspace.LeasePath(op.Lease), op.Value, growth)
		case op.Kind != keyspace.Put || len(op.Value) > memory.MaxReservedValue:
			return claim{}
		case op.Lease != 0:
			c.add(tree, sessionPool, path, op.Value, growth)
		default:
			c.add(tree, ordinaryPool, path, op.Value, growth)
		}
	}
	return c.chargedTo(by)
}

// review takes the quota and the size of the data. Well below the quota, the files in the reserve are ordinary data again.
func (r *reserve) review(quota, size int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.quota = quota
	if size < quota-quota/lastWriteShare {
		r.accounts = nil
	}
}

// take gives room to a claim, or returns the refusal. Any goroutine may call it.
func (r *reserve) take(s *store.Store, c claim, refusal error) (Reservation, error) {
	if len(c.files) == 0 {
		return Reservation{}, refusal
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.fits(c) {
		r.dropDeleted(s.Snapshot()) // not an earlier one, which may lack a file whose write has just ended
	}
	if !r.fits(c) {
		return Reservation{}, refusal
	}
	l := r.ledgerOf(c.account)
	room := Reservation{giveBack: func() { r.endWrite(l, c) }}
	for path, claimed := range c.files {
		if l.files[path] == nil {
			l.files[path] = new(charge)
		}
		f := l.files[path]
		l.used += f.with(claimed).bytes() - f.bytes()
		f.cost = f.with(claimed)
		f.writes++
		room.bytes += claimed.bytes()
	}
	return room, nil
}

func (r *reserve) ledgerOf(a account) *ledger {
	if r.accounts == nil {
		r.accounts = map[account]*ledger{}
	}
	if r.accounts[a] == nil {
		r.accounts[a] = &ledger{files: map[string]*charge{}}
	}
	return r.accounts[a]
}

func (r *reserve) endWrite(l *ledger, c claim) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for path := range c.files {
		l.files[path].writes--
	}
	l.checkedAt = 0
}

func (r *reserve) fits(c claim) bool {
	var growth, own, ofPool int64
	for _, claimed := range c.files {
		growth += claimed.bytes()
	}
	for a, l := range r.accounts {
		if a == c.account {
			own = l.used
		}
		if a.pool == c.account.pool {
			ofPool += l.used
		}
	}
	size := memory.Reserve(r.quota)
	return own+growth <= size/memory.ReserveParts && ofPool+growth <= size
}

// dropDeleted frees the room of files that do not exist any more.
func (r *reserve) dropDeleted(tree *store.Snapshot) {
	for a, l := range r.accounts {
		if l.checkedAt == tree.Rev() {
			continue
		}
		l.checkedAt = tree.Rev()
		for path, f := range l.files {
			if rev, _ := tree.Stat(path); rev <= store.Missing && f.writes == 0 {
				l.used -= f.bytes()
				delete(l.files, path)
			}
		}
		if len(l.files) == 0 {
			delete(r.accounts, a)
		}
	}
}
