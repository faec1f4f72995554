package store

import (
	"fmt"
	"strings"

	"github.com/ha/doozerd/internal/visibility"
)

// Glob is a pattern for paths. It is immutable.
//
// It has the syntax of a path whose names may also contain:
//
//	?   exactly one byte, not a slash
//	*   zero or more bytes, no slash
//	**  zero or more bytes, slashes included
//
// Stars pair up from the left, so *** is ** and then *. The whole path must match. ** does not stop at the ends of
// names, so /e** matches /e, /ex and /e/x.
type Glob struct {
	pattern    string
	literalLen int    // length of the part before the first wildcard
	wild       string // the rest, with *** reduced to **, which matches the same
	minLen     int    // length of the shortest text that wild matches

	visible // the paths that its reader may see; Match ignores this
}

type visible = visibility.Filter

// ParseGlob parses a pattern of at most MaxPath bytes. An error wraps ErrBadGlob.
func ParseGlob(pattern string) (*Glob, error) {
	if why := nameProblem(pattern, "*?"+laterNamesIn(pattern)); why != "" {
		return nil, fmt.Errorf("%w: %s", ErrBadGlob, why)
	}
	head := strings.IndexAny(pattern, "*?")
	if head < 0 {
		head = len(pattern)
	}
	wild := atMostTwoStars(pattern[head:])
	return &Glob{
		pattern:    pattern,
		literalLen: head,
		wild:       wild,
		minLen:     len(wild) - strings.Count(wild, "*"),
	}, nil
}

// MustParseGlob is like ParseGlob and panics if the pattern is invalid. It is for patterns in the source of a
// program.
func MustParseGlob(pattern string) *Glob {
	g, err := ParseGlob(pattern)
	if err != nil {
		panic(fmt.Sprintf("store: %q: %v", pattern, err))
	}
	return g
}

// atMostTwoStars returns wild with each run of three or more stars reduced to two.
func atMostTwoStars(wild string) string {
	for strings.Contains(wild, "***") {
		wild = strings.ReplaceAll(wild, "***", "**")
	}
	return wild
}

// String returns the pattern.
func (g *Glob) String() string { return g.pattern }

// Match reports whether the whole of path matches. Its cost is at most proportional to the product of both lengths,
// divided by 64, whatever the pattern.
func (g *Glob) Match(path string) bool {
	tail, ok := strings.CutPrefix(path, g.literal())
	switch {
	case !ok || len(tail) < g.minLen:
		return false
	case g.isLiteral():
		return tail == ""
	case g.matchesAll():
		return true
	}
	return matchTail(g.wild, tail, false)
}

// matchBelow reports whether any path that begins with dir can match. dir ends with a slash.
func (g *Glob) matchBelow(dir string) bool {
	if len(dir) <= g.literalLen {
		return strings.HasPrefix(g.pattern, dir)
	}
	tail, ok := strings.CutPrefix(dir, g.literal())
	return ok && matchTail(g.wild, tail, true)
}

// literal returns the part before the first wildcard. Every path that matches begins with it.
func (g *Glob) literal() string { return g.pattern[:g.literalLen] }

// isLiteral reports whether the pattern has no wildcard.
func (g *Glob) isLiteral() bool { return g.literalLen == len(g.pattern) }

// matchesAll reports whether every path that begins with the literal part matches.
func (g *Glob) matchesAll() bool { return g.wild == "**" }
