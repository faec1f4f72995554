package quota

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/internal/warning"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer/link"
	"github.com/ha/doozerd/store"
)

const (
	// quotaWarning is the percentage of the quota from which the status warns.
	quotaWarning = 80

	// lastWriteShare limits the write that crosses the quota: it may exceed it by one lastWriteShare-th.
	lastWriteShare = 16

	// maxStrangers is for how many processes that are no members the quota is kept.
	maxStrangers = 256

	// MaxExemptBytes is how much the files of each exempt glob may take while the quota is exceeded.
	MaxExemptBytes = 1 << 20
)

// membershipFiles are those that clients write to add a voter, and to find or create a cluster by a DzNS.
var membershipFiles = []*store.Glob{
	store.MustParseGlob("/ctl/cal/*"), store.MustParseGlob("/ctl/ns/**"), store.MustParseGlob("/ctl/boot/**"),
	store.MustParseGlob("/ctl/claim/**"),
}

// A Limiter refuses the writes of clients that add data to a full store. It does so before they are proposed: a decided
// mutation has the same result on every member, whatever its options and its release.
//
// All members have all data, so the lowest quota of any voter applies. They learn each other's in the handshake of a link.
// An observer with less room ends instead: see peer/observerroom.go.
type Limiter struct {
	own    int64
	exempt []*store.Glob

	limit    atomic.Int64 // the lowest quota; 0 if there is none
	reserved atomic.Int64 // by the writes in progress
	exempted atomic.Int64 // the same for exempt files
	spare    reserve

	others map[string]int64 // the quotas of other processes, by id; only the loop uses it
}

// New returns a limiter. own is the quota of this node, or 0. Clients may write the exempt files regardless.
func New(own int64, exempt []*store.Glob) *Limiter {
	q := &Limiter{own: own, exempt: slices.Concat(membershipFiles, exempt), others: map[string]int64{}}
	q.limit.Store(q.own)
	return q
}

// Limit returns the lowest quota of all voters, in bytes, or 0 if none has one.
func (q *Limiter) Limit() int64 { return q.limit.Load() }

// A Reservation is the room for one write in progress.
type Reservation struct {
	bytes    int64
	in       *atomic.Int64
	giveBack func() // instead of in, for room in the reserve
}

// Bytes returns how much the write adds to the store, or 0 if that is unknown.
func (r Reservation) Bytes() int64 { return r.bytes }

// Release frees the room, when the write is applied or has failed.
func (r Reservation) Release() {
	switch {
	case r.giveBack != nil:
		r.giveBack()
	case r.bytes > 0:
		r.in.Add(-r.bytes)
	}
}

// reserve reserves room for changes until they are applied or have failed. Any goroutine may call it.
func (q *Limiter) reserve(s *store.Store, changes ...store.Change) (Reservation, error) {
	if q.limit.Load() == 0 {
		return Reservation{}, nil
	}
	return q.reserveBytes(s, s.Snapshot().Growth(changes...), changes)
}

// Reserve is reserve for a client. Above the quota, some changes get room in the reserve.
func (q *Limiter) Reserve(by *store.Envelope, s *store.Store, changes ...store.Change) (Reservation, error) {
	room, err := q.reserve(s, changes...)
	if err == nil {
		return room, nil
	}
	return q.spare.take(s, claimOfChanges(by, s.Snapshot(), changes), err)
}

// ReserveKeys is Reserve for a transaction of etcd's keys, whose encoding has size bytes.
func (q *Limiter) ReserveKeys(by *store.Envelope, s *store.Store, t *keyspace.Txn, size int) (Reservation, error) {
	growth := int64(size)
	if keys := s.Snapshot().Keys(); keys != nil {
		growth = keys.Growth(t)
	}
	room, err := q.reserveBytes(s, growth, nil)
	if err == nil {
		return room, nil
	}
	return q.spare.take(s, claimOfKeys(by, s.Snapshot(), t), err)
}

// reserveBytes does the same as reserve if the growth is known. Without changes, no exemption applies.
func (q *Limiter) reserveBytes(s *store.Store, growth int64, changes []store.Change) (Reservation, error) {
	limit := q.limit.Load()
	if limit == 0 || growth == 0 {
		return Reservation{}, nil
	}
	r := Reservation{bytes: growth, in: &q.reserved}
	// The size is read last. A write that is applied in between counts twice, and not never.
	before := q.reserved.Add(r.bytes) - r.bytes
	before += s.Snapshot().Size()
	if before < limit && before+r.bytes-limit <= limit/lastWriteShare {
		return r, nil
	}
	r.Release()
	if g := q.exemption(changes); g != nil && len(changes) > 0 {
		r.in = &q.exempted
		if q.exempted.Add(r.bytes)+s.Snapshot().SizeOf(g) <= MaxExemptBytes {
			return r, nil
		}
		r.Release()
	}
	return Reservation{}, errNoSpace(before, r.bytes, limit)
}

// exemption returns the exempt glob that matches all changes, or nil.
func (q *Limiter) exemption(changes []store.Change) *store.Glob {
	for _, g := range q.exempt {
		if !slices.ContainsFunc(changes, func(c store.Change) bool { return !g.Match(c.Path) }) {
			return g
		}
	}
	return nil
}

const (
	deleteData = "delete files that are no longer needed"
	raiseQuota = "restart the nodes one by one with more memory or a higher -quota"
)

// Met records the quota of another process.
func (q *Limiter) Met(other link.Remote) {
	if other.Quota > 0 {
		q.others[other.ID] = other.Quota
	}
}

// lowest returns the lowest quota of the voters, and the address of that voter unless it is this node. If no voter is
// known to have a quota, that of this node applies.
func (q *Limiter) lowest(members []clusterstatus.Member) (limit int64, of string) {
	for _, m := range members {
		quota, addr := q.others[m.ID], m.Addr
		if m.Self {
			quota, addr = q.own, ""
		}
		if m.Voter && quota > 0 && (limit == 0 || quota < limit || quota == limit && m.Self) {
			limit, of = quota, addr
		}
	}
	return cmp.Or(limit, q.own), of
}

// Review sets the limit to the lowest quota of the voters in a status, and adds the use of the quota to that.
func (q *Limiter) Review(s *clusterstatus.Status, size int64) {
	limit, of := q.lowest(s.Members)
	q.limit.Store(limit)
	q.spare.review(limit, size)
	q.adviseOfObservers(s, limit, size)
	q.forgetStrangers(s.Members)
	s.Size, s.Quota = size, limit
	if limit == 0 || float64(size) < float64(limit)*quotaWarning/100 {
		return
	}
	quota := "the quota of " + memory.Format(limit)
	if of != "" {
		quota += ", which is that of " + ctl.Printable(of)
	}
	stored := " (" + memory.Format(size) + " are stored)"
	// Status.Add cannot do this: only the sentence has the figure, and a warning is a problem without trouble.
	if size < limit { // the cluster works, so this is no trouble: doozer status must not fail
		text := fmt.Sprintf("the data takes more than %d %% of %s: %s, or %s", quotaWarning, quota, deleteData, raiseQuota)
		s.Warn(warning.Quota, text+stored)
		s.Problems = append(s.Problems, clusterstatus.Problem{Text: text})
		return
	}
	text := "writes that add data are refused: the data has reached " + quota
	s.Trouble = append(s.Trouble, text+stored)
	s.Problems = append(s.Problems, clusterstatus.Problem{Text: text, Steps: []clusterstatus.Step{{Text: deleteData}, {Text: "or " + raiseQuota}}})
}

func (q *Limiter) forgetStrangers(members []clusterstatus.Member) {
	if len(q.others) > len(members)+maxStrangers {
		maps.DeleteFunc(q.others, func(id string, _ int64) bool {
			return !slices.ContainsFunc(members, func(m clusterstatus.Member) bool { return m.ID == id })
		})
	}
}

// errNoSpace reports a write that was not proposed, because there is no room for it.
func errNoSpace(used, growth, limit int64) error {
	return backend.NoSpaceError(fmt.Sprintf("%s%s are stored, the write adds %s, and the quota is %s: %s, or %s",
		wire.DetailNoSpace, memory.Format(used), memory.Format(growth), memory.Format(limit), deleteData, raiseQuota))
}

// adviseOfObservers names the observers that the data is about to outgrow.
func (q *Limiter) adviseOfObservers(s *clusterstatus.Status, limit, size int64) {
	for _, m := range s.Members {
		room := q.others[m.ID]
		if m.Self {
			room = q.own
		}
		if !m.Voter && room > 0 && room < limit && size >= room/100*quotaWarning {
			s.Warn(warning.Memory, fmt.Sprintf("observer %s has room for only %s of data, and %s are stored: give it more memory",
				ctl.Printable(m.Addr), memory.Format(room), memory.Format(size)))
		}
	}
}

// CheckRoomForKeys returns why the keys of level 2 cannot be converted in the memory of this node, or nil. The result may exceed
// the quota, because clients of etcd need level 3 even to delete keys. It may take the room of the second tree.
func CheckRoomForKeys(tree *store.Snapshot, total memory.Total) error {
	rev, keys := tree.Stat(strings.TrimSuffix(etcdfile.Dir, "/"))
	size, room := tree.Size()+int64(keys)*keyspace.Overhead, 2*total.Quota()
	if rev != store.Dir || room == 0 || size <= room {
		return nil
	}
	return backend.ForbiddenError(fmt.Sprintf("level 3 needs %s for this data, and there is room for %s: give each node %s of memory, or delete keys",
		memory.Format(size), memory.Format(room), memory.Format(int64(memory.For((size+1)/2)))))
}
