package foreign

import (
	"bytes"
	"errors"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"
)

// toml reads the syntax tree, which has each scalar as it is written. The decoder checks only single numbers and dates:
// for a whole table, its time grows with the square of the keys.
func (r *reader) toml(text []byte) error {
	c := tomlConverter{lines: lineCounter{text: text}}
	root, err := c.document(text)
	if err != nil {
		return err
	}
	return r.addDocument(root)
}

// An origin is how a table or a list was made. It decides what may add to it.
type origin uint8

const (
	inline   origin = iota // by a value: nothing
	implied                // by the header of a table in it: headers, also its own
	declared               // by its own header: the headers of tables in it
	dotted                 // by a dotted key: those, and further dotted keys
)

type tomlConverter struct {
	lines lineCounter
	line  int // of the last key
}

func (c *tomlConverter) document(text []byte) (root *node, err error) {
	var p unstable.Parser
	p.Reset(text)
	root = newTable(1)
	current, depth := root, 1
	for err == nil && p.NextExpression() {
		e := p.Expression()
		if e.Kind == unstable.KeyValue {
			err = c.assign(current, e, depth)
			continue
		}
		names := c.names(e)
		if depth = 1 + len(names); depth > maxDepth {
			return nil, tooDeep(c.line)
		}
		current, err = c.declare(root, names, e.Kind == unstable.ArrayTable)
	}
	if err != nil || p.Error() == nil {
		return root, err
	}
	offset := len(text)
	if invalid := new(unstable.ParserError); errors.As(p.Error(), &invalid) && invalid.Highlight != nil {
		offset = cap(text) - cap(invalid.Highlight)
	}
	if _, quotes, isOpen := strings.Cut(p.Error().Error(), "not terminated by "); isOpen { // the parser points at the end of the text
		offset = max(0, bytes.LastIndex(text, []byte(quotes)))
	}
	return nil, errorAt(lineAt(text, offset), "%w", p.Error())
}

func (c *tomlConverter) names(e *unstable.Node) (names []string) {
	for parts := e.Key(); parts.Next(); {
		names = append(names, string(parts.Node().Data))
		c.line = c.lines.at(int(parts.Node().Raw.Offset))
	}
	return names
}

// declare returns the table of a header.
func (c *tomlConverter) declare(root *node, names []string, isItem bool) (*node, error) {
	parent, err := c.descend(root, names[:len(names)-1], implied)
	if err != nil {
		return nil, err
	}
	name := names[len(names)-1]
	t := c.newTable(declared)
	switch earlier := parent.table[name]; {
	case earlier == nil && isItem:
		parent.table[name] = &node{line: c.line, kind: list, origin: declared, items: []*node{t}}
	case earlier == nil:
		parent.table[name] = t
	case isItem && earlier.kind == list && earlier.origin == declared:
		earlier.items = append(earlier.items, t)
	case !isItem && earlier.origin == implied:
		earlier.origin = declared
		return earlier, nil
	default:
		return nil, c.redefined(name, earlier)
	}
	return t, nil
}

// descend returns the table with these names, which it creates if necessary. A list stands for its last table.
func (c *tomlConverter) descend(t *node, names []string, by origin) (*node, error) {
	for _, name := range names {
		next := t.table[name]
		switch {
		case next == nil:
			next = c.newTable(by)
			t.table[name] = next
		case next.origin == inline || by == dotted && next.origin == declared:
			return nil, c.redefined(name, next)
		case next.kind == list:
			next = next.items[len(next.items)-1]
		}
		t = next
	}
	return t, nil
}

func (c *tomlConverter) newTable(by origin) *node {
	t := newTable(c.line)
	t.origin = by
	return t
}

func (c *tomlConverter) redefined(name string, earlier *node) error {
	return errorAt(c.line, "%s is defined in line %d already", excerpt(name), earlier.line)
}

func (c *tomlConverter) assign(t *node, e *unstable.Node, depth int) error {
	names := c.names(e)
	if depth+len(names)-1 > maxDepth {
		return tooDeep(c.line)
	}
	parent, err := c.descend(t, names[:len(names)-1], dotted)
	if err != nil {
		return err
	}
	name := names[len(names)-1]
	if earlier := parent.table[name]; earlier != nil {
		return c.redefined(name, earlier)
	}
	parent.table[name], err = c.value(e.Value(), depth+len(names))
	return err
}

func (c *tomlConverter) value(v *unstable.Node, depth int) (n *node, err error) {
	switch {
	case v.Kind == unstable.String:
		return &node{line: c.line, text: string(v.Data)}, nil
	case v.Kind != unstable.Array && v.Kind != unstable.InlineTable:
		if err := toml.Unmarshal(append([]byte("v="), v.Data...), new(struct{ V any })); err != nil {
			return nil, errorAt(c.line, "%s", strings.TrimPrefix(err.Error(), "toml: "))
		}
		return &node{line: c.line, kind: bare, text: string(v.Data)}, nil
	case depth > maxDepth:
		return nil, tooDeep(c.line)
	case v.Kind == unstable.InlineTable:
		n = newTable(c.line)
		for members := v.Children(); err == nil && members.Next(); {
			err = c.assign(n, members.Node(), depth)
		}
		return n, err
	}
	n = &node{line: c.line, kind: list}
	for items := v.Children(); err == nil && items.Next(); {
		var item *node
		item, err = c.value(items.Node(), depth+1)
		n.items = append(n.items, item)
	}
	return n, err
}
