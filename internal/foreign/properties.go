package foreign

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/magiconair/properties"
)

// properties reads a file as Java does: the last value of a key counts, ${NAME} is text, and what is not UTF-8 is
// ISO 8859-1. The library gets one logical line at a time, because it reports no line numbers for keys.
func (r *reader) properties(text []byte) error {
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	if !utf8.Valid(text) {
		r.warn("line %d is not in UTF-8, so the file is read as ISO 8859-1", lineAt(text, firstInvalid(text)))
		text = fromLatin1(text)
	}
	documents := []*node{newTable(1)}
	lines := strings.Split(strings.ReplaceAll(withLineFeeds(text), "\r", "\n"), "\n")
	for next := 0; next < len(lines); {
		number := next + 1
		last := documents[len(documents)-1]
		if isSeparator(lines[next]) && len(last.table) > 0 {
			documents = append(documents, newTable(number))
		}
		entry, used := logicalLine(lines[next:])
		if next += used; entry == "" {
			continue
		}
		p, err := loader.LoadBytes([]byte(joinSurrogates(entry)))
		switch {
		case err != nil && strings.Contains(err.Error(), "unicode"):
			return errorAt(number, `\u needs four hexadecimal digits. Write a backslash as \\`)
		case err != nil || p.Len() != 1:
			return errorAt(number, "it is not like NAME=VALUE")
		}
		value, _ := p.Get(p.Keys()[0])
		last.table[p.Keys()[0]] = &node{line: number, text: value}
	}
	return r.addChosen(documents)
}

// isSeparator reports whether a line is the comment with which Spring begins another document.
func isSeparator(line string) bool {
	line = strings.TrimRight(line, " \t\f")
	return line == "#---" || line == "!---"
}

// addChosen adds the document that the user has chosen. Java and Spring both merge documents that have no condition.
func (r *reader) addChosen(documents []*node) error {
	if n := len(documents); n > 1 && len(documents[n-1].table) == 0 {
		documents = documents[:n-1]
	}
	merged, hasCondition := newTable(1), false
	var lines []int
	for _, d := range documents {
		lines = append(lines, d.line)
		for name, value := range d.table {
			merged.table[name] = value
			hasCondition = hasCondition || name == "spring.profiles" || strings.HasPrefix(name, "spring.config.activate.")
		}
	}
	if r.document == 0 && !hasCondition {
		return r.addDocument(merged)
	}
	chosen, err := r.choose(lines)
	if err != nil {
		return err
	}
	return r.addDocument(documents[chosen])
}

func fromLatin1(text []byte) (converted []byte) {
	for _, b := range text {
		converted = utf8.AppendRune(converted, rune(b))
	}
	return converted
}

// logicalLine joins the first line with those that continue it. It is empty for a comment.
func logicalLine(lines []string) (entry string, used int) {
	var b strings.Builder
	for _, line := range lines {
		used++
		line = strings.TrimLeft(line, " \t\f")
		if used == 1 && (strings.HasPrefix(line, "#") || strings.HasPrefix(line, "!")) {
			break
		}
		if backslashes := len(line) - len(strings.TrimRight(line, `\`)); backslashes%2 == 0 {
			b.WriteString(line)
			break
		}
		b.WriteString(line[:len(line)-1])
	}
	return b.String(), used
}

// joinSurrogates replaces two escapes that stand for one character, such as \ud83d\ude00. The library would lose it.
func joinSurrogates(entry string) string {
	const escapeLen = len(`\u0000`)
	unit := func(s string) rune {
		if len(s) < escapeLen || !strings.HasPrefix(s, `\u`) {
			return 0
		}
		n, _ := strconv.ParseUint(s[2:escapeLen], 16, 16) // 0 is no surrogate
		return rune(n)
	}
	var b strings.Builder
	for entry != "" {
		size := 1
		if first := unit(entry); first != 0 {
			if c := utf16.DecodeRune(first, unit(entry[escapeLen:])); c != unicode.ReplacementChar {
				b.WriteRune(c)
				entry = entry[2*escapeLen:]
				continue
			}
		}
		if strings.HasPrefix(entry, `\\`) {
			size = 2
		}
		b.WriteString(entry[:size])
		entry = entry[size:]
	}
	return b.String()
}
