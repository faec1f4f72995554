package quota

import (
	"fmt"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/peer/link"
	"github.com/ha/doozerd/store"
)

func setOf(path string, size int) store.Change {
	return store.Change{Op: store.Set, Path: path, Guard: store.Clobber, Body: make([]byte, size)}
}

func storeWith(c store.Change) *store.Store {
	s := store.New(1)
	s.Apply(store.Mutation{Op: c.Op, Path: c.Path, Guard: c.Guard, Body: c.Body}.Append(nil))
	return s
}

func TestFullQuotaRefusesOnlyGrowth(t *testing.T) {
	s := storeWith(setOf("/a", 20_000))
	q := New(10_000, []*store.Glob{store.MustParseGlob("/exempt")})
	del := store.Change{Op: store.Del, Path: "/a"}
	for _, c := range []struct {
		refused bool
		changes store.Transaction
	}{
		{true, store.Transaction{setOf("/b", 0)}},
		{true, store.Transaction{setOf("/a", 20_001)}},
		{true, store.Transaction{del, setOf("/b", 0)}},
		{true, store.Transaction{setOf("/ctl/other", 0)}},
		{true, store.Transaction{setOf(store.SessionDir+"id", 0)}},
		{true, store.Transaction{setOf("/ctl/cal/3", MaxExemptBytes)}},
		{true, store.Transaction{setOf("/exempt", 0), setOf("/b", 0)}},
		{false, store.Transaction{setOf("/a", 20_000)}},
		{false, store.Transaction{del}},
		{false, store.Transaction{setOf("/ctl/cal/3", 0)}},
		{false, store.Transaction{setOf("/ctl/ns/name/id", 20)}},
		{false, store.Transaction{setOf("/exempt", 20)}},
	} {
		room, err := q.reserve(s, c.changes...)
		assert.Equal(t, c.refused, backend.IsNoSpace(err), c.changes[0].Path, len(c.changes[0].Body))
		room.Release()
		assert.Equal(t, [2]int64{}, [2]int64{q.reserved.Load(), q.exempted.Load()})
	}
}

func TestQuotaCountsWritesInProgress(t *testing.T) {
	s, q := store.New(1), New(100_000, nil)
	_, err := q.reserve(s, setOf("/large", 110_000))
	assert.Equal(t, "not written: over quota: 0 B are stored, the write adds 107.7 KiB, and the quota is 97.7 KiB: "+deleteData+", or "+raiseQuota, err.Error())
	var rooms []Reservation
	for i := range 200 {
		if room, err := q.reserve(s, setOf(fmt.Sprintf("/%03d", i), 1000-store.EntryOverhead-len("/000"))); err == nil {
			rooms = append(rooms, room)
		}
	}
	assert.Equal(t, 100, len(rooms))
	rooms[0].Release()
	_, err = q.reserve(s, setOf("/a", 0))
	assert.Equal(t, nil, err)
}

func TestLowestQuotaOfVotersApplies(t *testing.T) {
	q := New(4<<20, nil)
	q.Met(link.Remote{ID: "small", Quota: 1 << 20})
	q.Met(link.Remote{ID: "stranger", Quota: 1})
	q.Met(link.Remote{ID: "released"})
	members := []clusterstatus.Member{{ID: "released", Voter: true}, {ID: "small", Addr: "10.0.0.2:8046", Voter: true}}
	review := func(members []clusterstatus.Member, size int64) *clusterstatus.Status {
		s := &clusterstatus.Status{Members: members}
		q.Review(s, size)
		assert.Equal(t, s.Quota, q.limit.Load())
		return s
	}
	s := review(members, 800<<10)
	assert.Equal(t, []int{1 << 20, 0}, []int{int(s.Quota), len(s.Problems)})

	s = review(members, 820<<10)
	assert.Equal(t, []int{0, 1}, []int{len(s.Trouble), len(s.Problems)})
	assert.T(t, strings.HasPrefix(s.Advice[0], "the data takes more than 80 % of the quota of 1 MiB, which is that of 10.0.0.2:8046: "), s.Advice)

	s = review(members, 1<<20)
	assert.T(t, strings.HasPrefix(s.Trouble[0], "writes that add data are refused"), s.Trouble)

	s = review(members[:1], 1<<20)
	assert.Equal(t, []int{4 << 20, 0}, []int{int(s.Quota), len(s.Problems)})
}

func TestQuotaOfObserverDoesNotApply(t *testing.T) {
	q := New(4<<20, nil)
	q.Met(link.Remote{ID: "small", Quota: 1 << 20})
	s := &clusterstatus.Status{Members: []clusterstatus.Member{{ID: "own", Self: true, Voter: true}, {ID: "small", Addr: "10.0.0.2:8046"}}}
	q.Review(s, 1<<20)
	assert.Equal(t, []int{4 << 20, 0}, []int{int(s.Quota), len(s.Trouble)})
	assert.T(t, strings.HasPrefix(s.Advice[0], "observer 10.0.0.2:8046 has room for only 1 MiB"), s.Advice)
}
