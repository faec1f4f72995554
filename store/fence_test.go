package store

import (
	"math/rand/v2"
	"testing"

	"github.com/bmizerany/assert"
)

const testClient = 0xfeed

// copyOf returns an encoded copy that sets a file.
func copyOf(user string, t Ticket, path string, guard int64) []byte {
	by := Envelope{Author: Author{User: user, Addr: "10.0.0.1:99", Client: testClient}, Ticket: t}
	return Mutation{Op: Set, Path: path, Guard: guard}.Append(by.Append(nil))
}

func storeAtRev1() *Store {
	s := New(100)
	s.Apply(Mutation{Op: Set, Path: "/first", Guard: Clobber}.Append(nil))
	return s
}

func TestCopyIsVoidAfterItsFenceHasMoved(t *testing.T) {
	s := storeAtRev1()
	s.SetLogIndex(10)
	events := s.ApplyAll([][]byte{
		copyOf("a.b", Ticket{1, 1}, "/before", Clobber),
		MoveFence("a.b", 1),
		copyOf("a.b", Ticket{2, 2}, "/void", Clobber),
		MoveFence("a.b", 1), // by another member
		copyOf("other", Ticket{3, 1}, "/other", Clobber),
		copyOf("a.b", Ticket{4, 3}, "/after", Clobber),
	})
	var got []any
	for _, e := range events {
		got = append(got, e.Rev, e.Err)
	}
	assert.Equal(t, []any{int64(2), nil, int64(3), nil, int64(3), ErrFenced, int64(3), ErrFenced, int64(4), nil, int64(5), nil}, got)
	assert.Equal(t, uint64(15), events[5].LogIndex)
	assert.Equal(t, []bool{false, false, true}, []bool{s.Snapshot().hasFile("/void"), s.Snapshot().hasFile(ctlErr), s.Snapshot().hasFile(FenceDir + "a.2Eb")})
	assert.Equal(t, nil, s.Check())
}

func TestAnonymousClientsShareTheFenceOfTheAdministrator(t *testing.T) {
	s := storeAtRev1()
	s.Apply(MoveFence(FenceOf(""), 1))
	for _, user := range []string{"", AdminName} {
		assert.Equal(t, ErrFenced, s.Apply(copyOf(user, Ticket{1, 1}, "/a", Clobber)).Err, user)
	}
}

// The store that jumps may lack the last move of a fence, of which a client knows.
func TestJumpVoidsAllEarlierCopies(t *testing.T) {
	s := storeAtRev1()
	s.Jump([][]byte{copyOf("u", Ticket{1, 1}, "/agreed", Clobber), MoveFence("u", 1), copyOf("u", Ticket{2, 1}, "/void", Clobber)})
	assert.Equal(t, []bool{true, false}, []bool{s.Snapshot().hasFile("/agreed"), s.Snapshot().hasFile("/void")})
	assert.Equal(t, int64(JumpSize), s.ReceiptsSince())
	assert.Equal(t, int64(JumpSize+1), s.Receipt("u", testClient, Ticket{1, 1}, s.Snapshot().Rev()))

	assert.Equal(t, ErrFenced, s.Apply(copyOf("without-fence", Ticket{3, 1}, "/a", Clobber)).Err)
	assert.Equal(t, int64(JumpSize), s.Snapshot().FenceRev("without-fence"))
	assert.Equal(t, nil, s.Apply(copyOf("without-fence", Ticket{4, JumpSize}, "/a", Clobber)).Err)
}

// Replicas cut the log into different runs. That holds also where revs pass a multiple of JumpSize without a jump.
func TestVoidCopiesDoNotDependOnRuns(t *testing.T) {
	const start = JumpSize - 40
	for seed := range uint64(50) {
		r := rand.New(rand.NewPCG(seed, 0))
		var mutations [][]byte
		for i := range 100 {
			user, since := []string{"", "a", "b"}[r.IntN(3)], int64(start+r.IntN(i+1))
			if r.IntN(15) == 0 {
				mutations = append(mutations, MoveFence(FenceOf(user), since))
			} else {
				mutations = append(mutations, copyOf(user, Ticket{int32(i + 1), since}, "/a", Clobber))
			}
		}
		single, batched := New(100), New(100)
		assert.Equal(t, []error{nil, nil}, []error{single.Install(NewBuilder(start)), batched.Install(NewBuilder(start))})
		for i, got := range batched.ApplyAll(mutations) {
			want := single.Apply(mutations[i])
			assert.Equal(t, []any{want.Rev, want.Err}, []any{got.Rev, got.Err}, seed, i)
		}
	}
}

func TestReceiptsAreForSuccessesOfOneFence(t *testing.T) {
	s := storeAtRev1()
	by := Envelope{Author: Author{User: "u", Client: testClient}, Ticket: Ticket{3, 1}}
	two := Transaction{{Op: Set, Path: "/b", Guard: Clobber}, {Op: Del, Path: "/c", Guard: Clobber}}
	s.ApplyAll([][]byte{copyOf("u", Ticket{1, 1}, "/a", Missing), copyOf("u", Ticket{2, 1}, "/a", Missing), two.Append(by.Append(nil))})
	for seq, want := range map[int32]int64{1: 2, 2: 0, 3: 5, 4: 0} {
		assert.Equal(t, want, s.Receipt("u", testClient, Ticket{seq, 1}, 5), seq)
	}
	assert.Equal(t, int64(0), s.Receipt("other", testClient, Ticket{1, 1}, 5))
	assert.Equal(t, int64(0), s.Receipt("u", testClient+1, Ticket{1, 1}, 5))
	assert.Equal(t, int64(0), s.Receipt("u", testClient, Ticket{3, 1}, 4))
}

func TestOldestReceiptsAreDropped(t *testing.T) {
	var r receipts
	e := Event{Author: &Author{Client: testClient}, Seq: 1}
	for e.Rev = 1; e.Rev <= maxReceipts+5; e.Rev++ {
		r.note(&e)
	}
	assert.Equal(t, []int64{5, 6, maxReceipts}, []int64{r.since, r.list[0].rev, int64(len(r.list))})
}

// copyTo installs the tree of s in a new store, with a history of so many changes.
func copyTo(t *testing.T, s *Store, changes int) *Store {
	t.Helper()
	tree, other := s.Snapshot(), New(100)
	b := NewBuilder(tree.Rev())
	for e := range tree.Files(0) {
		assert.Equal(t, nil, b.Add(e))
	}
	if changes > 0 {
		log := s.UndoLog(tree.Rev(), changes, MaxUndoBytes)
		b.BeginPast(log.Since, log.CtlSince)
		for _, u := range log.Changes {
			assert.Equal(t, nil, b.AddUndo(u))
		}
	}
	assert.Equal(t, nil, other.Install(b))
	return other
}

func TestSnapshotBringsTheReceiptsOfItsHistory(t *testing.T) {
	s := storeAtRev1()
	for seq := range int32(5) { // revs 2 to 6
		s.Apply(copyOf("u", Ticket{seq + 1, 1}, "/a", Clobber))
	}
	assert.Equal(t, int64(6), copyTo(t, s, 0).ReceiptsSince())
	other := copyTo(t, s, 2)
	assert.Equal(t, []int64{4, 0, 5}, []int64{other.ReceiptsSince(), other.Receipt("u", testClient, Ticket{3, 1}, 6), other.Receipt("u", testClient, Ticket{4, 1}, 6)})
}

func TestReplayKeepsReceiptsUnlessATicketIsUnknown(t *testing.T) {
	for _, dropsTicket := range []bool{false, true} {
		s := storeAtRev1()
		s.Apply(copyOf("u", Ticket{1, 1}, "/a", Clobber))
		replay := s.Replay(1, MaxUndoBytes) // receipts outlast the history
		for seq := int32(2); seq <= 3; seq++ {
			e := s.Apply(copyOf("u", Ticket{seq, 1}, "/a", Clobber))
			if dropsTicket && seq == 2 { // as the journal of an earlier release does
				e.Seq = 0
			}
			assert.Equal(t, nil, replay.Apply(e))
		}
		b, err := replay.Fork().Finish(4, nil)
		assert.Equal(t, nil, err)
		assert.Equal(t, nil, b.SkipTo(JumpSize))
		next := New(100)
		assert.Equal(t, nil, next.Install(b))
		got := []int64{next.ReceiptsSince(), next.Receipt("u", testClient, Ticket{1, 1}, JumpSize), next.Receipt("u", testClient, Ticket{3, 1}, JumpSize)}
		assert.Equal(t, map[bool][]int64{false: {0, 2, 4}, true: {3, 0, 4}}[dropsTicket], got)
	}
}

// A cluster below level 4 has members that know only envelopes of version 3.
func TestOnlyAnIDOrATicketNeedsLevel4(t *testing.T) {
	plain := Envelope{Author: Author{User: "u", Addr: "a"}, Permit: Permit{Path: "/p", Stamp: "s"}}
	assert.Equal(t, "\x03\x01u\x01a\x02/p\x01s", string(plain.Append(nil)))
	assert.Equal(t, []bool{false, true, true}, []bool{hasTicketEnvelope(plain.Append(nil)), hasTicketEnvelope(MoveFence("u", 1)), hasTicketEnvelope(copyOf("u", Ticket{}, "/a", Clobber))})
}
