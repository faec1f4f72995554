package web

import "testing"

func TestRecoveryIsNoChange(t *testing.T) {
	tr := newTree(t, 10, "/before", "")
	v := viewOf(t, Config{Node: tr})
	tr.set("/a", "")
	contains(t, get(v, "/metrics").Body.String(), "\ndoozerd_changes_total 1\n")
	tr.store.Leap(nil)
	tr.set("/a", "")
	contains(t, get(v, "/metrics").Body.String(), "\ndoozerd_changes_total 2\n")
}
