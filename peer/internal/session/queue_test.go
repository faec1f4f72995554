package session

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// The model is a set of numbers. Answers come in any order, twice, and for numbers that were never given out.
func TestRenewalQueueIsLikeASet(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var q renewalQueue
	var last uint64
	waiting := map[uint64]bool{}
	for range 5000 {
		if random.IntN(4) == 0 {
			last++
			number := last
			waiting[number] = true
			assert.Equal(t, number, q.add(renewal{done: func(left time.Duration, _ error) {
				assert.T(t, waiting[number] && uint64(left) == number, number)
				delete(waiting, number)
			}}))
		} else {
			number := last + 2 - random.Uint64N(20)
			q.answer(number, time.Duration(number), nil)
			assert.T(t, !waiting[number], number)
		}
		assert.Equal(t, slices.Sorted(maps.Keys(waiting)), slices.Sorted(maps.Keys(maps.Collect(q.all()))))
		assert.Equal(t, len(waiting), q.count)
	}
	for number := range q.all() {
		q.answer(number, time.Duration(number), nil)
	}
	assert.Equal(t, []int{0, 0}, []int{len(waiting), len(q.slots)})
}
