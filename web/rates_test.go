package web

import (
	"testing"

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
