package loader

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
)

// A crash can leave only old segments. The newest is found however the path of the journal is spelled.
func TestNewestOldSegmentIsRecovered(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data[1]")
	assert.Equal(t, nil, os.Mkdir(dir, 0o700))
	t.Chdir(dir)
	for _, name := range []string{"journal.9", "journal.12", "journal.12-2", "journal.new"} {
		assert.Equal(t, nil, os.WriteFile(name, nil, 0o600))
	}
	for _, path := range []string{"journal", "./journal", dir + "/journal", dir + "//journal"} {
		s, err := Open(path, diskmark.Mark{}, Config{})
		if err != nil {
			t.Errorf("%s: %v", path, err)
			continue
		}
		s.Close()
		if name := filepath.Base(s.File.Name()); name != "journal.12-2" {
			t.Errorf("%s: opened %s", path, name)
		}
	}
}

func TestDatedBackupIsNotTheNewestSegment(t *testing.T) {
	file := filepath.Join(t.TempDir(), "journal")
	for suffix, rev := range map[string]int64{".12": 12, ".20261101": 7} {
		f, err := os.Create(file + suffix)
		assert.Equal(t, nil, err)
		defer f.Close()
		w, err := journal.NewWriter(f, journal.Record{Cluster: "CLUSTER"})
		assert.Equal(t, nil, err)
		assert.Equal(t, nil, w.Write(journal.Record{Kind: journal.StateEnd, Rev: rev}))
		assert.Equal(t, nil, w.Flush())
	}
	s, err := Open(file, diskmark.Mark{}, Config{})
	assert.Equal(t, nil, err)
	defer s.Close()
	assert.Equal(t, []any{file + ".12", errOnlyOld}, []any{s.File.Name(), s.Damage})
}

// The only host of a durable cluster took it for a first start, and served an empty tree.
func TestEmptyJournalOfADiskWithAnIdentityIsDamaged(t *testing.T) {
	for _, id := range []string{"", "DISK"} {
		file := filepath.Join(t.TempDir(), "journal")
		mark, err := diskmark.Lock(t.Context(), file, true)
		assert.Equal(t, nil, err)
		assert.Equal(t, []error{nil, nil, nil}, []error{mark.Store(diskmark.Mark{ID: id}), mark.Close(), os.WriteFile(file, nil, 0o600)})
		h, err := Hold(file, Config{Tree: new(journal.LoadConfig)}, slog.New(slog.DiscardHandler))
		assert.Equal(t, nil, err)
		h.Close()
		assert.Equal(t, id != "", h.Damage != nil)
	}
}
