package ctl

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

func TestMajorityOfEachList(t *testing.T) {
	for _, c := range []struct {
		lists, has         string
		majority, isStored bool
	}{
		{"", "A", false, false},
		{"A B C\n", "A B", true, true},
		{"A B C\n", "C", false, false},
		{"A B\n", "A", false, false},
		{"A B C\nA D E\n", "A B", false, false},
		{"A B C\nA D E\n", "A B D", true, true},
		{"\nA B C\n", "A B", true, false}, // the first list: see IsStored
		{"\nA B C\n", "A B C", true, true},
	} {
		c.lists = regexp.MustCompile("[A-E]").ReplaceAllString(c.lists, "$0:1")
		l := ParseDisks(c.lists)
		has := func(host string) bool { return strings.Contains(c.has, host[:1]) }
		assert.Equal(t, []bool{c.majority, c.isStored}, []bool{l.HasMajority(has), l.IsStored(has)}, fmt.Sprintf("%q %s", c.lists, c.has))
		if c.lists != "" {
			assert.Equal(t, c.lists, l.String())
		}
	}
}
