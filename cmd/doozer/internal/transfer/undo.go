package transfer

import (
	"context"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/internal/plan"
	"github.com/ha/doozerd/store"
)

// An Undo is the plan of doozer undo.
type Undo struct {
	changes      []plan.Change
	transactions []store.Transaction
}

// PlanUndo checks and orders the changes of an undo. It warns if the quota allows no safe order.
func (t Transfer) PlanUndo(ctx context.Context, cl *client.Client, changes []plan.Change) (Undo, error) {
	p := planOf(changes)
	if err := p.checkSorted(ctx, cl, false); err != nil {
		return Undo{}, err
	}
	status := statusOf(ctx, cl)
	changes, isSafe := plan.SafeOrder(changes, status.MaxValue, status.Size, status.Quota)
	if !isSafe {
		t.Console.Warn("%s", plan.DeletesFirst)
	}
	return Undo{changes, plan.Transactions(changes, status.MaxValue)}, nil
}

// Undo applies a plan. line is the command that finishes it: without a rev, a repetition would undo the undo. After an
// error, hasWritten says whether a part of the plan has certainly been applied.
func (t Transfer) Undo(ctx context.Context, cl *client.Client, u Undo, line string) (hasWritten bool, err error) {
	if len(u.transactions) > 1 {
		err = planOf(u.changes).checkUnchanged(ctx, cl)
	}
	var revs []int64
	t.rest = "To put back the others: " + line
	if err == nil {
		revs, err = t.commitAll(ctx, cl, u.transactions)
	}
	switch known := console.Known(err); {
	case len(revs) > 0:
	case MayTakeEffect(err):
		t.Console.Warn("to repeat this undo safely: %s", line)
	case IsMismatch(err):
		return false, console.Explain(err, known.Path, known.Why+". Repeat the command to see the new difference")
	}
	return len(revs) > 0, err
}
