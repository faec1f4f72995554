package foreign

import (
	"regexp"
	"strings"
	"sync"

	"gopkg.in/ini.v1"
)

// ini reads sections and keys. The library gets one line at a time, because it reports no line numbers, and does not tell
// a continued value from an indented key.
func (r *reader) ini(text []byte) error {
	root := newTable(1)
	section := ""
	var last iniValue
	var colons iniColons
	number := 0
	for line := range strings.Lines(withLineFeeds(text)) {
		number++
		content := strings.TrimSpace(line)
		indent := len(line) - len(strings.TrimLeft(line, " \t"))
		var err error
		switch {
		case content == "" || content[0] == '#' || content[0] == ';':
		case strings.HasPrefix(content, "!include ") || strings.HasPrefix(content, "!includedir "):
			last.finish()
			r.warn("line %d: %s is left out: import these files one by one", number, strings.Fields(content)[0])
		case last.node != nil && indent > last.indent:
			err = last.extend(content, number)
		case content[0] == '[':
			last.finish()
			section, err = iniSection(content, number)
		default:
			last.finish()
			last.indent = indent
			if err = colons.note(content, number); err == nil {
				last.node, err = r.iniKey(root, section, content, number)
			}
		}
		if err != nil {
			return err
		}
	}
	last.finish()
	if err := colons.checkPadding(); err != nil {
		return err
	}
	return r.addDocument(root)
}

// nameWord is a word of a name in the INI files of any program, such as max-size, Name[de], fruit:model or Samba's *.
const nameWord = `([\pL\pN_.:@+,~%*/\\][\pL\pN_.:@+,~%*/\\-]*(\[[^]]*\])*|-)`

var iniName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^("[^"]*"|` + nameWord + `(\s+` + nameWord + `)*)\s*$`)
})

// mayAssign reports whether a line has an equals sign, with a left side that could be a name. That of an option, a URL, a
// template or a test of sh could not.
func mayAssign(content string) bool {
	left, _, hasSign := strings.Cut(content, "=")
	return hasSign && iniName().MatchString(left) && !strings.Contains(left, "://")
}

var nameWithColon = regexp.MustCompile(`^[^:=;#"']*[^\s:="'](:[^\s:=/"'][^:=/"']*)+=`)

// hasColonInName reports whether a line is like Logging:Level=Debug, or Samba's fruit:time machine = yes. Most programs split
// such a line at the equals sign, but Python at the colon.
func hasColonInName(content string) bool {
	return nameWithColon.MatchString(content) && mayAssign(content)
}

// endsAtColon matches a line with a colon before any equals sign, comment or quote.
var endsAtColon = regexp.MustCompile(`^[^=;#"]*:`)

// delimitersOf returns the characters that may end the name in a line.
func delimitersOf(content string) string {
	if hasColonInName(content) {
		return "="
	}
	return "=:"
}

// endsInPadding matches a line whose only equals signs may be the end of a value in base64.
var endsInPadding = regexp.MustCompile(`^[^=]*[^\s=]==?(\s+[;#].*)?$`)

// iniColons has the last lines of a file that use a colon in each way, or 0.
type iniColons struct {
	inName, afterName int
	hasValue          bool // a name with a colon is followed by more than padding
}

// note returns an error if a file has both kinds of lines: then password:abc= may well be a password.
func (c *iniColons) note(content string, line int) error {
	switch {
	case hasColonInName(content):
		c.inName = line
		c.hasValue = c.hasValue || !endsInPadding.MatchString(content)
	case endsAtColon.MatchString(content):
		c.afterName = line
	}
	if c.inName > 0 && c.afterName > 0 {
		return errorAt(c.inName, "its name may end at : as in line %d, or at =. Write all lines as NAME = VALUE", c.afterName)
	}
	return nil
}

// checkPadding returns an error if no line of a file shows that its names have colons. A password must not become a path,
// which listings and logs show.
func (c *iniColons) checkPadding() error {
	if c.inName > 0 && !c.hasValue {
		return errorAt(c.inName, "its name may end at :, or at =. Write it as NAME = VALUE")
	}
	return nil
}

// An iniValue is a value that may continue on lines with more indentation, as in Python's configparser.
type iniValue struct {
	node   *node
	indent int // of its key
	more   []string
}

func (v *iniValue) extend(content string, line int) error {
	left, right, _ := strings.Cut(content, "=")
	isRequirement := strings.HasSuffix(left, "~") || strings.HasPrefix(right, "=") // such as a~=1 or a==1
	isLikeKey := mayAssign(content) && !isRequirement
	mayContinue := v.node.kind == quoted && !strings.HasSuffix(v.node.text, `\`)
	if isLikeKey || isSection(content) || !mayContinue {
		return errorAt(line, "it may be a key, or continue line %d: indent keys equally, or write the value on one line", v.node.line)
	}
	v.more = append(v.more, content)
	return nil
}

func (v *iniValue) finish() {
	if len(v.more) > 0 {
		v.node.text = strings.TrimPrefix(v.node.text+"\n"+strings.Join(v.more, "\n"), "\n")
	}
	*v = iniValue{}
}

// iniSection returns the prefix of the keys in a section. [remote "origin"] has two names, as in git.
func iniSection(content string, line int) (string, error) {
	if !isSection(content) || strings.HasPrefix(content, "[[") {
		return "", errorAt(line, "it is not like [SECTION]")
	}
	name, _, _ := strings.Cut(content[1:], "]")
	name = strings.TrimSpace(name)
	if first, second, found := strings.Cut(name, ` "`); found && strings.HasSuffix(second, `"`) {
		name = first + "/" + strings.TrimSuffix(second, `"`)
	}
	if name == "" || len(name) > maxSection {
		return "", errorAt(line, "the name of a section must have 1 to %d bytes", maxSection)
	}
	return withoutBlanks(name) + "/", nil
}

// withoutBlanks joins the words of a name, such as [mail function]. No path has a blank.
func withoutBlanks(name string) string { return strings.Join(strings.Fields(name), "_") }

// maxSection limits what each key of a section repeats.
const maxSection = 256

// iniKey adds the key of a line to the table. A key without a value, such as skip-networking, is an empty bare node.
func (r *reader) iniKey(t *node, section, content string, line int) (*node, error) {
	name, n := content, &node{line: line, kind: bare}
	if words := strings.Fields(content); !strings.ContainsAny(words[0], "=:") && isINIComment(content[len(words[0]):]) {
		name = words[0]
	} else {
		options := ini.LoadOptions{SpaceBeforeInlineComment: true, IgnoreContinuation: true, KeyValueDelimiters: delimitersOf(content)}
		file, err := ini.LoadSources(options, []byte(content))
		if err != nil || len(file.Section("").Keys()) != 1 {
			return nil, errorAt(line, "it is not like NAME = VALUE")
		}
		key := file.Section("").Keys()[0]
		name, n = key.Name(), &node{line: line, text: key.Value()}
		if err := r.settleINIValue(content, name, n); err != nil {
			return nil, err
		}
	}
	name, isItem := strings.CutSuffix(withoutBlanks(name), "[]")
	earlier := t.table[section+name]
	isExtension := name == "extension" || name == "zend_extension" // PHP loads each of them
	switch {
	case earlier == nil && isItem:
		n = &node{line: line, kind: list, items: []*node{n}}
	case earlier == nil:
	case earlier.kind == list && (isItem || isExtension):
		earlier.items = append(earlier.items, n)
		n = earlier
	case isExtension && earlier.text != n.text:
		n = &node{line: earlier.line, kind: list, items: []*node{earlier, n}}
	case earlier.text != n.text || n.text == "":
		return nil, errorAt(line, "%s is in line %d already, and programs disagree about which value counts", excerpt(name), earlier.line)
	}
	t.table[section+name] = n
	return n, nil
}

// isINIComment reports whether the rest of a line is empty, or a comment.
func isINIComment(rest string) bool {
	rest = strings.TrimSpace(rest)
	return rest == "" || rest[0] == ';' || rest[0] == '#'
}

// settleINIValue finds what programs read differently. The library knows neither escapes nor all comments behind quotes.
func (r *reader) settleINIValue(content, name string, n *node) error {
	written := strings.TrimSpace(content[strings.IndexAny(content, delimitersOf(content))+1:])
	switch {
	case strings.HasPrefix(written, "`"):
		return errorAt(n.line, "the value of %s begins with a backtick, which programs disagree about: put it in quotes", excerpt(name))
	case strings.HasSuffix(written, `\`):
		r.warn(`line %d: %s keeps the backslash at its end, which some programs take for a continuation`, n.line, excerpt(name))
	case strings.HasPrefix(written, `"""`):
	case strings.HasPrefix(written, `"`), strings.HasPrefix(written, "'"):
		r.unquoteINI(written, name, n)
	case written != n.text:
		r.warn("line %d: %s ends before a comment, which some programs keep in the value", n.line, excerpt(name))
	case strings.HasPrefix(written, ";"), strings.HasPrefix(written, "# "), strings.Contains(written, "\t;"), strings.Contains(written, "\t#"):
		r.warn("line %d: %s keeps what some programs take for a comment", n.line, excerpt(name))
	}
	return nil
}

// unquoteINI sets the text of a value that begins with a quote.
func (r *reader) unquoteINI(written, name string, n *node) {
	quote := written[0]
	var text []byte
	for i := 1; i < len(written); i++ {
		c, rest := written[i], written[i+1:]
		switch {
		case c == quote && isINIComment(rest):
			n.text = string(text)
			if quote == '"' && strings.Contains(written[:i], `\`) {
				r.warn(`line %d: in %s, \" is a quote, and any other backslash stays. Programs disagree about that`, n.line, excerpt(name))
			}
			return
		case c == quote:
			i = len(written)
		case c == '\\' && quote == '"' && strings.HasPrefix(rest, `\`):
			text = append(text, c, c)
			i++
		case c == '\\' && quote == '"' && strings.HasPrefix(rest, `"`) && strings.Contains(rest[1:], `"`): // not in "C:\dir\"
			text = append(text, quote)
			i++
		default:
			text = append(text, c)
		}
	}
	n.text = written
	r.warn("line %d: %s keeps its quotes, because they do not enclose the whole value", n.line, excerpt(name))
}
