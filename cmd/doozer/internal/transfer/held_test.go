package transfer

import (
	"fmt"
	"slices"
	"testing"

	"github.com/bmizerany/assert"
)

// The search for holders must not read directories in which an import changes nothing.
func TestListingsAreNarrowAndFew(t *testing.T) {
	numbered := func(format string, n int) (paths []string) {
		for i := range n {
			paths = append(paths, fmt.Sprintf(format, i))
		}
		return paths
	}
	for _, c := range []struct{ files, want []string }{
		{nil, nil},
		{[]string{"/a", "/app/port", "/db/x/host"}, []string{"/a", "/app/port", "/db/x/host"}},
		{append(numbered("/app/conf/%d", maxListings), "/db/host", "/top"), []string{"/app/conf/**", "/db/host", "/top"}},
		{numbered("/app/%d/port", maxListings+1), []string{"/app/**"}},
		{numbered("/%d", maxListings+1), []string{"/**"}},
	} {
		assert.Equal(t, c.want, slices.Sorted(slices.Values(globsFor(slices.Values(c.files)))))
	}
}
