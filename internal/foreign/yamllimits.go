package foreign

import (
	"bytes"
	"context"
	"io"
	"regexp"
	"sync"
	"time"
)

// Limits that keep the cost of the YAML library proportional to the size of a text. The manual lists them.
const (
	maxTagPrefix     = 256  // bytes. The library copies the prefix of a %TAG into each value
	maxTagDirectives = 1000 // the library compares each tag with all of them

	// maxCommentWork limits the indentation times the comments. For each block that ends, the library searches the
	// comments, and nothing can interrupt that search.
	maxCommentWork = 100_000_000

	// lineSearchTimeout limits the search for the line of a mistake, which parses the text many times.
	lineSearchTimeout = 5 * time.Second
)

var tagDirective = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`%TAG[ \t]+![\w-]*!?[ \t]+([!-~]+)`)
})

// checkYAMLLimits returns an error for a text that the library must not get. The text must be UTF-8, because the library
// also reads UTF-16. Without a parser, the content of strings and comments counts, too.
func checkYAMLLimits(text []byte) error {
	for i, at := range tagDirective().FindAllSubmatchIndex(text, maxTagDirectives+1) {
		if i == maxTagDirectives {
			return errorAt(lineAt(text, at[0]), "it has more than %d %%TAG directives, the limit", maxTagDirectives)
		}
		if at[3]-at[2] > maxTagPrefix {
			return errorAt(lineAt(text, at[0]), "the prefix of a %%TAG has more than %d bytes, the limit", maxTagPrefix)
		}
	}
	maxIndentation := maxCommentWork / max(1, bytes.Count(text, []byte("#")))
	indentation := 0
	for i, c := range text {
		switch c {
		case ' ', '\t', '-', '?', ':': // only these can precede a nested block in its line
			indentation++
		default:
			indentation = 0
		}
		if indentation > maxIndentation {
			return errorAt(lineAt(text, i), "it is indented by more than %d columns, the limit with so many comments", maxIndentation)
		}
	}
	return nil
}

// A contextReader ends the parser by a failing read, because the library takes no context.
type contextReader struct {
	ctx  context.Context
	text io.Reader
}

func (r contextReader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.text.Read(p)
}
