package quota

import (
	"fmt"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/store"
)

// A fullStore is far above its quota.
type fullStore struct {
	*store.Store
	quota *Limiter
}

func newFullStore() fullStore {
	return fullStore{storeWith(setOf("/a", 500_000)), New(10_000, nil)}
}

func boundOf(path string, size int) store.Change {
	c := setOf(path, size)
	c.Session = "S"
	return c
}

// write makes the changes for a user, and reports whether there was room.
func (s fullStore) write(user string, changes ...store.Change) bool {
	room, err := s.quota.Reserve(&store.Envelope{Author: store.Author{User: user}}, s.Store, changes...)
	if err != nil {
		return false
	}
	defer room.Release()
	for _, c := range changes {
		s.Apply(store.Mutation{Op: c.Op, Path: c.Path, Guard: store.Clobber, Body: c.Body}.Append(nil))
	}
	return true
}

// fill writes bound files until one is refused, and returns by how much the store has grown.
func (s fullStore) fill(user string) int64 {
	before := s.Snapshot().Size()
	for i := 0; i < 10_000 && s.write(user, boundOf(fmt.Sprintf("/%s/%04d", user, i), 1000)); i++ {
	}
	return s.Snapshot().Size() - before
}

func TestReserveTakesOnlySmallFilesAndUsers(t *testing.T) {
	for _, c := range []struct {
		fits    bool
		changes store.Transaction
	}{
		{true, store.Transaction{setOf(store.SessionDir+"id", 100)}},
		{true, store.Transaction{{Op: store.Del, Path: "/lock.line/S"}, boundOf("/lock", memory.MaxReservedValue)}},
		{true, store.Transaction{setOf(ctl.AccessDir+"/user/oncall", 10_000)}},
		{false, store.Transaction{boundOf("/lock", memory.MaxReservedValue+1)}},
		{true, store.Transaction{setOf("/plain", memory.MaxReservedValue)}},
		{true, store.Transaction{boundOf("/lock", 0), setOf("/plain", 0)}},
		{false, store.Transaction{setOf("/plain", memory.MaxReservedValue+1)}},
		{false, store.Transaction{setOf("/small", 0), setOf("/plain", memory.MaxReservedValue+1)}},
	} {
		assert.Equal(t, c.fits, newFullStore().write("team", c.changes...), c.changes[0].Path)
	}
}

func TestOneUserCannotTakeTheReserve(t *testing.T) {
	s, share := newFullStore(), memory.Reserve(0)/memory.ReserveParts
	taken := s.fill("greedy")
	assert.T(t, taken > share*9/10 && taken <= share, taken)
	assert.T(t, s.write("other", boundOf("/other/master", 10)))

	assert.T(t, s.write("greedy", store.Change{Op: store.Del, Path: "/greedy/0000"}))
	assert.T(t, s.write("greedy", boundOf("/greedy/next", 1000)))

	for i := range 10 {
		taken += s.fill(fmt.Sprint("user", i))
	}
	assert.T(t, taken <= memory.Reserve(0), taken)
	assert.T(t, !s.write("late", boundOf("/late", 2000)))
	assert.T(t, s.write("", setOf(ctl.AccessDir+"/user/oncall", 2000)))
}

func TestFilesThatGrowInStepsDoNotExceedTheReserve(t *testing.T) {
	s := newFullStore()
	before := s.Snapshot().Size()
	for size := 0; size <= memory.MaxReservedValue; size += 256 {
		for i := range 200 {
			s.write("team", boundOf(fmt.Sprint("/team/", i), size))
		}
	}
	assert.T(t, s.Snapshot().Size()-before <= memory.Reserve(0)/memory.ReserveParts, s.Snapshot().Size()-before)
}

// Teams that keep writing at the quota must lose neither their own failover nor that of others.
func TestOrdinaryWritesLeaveTheReserveOfSessions(t *testing.T) {
	s := newFullStore()
	before := s.Snapshot().Size()
	for user := range 2 * memory.ReserveParts {
		for i := 0; s.write(fmt.Sprint(user), setOf(fmt.Sprintf("/%d/%04d", user, i), 1000)); i++ {
		}
		if user == 0 {
			assert.T(t, s.write("other", setOf("/other/flag", 5)))
		}
	}
	taken := s.Snapshot().Size() - before
	assert.T(t, taken > memory.Reserve(0)*9/10 && taken <= memory.Reserve(0), taken)
	assert.T(t, s.fill("0") > memory.Reserve(0)/memory.ReserveParts*9/10)
}
