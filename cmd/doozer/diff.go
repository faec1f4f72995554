package main

import (
	"bytes"
	"fmt"

	"github.com/ha/doozerd/internal/linediff"
)

// maxDiffLines is how many lines of a difference are printed.
const maxDiffLines = 50

// diffBodies returns the lines that are not the same in two bodies: the old ones begin with a minus, and the new ones with a plus. Of
// binary bodies, it returns only the sizes.
func diffBodies(before, after []byte) []string {
	switch {
	case bytes.Equal(before, after):
		return nil
	case !linediff.IsText(before) || !linediff.IsText(after):
		return []string{fmt.Sprintf("%d bytes, before: %d bytes", len(after), len(before))}
	}
	var lines []string
	for _, line := range linediff.Compare(linediff.Split(string(before)), linediff.Split(string(after))) {
		if line.Kind != linediff.Same {
			lines = append(lines, string(rune(line.Kind))+line.Text)
		}
	}
	if len(lines) == 0 {
		return []string{"only the line feeds at the end are different"}
	}
	if rest := len(lines) - maxDiffLines; rest > 0 {
		lines = append(lines[:maxDiffLines], fmt.Sprintf("and %d more lines", rest))
	}
	return lines
}
