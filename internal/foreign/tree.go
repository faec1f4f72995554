package foreign

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"unicode/utf8"
)

// A node is a value in a document. A table becomes a directory, and any other value a file.
type node struct {
	line    int
	kind    kind
	origin  origin           // of a table or a list in TOML
	text    string           // of a scalar
	literal string           // null, true or false, if the text is a spelling of one in YAML
	items   []*node          // of a list
	table   map[string]*node // of a table
}

type kind uint8

const (
	quoted kind = iota // a string
	bare               // a scalar without quotes, which may be a number
	list
	table
)

func newTable(line int) *node { return &node{line: line, kind: table, table: map[string]*node{}} }

// addTable adds the files of a table, in the order of their names. prefix is empty or ends with a slash.
func (r *reader) addTable(prefix string, t *node) error {
	for _, name := range slices.Sorted(maps.Keys(t.table)) {
		var err error
		switch n := t.table[name]; n.kind {
		case table:
			if err := r.limits.addPath(prefix); err != nil { // also for tables without files
				return errorAt(n.line, "%w", err)
			}
			err = r.addTable(prefix+name+"/", n)
		case list:
			if binary := n.findBinary(); binary != nil {
				return errorAt(binary.line, "a list is stored as JSON, which has no binary data: leave the value in base64")
			}
			var body bytes.Buffer
			n.writeJSON(&body)
			err = r.add(prefix, name, body.Bytes(), n.line)
		default:
			err = r.add(prefix, name, []byte(n.text), n.line)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addDocument adds the files of a configuration, which must have some.
func (r *reader) addDocument(t *node) error {
	err := r.addTable("", t)
	if err == nil && r.limits.files == 0 {
		err = errNoValues
	}
	return err
}

// findBinary returns a value in n whose text or name is not UTF-8, or nil.
func (n *node) findBinary() *node {
	if !utf8.ValidString(n.text) {
		return n
	}
	children := n.items
	for _, name := range slices.Sorted(maps.Keys(n.table)) {
		if !utf8.ValidString(name) {
			return n.table[name]
		}
		children = append(children, n.table[name])
	}
	for _, child := range children {
		if found := child.findBinary(); found != nil {
			return found
		}
	}
	return nil
}

// writeJSON writes a list, or what is in one. Scalars stay as they are written: what is no literal of JSON, such as 010,
// becomes a string.
func (n *node) writeJSON(b *bytes.Buffer) {
	switch {
	case n.kind == list:
		b.WriteByte('[')
		for i, item := range n.items {
			if i > 0 {
				b.WriteByte(',')
			}
			item.writeJSON(b)
		}
		b.WriteByte(']')
	case n.kind == table:
		b.WriteByte('{')
		for i, name := range slices.Sorted(maps.Keys(n.table)) {
			if i > 0 {
				b.WriteByte(',')
			}
			writeString(b, name)
			b.WriteByte(':')
			n.table[name].writeJSON(b)
		}
		b.WriteByte('}')
	case n.literal != "":
		b.WriteString(n.literal)
	case n.kind == bare && n.text == "":
		b.WriteString("null")
	case n.kind == bare && json.Valid([]byte(n.text)):
		b.WriteString(n.text)
	default:
		writeString(b, n.text)
	}
}

func writeString(b *bytes.Buffer, s string) {
	e := json.NewEncoder(b)
	e.SetEscapeHTML(false)
	_ = e.Encode(s)         // cannot fail for a string
	b.Truncate(b.Len() - 1) // its line feed
}
