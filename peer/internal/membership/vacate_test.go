package membership

import (
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/store"
)

// Without sessions, only this file makes a voter take charge. Clients ask that voter about sessions that have ended.
func TestNewEpochStillNeedsASessionLeader(t *testing.T) {
	s := store.New(1)
	for _, path := range []string{store.KeeperPath, "/ctl/node/A/addr"} {
		assert.Equal(t, nil, s.Apply(store.Mutation{Op: store.Set, Path: path, Body: []byte("A")}.Append(nil)).Err)
	}
	for _, m := range Vacate(s.Snapshot(), "local", 1) {
		s.Apply(m.Append(nil))
	}
	keeper, _, _ := s.Snapshot().Get(store.KeeperPath)
	assert.Equal(t, "A", string(keeper))
	assert.T(t, !IsRegistered(s.Snapshot(), "A"))
}
