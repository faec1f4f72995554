package transfer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/past"
	"github.com/ha/doozerd/internal/plan"
	"github.com/ha/doozerd/store"
)

// A large move needs the revs of its copies, also if the answer with these revs was lost.
func TestCopyAndMoveAfterUnknownOutcome(t *testing.T) {
	for _, files := range []int{2, client.MaxChanges + 1} {
		for _, isLost := range []bool{false, true} {
			for _, row := range []struct {
				run  func(context.Context, Sides) error
				left int // in the source
			}{{Copy, files}, {Move, 0}} {
				f := startForgetful(t)
				f.drops.Store(isLost)
				assert.Equal(t, nil, f.Connect(t.Context(), func(ctx context.Context, cl *client.Client) error {
					for i := range files {
						if _, err := cl.Set(ctx, fmt.Sprint("/a/", i), client.Missing, fmt.Append(nil, i)); err != nil {
							return err
						}
					}
					return row.run(ctx, Sides{Transfer: f.Transfer, Client: cl, A: "/a", B: "/b"})
				}))
				count := func(glob string) int { return len(slices.Collect(f.Store().Snapshot().All(store.MustParseGlob(glob)))) }
				assert.Equal(t, []int{row.left, files}, []int{count("/a/*"), count("/b/*")}, isLost)
			}
		}
	}
}

// Below level 4, the client cannot ask for the rev of a write whose answer was lost.
func TestChangeSetHasAllChangesOrNoRange(t *testing.T) {
	for _, row := range []struct {
		changes store.Transaction
		isKnown bool
	}{
		{store.Transaction{{Op: store.Del, Path: "/old", Guard: client.Clobber}, {Op: store.Set, Path: "/new"}}, true},
		{store.Transaction{{Op: store.Del, Path: "/old", Guard: client.Clobber}}, false},
	} {
		f := startForgetful(t)
		f.ChangeSet = &ChangeSet{cluster: "C"}
		var want past.Tally
		assert.Equal(t, nil, f.Connect(t.Context(), func(ctx context.Context, cl *client.Client) error {
			rev, err := cl.Set(ctx, "/old", client.Missing, nil)
			assert.Equal(t, nil, err)
			_, err = f.commitAll(ctx, cl, []store.Transaction{row.changes})
			for e, err := range cl.History(ctx, "/*", rev+1) {
				assert.Equal(t, nil, err)
				want.Add(e.Path, e.Rev)
			}
			return err
		}))
		got, err := f.ChangeSet.Range()
		if row.isKnown {
			assert.Equal(t, []any{want.Range("C"), nil}, []any{got, err})
		} else {
			assert.Equal(t, ErrRevsUnknown, err)
		}
	}
}

// filesOf returns a plan to delete some files, and to create others of a size.
func filesOf(deleted, created, size int) (p filePlan) {
	for i := range deleted {
		p.del = append(p.del, storedFile{path: fmt.Sprint("/old/", i), rev: 1})
	}
	for i := range created {
		p.set = append(p.set, storedFile{path: fmt.Sprint("/new/", i)})
	}
	p.bodies = func(yield func([]byte, error) bool) {
		for i := 0; i < created && yield(make([]byte, size), nil); i++ {
		}
	}
	return p
}

func TestWhatACommandHasChangedIsTheBeginningOfItsPlan(t *testing.T) {
	f := startForgetful(t)
	for name, c := range map[string]struct {
		files   filePlan
		isLoose bool
	}{
		"large values that somebody has reviewed": {filesOf(0, 8, plan.MaxBytes), false},
		"small values":                  {filesOf(0, 8*client.MaxChanges, 1), true},
		"deletions before large values": {filesOf(2*client.MaxChanges+1, 8, plan.MaxBytes), true},
	} {
		var sent, underWay atomic.Int32
		w := writer{Transfer: f.Transfer, isLoose: c.isLoose, send: func(context.Context, *client.Client, store.Transaction) ([]int64, error) {
			defer underWay.Add(-1)
			if underWay.Add(1) > 1 {
				t.Error(name, "has two transactions under way")
			}
			if sent.Add(1) == 3 {
				return nil, client.ErrRevMismatch
			}
			return nil, nil
		}}
		_, err := w.write(t.Context(), 0, c.files.transactions(plan.Batch{}))
		assert.Equal(t, []any{true, int32(3)}, []any{IsMismatch(err), sent.Load()}, name)
	}
}

// Each transaction ends only when all have been sent. One that stays in doubt outweighs the refusal of another.
func TestLargeValuesOfALoosePlanShareARoundTrip(t *testing.T) {
	const count = 8
	var arrived sync.WaitGroup
	arrived.Add(count)
	w := writer{Transfer: startForgetful(t).Transfer, isLoose: true}
	w.send = func(_ context.Context, _ *client.Client, changes store.Transaction) ([]int64, error) {
		arrived.Done()
		arrived.Wait()
		if changes[0].Path == "/new/7" {
			return nil, client.ErrNotStored
		}
		return nil, client.ErrRevMismatch
	}
	_, err := w.write(t.Context(), count, filesOf(0, count, plan.MaxBytes).transactions(plan.Batch{}))
	assert.T(t, MayTakeEffect(err) && !IsMismatch(err), err)
}

// The first attempt has succeeded, and somebody has changed one of its files before the second.
func TestAppliedPlanIsNoMismatch(t *testing.T) {
	r := newLeaseRig(t)
	attempts := 0
	w := writer{Transfer: r.Transfer, client: r.client, send: func(ctx context.Context, cl *client.Client, changes store.Transaction) ([]int64, error) {
		revs, err := sendFiles(ctx, cl, changes)
		if attempts++; attempts > 1 {
			return revs, err
		}
		_, setErr := cl.Set(ctx, "/new/1", client.Clobber, []byte("later"))
		return nil, errors.Join(err, setErr, client.ErrUnknownOutcome)
	}}
	_, err := w.write(t.Context(), 2, filesOf(0, 2, 1).transactions(plan.Batch{}))
	assert.T(t, MayTakeEffect(err) && !IsMismatch(err), err)
}

func TestUndoAfterUnknownOutcome(t *testing.T) {
	for _, staysUnknown := range []bool{false, true} {
		f := startForgetful(t)
		f.resigns.Store(staysUnknown)
		err := f.Connect(t.Context(), func(ctx context.Context, cl *client.Client) error {
			u, err := f.PlanUndo(ctx, cl, plan.Undo([]store.Event{{Path: "/a", Rev: 1}, {Path: "/b", Rev: 1}}, nil))
			assert.Equal(t, nil, err)
			_, err = f.Undo(ctx, cl, u, "LINE WITH THE REV")
			return err
		})
		assert.Equal(t, []bool{staysUnknown, staysUnknown}, []bool{err != nil, strings.Contains(f.stderr.String(), "LINE WITH THE REV")}, err)
	}
}

// A server of 2011 has neither transactions nor exact guards.
func TestLoosePlanPassesWithoutTransactions(t *testing.T) {
	var written []string
	w := writer{Transfer: startForgetful(t).Transfer, isLoose: true}
	w.send = func(_ context.Context, _ *client.Client, changes store.Transaction) ([]int64, error) {
		if len(changes) > 1 || changes[0].Exact {
			return nil, &client.Error{Code: client.UnknownVerb}
		}
		written = append(written, changes[0].Path)
		return nil, nil
	}
	p := filesOf(1, 2, 1)
	p.isExact = isAny
	_, err := w.write(t.Context(), 3, p.transactions(plan.Batch{}))
	assert.Equal(t, []any{[]string{"/old/0", "/new/0", "/new/1"}, nil}, []any{written, err})
}
