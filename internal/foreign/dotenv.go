package foreign

import (
	"strings"
	"unicode"
)

// A dotenvParser reads NAME=VALUE. There is no standard: a shell, docker, Compose and the dotenv libraries all differ.
// It takes the reading that was clearly meant, warns where another one is plausible, and refuses what has no value
// without a shell or an environment.
type dotenvParser struct {
	*reader
	rest     string         // of the text
	line     int            // at which rest begins
	index    map[string]int // of each name in Files
	expanded int            // bytes that references have added

	name      string // of the current assignment
	isShell   bool   // its line begins with export
	hasWarned bool   // about it
}

const blanks = " \t\f\v"

func (r *reader) dotenv(text []byte) error {
	p := dotenvParser{reader: r, rest: withLineFeeds(text), line: 1, index: map[string]int{}}
	for {
		p.skip(len(p.rest) - len(strings.TrimLeftFunc(p.rest, unicode.IsSpace)))
		switch {
		case p.rest == "" && len(r.Files) == 0:
			return errNoValues
		case p.rest == "":
			return nil
		case p.rest[0] == '#':
			p.skip(len(p.restOfLine()))
		default:
			if err := p.statement(); err != nil {
				return err
			}
		}
	}
}

func (p *dotenvParser) skip(n int) {
	p.line += strings.Count(p.rest[:n], "\n")
	p.rest = p.rest[n:]
}

// skipBlanks reports whether there were any.
func (p *dotenvParser) skipBlanks() bool {
	before := len(p.rest)
	p.rest = strings.TrimLeft(p.rest, blanks)
	return len(p.rest) < before
}

func (p *dotenvParser) restOfLine() string {
	if end := strings.IndexAny(p.rest, "\r\n"); end >= 0 {
		return p.rest[:end]
	}
	return p.rest
}

func (p *dotenvParser) atLineEnd() bool {
	return p.rest == "" || p.rest[0] == '\n' || p.rest[0] == '\r'
}

// doubt warns about the current assignment, once.
func (p *dotenvParser) doubt(what string) {
	if !p.hasWarned {
		p.hasWarned = true
		p.warn("line %d: %s %s", p.line, excerpt(p.name), what)
	}
}

// statement reads the assignments of a line, up to its comment.
func (p *dotenvParser) statement() error {
	after, found := strings.CutPrefix(p.rest, "export")
	next := strings.TrimLeft(after, blanks)
	if p.isShell = found && next != after && !strings.HasPrefix(next, "="); p.isShell {
		p.rest = next
	}
	for {
		if err := p.assignment(); err != nil {
			return err
		}
		hasBlanks := p.skipBlanks()
		switch {
		case p.atLineEnd(), hasBlanks && p.rest[0] == '#':
			return nil
		case !hasBlanks || !startsAssignment(p.rest):
			return errorAt(p.line, "something follows the value of %s. Is a quote missing, or one too many?", excerpt(p.name))
		}
	}
}

func (p *dotenvParser) assignment() error {
	line := p.line
	p.name, p.hasWarned = p.rest[:span(p.rest, isKeyByte)], false
	p.skip(len(p.name))
	p.skipBlanks()
	_, isDefined := p.index[p.name]
	if p.isShell && isDefined && p.atLineEnd() {
		return nil // it only exports the name
	}
	if p.name == "" || !strings.HasPrefix(p.rest, "=") {
		return errorAt(line, "it is not like NAME=VALUE")
	}
	p.skip(1)
	value, err := p.value()
	if err != nil {
		return err
	}
	if isDefined {
		f := &p.Files[p.index[p.name]]
		f.Body, f.Line = []byte(value), line
		return nil
	}
	p.index[p.name] = len(p.Files)
	return p.add("", p.name, []byte(value), line)
}

func (p *dotenvParser) value() (string, error) {
	next := strings.TrimLeft(p.rest, blanks)
	hasBlanks := len(next) < len(p.rest)
	switch {
	case hasBlanks && strings.HasPrefix(next, "#"):
		if len(next) > 1 && isNameByte(next[1]) {
			p.doubt("is empty, because # behind a blank begins a comment. Put a value with # in quotes")
		}
		return "", nil
	case hasBlanks && p.isShell && startsAssignment(next):
		return "", nil
	}
	p.rest = next
	switch {
	case strings.HasPrefix(next, "'"):
		return p.singleQuoted()
	case strings.HasPrefix(next, `"`):
		return p.doubleQuoted()
	case strings.HasPrefix(next, "`"):
		return "", p.commandError()
	}
	return p.unquoted()
}

func (p *dotenvParser) commandError() error {
	return errorAt(p.line, "%s has a command, which import never runs: write its output, or put the text in single quotes", excerpt(p.name))
}

func (p *dotenvParser) unclosedError(line int) error {
	return errorAt(line, "the quote of %s is never closed", excerpt(p.name))
}

// singleQuoted also reads the two ways in which a shell has a single quote there.
func (p *dotenvParser) singleQuoted() (string, error) {
	var value strings.Builder
	for line := p.line; ; {
		text, _, isClosed := strings.Cut(p.rest[1:], "'")
		if !isClosed {
			return "", p.unclosedError(line)
		}
		value.WriteString(text)
		p.skip(len(text) + 2)
		switch {
		case strings.HasPrefix(p.rest, `\''`):
			p.skip(2)
		case strings.HasPrefix(p.rest, `"'"'`):
			p.skip(3)
		default:
			return value.String(), nil
		}
		value.WriteByte('\'')
	}
}

var dotenvEscapes = map[byte]string{'\\': `\`, '"': `"`, '$': "$", '`': "`", 'n': "\n", '\n': ""}

func (p *dotenvParser) doubleQuoted() (string, error) {
	var value strings.Builder
	line := p.line
	for p.skip(1); p.rest != ""; {
		switch c := p.rest[0]; {
		case c == '"':
			p.skip(1)
			return value.String(), nil
		case c == '\\' && len(p.rest) > 1:
			text, isEscape := dotenvEscapes[p.rest[1]]
			if !isEscape {
				text = p.rest[:2]
				p.doubt("keeps a backslash, which some programs take for an escape")
			}
			value.WriteString(text)
			p.skip(2)
		default:
			if err := p.character(&value); err != nil {
				return "", err
			}
		}
	}
	return "", p.unclosedError(line)
}

// unquoted reads up to the end of the line or a comment, and behind export also up to the next assignment.
func (p *dotenvParser) unquoted() (string, error) {
	var value strings.Builder
	if after, found := strings.CutPrefix(p.rest, "#"); found && after != strings.TrimLeft(after, blanks) {
		return "", errorAt(p.line, "# may be the value of %s, or begin a comment: put a blank before it, or the value in quotes", excerpt(p.name))
	}
	for !p.atLineEnd() {
		switch c := p.rest[0]; {
		case strings.IndexByte(blanks, c) >= 0:
			next := strings.TrimLeft(p.rest, blanks)
			if next == "" || strings.ContainsAny(next[:1], "#\r\n") || p.isShell && startsAssignment(next) {
				return value.String(), nil
			}
			if p.isShell || startsAssignment(next) {
				p.doubt("has the rest of the line, where a shell would stop at the blank. Put the value in quotes")
			}
			value.WriteString(p.rest[:len(p.rest)-len(next)])
			p.rest = next
		case c == '\\':
			p.doubt("keeps a backslash, which a shell would remove. Put the value in single quotes")
			size := 1
			if strings.HasPrefix(p.rest, `\$`) {
				size = 2
			}
			value.WriteString(p.rest[:size])
			p.skip(size)
		default:
			if p.isShell && (strings.IndexByte(`"';&|<>`, c) >= 0 || c == '~' && value.Len() == 0) {
				p.doubt("keeps " + string(c) + ", which has a meaning in a shell. Put the value in quotes")
			}
			if err := p.character(&value); err != nil {
				return "", err
			}
		}
	}
	return value.String(), nil
}

// character reads a byte or a reference.
func (p *dotenvParser) character(value *strings.Builder) error {
	switch p.rest[0] {
	case '$':
		return p.reference(value)
	case '`':
		p.doubt("keeps a backtick, where a shell would run a command")
	}
	value.WriteByte(p.rest[0])
	p.skip(1)
	return nil
}

// reference replaces $NAME and ${NAME} by a value from above. If there is none, $word is probably part of a password,
// and ${word} and $WORD need an environment.
func (p *dotenvParser) reference(value *strings.Builder) error {
	after, hasBraces := strings.CutPrefix(p.rest[1:], "{")
	name := after[:span(after, isNameByte)]
	written := p.rest[:len(p.rest)-len(after)+len(name)]
	if hasBraces && name != "" {
		if !strings.HasPrefix(after[len(name):], "}") {
			return errorAt(p.line, "import replaces only ${NAME}: write the value of %s, or put the text in single quotes", excerpt(p.name))
		}
		written += "}"
	}
	i, isDefined := p.index[name]
	switch {
	case strings.HasPrefix(p.rest, "$("):
		return p.commandError()
	case isDefined:
		if p.expanded += len(p.Files[i].Body); p.expanded > maxExpansion {
			return errorAt(p.line, "references expand to more than %d MiB, the limit", maxExpansion>>20)
		}
		p.doubt("gets the value of " + excerpt(name) + " from above. To keep the text, put it in single quotes")
		value.Write(p.Files[i].Body)
	case name != "" && (hasBraces || isVariableName(name)):
		return errorAt(p.line, "%s has a variable that is not set above, and import never reads the environment: "+
			"write its value, or put the text in single quotes", excerpt(p.name))
	default:
		if strings.HasPrefix(p.rest, "$$") && !strings.HasPrefix(p.rest, "$${") {
			written = "$$"
		}
		if written != "$" {
			p.doubt("keeps a $, which some programs replace. Put the value in single quotes")
		}
		value.WriteString(written)
	}
	p.skip(len(written))
	return nil
}

// isVariableName reports whether a name is spelled like HOME or DB_HOST.
func isVariableName(name string) bool {
	return len(name) > 1 && 'A' <= name[0] && name[0] <= 'Z' && name == strings.ToUpper(name)
}

// startsAssignment reports whether a shell would read a text as an assignment.
func startsAssignment(text string) bool {
	n := span(text, isNameByte)
	return n > 0 && text[0] > '9' && strings.HasPrefix(text[n:], "=")
}

func isNameByte(c byte) bool {
	return c == '_' || '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
}

func isKeyByte(c byte) bool { return isNameByte(c) || c == '.' || c == '-' }

// span returns how many bytes at the start of a text are accepted.
func span(text string, accept func(byte) bool) (n int) {
	for n < len(text) && accept(text[n]) {
		n++
	}
	return n
}
