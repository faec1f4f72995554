package recorder

import (
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/store"
)

// Between two parts, changes can be missing. After a recovery, the rev has leapt, which says nothing about them.
func TestChangesWarnOfAGap(t *testing.T) {
	file := journalIn(t)
	for _, part := range []struct {
		name string
		rev  int64
	}{{file + ".5", 5}, {file + ".9", 9}, {file, store.LeapSize + 1}} {
		p, err := createPart(part.name, journal.Record{Cluster: "C"})
		assert.Equal(t, nil, err)
		assert.Equal(t, nil, p.endState(journal.Record{Kind: journal.StateEnd, Rev: part.rev}))
		assert.Equal(t, nil, p.sync())
		p.close()
	}
	var warnings []string
	for _, err := range Changes(file, Query{Matches: func(string) bool { return true }, Warn: func(text string) { warnings = append(warnings, text) }}) {
		assert.Equal(t, nil, err)
	}
	assert.Equal(t, []string{
		"changes after rev 5 and up to rev 9 are not in the journal",
		"after rev 9, the cluster stopped, and went on with rev 4294967297: the last changes before may be missing",
	}, warnings)
}
