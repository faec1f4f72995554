package quota

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/store"
)

func TestWritesStopWhileTooMuchWaitsForDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := store.NewLimited(10, store.Limits{HistoryBytes: 1 << 20})
		s.DeferCommits(true)
		for range 12 {
			assert.Equal(t, nil, AwaitBacklog(t.Context(), s, time.Minute))
			s.Apply(store.Mutation{Op: store.Set, Path: "/f", Guard: store.Clobber, Body: make([]byte, 100<<10)}.Append(nil))
		}
		assert.Equal(t, errBacklog, AwaitBacklog(t.Context(), s, time.Minute))

		waiting := make(chan error)
		go func() { waiting <- AwaitBacklog(t.Context(), s, time.Minute) }()
		synctest.Wait()
		s.Commit(5)
		assert.Equal(t, nil, <-waiting)
	})
}
