package diskmark

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/bmizerany/assert"
)

// A journal that locks its file again finds a mark that the node has stored meanwhile, and notices that the file is gone.
func TestRelock(t *testing.T) {
	journal := filepath.Join(t.TempDir(), "journal")
	f := lock(t, journal)
	defer f.Close()
	for rev := range int64(5) {
		f.Unlock()
		node := lock(t, journal)
		assert.Equal(t, false, f.Relock())
		assert.Equal(t, nil, node.Store(Mark{"A:1", "A:1", rev + 1}))
		node.Close()
		assert.Equal(t, true, f.Relock())
		assert.Equal(t, rev+1, f.Mark().Least)
	}
	f.Unlock()
	assert.Equal(t, nil, os.Remove(journal+suffix))
	assert.Equal(t, false, f.Relock())
}
