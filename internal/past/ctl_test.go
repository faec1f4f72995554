package past

import (
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/store"
)

// A change in /ctl stays for longer if its transaction also changes another file, as the end of a session does.
func TestChangesInCtlBeginAfterTheLastLostOne(t *testing.T) {
	s := store.New(100)
	set := func(path string) {
		s.Apply(store.Mutation{Op: store.Set, Path: path, Guard: store.Clobber}.Append(nil))
	}
	set(store.SessionDir + "s")
	bound := s.Apply(store.Transaction{{Op: store.Set, Path: "/a", Guard: store.Clobber, Session: "s"}}.Append(nil))
	end := s.Apply(store.Transaction{{Op: store.Del, Path: store.SessionDir + "s", Guard: store.Clobber}}.Append(nil))
	assert.Equal(t, "/a", end.Path)
	for range s.History() + 2 {
		set("/ctl/x")
	}
	assert.Equal(t, end.Rev+3, firstCtlRev(s, bound.Rev, s.Snapshot().Rev()))
}
