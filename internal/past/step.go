package past

import (
	"context"
	"time"
)

// This file searches backwards for the previous state of a selection, one segment at a time.

// A Step is the result of [Reader.StepBack]. It is zero if no earlier change is known.
type Step struct {
	Rev        int64 // at which the selection had its previous state
	SearchedTo int64 // the search was paused, and has found no change after this rev
}

// StepBack finds the state of a selection before its last transaction up to the rev from. It prefers the rev of the change
// that led to this state, but reads at most one more segment to find that change.
//
// A search that has found nothing by pauseAt returns after its current segment. A call from SearchedTo resumes the search.
func (r *Reader) StepBack(ctx context.Context, s Selection, from int64, pauseAt time.Time) (Step, error) {
	q, err := r.ask(ctx, s, false)
	defer q.close()
	if err != nil {
		return Step{}, err
	}
	q.stopRev = from
	var step Step
	for segments := 0; segments <= len(q.segments); segments++ {
		found := &lastTransactions{stopRev: q.stopRev, start: q.stopRev}
		done, err := q.replay(segments, found)
		done.files.release()
		hasAdvanced := found.start < q.stopRev
		switch {
		case err != nil:
			return Step{}, err
		case step.Rev > 0 && found.end > 0:
			return Step{Rev: found.end}, nil
		case step.Rev > 0 && hasAdvanced:
			return step, nil
		case found.previousEnd > 0:
			return Step{Rev: found.previousEnd}, nil
		case found.first > 0:
			step.Rev = found.first - 1
		case segments > 0 && hasAdvanced && time.Now().After(pauseAt):
			return Step{SearchedTo: found.start}, nil
		}
		if (Edge{Rev: found.start}).IsBeginning() {
			break
		}
		q.stopRev = found.start
		if segments == 0 {
			if err := q.openJournal(); err != nil {
				return Step{}, err
			}
		}
	}
	return step, nil
}

// lastTransactions follows a replay, and keeps the revs of the last two transactions that begin up to stopRev.
type lastTransactions struct {
	stopRev int64

	start       int64 // the replay has covered the changes after this rev
	first, end  int64 // of the last transaction
	previousEnd int64
}

func (l *lastTransactions) edge(e Edge, _ time.Time) error {
	if e.Rev >= l.stopRev {
		return errDone
	}
	l.start = min(l.start, e.Rev)
	return nil
}

func (l *lastTransactions) transaction(first int64, _ time.Time, changes []Change) error {
	if first > l.stopRev {
		return errDone
	}
	if len(changes) > 0 {
		l.previousEnd = l.end
		l.first = first
		l.end = changes[len(changes)-1].Rev
	}
	return nil
}
