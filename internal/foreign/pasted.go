package foreign

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
)

// Text that was pasted from a web page often has these.
const (
	noBreakSpace = "\u00a0"
	fence        = "```"
)

// warnOfNoBreakSpaces names the lines in which a no-break space follows the separator of a setting. Text that was copied
// from a web page often has one. YAML, for example, then reads the key and the value as one text.
func (r *reader) warnOfNoBreakSpaces(text string) {
	number := 0
	for line := range strings.Lines(text) {
		number++
		line = strings.TrimLeft(line, " \t")
		separator := strings.IndexAny(line, ":=")
		if separator < 0 || strings.ContainsAny(line[:1], "#;!") {
			continue
		}
		if strings.HasPrefix(strings.TrimLeft(line[separator+1:], " \t"), noBreakSpace) {
			r.warn("line %d: a no-break space (U+00A0) follows %q. If it is not meant as text, replace it with an ordinary space", number, line[separator])
		}
	}
}

// explainNoBreakSpaces adds to err the lines that have no-break spaces, unless the text fails in the same way with
// ordinary spaces. The parser's own message often names a later line, in which nothing is wrong.
func (s Source) explainNoBreakSpaces(text []byte, err error) error {
	if len(text) > maxConfigSize || !bytes.Contains(text, []byte(noBreakSpace)) {
		return err
	}
	if s.failsAlike(bytes.ReplaceAll(text, []byte(noBreakSpace), []byte(" ")), err) {
		return err
	}
	return fmt.Errorf("%w. There is a no-break space (U+00A0) in %s: unless it is meant as text, replace it with an ordinary space",
		err, linesThat(text, func(line string) bool { return strings.Contains(line, noBreakSpace) }))
}

// explainFence adds to err the lines that open or close a code block of Markdown, unless the text fails in the same way
// without them.
func (s Source) explainFence(text []byte, err error) error {
	if len(text) > maxConfigSize || !bytes.Contains(text, []byte(fence)) {
		return err
	}
	isFence := func(line string) bool { return strings.HasPrefix(line, fence) }
	var altered []byte
	for line := range strings.Lines(string(text)) {
		if isFence(line) {
			line = "\n" // the other lines keep their numbers
		}
		altered = append(altered, line...)
	}
	if bytes.Equal(altered, text) || s.failsAlike(altered, err) {
		return err
	}
	return fmt.Errorf("%w. Remove the Markdown fence in %s", err, linesThat(text, isFence))
}

// failsAlike reports whether an altered text has the same error as the original.
func (s Source) failsAlike(altered []byte, err error) bool {
	s.Add = nil // the altered text must not be imported
	_, remaining := s.read(altered)
	return remaining != nil && remaining.Error() == err.Error()
}

// maxNamedLines is how many lines an error lists.
const maxNamedLines = 5

// linesThat names the lines that match, as in "line 2" or "lines 2, 7".
func linesThat(text []byte, match func(line string) bool) string {
	var numbers []string
	number := 0
	for line := range strings.Lines(withLineFeeds(text)) {
		number++
		if !match(line) {
			continue
		}
		if len(numbers) == maxNamedLines {
			numbers = append(numbers, "…")
			break
		}
		numbers = append(numbers, strconv.Itoa(number))
	}
	if len(numbers) == 1 {
		return "line " + numbers[0]
	}
	return "lines " + strings.Join(numbers, ", ")
}
