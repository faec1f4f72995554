// Package jsoninput adds to encoding/json what JSON from users needs: a low limit of nesting, and errors that name no type
// of Go. The package decodes nothing itself.
package jsoninput

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// maxQuoted limits the characters of a field's name or a number in an error.
const maxQuoted = 60

// kinds has the nouns for the values of json.UnmarshalTypeError.Value.
var kinds = map[string]string{"array": "a list", "object": "an object", "string": "a string", "number": "a number", "bool": "true or false"}

// Reword replaces an error about a value of the wrong type. Errors of syntax and of reading stay as they are, and so does nil.
func Reword(err error) error {
	if errors.As(err, new(base64.CorruptInputError)) {
		return errors.New("a field that needs base64 has other text")
	}
	wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return err
	}
	kind, literal, hasLiteral := strings.Cut(wrong.Value, " ")
	found := kinds[kind]
	if hasLiteral || found == "" {
		found = strings.TrimSpace(fmt.Sprintf("the %s %.*s", kind, maxQuoted, literal))
	}
	if wrong.Field == "" {
		return fmt.Errorf("%s is in the wrong place", found)
	}
	return fmt.Errorf("the field %.*q cannot have %s", maxQuoted, lastName(wrong.Field), found)
}

// lastName returns the last name in the path of a field. Depending on the release of Go, a path also has the names of
// embedded structs, or the indexes of lists.
func lastName(path string) string {
	last := path
	for name := range strings.SplitSeq(path, ".") {
		if strings.Trim(name, "0123456789") != "" {
			last = name
		}
	}
	return last
}
