package main

import (
	"context"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/cmd/internal/history"
	"github.com/ha/doozerd/internal/past"
)

// A sourceSince knows the changes after a rev, and has none.
type sourceSince struct {
	past.Source
	rev int64
}

func (s sourceSince) Changes(_ context.Context, _ past.Selection, _ past.Span, visit func(past.Entry) error) error {
	if s.rev == 0 {
		return nil
	}
	return visit(past.Entry{Edge: &past.Edge{Rev: s.rev}})
}

// The first server lacks all changes up to rev 50, and the log has taken these from the other server.
func TestLogWarnsOnlyOfChangesInCtlThatItLacks(t *testing.T) {
	for _, tt := range []struct {
		first, other int64 // where their changes in /ctl begin
		want         []past.Edge
	}{
		{50, 0, nil},
		{50, 30, []past.Edge{{Rev: 30}}},
		{70, 0, []past.Edge{{Rev: 70}}}, // nobody has asked the other for the revs after 50
	} {
		others := func() []past.Source { return []past.Source{sourceSince{rev: tt.other}} }
		servers := history.Cluster{First: sourceSince{rev: tt.first}, Others: others}
		gaps, err := ctlGapsOfCluster(t.Context(), servers, past.Selection{Path: "/**"}, past.Span{}, []past.Edge{{Rev: 50}}, nil)
		assert.Equal(t, nil, err)
		assert.Equal(t, tt.want, gaps, tt)
	}
}
