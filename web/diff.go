package web

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/linediff"
	"github.com/ha/doozerd/store"
)

// Limits of a diff.
const (
	diffContext  = 3        // unchanged lines around each change
	maxDiffLines = 500      // that are sent
	maxDiffLine  = 32 << 10 // bytes of a line
	maxDiffBytes = 64 << 10
)

// A diffLine is a line of a diff.
type diffLine struct {
	Kind     string `json:"k"` // " ", "-" or "+"; "…" stands for lines that are left out
	Text     string `json:"t"`
	Redacted string `json:"p,omitempty"` // see preview
}

// compared returns a file before and after a change, with the diff if both values are text. Either may be nil.
func compared(path string, before, after *store.Event) fileChange {
	c := fileChange{Path: path, Secret: looksSecret(path), Before: versionOf(before), After: versionOf(after)}
	c.Diff = diffOf(bodyOf(before), bodyOf(after), c.Secret)
	c.IsSame = before != nil && after != nil && bytes.Equal(before.Body, after.Body)
	return c
}

func bodyOf(file *store.Event) []byte {
	if file == nil {
		return nil
	}
	return file.Body
}

// diffOf returns the lines that doozer log -diff prints, and some around them. It returns nil unless both are text.
func diffOf(before, after []byte, isSecret bool) (shown []diffLine) {
	if !isText(before) || !isText(after) {
		return nil
	}
	lines := linediff.Compare(linediff.Split(string(before)), linediff.Split(string(after)))
	isChange := func(l linediff.Line) bool { return l.Kind != linediff.Same }
	old, now := redactedLines(string(before)), redactedLines(string(after))
	skipped, size := 0, 0
	for i, l := range lines {
		if !slices.ContainsFunc(lines[max(0, i-diffContext):min(len(lines), i+diffContext+1)], isChange) {
			skipped++
			continue
		}
		if len(shown) >= maxDiffLines || size > maxDiffBytes {
			rest := len(slices.DeleteFunc(lines[i:], func(l linediff.Line) bool { return !isChange(l) }))
			return append(shown, diffLine{Kind: "…", Text: fmt.Sprintf("and %d more changed lines", rest)})
		}
		if skipped > 0 {
			shown = append(shown, equalLines(skipped))
			skipped = 0
		}
		redacted := now
		if l.Kind == linediff.Removed {
			redacted = old
		}
		line := diffLine{Kind: string(rune(l.Kind)), Text: shortLine(l.Text)}
		if isSecret {
			line.Redacted = dots
		} else if redacted[l.Index] != l.Text {
			line.Redacted = shortLine(redacted[l.Index])
		}
		shown = append(shown, line)
		size += len(line.Text)
	}
	if skipped > 0 && len(shown) > 0 {
		shown = append(shown, equalLines(skipped))
	}
	return shown
}

func equalLines(n int) diffLine {
	if n == 1 {
		return diffLine{Kind: "…", Text: "1 equal line"}
	}
	return diffLine{Kind: "…", Text: fmt.Sprintf("%d equal lines", n)}
}

func shortLine(text string) string {
	if len(text) <= maxDiffLine {
		return text
	}
	return fmt.Sprintf("%s… (%d bytes)", trimPartialRune([]byte(text[:maxDiffLine])), len(text))
}

// redactedLines returns the lines of a text with dots in the place of secrets. A secret may have several lines.
func redactedLines(text string) []string {
	var b strings.Builder
	done := 0
	for from, to := range secretsIn(text, false) {
		b.WriteString(text[done:from])
		for i, part := range strings.Split(text[from:to], "\n") {
			if i > 0 {
				b.WriteByte('\n')
			}
			if part != "" {
				b.WriteString(dots)
			}
		}
		done = to
	}
	b.WriteString(text[done:])
	return strings.Split(b.String(), "\n")
}

// addDiffs compares the versions of a file, which has the newest first.
func addDiffs(versions []version, isSecret bool) {
	hasLines := func(v *version) bool { return !v.Del && !v.Hex && !v.Cut }
	isJSON := func(v *version) bool { return strings.ContainsAny(v.Text, "{[") && json.Valid([]byte(v.Text)) }
	for i := 0; i+1 < len(versions); i++ {
		after, before := &versions[i], &versions[i+1]
		if hasLines(before) && hasLines(after) && !isJSON(before) && !isJSON(after) {
			after.Diff = diffOf([]byte(before.Text), []byte(after.Text), isSecret)
		}
	}
}
