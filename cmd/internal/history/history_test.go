package history

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/past"
	"github.com/ha/doozerd/internal/test/readfault"
	"github.com/ha/doozerd/internal/test/testnode"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/store"
)

// A journal whose header could not be read passed for one of this cluster, although its revs mean nothing here.
func TestReadErrorDoesNotHideTheClusterOfAJournal(t *testing.T) {
	_, addr := testnode.Start(t, peer.Config{})
	cl, err := client.Dial(t.Context(), addr)
	assert.Equal(t, nil, err)
	defer cl.Close()
	rev, err := cl.Set(t.Context(), "/x", client.Clobber, []byte("1"))
	assert.Equal(t, nil, err)

	dir := t.TempDir()
	file, err := os.Create(filepath.Join(dir, "journal"))
	assert.Equal(t, nil, err)
	w, err := journal.NewWriterFor(file, journal.Record{Cluster: "OTHER", Name: "local"}, store.LevelKeys)
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, errors.Join(w.Write(journal.Record{Kind: journal.StateEnd, Rev: 1}), w.Flush(), file.Close()))

	readfault.Each(t, dir, func(r *readfault.Run) {
		r.Do(func() {
			source := WithJournal(cl, filepath.Join(r.Dir, "journal"), true)
			d, err := source.Since(t.Context(), past.Selection{Path: "/x"}, past.Moment{Rev: rev - 1})
			_, isRefused := errors.AsType[*past.Refusal](err)
			assert.T(t, isRefused || errors.Is(err, readfault.Err), r, d, err)
		})
	})
}
