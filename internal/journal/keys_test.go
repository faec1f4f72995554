package journal

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/test/threshold"
	"github.com/ha/doozerd/store"
)

func changeKeys(r *rand.Rand, s *store.Store) {
	key := keyspace.Range{Key: []byte{"abcd"[r.IntN(4)]}}
	value := fmt.Append(nil, r.Int())
	native := store.Mutation{Op: store.Set, Path: "/etcd/kv/" + string(key.Key), Guard: store.Clobber, Body: value}
	v := s.Snapshot().Keys()
	if v == nil || r.IntN(10) == 0 {
		s.Apply([]store.Mutation{native, native, native, store.RaiseLevel()}[r.IntN(4)].Append(nil))
		return
	}
	put := keyspace.Op{Kind: keyspace.Put, Range: key, Value: value, Lease: r.Int64N(2)}
	choices := [][]keyspace.Op{
		{put}, {put}, {put}, {put},
		{put, {Kind: keyspace.Delete, Range: keyspace.Everything()}},
		{{Kind: keyspace.Delete, Range: key}},
		{keyspace.Lease{ID: 1, TTL: 600}.Op(keyspace.Grant)},
		{{Kind: keyspace.Revoke, Lease: 1}},
		{{Kind: keyspace.Compact, Revision: v.Revision() - r.Int64N(30)}},
		{{Kind: keyspace.Advance, Revision: v.Revision() + 2}},
	}
	s.Apply(keyspace.Do(choices[r.IntN(len(choices))]...).Append(nil))
}

// stateOfKeys returns all that clients can see of keys.
func stateOfKeys(tree *store.Snapshot) []any {
	v := tree.Keys()
	if v == nil {
		return nil
	}
	changes, _ := v.Changes(v.Compacted())
	return []any{v.Revision(), v.Compacted(), tree.Size(), slices.Collect(v.Ascend(keyspace.Everything())), slices.Collect(v.Leases()), slices.Collect(changes)}
}

// segmentOfKeys returns a segment with the state of s and the changes that work makes.
func segmentOfKeys(t *testing.T, s *store.Store, work func()) []byte {
	var file bytes.Buffer
	w, _ := NewWriterFor(&file, Record{}, store.LevelKeys)
	write := func(r Record) { assert.Equal(t, nil, w.Write(r)) }
	watcher, tree := s.Watch(store.MustParseGlob("/**"), 1, func(events []store.Event, _ error) {
		for i := range events {
			write(RecordOf(&events[i]))
		}
	})
	defer watcher.Cancel()
	for e := range tree.Files(0) {
		write(FileOf(&e))
	}
	for offset, hasMore := 0, tree.HasLevel3(); hasMore; hasMore = offset > 0 {
		var e store.Event
		e, offset = KeyHistoryEvent(tree, offset)
		write(FileOf(&e))
	}
	write(Record{Kind: StateEnd, Rev: tree.Rev()})
	work()
	assert.Equal(t, nil, w.Flush())
	return file.Bytes()
}

// recovered returns the store of the next epoch, which has only a segment of s with the changes that work makes.
func recovered(t *testing.T, s *store.Store, work func()) *store.Store {
	state, err := ReadState(bytes.NewReader(segmentOfKeys(t, s, work)), Latest)
	assert.Equal(t, nil, err)
	b, err := state.Builder(nil, 4, 1<<20)
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, b.SkipTo((s.Snapshot().Rev()/store.JumpSize+1)*store.JumpSize))
	next := store.New(4)
	assert.Equal(t, nil, next.Install(b))
	return next
}

func TestCounterAndHistoryOfKeysContinueAfterRecoveries(t *testing.T) {
	for seed := range uint64(40) {
		r, s := rand.New(rand.NewPCG(seed, 1)), store.New(4)
		for epoch := range 5 {
			next := recovered(t, s, func() {
				for range 1 + r.IntN(15) {
					changeKeys(r, s)
				}
			})
			assert.Equal(t, stateOfKeys(s.Snapshot()), stateOfKeys(next.Snapshot()), seed, epoch)
			s = next
		}
	}
}

func TestKeysOfMixedSizesContinueAfterRecoveries(t *testing.T) {
	crossed := threshold.Require(t, "keyHistorySize", "writeSize", "MaxUndos", "MaxChanges")
	for seed := range uint64(4) {
		r, s := rand.New(rand.NewPCG(seed, 2)), store.New(4)
		s.Apply(store.RaiseLevel().Append(nil))
		for epoch, kind := range append(r.Perm(4), 0) {
			count := []int{1, 1, store.MaxChanges + 2, keyspace.MaxUndos + 1}[kind]
			value := bytes.Repeat([]byte{byte(epoch)}, []int{1, writeSize + 1, 2000, 1}[kind])
			puts := keyspace.Do()
			for i := range count {
				puts.Then = append(puts.Then, keyspace.Op{Kind: keyspace.Put, Range: keyspace.Range{Key: fmt.Append(nil, i)}, Value: value})
			}
			_, secondPart := KeyHistoryEvent(s.Snapshot(), 0)
			crossed.Note("keyHistorySize", secondPart > 0)
			next := recovered(t, s, func() {
				assert.Equal(t, nil, s.Apply(puts.Append(nil)).Err)
				for range r.IntN(8) {
					changeKeys(r, s)
				}
			})
			assert.T(t, reflect.DeepEqual(stateOfKeys(s.Snapshot()), stateOfKeys(next.Snapshot())), seed, epoch)
			part, err := keyspace.DecodeHistoryPart(next.Snapshot().Keys().HistoryPart(0, MaxRecord).Append(nil))
			assert.Equal(t, nil, err)
			crossed.Note("MaxUndos", !part.IsLast)
			crossed.Note("writeSize", len(value) > writeSize)
			crossed.Note("MaxChanges", count > store.MaxChanges)
			s = next
		}
	}
}

func TestBackupHasTheVersionOfItsLevel(t *testing.T) {
	s := store.New(1)
	for i, m := range []store.Mutation{{Op: store.Set, Path: "/etcd/kv/a"}, store.RaiseLevel(), store.RaiseToLevel4()} {
		s.Apply(m.Append(nil))
		var file bytes.Buffer
		assert.Equal(t, nil, WriteBackup(&file, Record{}, s.Snapshot()))
		assert.T(t, strings.HasPrefix(file.String(), fmt.Sprintln("doozer journal", []int{1, 2, 4}[i])))

		file.Write(make([]byte, 512-file.Len()%512)) // as for etcdctl snapshot save
		sum := sha256.Sum256(file.Bytes())
		state, err := ReadState(bytes.NewReader(append(file.Bytes(), sum[:]...)), Latest)
		assert.Equal(t, []any{nil, nil}, []any{err, state.Damage})
	}
}

// BenchmarkRecoverKeys reads a segment with 20,000 keys and 200,000 retained changes.
func BenchmarkRecoverKeys(b *testing.B) {
	s := store.New(1)
	s.Apply(store.RaiseLevel().Append(nil))
	file, err := os.Create(filepath.Join(b.TempDir(), "journal"))
	if err != nil {
		b.Fatal(err)
	}
	defer file.Close()
	err = WriteBackup(file, Record{}, s.Snapshot())
	r, _ := readAgain(file)
	for err == nil {
		_, err = r.Next()
	}
	w := r.Boundary().Append(file)
	for range 200_000 {
		key := keyspace.Range{Key: fmt.Appendf(nil, "/registry/pods/default/pod-%d", rand.IntN(20_000))}
		e := s.Apply(keyspace.Do(keyspace.Op{Kind: keyspace.Put, Range: key, Value: make([]byte, 100)}).Append(nil))
		_ = w.Write(RecordOf(&e)) // Flush reports an error
	}
	for err = w.Flush(); err == nil && b.Loop(); {
		var state *State
		if state, err = ReadState(file, Latest); err == nil {
			_, err = state.Builder(nil, 2000, 1<<20)
		}
	}
	if err != nil {
		b.Fatal(err)
	}
}
