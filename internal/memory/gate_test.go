package memory

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"
)

func hasRoom(g *Gate, size int64) bool {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	p, err := g.Enter(ended, size)
	p.Release()
	return err == nil
}

func TestGate(t *testing.T) {
	g := NewGate(10)
	p, err := g.Enter(t.Context(), 1000)
	assert.Equal(t, []any{nil, false}, []any{err, hasRoom(g, 1)})
	p.Keep(4)
	assert.Equal(t, []bool{true, false}, []bool{hasRoom(g, 6), hasRoom(g, 7)})
	p.Release()
	p.Release()
	assert.T(t, hasRoom(g, 10) && hasRoom(NewGate(0), 1<<60))
}

func TestGateEvictsOnlyWhoBlocksOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGate(10)
		stalled, _ := g.Enter(t.Context(), 5)
		stalled.OnStall(StallTimeout, stalled.Release)
		done, _ := g.Enter(t.Context(), 5)
		done.OnStall(StallTimeout, func() { t.Error("evicted after Keep") })
		done.Keep(5)
		<-time.After(time.Hour + time.Second)
		assert.T(t, !hasRoom(g, 1))
		_, err := g.Enter(t.Context(), 5)
		assert.Equal(t, nil, err)
	})
}

func TestLargestMessageLeavesAQuarterOfASharedGate(t *testing.T) {
	g := NewSharedGate(100)
	_, err := g.Enter(t.Context(), 1000)
	assert.Equal(t, []any{nil, true, false}, []any{err, hasRoom(g, 25), hasRoom(g, 26)})
}
