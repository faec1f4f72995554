package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/keyspace"
)

func raised(s *Store) *Store {
	s.Apply(RaiseLevel().Append(nil))
	return s
}

func keyStore() *Store { return raised(New(16)) }

func do(s *Store, t *keyspace.Txn) (*keyspace.Result, error) {
	e := s.Apply(t.Append(nil))
	return e.KeyResult()
}

func doOps(s *Store, ops ...keyspace.Op) error {
	_, err := do(s, keyspace.Do(ops...))
	return err
}

func putOp(key, value string, lease int64) keyspace.Op {
	return keyspace.Op{Kind: keyspace.Put, Range: keyspace.Range{Key: []byte(key)}, Value: []byte(value), Lease: lease}
}

func grantOp(id, ttl int64) keyspace.Op { return keyspace.Lease{ID: id, TTL: ttl}.Op(keyspace.Grant) }

var deleteAll = keyspace.Op{Kind: keyspace.Delete, Range: keyspace.Everything()}

func podKey(i int) string { return fmt.Sprintf("/registry/pods/default/pod-%07d", i) }

func fillKeys(s *Store, n int) *Store {
	var ops []keyspace.Op
	for i := range n {
		if ops = append(ops, putOp(podKey(i), "", 0)); len(ops) == 100 || i == n-1 {
			must(doOps(s, ops...))
			ops = nil
		}
	}
	return s
}

// keysAt also checks that the other ways to read a range agree.
func keysAt(t *testing.T, v keyspace.Reader, revision int64, r keyspace.Range) []modelKey {
	t.Helper()
	set, err := v.At(revision, r)
	assert.Equal(t, nil, err, revision)
	keys, reverse := slices.Collect(set.Ascend(r)), slices.Collect(set.Descend(r))
	slices.Reverse(reverse)
	assert.T(t, slices.Equal(keys, reverse) && set.Count(r) == len(keys))
	return plainKeys(keys)
}

func allKeys(t *testing.T, s *Store) string {
	return fmt.Sprint(keysAt(t, checked(t, s).Snapshot().Keys(), 0, keyspace.Everything()))
}

func changesFrom(t *testing.T, v keyspace.View, revision int64) (plain []modelChange) {
	t.Helper()
	changes, err := v.Changes(revision)
	assert.Equal(t, nil, err, revision)
	for c := range changes {
		plain = append(plain, modelChange{c.Revision, plainKey(c.Before), plainKey(c.After)})
	}
	return plain
}

func carriedWithKeys(t *testing.T, from *Store, partSize int) *Builder {
	b := carried(t, from)
	for offset := 0; ; {
		p, err := keyspace.DecodeHistoryPart(from.Snapshot().Keys().HistoryPart(offset, partSize).Append(nil))
		assert.Equal(t, nil, errors.Join(err, b.AddKeyHistory(p)))
		if offset += len(p.Undos); p.IsLast {
			return b
		}
	}
}

// level2Store has keys as release 1.2.0 writes them.
func level2Store() *Store {
	s := New(100)
	set(s, SessionDir+"0000000000000007", Missing, "ttl 30s\nowner etcd client\naddr there\n")
	set(s, SessionDir+"NATIVE", Missing, "")
	for _, f := range [][3]string{ // from rev 3 on
		{"kv/z", "first"},
		{"about/:a", "2 5 2"}, {"kv/:a", "fifth"}, {"about/b%", "0 1 0"}, {"kv/b%", "moved"},
		{"about/c%", "1 9 0"}, {"kv/c%", "older"}, {"kv/c", "newer"},
		{"kv/leased", "l", "0000000000000007"}, {"kv/held", "h", "NATIVE"},
		{"about/z", "1 7 0"}, {"moved"}, {"compacted", "3"}, {"kv/no/key"},
	} {
		s.Apply(Mutation{Op: Set, Path: "/etcd/" + f[0], Guard: Clobber, Body: []byte(f[1]), Session: f[2]}.Append(nil))
	}
	return s
}

func TestRaiseConvertsKeysAndLeases(t *testing.T) {
	const want = "[{/a fifth {2 7 5 0}} {b moved {7 7 1 0}} {c newer {10 10 1 0}} {held h {12 12 1 0}} {leased l {11 11 1 7}} {z first {3 3 1 0}}]"
	s := level2Store()
	last := set(s, SuspendedPath, Clobber, "").Rev
	assert.Equal(t, ErrBadMutation, doOps(level2Store(), putOp("early", "", 0)))
	for range 2 {
		assert.Equal(t, want, allKeys(t, raised(s)))
		v := s.Snapshot().Keys()
		assert.Equal(t, []int64{last + 1, last + 1}, []int64{v.Revision(), v.Compacted()})
	}
	tree := s.Snapshot()
	l, _ := tree.Keys().Lease(7)
	assert.Equal(t, []any{int64(30), "there", "NATIVE"}, []any{l.TTL, l.Addr, tree.SessionOf("/etcd/kv/held")})
	assert.Equal(t, []string{"kv", "NATIVE"}, []string{entries(t, tree, "/etcd"), entries(t, tree, "/ctl/session")})
	assert.T(t, tree.hasFile("/etcd/kv/no/key"))
}

func TestRaiseSurvivesFilesInTheWay(t *testing.T) {
	s := level2Store()
	set(s, "/ctl/lease", Missing, "")
	set(s, "/etcd/kv/b/below", Missing, "")
	tree := checked(t, raised(s)).Snapshot()
	assert.T(t, tree.hasFile("/etcd/kv/b%") && tree.SessionOf("/etcd/kv/leased") != "")
	assert.Equal(t, ErrIsDir, doOps(s, putOp("new", "", 0), putOp("b", "", 0)))
	assert.T(t, checked(t, s).Snapshot().Keys().Get([]byte("new")) == nil)
}

func TestProposalsOfLevel2FailAfterTheRaise(t *testing.T) {
	s := raised(level2Store())
	for _, old := range []Transaction{
		{{Op: Set, Path: "/etcd/about/z", Guard: Clobber}, {Op: Set, Path: "/etcd/kv/z", Guard: 3, Exact: true}},
		{{Op: Check, Path: "/etcd/moved"}, {Op: Set, Path: "/etcd/kv/new"}},
		{{Op: Set, Path: SessionDir + "0000000000000008", Body: []byte("ttl 5s\nowner etcd client\n")}},
	} {
		assert.T(t, errors.Is(s.Apply(old.Append(nil)).Err, ErrRevMismatch), old)
	}
}

func TestJumpAtLevel2KeepsVersionsAndCreation(t *testing.T) {
	s, b := level2Store(), carried(t, level2Store())
	s.Jump(nil)
	assert.Equal(t, nil, b.Jump(JumpSize))
	for _, s := range []*Store{checked(t, s), installed(t, b)} {
		got := strings.ReplaceAll(allKeys(t, raised(s)), fmt.Sprint(JumpSize), "L")
		assert.Equal(t, "[{/a fifth {2 L 5 0}} {b moved {7 L 1 0}} {c newer {10 L 1 0}} {held h {12 L 1 0}} {leased l {11 L 1 7}} {z first {3 L 1 0}}]", got)
	}
}

func TestJumpEvaluatesTheLastTransactionsBeforeIt(t *testing.T) {
	guarded := keyspace.Do(grantOp(9, 600), putOp("z", "second", 9), putOp("held", "free", 0))
	guarded.If = []keyspace.Compare{{Range: keyspace.Range{Key: []byte("z")}, Target: keyspace.Modified, Number: 3}}
	log := [][]byte{RaiseLevel().Append(nil), guarded.Append(nil), guarded.Append(nil), keyspace.Do(keyspace.Op{Kind: keyspace.Advance, Revision: 5 * JumpSize}).Append(nil)}
	lost := level2Store()
	lost.ApplyAll(log)
	for applied := range len(log) + 1 {
		s := level2Store()
		s.ApplyAll(log[:applied])
		s.Jump(log[applied:])
		assert.Equal(t, allKeys(t, lost), allKeys(t, s))
		v := s.Snapshot().Keys()
		assert.T(t, v.Revision() > 5*JumpSize+JumpSize/2 && v.Compacted() == v.Revision(), v.Revision())
	}
}

func TestOnlyShortLeasesAreSuspended(t *testing.T) {
	s := keyStore()
	must(doOps(s, grantOp(1, 60)))
	set(s, SuspendedPath, Missing, "")
	assert.Equal(t, keyspace.ErrSuspended, doOps(s, putOp("k", "", 1)))
	assert.Equal(t, keyspace.ErrSuspended, doOps(s, grantOp(2, 60)))
	assert.Equal(t, nil, doOps(s, grantOp(2, 61), putOp("k", "", 2)))
}

func TestNativeWritesCannotBreakLeasesOrTheLevel(t *testing.T) {
	s := keyStore()
	must(doOps(s, grantOp(1, 60), putOp("k", "", 1)))
	assert.Equal(t, errReserved, del(s, LevelPath, Clobber).Err)
	assert.Equal(t, errReserved, set(s, keyspace.LeasePath(1), Clobber, "ttl 1").Err)
	assert.Equal(t, ErrRevMismatch, del(s, keyspace.LeasePath(1), 1).Err)
	assert.Equal(t, "[{k  {2 2 1 1}}]", allKeys(t, s))
	assert.Equal(t, nil, del(s, keyspace.LeasePath(1), Clobber).Err)
	assert.Equal(t, "[]", allKeys(t, s))
}

func TestKeysOfNativeSessions(t *testing.T) {
	s := fillKeys(keyStore(), 20)
	session := set(s, SessionDir+"S", Missing, "")
	must(bind(s, "S", "/etcd/kv/:a"))
	must(errors.Join(doOps(s, deleteAll), bind(s, "S", "/etcd/kv/ends"), bind(s, "S", "/etcd/kv/stays"), doOps(s, putOp("stays", "", 0))))
	end := endSession(checked(t, s), "S", session.Rev)
	v := checked(t, s).Snapshot().Keys()
	assert.Equal(t, []any{1, "ends"}, []any{v.Count(keyspace.Everything()), changesFrom(t, v, end.Rev)[0].before.key})
}

func TestLongKeys(t *testing.T) {
	s := keyStore()
	for _, key := range []string{strings.Repeat("\xfe", 2900), strings.Repeat("k", 4087)} {
		assert.Equal(t, nil, doOps(s, putOp(key, "v", 0)))
		assert.Equal(t, keyspace.ErrBadKey, doOps(s, putOp(key+"more", "v", 0)))
	}
	assert.Equal(t, keyspace.ErrBadKey, doOps(s, putOp("", "v", 0)))
	assert.Equal(t, allKeys(t, s), allKeys(t, installed(t, carried(t, s))))
}

func TestGrowthOfKeys(t *testing.T) {
	s := fillKeys(keyStore(), 1)
	for _, op := range []keyspace.Op{putOp("a\xff", "123", 0), putOp("a\xff", "12345", 0)} {
		before := s.Snapshot()
		must(doOps(s, op))
		want := s.Snapshot().Size() - before.Size()
		assert.Equal(t, want, before.Keys().Growth(&keyspace.Txn{Else: []keyspace.Op{op}}))
		assert.Equal(t, want, before.Growth(Change{Op: Set, Path: "/etcd/kv/a%FF", Body: op.Value}))
	}
}

func TestLimitOfHistoryDecidesNoMutation(t *testing.T) {
	small, large := raised(NewLimited(1, Limits{KeyHistoryBytes: 2000})), keyStore()
	for _, s := range []*Store{small, large} {
		for range 50 {
			assert.Equal(t, nil, doOps(s, keyspace.Op{Kind: keyspace.Get, Revision: 1}, putOp("k", "v", 0)))
		}
	}
	assert.Equal(t, allKeys(t, large), allKeys(t, small))
	v := small.Snapshot().Keys()
	_, err := v.Changes(v.Compacted() - 1)
	assert.Equal(t, []any{keyspace.ErrCompacted, 7}, []any{err, len(changesFrom(t, v, v.Compacted()))})
	assert.Equal(t, v.Compacted(), large.Snapshot().Keys().CompactionFor(2000))
}

func TestCompactionTakesNothingFromAViewOrBeforeItsCommit(t *testing.T) {
	s := fillKeys(keyStore(), 300)
	s.DeferCommits(true)
	must(errors.Join(doOps(s, putOp("new", "", 0)), doOps(s, keyspace.Op{Kind: keyspace.Compact, Revision: 5})))
	v := s.Committed().Snapshot().Keys()
	s.DeferCommits(false)
	assert.Equal(t, []any{300, int64(5)}, []any{len(changesFrom(t, v, 1)), s.Committed().Snapshot().Keys().Compacted()})
}

func TestPartOfAHistoryHasWholeRevisions(t *testing.T) {
	s := fillKeys(keyStore(), 300)
	b, p := carried(t, s), s.Snapshot().Keys().HistoryPart(0, 1<<20)
	p.Undos[150].Before.Key = []byte("never put")
	assert.T(t, errors.Is(b.AddKeyHistory(p), ErrBadSnapshot))
	v := installed(t, b).Snapshot().Keys()
	assert.Equal(t, []any{int64(4), 100}, []any{v.Compacted(), len(changesFrom(t, v, 4))})
}

// A history in several parts is matched with the files in the order of their revs.
func TestLongHistoryHasKeysThatChangeTwice(t *testing.T) {
	s := fillKeys(keyStore(), 20)
	must(doOps(s, putOp("again", "1", 0), putOp("changed", "1", 0)))
	must(doOps(s, deleteAll, putOp("again", "2", 0), putOp("changed", "2", 0), putOp("new", "1", 0)))
	must(doOps(s, putOp("changed", "3", 0), putOp("changed", "4", 0)))
	want := s.Snapshot().Keys()
	for _, partSize := range []int{1, 200} {
		got := installed(t, carriedWithKeys(t, s, partSize)).Snapshot().Keys()
		assert.Equal(t, changesFrom(t, want, want.Compacted()), changesFrom(t, got, want.Compacted()))
	}
}

func TestWatchersGetALargeDeleteWhole(t *testing.T) {
	const keys = 10_000
	s := fillKeys(raised(NewLimited(16, Limits{HistoryBytes: 1 << 20})), keys)
	unread, live := set(s, "/etcd/kv/unread", Missing, "").Rev, follow(t, s.Committed(), "/etcd/**")
	must(doOps(s, deleteAll))
	for range 100 {
		set(s, pulsePath, Clobber, "")
	}
	for _, glob := range []string{"/etcd/**", "/*/kv/*"} {
		var read []Event
		for next, to := unread, s.Snapshot().Rev(); next <= to; {
			events, after, err := s.Committed().Events(mustGlob(t, glob), next, to, 1)
			assert.T(t, err == nil && len(events) <= MaxEventsAtOnce, err)
			read, next = append(read, events...), after
		}
		assert.Equal(t, live.events, read[1:])
		var waited events
		wait(t, s, glob, unread+1, waited.fire)
		assert.Equal(t, []int64{unread + 1}, waited.revs())
	}
	assert.Equal(t, keys, slices.IndexFunc(live.events, func(e Event) bool { return !e.More }))
	for range 3 {
		s.Apply(setOfSize("/other", 1<<19))
	}
	_, err := checked(t, s).FilesAt(unread)
	assert.Equal(t, ErrTooLate, err, "the deleted keys must leave memory when other data comes")
}

func TestDeleteOfRangesInADeepTree(t *testing.T) {
	s, r := fillKeys(keyStore(), 3000), rand.New(rand.NewPCG(1, 5))
	for range 30 {
		from := r.IntN(3000)
		keys := keyspace.Range{Key: []byte(podKey(from)), End: []byte(podKey(from + r.IntN(1<<r.IntN(12))))}
		must(doOps(s, keyspace.Op{Kind: keyspace.Delete, Range: keys}))
		assert.Equal(t, 0, checked(t, s).Snapshot().Keys().Count(keys))
	}
}

// Keys that come and go at random places are the worst case for the indexes in history.
func TestMemoryOfARetainedChange(t *testing.T) {
	const keys, changes = 20_000, 30_000
	s, r := fillKeys(keyStore(), keys), rand.New(rand.NewPCG(1, 6))
	before := liveHeap()
	for range changes / 2 {
		op := putOp(podKey(r.IntN(keys)), "", 0)
		must(errors.Join(doOps(s, keyspace.Op{Kind: keyspace.Delete, Range: op.Range}), doOps(s, op)))
	}
	each := (liveHeap() - before) / changes
	t.Log(each, "bytes")
	assert.T(t, each < 600, each)
	must(doOps(s, keyspace.Op{Kind: keyspace.Compact, Revision: s.Snapshot().Keys().Revision()}))
	assert.T(t, liveHeap()-before < changes*50, "a compaction frees the memory")
	runtime.KeepAlive(s)
}

func FuzzKeyTxn(f *testing.F) {
	f.Add(keyspace.Do(grantOp(1, 5), putOp("k", "v", 1), deleteAll, keyspace.Op{Kind: keyspace.Revoke, Lease: 7}).Append(nil))
	f.Add((&keyspace.Txn{If: []keyspace.Compare{keyspace.HasRev("/f", 1)}, Else: []keyspace.Op{{Kind: keyspace.Nested, Txn: keyspace.Do(putOp("z", "", 7))}}}).Append(nil))
	f.Fuzz(func(t *testing.T, mutation []byte) {
		s, survivor := raised(level2Store()), raised(level2Store())
		s.Apply(mutation)
		survivor.Jump([][]byte{mutation})
		assert.Equal(t, allKeys(t, s), allKeys(t, survivor))
		assert.Equal(t, allKeys(t, s), allKeys(t, installed(t, carriedWithKeys(t, s, 100))))
	})
}

func FuzzKeyHistory(f *testing.F) {
	s := fillKeys(keyStore(), 3)
	must(errors.Join(doOps(s, deleteAll), doOps(s, putOp("k", "1", 0)), doOps(s, putOp("k", "2", 0))))
	f.Add(s.Snapshot().Keys().HistoryPart(0, 1<<20).Append(nil))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		p, _ := keyspace.DecodeHistoryPart(encoded)
		b := carried(t, s)
		_ = b.AddKeyHistory(p) // a wrong history must not harm the tree
		got := installed(t, b)
		assert.Equal(t, allKeys(t, s), allKeys(t, got))
		v := got.Snapshot().Keys()
		for _, c := range changesFrom(t, v, v.Compacted()) {
			keysAt(t, v, c.revision, keyspace.Everything())
		}
	})
}
