package foreign

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
)

// A jsonCursor reads valid JSON, and knows where it is.
type jsonCursor struct {
	*json.Decoder
	lines lineCounter
}

// openJSON checks the whole text, so that the cursor meets no syntax errors.
func openJSON(text []byte) (*jsonCursor, error) {
	if syntax := new(json.SyntaxError); errors.As(json.Unmarshal(text, new(ignored)), &syntax) {
		line := lineAt(text, int(syntax.Offset)-1)
		if strings.Contains(syntax.Error(), "exceeded max depth") {
			return nil, tooDeep(line)
		}
		return nil, errorAt(line, "it is no valid JSON: %w", syntax)
	}
	return &jsonCursor{json.NewDecoder(bytes.NewReader(text)), lineCounter{text: text}}, nil
}

type ignored struct{}

func (*ignored) UnmarshalJSON([]byte) error { return nil }

// peek returns the first byte of the next key or value, and its line.
func (c *jsonCursor) peek() (first byte, line int) {
	rest := bytes.TrimLeft(c.lines.text[c.InputOffset():], " \t\r\n:,")
	return rest[0], c.lines.at(len(c.lines.text) - len(rest))
}

// each calls f for each element of the next value, which is a list or an object. f must read the element.
func (c *jsonCursor) each(f func(key string, line int) error) error {
	opening, err := c.Token()
	for err == nil && c.More() {
		_, line := c.peek()
		var key json.Token = ""
		if opening == json.Delim('{') {
			key, err = c.Token()
		}
		if err == nil {
			err = f(key.(string), line)
		}
	}
	if err == nil {
		_, err = c.Token()
	}
	return err
}

// json reads an object. An object in it is a directory. A string is the content of a file, and the content of the other
// files is JSON.
func (r *reader) json(text []byte) error {
	c, err := openJSON(text)
	if err != nil {
		return err
	}
	first, line := c.peek()
	if first != '{' {
		return errorAt(line, "it is no JSON object, so its values have no names. To store it as one file, use put")
	}
	values := 0
	root, err := c.object(line, 1, &values)
	if err != nil {
		return err
	}
	if t := root.table; !r.isNamed && t["path"] != nil && t["rev"] != nil && t["len"] != nil {
		return errorAt(line, "it is what -json prints for a file: write only its body, or give -format json")
	}
	return r.addTable("", root)
}

// object reads the next value, which is an object. Of a repeated key, the last value counts.
func (c *jsonCursor) object(line, depth int, values *int) (*node, error) {
	if depth > maxDepth {
		return nil, tooDeep(line)
	}
	t := newTable(line)
	return t, c.each(func(key string, line int) (err error) {
		if *values++; *values > 2*maxFiles { // directories count, too
			return errorAt(line, "it has more than %d values, the limit", maxFiles)
		}
		if first, _ := c.peek(); first == '{' {
			t.table[key], err = c.object(line, depth+1, values)
			return err
		}
		var raw json.RawMessage
		if err := c.Decode(&raw); err != nil {
			return err
		}
		t.table[key] = &node{line: line, text: jsonBody(raw)}
		return nil
	})
}

// jsonBody returns the text of a valid string, or any other valid value as compact JSON.
func jsonBody(raw json.RawMessage) (text string) {
	if raw[0] == '"' && json.Unmarshal(raw, &text) == nil {
		return text
	}
	var body bytes.Buffer
	_ = json.Compact(&body, raw) // it is valid
	return body.String()
}
