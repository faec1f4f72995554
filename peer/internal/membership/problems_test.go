package membership

import (
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/store"
)

// Hosts that were started one by one attach to the first one as observers. Without it, nothing can be written.
func TestFewVotersGetAdvice(t *testing.T) {
	const oneVoter = "one voter only: when 10.0.0.1:8046 stops, nothing can be written. Let observers vote until there are three voters: " +
		"doozer -a 'doozer:?ca=10.0.0.1:8046' touch /ctl/cal/1"
	for _, tt := range []struct {
		members string
		slot    bool // one is free
		advice  string
	}{
		{members: "A"}, {members: "AB"},
		{members: "ABC", advice: oneVoter},
		{members: "ABC", slot: true},
	} {
		engine, err := consensus.New(consensus.Config{ID: "A", Rand: rand.New(rand.NewPCG(1, 1))}, consensus.Founding("A"))
		assert.Equal(t, nil, err)
		tree := store.New(100)
		set := func(path, body string) {
			tree.Apply(store.Mutation{Op: store.Set, Path: path, Guard: store.Clobber, Body: []byte(body)}.Append(nil))
		}
		set(slotPath(0), "A")
		for i, id := range tt.members {
			set(nodePath(string(id), addrFile), "10.0.0."+string(rune('1'+i))+":8046")
		}
		if tt.slot {
			set(slotPath(1), "")
		}
		c := New(Config{ID: "A", Logger: slog.New(slog.DiscardHandler)}, tree)
		c.Begin(engine)
		c.read()
		assert.Equal(t, tt.advice, strings.Join(c.Status("X").Advice, "\n"), tt)
	}
}
