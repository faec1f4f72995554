package foreign

import (
	"errors"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"
)

// toml reads the syntax tree, which has each scalar as it is written. The decoder checks what the tree does not: numbers,
// dates and keys that are defined twice.
func (r *reader) toml(text []byte) error {
	c := tomlConverter{lines: lineCounter{text: text}}
	root, err := c.document(text) // first, for its limits
	if err != nil {
		return err
	}
	if err := toml.Unmarshal(text, new(map[string]any)); err != nil {
		line := c.redefined
		if invalid := new(toml.DecodeError); errors.As(err, &invalid) {
			line, _ = invalid.Position()
		}
		return errorAt(max(line, 1), "%s", strings.TrimPrefix(err.Error(), "toml: "))
	}
	return r.addDocument(root)
}

type tomlConverter struct {
	lines     lineCounter
	line      int // of the last key
	redefined int // the first line that replaces a value
}

// document converts as much as is valid.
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
		parent, name := c.descend(root, names[:len(names)-1]), names[len(names)-1]
		if e.Kind == unstable.ArrayTable {
			if parent.table[name] == nil {
				parent.table[name] = &node{line: c.line, kind: list}
			}
			parent.table[name].items = append(parent.table[name].items, newTable(c.line))
		}
		current = c.descend(parent, []string{name})
	}
	return root, err
}

func (c *tomlConverter) names(e *unstable.Node) (names []string) {
	for parts := e.Key(); parts.Next(); {
		names = append(names, string(parts.Node().Data))
		c.line = c.lines.at(int(parts.Node().Raw.Offset))
	}
	return names
}

// descend returns the table with these names, which it creates if necessary. A list stands for its last table.
func (c *tomlConverter) descend(t *node, names []string) *node {
	for _, name := range names {
		next := t.table[name]
		if next != nil && len(next.items) > 0 {
			next = next.items[len(next.items)-1]
		}
		if next == nil || next.kind != table {
			next = newTable(c.line)
			c.set(t, name, next)
		}
		t = next
	}
	return t
}

func (c *tomlConverter) set(t *node, name string, value *node) {
	if t.table[name] != nil && c.redefined == 0 {
		c.redefined = value.line
	}
	t.table[name] = value
}

func (c *tomlConverter) assign(t *node, e *unstable.Node, depth int) error {
	names := c.names(e)
	if depth+len(names)-1 > maxDepth {
		return tooDeep(c.line)
	}
	value, err := c.value(e.Value(), depth+len(names))
	if err == nil {
		c.set(c.descend(t, names[:len(names)-1]), names[len(names)-1], value)
	}
	return err
}

func (c *tomlConverter) value(v *unstable.Node, depth int) (n *node, err error) {
	switch {
	case v.Kind == unstable.String:
		return &node{line: c.line, text: string(v.Data)}, nil
	case v.Kind != unstable.Array && v.Kind != unstable.InlineTable:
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
