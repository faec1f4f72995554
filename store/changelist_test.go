package store

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/keyspace"
)

func revisionsOf(l changeList) (revisions []int64) {
	for c := range l.all() {
		revisions = append(revisions, c.Revision)
	}
	return revisions
}

// Lists that were cut from one another grow independently, wherever the cuts lie in their blocks.
func TestChangeListsAgreeWithSlices(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	offsets := []int{0, 1, blockSize - 1}
	place := func(limit int) int { return min(r.IntN(4)*blockSize+offsets[r.IntN(len(offsets))], limit) }
	lists, models, revision := []changeList{{}}, [][]int64{nil}, int64(0)
	for range 500 {
		k := r.IntN(len(lists))
		for range place(3 * blockSize) {
			revision++
			lists[k] = lists[k].append(loggedChange{Change: keyspace.Change{Revision: revision}})
			models[k] = append(models[k], revision)
		}
		hi := lists[k].length - place(lists[k].length)
		lo := place(hi)
		lists, models = append(lists, lists[k].slice(lo, hi).detached()), append(models, slices.Clone(models[k][lo:hi]))
	}
	for k, l := range lists {
		assert.T(t, slices.Equal(models[k], revisionsOf(l)), k)
		backward := slices.Collect(l.backward())
		slices.Reverse(backward)
		assert.T(t, slices.Equal(slices.Collect(l.all()), backward), k)
	}
}

// The writer holds up all writes while it allocates and fills a large array.
func TestCompactionDoesNotCopyTheHistory(t *testing.T) {
	const changes = 100_000
	l, k := newKeyLog(1), &keyState{}
	add := func() {
		k.Revision++
		l.add([]keyspace.Change{{Revision: k.Revision, After: &keyspace.Key{Key: []byte("k")}}}, k)
	}
	for range changes {
		add()
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	l.trim(keyspace.Counters{Revision: changes, Compacted: changes / 2}, 1<<40)
	add()
	runtime.ReadMemStats(&after)
	assert.Equal(t, int64(changes/2), l.history.changes.at(0).Revision)
	assert.T(t, after.TotalAlloc-before.TotalAlloc < 2*changes, after.TotalAlloc-before.TotalAlloc)
}
