package history

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/past"
	"github.com/ha/doozerd/store"
)

// firstRev is that of the first letter of a known.
const firstRev = 10

// A known is a server, with a letter for each rev: x is a change that it has, - one that it lacks, and at ! it fails.
type known string

func (k known) Changes(_ context.Context, _ past.Selection, span past.Span, visit func(past.Entry) error) error {
	last := int64(0)
	for i, letter := range k {
		e := past.Entry{Change: past.Change{Event: store.Event{Rev: int64(firstRev + i)}}}
		rev := e.Rev
		switch {
		case letter == '!':
			return errors.New("connection lost")
		case letter == 'x':
			last = rev
		case strings.HasPrefix(string(k[i:]), "--"):
			continue
		default:
			e = past.Entry{Edge: &past.Edge{After: last, Rev: rev}}
		}
		if rev <= span.After {
			continue
		}
		if err := visit(e); err != nil {
			return err
		}
	}
	return nil
}

func (k known) Since(_ context.Context, _ past.Selection, at past.Moment) (*past.Difference, error) {
	if edge := int64(firstRev + strings.LastIndexByte(string(k), '-')); at.Rev < edge {
		return nil, &past.Refusal{Reason: past.TooEarly, Edge: past.Edge{Rev: edge}}
	}
	return &past.Difference{Rev: at.Rev}, nil
}

func clusterWith(first known, others ...known) Cluster {
	return Cluster{first, func() (all []past.Source) {
		for _, k := range others {
			all = append(all, k)
		}
		return all
	}}
}

func TestLogTakesWhatAServerLacksFromOthers(t *testing.T) {
	for _, row := range []struct {
		servers []known
		want    string
	}{
		{[]known{"---xxx"}, "---xxx"},
		{[]known{"---xxx", "xxxxxx"}, "xxxxxx"},
		{[]known{"x--xxx", "xxx--x"}, "xxxxxx"},
		{[]known{"----xx", "-----x", "-xxxxx"}, "-xxxxx"},
		{[]known{"x----x", "xx-xxx", "-----x"}, "xx-xxx"},
		{[]known{"x----x", "xxx--x", "----xx"}, "xxx-xx"},
		{[]known{"-----x", "xx!xxx", "xxxxxx"}, "xxxxxx"},
		{[]known{"-----x", "xx!xxx"}, "xx---x"},
	} {
		got := ""
		err := clusterWith(row.servers[0], row.servers[1:]...).Changes(t.Context(), past.Selection{}, past.Span{}, func(e past.Entry) error {
			if e.Edge != nil {
				got += strings.Repeat("-", int(e.Edge.Rev-max(e.Edge.After, firstRev-1)))
				return nil
			}
			assert.Equal(t, int64(firstRev+len(got)), e.Rev, row.servers)
			got += "x"
			return nil
		})
		assert.Equal(t, nil, err)
		assert.Equal(t, row.want, got, row.servers)
	}
}

func TestUndoAsksAServerThatKnowsTheMoment(t *testing.T) {
	at := past.Moment{Rev: firstRev}
	d, err := clusterWith("---x", "--xx", "xxxx").Since(t.Context(), past.Selection{}, at)
	assert.Equal(t, nil, err)
	assert.Equal(t, at.Rev, d.Rev)

	_, err = clusterWith("---x", "--xx", "---x").Since(t.Context(), past.Selection{}, at)
	assert.Equal(t, &past.Refusal{Reason: past.TooEarly, Edge: past.Edge{Rev: firstRev + 1}}, err)
}
