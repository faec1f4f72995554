package journal

import (
	"bytes"
	"errors"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/store"
)

// Each tree differs from the first one in one fact.
func TestDigestCoversAllThatReplicasAgreeOn(t *testing.T) {
	level := store.New(1).Apply(store.RaiseLevel().Append(nil))
	seen := map[uint64]string{}
	for fact, change := range map[string]func(key, file *store.Event){
		"nothing": func(_, _ *store.Event) {},
		"path":    func(_, file *store.Event) { file.Path = "/g" },
		"value":   func(_, file *store.Event) { file.Body = []byte("w") },
		"rev":     func(_, file *store.Event) { file.Rev++ },
		"session": func(_, file *store.Event) { file.Session = "S" },
		"version": func(key, _ *store.Event) { key.Key.Version++ },
	} {
		session := store.Event{Rev: 2, Path: store.SessionDir + "S"}
		key := store.Event{Rev: 3, Path: "/etcd/kv/k", Key: &keyspace.Attrs{Created: 2, Modified: 3, Version: 1}}
		file := store.Event{Rev: 4, Path: "/f", Body: []byte("v")}
		change(&key, &file)
		b := store.NewBuilder(9)
		assert.Equal(t, nil, errors.Join(b.Add(level), b.Add(session), b.Add(key), b.Add(file)), fact)
		tree, err := b.Snapshot()
		assert.Equal(t, nil, err, fact)
		digest := Digest(tree)
		assert.Equal(t, "", seen[digest], fact)
		seen[digest] = fact
	}
}

// A disk that lacks a fetched change must not count for the epoch that follows it.
func TestEpochCountsOnlyIfAllBeforeItIsIntact(t *testing.T) {
	var file bytes.Buffer
	w, err := NewWriterFor(&file, Record{Cluster: "FIRST"}, store.LevelKeys)
	assert.Equal(t, nil, errors.Join(err,
		w.Write(Record{Kind: StateEnd, Rev: 1}),
		w.Write(Record{Kind: Set, Rev: 2, Path: "/missed", Body: []byte("precious")}),
		w.Write(Record{Kind: Set, Rev: store.JumpSize + 1, Path: "/ctl/origin", Cluster: "SECOND"}),
		w.Flush()))
	for value, want := range map[string]string{"precious": "SECOND", "previous": "FIRST"} {
		s, err := Summarize(bytes.NewReader(bytes.Replace(file.Bytes(), []byte("precious"), []byte(value), 1)))
		assert.Equal(t, []any{nil, want}, []any{err, s.End.Cluster})
	}
}
