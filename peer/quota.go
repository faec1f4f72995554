package peer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer/link"
	"github.com/ha/doozerd/peer/membership"
	"github.com/ha/doozerd/store"
)

const (
	// quotaWarning is the percentage of the quota from which the status warns.
	quotaWarning = 80

	// lastWriteShare limits the write that crosses the quota: it may exceed it by one lastWriteShare-th.
	lastWriteShare = 16

	// MaxExemptBytes is how much the files of each glob in [Config.QuotaExempt] may take while the quota is exceeded.
	MaxExemptBytes = 1 << 20
)

// membershipFiles are those that clients write to add a voter, and to find or create a cluster by a DzNS.
var membershipFiles = []*store.Glob{
	store.MustParseGlob("/ctl/cal/*"), store.MustParseGlob("/ctl/ns/**"), store.MustParseGlob("/ctl/boot/**"),
}

// A quota refuses the writes of clients that add data to a full store. It does so before they are proposed: a decided
// mutation has the same result on every member, whatever its options and its release.
//
// All members have all data, so the lowest quota of any voter applies. They learn each other's in the handshake of a link.
// An observer with less room ends instead: see observerroom.go.
type quota struct {
	own    int64
	exempt []*store.Glob

	limit    atomic.Int64 // the lowest quota; 0 if there is none
	reserved atomic.Int64 // by the writes in progress
	exempted atomic.Int64 // the same for exempt files
	spare    reserve

	others map[string]int64 // the quotas of other processes, by id; only the loop uses it
}

func newQuota(c *Config) *quota {
	q := &quota{own: c.Quota, exempt: slices.Concat(membershipFiles, c.QuotaExempt), others: map[string]int64{}}
	q.limit.Store(q.own)
	return q
}

// A reservation is the room for one write in progress.
type reservation struct {
	bytes    int64
	in       *atomic.Int64
	giveBack func() // instead of in, for room in the reserve
}

func (r reservation) release() {
	switch {
	case r.giveBack != nil:
		r.giveBack()
	case r.bytes > 0:
		r.in.Add(-r.bytes)
	}
}

// reserve reserves room for changes until they are applied or have failed. Any goroutine may call it.
func (q *quota) reserve(s *store.Store, changes ...store.Change) (reservation, error) {
	if q.limit.Load() == 0 {
		return reservation{}, nil
	}
	return q.reserveBytes(s, s.Snapshot().Growth(changes...), changes)
}

// reserveFor is reserve for a client. Above the quota, some changes get room in the reserve.
func (q *quota) reserveFor(by *store.Envelope, s *store.Store, changes ...store.Change) (reservation, error) {
	room, err := q.reserve(s, changes...)
	if err == nil {
		return room, nil
	}
	return q.spare.take(s, claimOfChanges(by, s.Snapshot(), changes), err)
}

// reserveBytes does the same as reserve if the growth is known. Without changes, no exemption applies.
func (q *quota) reserveBytes(s *store.Store, growth int64, changes []store.Change) (reservation, error) {
	limit := q.limit.Load()
	if limit == 0 || growth == 0 {
		return reservation{}, nil
	}
	r := reservation{bytes: growth, in: &q.reserved}
	// The size is read last. A write that is applied in between counts twice, and not never.
	before := q.reserved.Add(r.bytes) - r.bytes
	before += s.Snapshot().Size()
	if before < limit && before+r.bytes-limit <= limit/lastWriteShare {
		return r, nil
	}
	r.release()
	if g := q.exemption(changes); g != nil && len(changes) > 0 {
		r.in = &q.exempted
		if q.exempted.Add(r.bytes)+s.Snapshot().SizeOf(g) <= MaxExemptBytes {
			return r, nil
		}
		r.release()
	}
	return reservation{}, errNoSpace(before, r.bytes, limit)
}

// exemption returns the exempt glob that matches all changes, or nil.
func (q *quota) exemption(changes []store.Change) *store.Glob {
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

// met records the quota of another process.
func (q *quota) met(other link.Remote) {
	if other.Quota > 0 {
		q.others[other.ID] = other.Quota
	}
}

// lowest returns the lowest quota of the voters, and the address of that voter unless it is this node. If no voter is
// known to have a quota, that of this node applies.
func (q *quota) lowest(members []membership.MemberStatus) (limit int64, of string) {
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

// review sets the limit to the lowest quota of the voters in a status, and adds the use of the quota to that.
func (q *quota) review(s *membership.Status, size int64) {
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
		quota += ", which is that of " + membership.Printable(of)
	}
	stored := " (" + memory.Format(size) + " are stored)"
	// Status.Add cannot do this: only the sentence has the figure, and a warning is a problem without trouble.
	if size < limit { // the cluster works, so this is no trouble: doozer status must not fail
		text := fmt.Sprintf("the data takes more than %d %% of %s: %s, or %s", quotaWarning, quota, deleteData, raiseQuota)
		s.Advice = append(s.Advice, text+stored)
		s.Problems = append(s.Problems, membership.Problem{Text: text})
		return
	}
	text := "writes that add data are refused: the data has reached " + quota
	s.Trouble = append(s.Trouble, text+stored)
	s.Problems = append(s.Problems, membership.Problem{Text: text, Steps: []membership.Step{{Text: deleteData}, {Text: "or " + raiseQuota}}})
}

func (q *quota) forgetStrangers(members []membership.MemberStatus) {
	if len(q.others) > len(members)+maxCompared {
		maps.DeleteFunc(q.others, func(id string, _ int64) bool {
			return !slices.ContainsFunc(members, func(m membership.MemberStatus) bool { return m.ID == id })
		})
	}
}

// Quota returns the lowest quota of all voters, in bytes, or 0 if none has one. See [Config.Quota].
func (n *Node) Quota() int64 { return n.quota.limit.Load() }

// errNoSpace reports a write that was not proposed, because there is no room for it.
func errNoSpace(used, growth, limit int64) error {
	return backend.NoSpaceError(fmt.Sprintf("%s%s are stored, the write adds %s, and the quota is %s: %s, or %s",
		wire.DetailNoSpace, memory.Format(used), memory.Format(growth), memory.Format(limit), deleteData, raiseQuota))
}
