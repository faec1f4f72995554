package loader

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/journal/segments"
	"github.com/ha/doozerd/internal/test/readfault"
)

// journalWith returns a directory with a marked journal. Each of its files has a suffix, and ends at a rev.
func journalWith(t *testing.T, revs map[string]int64) string {
	dir := t.TempDir()
	file := filepath.Join(dir, "journal")
	for suffix, rev := range revs {
		f, err := os.Create(file + suffix)
		assert.Equal(t, nil, err)
		w, err := journal.NewWriter(f, journal.Record{Cluster: "CLUSTER"})
		assert.Equal(t, nil, err)
		assert.Equal(t, nil, w.Write(journal.Record{Kind: journal.StateEnd, Rev: rev - 1}))
		assert.Equal(t, nil, w.Write(journal.Record{Kind: journal.Set, Rev: rev, Path: "/large", Body: make([]byte, 600<<10)})) // several reads
		assert.Equal(t, nil, errors.Join(w.Flush(), f.Close()))
	}
	mark, err := diskmark.Lock(t.Context(), file, true)
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, errors.Join(mark.Store(diskmark.Mark{Host: "a:1", ID: "DISK"}), mark.Close()))
	return dir
}

func TestReadErrorNeverChangesWhatIsLoaded(t *testing.T) {
	for name, revs := range map[string]map[string]int64{
		"whole":             {"": 20, ".12": 12},
		"only old segments": {".12": 12, ".9": 9, ".20261101": 7},
	} {
		t.Run(name, func(t *testing.T) {
			original, control := journalWith(t, revs), ""
			before := readfault.Files(t, original)
			readfault.Each(t, original, func(r *readfault.Run) {
				var result string
				var err error
				r.Do(func() { result, err = describe(filepath.Join(r.Dir, "journal")) })
				if r.IsControl() {
					assert.Equal(t, nil, err)
					control = result
				}
				isReadError := errors.Is(err, readfault.Err) && !errors.As(err, new(UnreadableError))
				assert.T(t, result == control || isReadError, r, result, err)
				assert.T(t, fmt.Sprint(before) == fmt.Sprint(readfault.Files(t, r.Dir)), r)
			})
		})
	}
}

// describe returns what a durable node finds in a journal.
func describe(file string) (string, error) {
	names, err := segments.List(file)
	if err != nil {
		return "", err
	}
	h, err := Hold(file, Config{Tree: new(journal.LoadConfig)}, slog.New(slog.DiscardHandler))
	if err != nil {
		return "", err
	}
	defer h.Close()
	if h.Loaded == nil {
		return "no data", nil
	}
	return fmt.Sprint(names, h.File.Name(), h.Loaded.End.Rev, h.Damage, h.Unread, h.mark.Mark()), nil
}
