package peer

import (
	"slices"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/peer/internal/membership"
	"github.com/ha/doozerd/store"
)

// newCopy returns a copy of a client that has just heard from a member.
func (r *rig) newCopy(at, user string, seq int32) backend.Copy {
	return backend.Copy{Fence: user, Client: 7, Ticket: store.Ticket{Seq: seq, Since: r.cores[at].Store().Snapshot().Rev()}}
}

func encodedCopy(c backend.Copy, path string) []byte {
	by := store.Envelope{Author: store.Author{User: c.Fence, Client: c.Client}, Ticket: c.Ticket}
	return setting(path, "copy").Append(by.Append(nil))
}

// sendCopy proposes a copy that sets a file, and returns its event.
func (r *rig) sendCopy(at string, c backend.Copy, path string) (result store.Event) {
	r.t.Helper()
	isAnswered := false
	r.cores[at].Propose(encodedCopy(c, path), func(e store.Event, err error) {
		assert.Equal(r.t, nil, err)
		result, isAnswered = e, true
	})
	r.until("an answer to a copy", 20*time.Second, func() bool { return isAnswered })
	return result
}

func (r *rig) outcome(at string, c backend.Copy) (result backend.Outcome, err error) {
	r.t.Helper()
	isAnswered := false
	r.cores[at].Outcome(c, func(o backend.Outcome, failure error) { result, err, isAnswered = o, failure, true })
	r.until("an outcome", 20*time.Second, func() bool { return isAnswered })
	return result, err
}

func (r *rig) certainRev(at string, c backend.Copy) int64 {
	r.t.Helper()
	o, err := r.outcome(at, c)
	assert.Equal(r.t, []any{nil, true}, []any{err, o.IsCertain})
	return o.Rev
}

func TestAnotherVoterTellsTheRevOfACopy(t *testing.T) {
	r := founded(t, 3, 3)
	c := r.newCopy("A", "u", 1)
	rev := r.sendCopy("A", c, "/a").Rev
	r.kill("A")
	assert.Equal(t, []int64{rev, rev}, []int64{r.certainRev("B", c), r.certainRev("C", c)})
}

func TestVoidCopyNeverTakesEffect(t *testing.T) {
	r := founded(t, 3, 3)
	c, other := r.newCopy("A", "u", 1), r.newCopy("A", "other", 1)
	r.cut["A"] = true
	assert.Equal(t, int64(0), r.certainRev("B", c))
	delete(r.cut, "A")
	assert.Equal(t, store.ErrFenced, r.sendCopy("A", c, "/late").Err)
	assert.Equal(t, "", r.file("A", "/late"))
	assert.Equal(t, nil, r.sendCopy("A", other, "/other").Err) // a user voids no copies of another
}

func TestUserGetsNoReceiptOfAnother(t *testing.T) {
	r := founded(t, 3, 3)
	c := r.newCopy("A", "u", 1)
	r.sendCopy("A", c, "/a")
	c.Fence = "other"
	assert.Equal(t, int64(0), r.certainRev("A", c))
}

func TestNoOutcomeWithoutQuorum(t *testing.T) {
	r := founded(t, 3, 3)
	r.cut["A"] = true
	_, err := r.outcome("A", r.newCopy("A", "u", 1))
	assert.Equal(t, ErrNoMajority, err)
	delete(r.cut, "A")
}

func TestSinceOfTheFutureIsRefused(t *testing.T) {
	r := founded(t, 3, 3)
	c := r.newCopy("A", "u", 1)
	c.Since += 1000
	o, err := r.outcome("A", c)
	assert.Equal(t, []any{nil, false, time.Duration(0)}, []any{err, o.IsCertain, o.ReceiptsFor})
}

func TestVoterWithoutReceiptsCannotTell(t *testing.T) {
	r := founded(t, 2, 3)
	c := r.newCopy("A", "u", 1)
	r.sendCopy("A", c, "/a")
	r.tune = func(c *Config) { c.History = 2 }
	for range DefaultHistory { // the history that comes with a snapshot no longer has the copy
		r.cores["A"].Propose(setting("/b", "").Append(nil), func(store.Event, error) {})
	}
	assert.Equal(t, nil, r.set("A", "/b", ""))
	joined := r.now
	r.join("C", "10.0.0.3:1", "A")
	r.until("C votes", 10*time.Second, r.areVoters("A", "B", "C"))
	r.run(2 * time.Second)
	o, err := r.outcome("C", c)
	assert.Equal(t, []any{nil, false, int64(0)}, []any{err, o.IsCertain, o.Rev})
	assert.T(t, o.ReceiptsFor >= 2*time.Second && o.ReceiptsFor <= r.now-joined, o.ReceiptsFor)
}

func TestFenceRestsBetweenTwoMoves(t *testing.T) {
	r := founded(t, 3, 3)
	var moves []time.Duration
	for end := r.now + time.Second; r.now < end; {
		r.certainRev("A", r.newCopy("A", "u", 1))
		moves = append(moves, r.now)
	}
	assert.T(t, len(moves) > 5 && len(moves) <= 11, moves)
}

func TestQuestionsAtAllVotersShareOneMove(t *testing.T) {
	r := founded(t, 3, 3)
	c, answers, before := r.newCopy("A", "u", 1), 0, r.cores["A"].Store().Snapshot().Rev()
	for _, id := range []string{"A", "B", "B", "C"} {
		r.cores[id].Outcome(c, func(backend.Outcome, error) { answers++ })
	}
	r.until("all are answered", time.Second, func() bool { return answers == 4 })
	r.run(time.Second)
	events, _, err := r.cores["A"].Store().Events(store.MustParseGlob("/ctl/**"), before+1, r.cores["A"].Store().Snapshot().Rev(), 1<<20)
	assert.Equal(t, nil, err)
	events = slices.DeleteFunc(events, func(e store.Event) bool { return store.IsPulse(e.Path) })
	assert.Equal(t, 1, len(events), events)
}

func TestClientsChangeNeitherFencesNorTheLevel(t *testing.T) {
	tree := store.New(1).Snapshot()
	for _, path := range []string{store.FenceDir + "admin", store.FenceDir + "u/below", store.Level4Path} {
		for _, op := range []store.Op{store.Set, store.Del} {
			err := membership.CheckClientWrite(tree, store.Mutation{Op: op, Path: path, Guard: store.Clobber})
			assert.T(t, backend.IsForbidden(err), op, path)
		}
	}
	assert.T(t, backend.IsForbidden(membership.CheckClientWrite(tree, setting("/ctl/fence", ""))))
}

func TestNewClusterBeginsAtLevel4(t *testing.T) {
	for id, c := range founded(t, 3, 3).cores {
		assert.Equal(t, store.LevelTickets, c.Store().Snapshot().Level(), id)
	}
}
