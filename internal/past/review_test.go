package past

import (
	"testing"

	"github.com/bmizerany/assert"
)

func TestEndOfTransaction(t *testing.T) {
	h := newHost(t, 100)
	before := h.store.Snapshot().Rev()
	h.write("one:1", "/a/x=1", "/b=1", "/a/y=1", "/c=1")
	h.write("one:1", "/a/x=2", "/a/y=2")
	for _, source := range []Source{New(h.config()), remote(New(h.config()))} {
		for offset, want := range []int64{0, 3, 3, 3, 4, 6, 6} {
			end := must(EndOfTransaction(t.Context(), source, Selection{Path: "/a"}, before+int64(offset)))
			assert.Equal(t, before+want, end, offset)
		}
	}
}
