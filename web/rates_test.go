package web

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"
)

func TestRecoveryIsNoChange(t *testing.T) {
	tr := newTree(t, 10, "/before", "")
	v := viewOf(t, Config{Node: tr})
	tr.set("/a", "")
	contains(t, get(v, "/metrics").Body.String(), "\ndoozerd_changes_total 1\n")
	tr.store.Jump(nil)
	tr.set("/a", "")
	contains(t, get(v, "/metrics").Body.String(), "\ndoozerd_changes_total 2\n")
}

func TestWritesIncludeTransactions(t *testing.T) {
	assert.Equal(t, uint64(3), Traffic{Requests: map[string]uint64{"SET": 1, "TXN": 2, "GET": 4}}.writes())
}

func TestFirstTreeIsNoPeak(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTree(t, 10)
		v := viewOf(t, Config{Node: tr})
		for range 100 { // as a node gets its tree after a restart
			tr.set("/a", "")
		}
		time.Sleep(sampleEvery + sampleEvery/2) // on the fake clock
		tr.set("/a", "")
		time.Sleep(sampleEvery)
		assert.Equal(t, []float64{0, 0.5}, v.rates.series().Revs)
	})
}
