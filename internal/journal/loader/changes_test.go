package loader

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/store"
)

// A host with a hole in its journal must serve no changes across it. See ZOOKEEPER-2846 and 4925.
func TestChangesEndAtAGapAndAtATail(t *testing.T) {
	file := filepath.Join(t.TempDir(), "journal")
	segment := func(name string, first, last int64) {
		f, err := os.Create(name)
		assert.Equal(t, nil, err)
		defer f.Close()
		w, err := journal.NewWriter(f, journal.Record{Cluster: "A"})
		err = errors.Join(err, w.Write(journal.Record{Kind: journal.StateEnd, Rev: first}))
		for rev := first + 1; rev <= last; rev++ {
			err = errors.Join(err, w.Write(journal.Record{Kind: journal.Set, Rev: rev, Path: "/x"}))
		}
		assert.Equal(t, nil, errors.Join(err, w.Flush()))
	}
	segment(file+".4", 2, 4)
	segment(file+".8", 6, 8)
	segment(file, 7, 12)
	for after, want := range map[int64]string{1: "[] 1 true", 2: "[3 4] 4 true", 4: "[] 4 true", 6: "[7 8 9 10] 10 false", 9: "[10] 10 false"} {
		var revs []int64
		upTo, err := ReadChanges(file, ctl.Ancestors{{Cluster: "A", Rev: 10}}, after, journal.Latest, func(events []store.Event) error {
			revs = append(revs, events[0].Rev)
			return nil
		})
		assert.Equal(t, want, fmt.Sprint(revs, upTo, errors.Is(err, journal.ErrTooEarly)), after)
	}
}
