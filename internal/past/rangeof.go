package past

import (
	"context"
	"errors"

	"github.com/ha/doozerd/store"
)

// RangeOf returns the Range of the selected changes that the writer of the rev last has made from the rev first on. Like the
// range that a command prints, it counts every write, also one that has left a value as it was. The error is
// ErrUnknownCommand if the rev last has no selected change.
func RangeOf(ctx context.Context, source Source, s Selection, first, last int64, cluster string) (Range, error) {
	tallies := map[store.Author]Tally{}
	var found Tally
	err := source.Changes(ctx, s, Span{After: first - 1}, func(e Entry) error {
		switch {
		case e.Edge != nil:
			return &Refusal{Reason: TooEarly, Edge: *e.Edge}
		case e.Rev > last:
			return errRangeEnds
		}
		writer := writerOf(authorOf(e.Change))
		tally := tallies[writer]
		tally.Add(e.Path, e.Rev)
		tallies[writer] = tally
		if e.Rev == last {
			found = tally
		}
		return nil
	})
	switch {
	case err != nil && !errors.Is(err, errRangeEnds):
		return Range{}, err
	case found.IsEmpty():
		return Range{}, ErrUnknownCommand
	}
	return found.Range(cluster), nil
}

var errRangeEnds = errors.New("the range ends")
