package history

import (
	"context"
	"errors"

	"github.com/ha/doozerd/internal/past"
)

// A Cluster is the [past.Source] of several servers. It asks the others only for what the first one lacks: a new host has
// no old journal, and one that was down for long has a gap.
type Cluster struct {
	First past.Source

	// Others returns servers of the same cluster that have applied all that First has. It may be called often.
	Others func() []past.Source
}

// Since implements [past.Source]. If all servers refuse, the error is that of the one that knows the most.
func (c Cluster) Since(ctx context.Context, s past.Selection, at past.Moment) (*past.Difference, error) {
	d, err := c.First.Since(ctx, s, at)
	best, isRefused := errors.AsType[*past.Refusal](err)
	if !isRefused || best.Reason == past.NoSuchRev || best.Reason == past.Unordered || best.Edge.IsBeginning() {
		return d, err
	}
	for _, other := range c.Others() {
		d, err := other.Since(ctx, s, at)
		if err == nil {
			return d, nil
		}
		if r, ok := errors.AsType[*past.Refusal](err); ok && r.Edge.Rev < best.Edge.Rev {
			best = r
		}
	}
	return nil, best
}

// Changes implements [past.Source]. It reports only the gaps that all servers have.
func (c Cluster) Changes(ctx context.Context, s past.Selection, span past.Span, visit func(past.Entry) error) error {
	return c.First.Changes(ctx, s, span, func(e past.Entry) error {
		if e.Edge == nil || e.Edge.Rev == 0 { // the latter is damage at the end, which has no known extent
			return visit(e)
		}
		return fill(ctx, c.Others(), s, span, *e.Edge, visit)
	})
}

var (
	errFilled  = errors.New("the gap is filled")
	errLacking = errors.New("the rest of the gap is missing here, too")
)

// fill visits the changes of a span that are in a gap, and the parts of the gap that none of the sources has.
func fill(ctx context.Context, sources []past.Source, s past.Selection, span past.Span, gap past.Edge, visit func(past.Entry) error) error {
	if len(sources) == 0 {
		return visit(past.Entry{Edge: &gap})
	}
	part := span
	part.After = max(span.After, gap.After)
	var visitErr error
	err := sources[0].Changes(ctx, s, part, func(e past.Entry) error {
		switch {
		case e.Edge == nil && e.Rev > gap.Rev, e.Edge != nil && e.Edge.After >= gap.Rev:
			return errFilled
		case e.Edge == nil:
			gap.After = e.Rev
			visitErr = visit(e)
		case e.Edge.Rev == 0 || e.Edge.Rev >= gap.Rev:
			gap.After = max(gap.After, e.Edge.After)
			return errLacking
		default:
			inner := *e.Edge
			inner.After = max(inner.After, gap.After)
			gap.After = inner.Rev
			visitErr = fill(ctx, sources[1:], s, span, inner, visit)
		}
		return visitErr
	})
	if visitErr != nil || err == nil || errors.Is(err, errFilled) {
		return visitErr
	}
	return fill(ctx, sources[1:], s, span, gap, visit)
}
