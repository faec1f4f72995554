package foreign

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strings"
)

// A jsonValue is a valid value. It is a part of the text of the source, which may take half of the memory: a decoder or
// a tree would copy it.
type jsonValue struct {
	text []byte
	line int
}

const jsonSpace = " \t\r\n"

// openJSON checks the whole text, so that its values have no syntax errors.
func openJSON(text []byte) (jsonValue, error) {
	if syntax := new(json.SyntaxError); errors.As(json.Unmarshal(text, new(rawJSON)), &syntax) {
		line := lineAt(text, int(syntax.Offset)-1)
		if strings.Contains(syntax.Error(), "exceeded max depth") {
			return jsonValue{}, tooDeep(line)
		}
		return jsonValue{}, errorAt(line, "it is no valid JSON: %w", syntax)
	}
	value := bytes.TrimLeft(text, jsonSpace)
	return jsonValue{bytes.TrimRight(value, jsonSpace), lineAt(text, len(text)-len(value))}, nil
}

// rawJSON is a json.RawMessage that shares the memory of the text.
type rawJSON []byte

func (r *rawJSON) UnmarshalJSON(text []byte) error {
	*r = text
	return nil
}

// unquoted is the content of a string, without a further copy.
type unquoted []byte

func (u *unquoted) UnmarshalText(text []byte) error {
	*u = text
	return nil
}

// each calls f for each element of a list or an object. The line of a member is that of its key.
func (v jsonValue) each(f func(key []byte, element jsonValue) error) error {
	lines := lineCounter{text: v.text, ended: v.line - 1}
	rest := v.text[1 : len(v.text)-1]
	next := func() (text []byte) {
		n := lenOfJSON(rest)
		text, rest = rest[:n], bytes.TrimLeft(rest[n:], jsonSpace+":,")
		return text
	}
	for rest = bytes.TrimLeft(rest, jsonSpace); len(rest) > 0; {
		line := lines.at(len(v.text) - 1 - len(rest))
		var key []byte
		if v.text[0] == '{' {
			name := jsonValue{next(), line}
			if err := name.checkSize(); err != nil {
				return err
			}
			key = jsonBody(name.text)
		}
		element := jsonValue{line: lines.at(len(v.text) - 1 - len(rest))}
		element.text = next()
		if element.text[0] != '{' && element.text[0] != '[' {
			element.line = line
		}
		if err := f(key, element); err != nil {
			return err
		}
	}
	return nil
}

// lenOfJSON returns the length of the valid value with which a text begins.
func lenOfJSON(text []byte) int {
	if !strings.ContainsRune(`"[{`, rune(text[0])) {
		if n := bytes.IndexAny(text, jsonSpace+","); n >= 0 {
			return n
		}
		return len(text)
	}
	for i, depth := 0, 0; ; i++ {
		switch text[i] {
		case '"':
			for i++; text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
		case '[', '{':
			depth++
		case ']', '}':
			depth--
		}
		if depth == 0 {
			return i + 1
		}
	}
}

// checkSize returns an error if v is too large to be decoded.
func (v jsonValue) checkSize() error {
	if len(v.text) > MaxJSONValue {
		return errorAt(v.line, "a value takes more than %d MiB, the limit", MaxJSONValue>>20)
	}
	return nil
}

// json reads an object. An object in it is a directory. A string is the content of a file, and the content of the other
// files is JSON.
func (r *reader) json(text []byte) error {
	root, err := openJSON(text)
	if err != nil {
		return err
	}
	if root.text[0] != '{' {
		return errorAt(root.line, "it is no JSON object, so its values have no names. To store it as one file, use put")
	}
	values := 0
	return r.addObject("", root, 1, &values)
}

type jsonMember struct {
	key   []byte
	value jsonValue
}

// addObject adds the files of an object, in the order of their names. Of a repeated key, the last value counts.
func (r *reader) addObject(prefix string, object jsonValue, depth int, values *int) error {
	if depth > maxDepth {
		return tooDeep(object.line)
	}
	before := *values
	err := object.each(func(_ []byte, v jsonValue) error {
		*values++
		if *values > 2*maxFiles { // directories count, too
			return errorAt(v.line, "%w", errTooManyValues)
		}
		return nil
	})
	if err != nil {
		return err
	}
	members := make([]jsonMember, 0, *values-before) // a growing list would be in memory twice
	_ = object.each(func(key []byte, v jsonValue) error {
		members = append(members, jsonMember{key, v})
		return nil
	})
	has := func(key string) bool {
		return slices.ContainsFunc(members, func(m jsonMember) bool { return string(m.key) == key })
	}
	if depth == 1 && !r.isNamed && has("path") && has("rev") && has("len") {
		return errorAt(object.line, "it is what -json prints for a file: write only its body, or give -format json")
	}
	slices.SortFunc(members, func(a, b jsonMember) int { // of two parts of the text, the later has less capacity
		return cmp.Or(bytes.Compare(a.key, b.key), cmp.Compare(cap(b.value.text), cap(a.value.text)))
	})
	for i, m := range members {
		if i+1 < len(members) && bytes.Equal(members[i+1].key, m.key) {
			continue
		}
		if err := r.addMember(prefix, m, depth, values); err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) addMember(prefix string, m jsonMember, depth int, values *int) error {
	if m.value.text[0] != '{' {
		if err := m.value.checkSize(); err != nil {
			return err
		}
		return r.add(prefix, string(m.key), jsonBody(m.value.text), m.value.line)
	}
	if err := r.limits.addPath(prefix); err != nil { // also for objects without files
		return errorAt(m.value.line, "%w", err)
	}
	return r.addObject(prefix+string(m.key)+"/", m.value, depth+1, values)
}

// jsonBody returns the text of a valid string, or any other valid value as compact JSON. It may be a part of raw.
func jsonBody(raw []byte) []byte {
	switch {
	case raw[0] == '"' && bytes.IndexByte(raw, '\\') < 0:
		return raw[1 : len(raw)-1]
	case raw[0] == '"':
		var text unquoted
		_ = json.Unmarshal(raw, &text) // it is valid
		return text
	}
	var body bytes.Buffer
	_ = json.Compact(&body, raw)
	return body.Bytes()
}
