package peer

import (
	"testing"
	"testing/synctest"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/store"
)

func TestWritesStopWhileTooMuchWaitsForDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := store.NewLimited(10, store.Limits{HistoryBytes: 1 << 20})
		s.DeferCommits(true)
		for range 12 {
			assert.Equal(t, nil, awaitBacklog(t.Context(), s))
			s.Apply(store.Mutation{Op: store.Set, Path: "/f", Guard: store.Clobber, Body: make([]byte, 100<<10)}.Append(nil))
		}
		assert.Equal(t, errBacklog, awaitBacklog(t.Context(), s))

		waiting := make(chan error)
		go func() { waiting <- awaitBacklog(t.Context(), s) }()
		synctest.Wait()
		s.Commit(5)
		assert.Equal(t, nil, <-waiting)
	})
}
