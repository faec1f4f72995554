package peer

import (
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/store"
)

// The host and the source have the same revs. Only the digest can show that a value in their common prefix differs.
func TestReplayEndsWithTheDigestOfTheSource(t *testing.T) {
	set := func(s *store.Store, path, value string) {
		s.Apply(store.Mutation{Op: store.Set, Path: path, Body: []byte(value)}.Append(nil))
	}
	source := store.New(10)
	set(source, "/a", "precious")
	set(source, "/missed", "")
	difference, err := changeSources{memory: source}.difference(1, source.Snapshot(), leastDifferenceLimit)
	assert.Equal(t, nil, err)
	for value, want := range map[string]error{"precious": nil, "previous": errDigest} {
		host := store.New(10)
		set(host, "/a", value)
		_, _, err := replayDifference(host.Replay(10, 1<<20), difference, 2)
		assert.Equal(t, want, err, value)
	}
}
