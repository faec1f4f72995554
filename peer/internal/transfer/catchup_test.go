package transfer

import (
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/peer/codec"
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

func TestSnapshotIsComparedWithTheOwnTree(t *testing.T) {
	own := store.New(10)
	for _, path := range []string{"/a", "/b", "/tail"} {
		own.Apply(store.Mutation{Op: store.Set, Path: path, Body: []byte("precious")}.Append(nil))
	}
	for _, c := range []struct {
		path, value      string
		rev              int64
		differs, andTail bool // without a tail, and with one
	}{
		{"/a", "precious", 1, false, false},
		{"/a", "previous", 1, true, true},
		{"/a", "precious", 2, true, true},
		{"/a", "changed since", 3, false, false},
		{"/user", "", 2, true, false},
		{"/tail", "", 2, true, false},
		{"/ctl/node/A/applied", "", 2, false, false},
	} {
		files := []codec.File{{Path: c.path, Rev: c.rev, Body: []byte(c.value)}}
		assert.Equal(t, c.differs, reference{own.Snapshot(), 2, false}.compare(files) != nil, c)
		assert.Equal(t, c.andTail, reference{own.Snapshot(), 2, true}.compare(files) != nil, c)
	}
}
