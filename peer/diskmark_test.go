package peer

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/journal/diskmark"
)

func markOf(t *testing.T, journal string) diskmark.Mark {
	t.Helper()
	f, err := diskmark.Lock(t.Context(), journal, true)
	assert.Equal(t, nil, err)
	defer f.Close()
	return f.Mark()
}

type markResult struct {
	isNew bool
	err   error
}

func markJournal(journal string, want diskmark.Mark, mayBeNew bool) markResult {
	change := markChange{Mark: want, mayBeNew: mayBeNew}
	_, err := diskmark.Beside(journal).UpdateMark(change.apply)
	return markResult{change.needsBarrier, err}
}

// The disk may have replaced another one, and this node may be the last member of a former cluster.
func TestNewDiskIsMarkedAfterBarrier(t *testing.T) {
	journal := filepath.Join(t.TempDir(), "journal")
	want := diskmark.Mark{Host: "A:1", Hosts: "A:1 B:1", Least: 5}
	assert.Equal(t, markResult{}, markJournal(journal, want, true)) // nobody keeps a journal there
	_, err := os.Stat(journal + ".disk")
	assert.T(t, os.IsNotExist(err), err)

	assert.Equal(t, nil, os.WriteFile(journal+".lock", nil, 0o600))
	assert.Equal(t, markResult{isNew: true}, markJournal(journal, want, false))
	assert.Equal(t, diskmark.Mark{}, markOf(t, journal))
	assert.Equal(t, markResult{}, markJournal(journal, want, true))
	assert.Equal(t, want, markOf(t, journal))

	lower := want
	lower.Least = 3
	assert.Equal(t, markResult{}, markJournal(journal, lower, false))
	assert.Equal(t, want, markOf(t, journal))
	lower.Host = "B:1" // the disk has come from another host
	assert.Equal(t, markResult{isNew: true}, markJournal(journal, lower, false))
}
