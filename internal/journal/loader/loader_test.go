package loader

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/store"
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

// A node that waits for its quorum loads a damaged journal again and again. A salvage must not get the lock in between. A disk that the
// operator has put in its place must be noticed.
func TestReloadKeepsTheLock(t *testing.T) {
	file := filepath.Join(t.TempDir(), "journal")
	newDisk := func(id string) {
		assert.Equal(t, nil, os.RemoveAll(file+".disk"))
		mark, err := diskmark.Lock(t.Context(), file, true)
		assert.Equal(t, nil, err)
		assert.Equal(t, []error{nil, nil, nil}, []error{mark.Store(diskmark.Mark{ID: id}), mark.Close(), os.WriteFile(file, nil, 0o600)})
	}
	newDisk("OLD")
	config, log := Config{Tree: new(journal.LoadConfig)}, slog.New(slog.DiscardHandler)
	h, err := Hold(file, config, log)
	assert.Equal(t, nil, err)
	defer h.Close()
	locked := h.mark
	assert.Equal(t, nil, h.Reload(file, config, log))
	assert.T(t, h.mark == locked && h.Damage != nil)

	newDisk("NEW")
	assert.Equal(t, nil, h.Reload(file, config, log))
	assert.Equal(t, "NEW", h.mark.Mark().ID)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = diskmark.Lock(ended, file, false)
	assert.T(t, errors.Is(err, context.Canceled), err)
}

// Each attempt to join changes the tree that it takes.
func TestHeldJournalIsLoadedOnce(t *testing.T) {
	file := filepath.Join(t.TempDir(), "journal")
	f, err := os.Create(file)
	assert.Equal(t, nil, err)
	defer f.Close()
	w, err := journal.NewWriter(f, journal.Record{Cluster: "CLUSTER"})
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, errors.Join(w.Write(journal.Record{Kind: journal.StateEnd, Rev: 5}), w.Flush()))
	reads := 0
	h, err := Hold(file, Config{Tree: new(journal.LoadConfig), Progress: func(_, _ int64) { reads++ }}, slog.New(slog.DiscardHandler))
	assert.Equal(t, nil, err)
	defer h.Close()
	reads = 0
	for range 2 {
		tree, err := h.Take(5)
		assert.Equal(t, nil, err)
		assert.Equal(t, nil, tree.Apply(store.Event{Rev: 6, Op: store.Set, Path: "/missed"}))
	}
	assert.Equal(t, 0, reads)
}
