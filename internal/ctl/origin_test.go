package ctl

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/wire"
)

func TestFileKeepsAncestors(t *testing.T) {
	a := Ancestors(nil).With("FIRST", 500).With("SECOND", 1<<32+7)
	assert.Equal(t, "SECOND 4294967303\nFIRST 500\n", string(a.Append(nil)))
	assert.Equal(t, a, ParseOrigin(a.Append(nil)))
}

func TestIncludes(t *testing.T) {
	a := Ancestors(nil).With("FIRST", 500).With("SECOND", 1<<32+7)
	assert.T(t, a.Includes("FIRST", 500))
	assert.T(t, !a.Includes("FIRST", 501)) // this write was left behind
	assert.T(t, a.Has("FIRST") && !a.Has("THIRD"))
	assert.T(t, a.Includes("SECOND", 1<<32))
	assert.T(t, !a.Includes("THIRD", 0))
}

func TestFileNamesNewestAncestors(t *testing.T) {
	var a Ancestors
	for rev := range int64(1000) {
		a = a.With("C", rev)
	}
	assert.Equal(t, maxAncestors, len(a))
	assert.Equal(t, int64(999), a[0].Rev)
}

func TestParseOriginAcceptsAnyContent(t *testing.T) {
	for _, body := range []string{"", "\n\n", "A", "A x", " 5", "\x00\xff"} {
		assert.Equal(t, 0, len(ParseOrigin([]byte(body))), body)
	}
	assert.Equal(t, maxAncestors, len(ParseOrigin([]byte(strings.Repeat("A 1\n", 999)))))
}

// A host that was off during many recoveries must not keep the others from the next one.
func TestFileNamesClusterFromLongAgo(t *testing.T) {
	a := Ancestors(nil).With("LONGAGO", 1)
	for n := range 400 {
		a = a.With(fmt.Sprint("C", n), int64(n))
	}
	assert.T(t, a.Has("LONGAGO"))
	longest := Ancestors{}
	for range maxAncestors {
		longest = append(longest, Ancestor{strings.Repeat("A", 16), math.MaxInt64})
	}
	assert.T(t, len(longest.Append(nil)) <= wire.MaxPeerList, "members could not send the file to each other")
}
