package web

import (
	"bytes"

	"github.com/ha/doozerd/store"
)

// mayBeResent reports whether m, whose guard has failed at the rev refusedAt, may have been applied before. A browser
// resends a request by itself if the connection breaks, possibly to another node, and the second copy then conflicts with
// the first. The conflict is certainly somebody else's only if the history has all changes of the file after the guard,
// and none of them equals m.
func (v *View) mayBeResent(m store.Mutation, refusedAt int64) bool {
	if v.history.Rev() < refusedAt || !v.rights.SeesAll(m.Path) {
		return true
	}
	firstChange := refusedAt
	for e := range v.config.Node.Store().LastEvents(refusedAt) {
		if e.Rev <= m.Guard {
			return false
		}
		if e.Path != m.Path || e.Err != nil {
			continue
		}
		if e.Op == m.Op && bytes.Equal(e.Body, m.Body) {
			return true
		}
		firstChange = e.Rev
	}
	before, err := v.history.filesAt(firstChange-1, m.Path)
	if err != nil {
		return true
	}
	rev, _ := before.Stat(m.Path)
	return rev != m.Guard
}
