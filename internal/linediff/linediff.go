// Package linediff compares two texts by lines, for doozer and the WebView. It must not format or shorten the result.
package linediff

import (
	"bytes"
	"strings"
	"unicode/utf8"

	"github.com/aymanbagabas/go-udiff/lcs"
)

// A Kind says which of the texts has a line. Its value is the usual sign.
type Kind byte

// The kinds.
const (
	Same    Kind = ' '
	Removed Kind = '-'
	Added   Kind = '+'
)

// A Line is a line of a difference.
type Line struct {
	Kind  Kind
	Text  string
	Index int // among the old lines if it is Removed, and otherwise among the new ones
}

// IsText reports whether a value has lines to compare.
func IsText(value []byte) bool { return utf8.Valid(value) && !bytes.Contains(value, []byte{0}) }

// Split returns the lines of a text, without the empty ones at its end.
func Split(text string) []string {
	text = strings.TrimRight(text, "\n")
	if text == "" {
		return nil
	}
	return strings.Split(text, "\n")
}

// Compare returns all lines of both texts. Where they differ, the removed lines come first.
func Compare(before, after []string) (lines []Line) {
	a, b := sharedLines(before, after), sharedLines(after, before)
	i, j := 0, 0
	differUpTo := func(endBefore, endAfter int) {
		for ; i < endBefore; i++ {
			lines = append(lines, Line{Removed, before[i], i})
		}
		for ; j < endAfter; j++ {
			lines = append(lines, Line{Added, after[j], j})
		}
	}
	m := matcher{a: a.texts, b: b.texts, work: maxWork}
	m.found = func(x, y int) {
		differUpTo(a.indexes[x], b.indexes[y])
		lines = append(lines, Line{Same, after[j], j})
		i++
		j++
	}
	m.match(lcs.Diff{End: len(m.a), ReplEnd: len(m.b)})
	differUpTo(len(before), len(after))
	return lines
}

// A subsequence is some lines of a text, and their places in it.
type subsequence struct {
	texts   []string
	indexes []int
}

// sharedLines returns the lines that the other text has, too. Only these can match, and the library searches among a
// limited number of edits.
func sharedLines(lines, other []string) (s subsequence) {
	isInOther := make(map[string]bool, len(other))
	for _, line := range other {
		isInOther[line] = true
	}
	for i, line := range lines {
		if isInOther[line] {
			s.texts = append(s.texts, line)
			s.indexes = append(s.indexes, i)
		}
	}
	return s
}

// maxWork limits the lines that one comparison passes to the library. Beyond it, the difference is still correct, but
// may be longer than necessary.
const maxWork = 2 << 20

// A matcher finds the common lines of a and b, in order.
type matcher struct {
	a, b  []string
	work  int
	found func(x, y int)
}

// match finds those in a block. After about 100 edits, the library returns the rest as one edit. So each edit is a
// block that is compared again.
func (m *matcher) match(block lcs.Diff) {
	a, b := m.a[block.Start:block.End], m.b[block.ReplStart:block.ReplEnd]
	if len(a) == 0 || len(b) == 0 || m.work < 0 {
		return
	}
	m.work -= len(a) + len(b)
	x, y := block.Start, block.ReplStart
	sameUpTo := func(end int) {
		for ; x < end; x++ {
			m.found(x, y)
			y++
		}
	}
	for _, edit := range lcs.DiffLines(a, b) {
		sameUpTo(block.Start + edit.Start)
		inner := lcs.Diff{Start: x, End: block.Start + edit.End, ReplStart: y, ReplEnd: block.ReplStart + edit.ReplEnd}
		if inner != block {
			m.match(inner)
		}
		x = inner.End
		y = inner.ReplEnd
	}
	sameUpTo(block.End)
}
