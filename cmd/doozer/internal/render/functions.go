package render

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"reflect"
	"strings"
	"text/template"

	"github.com/ha/doozerd/cmd/doozer/internal/console"
)

// valueFunctions are the functions of templates that do not read the store. Each takes its subject last, so that it
// works in a pipeline.
var valueFunctions = template.FuncMap{
	"split":   split,
	"join":    join,
	"toJSON":  toJSON,
	"default": orDefault,

	// These replace the functions of text/template.
	"printf":   printf,
	"print":    checked(fmt.Sprint),
	"println":  checked(fmt.Sprintln),
	"html":     checked(template.HTMLEscaper),
	"js":       checked(template.JSEscaper),
	"urlquery": checked(template.URLQueryEscaper),

	"add":      arithmetic((*big.Rat).Add),
	"subtract": arithmetic((*big.Rat).Sub),
	"multiply": arithmetic((*big.Rat).Mul),
	"divide":   divide,

	"toUpper":      ofText(strings.ToUpper),
	"toLower":      ofText(strings.ToLower),
	"trimSpace":    ofText(strings.TrimSpace),
	"replaceAll":   replaceAll,
	"base64Decode": base64Decode,
}

func replaceAll(old, with, text string) (string, error) {
	growth := int64(strings.Count(text, old)) * int64(len(with)-len(old))
	if err := checkSize(int64(len(text)) + growth); err != nil {
		return "", err
	}
	return strings.ReplaceAll(text, old, with), nil
}

func base64Decode(text string) (string, error) {
	decoded, err := base64.StdEncoding.DecodeString(text)
	return string(decoded), err
}

// split returns no part for an empty text, so that a range over an empty list writes nothing.
func split(separator, text string) []string {
	if text == "" {
		return nil
	}
	return strings.Split(text, separator)
}

// join takes the result of split, or an array of JSON.
func join(separator string, list any) (string, error) {
	v := reflect.ValueOf(list)
	if v.Kind() != reflect.Slice {
		return "", errors.New("the last argument is not a list")
	}
	parts := make([]string, v.Len())
	size := int64(len(separator)) * int64(len(parts)-1)
	for i := range parts {
		part, err := checkPrintable(v.Index(i).Interface())
		if err != nil {
			return "", err
		}
		parts[i] = fmt.Sprint(part)
		size += int64(len(parts[i]))
	}
	if err := checkSize(size); err != nil {
		return "", err
	}
	return strings.Join(parts, separator), nil
}

// parseJSON takes an empty text for an object without fields: that is the body of a service that has none.
func parseJSON(text string) (any, error) {
	if strings.TrimSpace(text) == "" {
		return map[string]any{}, nil
	}
	if err := json.Unmarshal([]byte(text), new(json.RawMessage)); err != nil { // a Decoder accepts text after the value
		return nil, err
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	var value any
	err := d.Decode(&value)
	return withIntegers(value), err
}

// withIntegers turns whole numbers into int64, so that eq and lt compare them. Other numbers keep their text: as
// float64, a large one would be rounded or printed with an exponent.
func withIntegers(value any) any {
	switch v := value.(type) {
	case nil:
		return null(nil)
	case json.Number:
		if n, err := v.Int64(); err == nil {
			return n
		}
	case []any:
		for i := range v {
			v[i] = withIntegers(v[i])
		}
	case map[string]any:
		for name := range v {
			v[name] = withIntegers(v[name])
		}
	}
	return value
}

func toJSON(value any) (string, error) {
	line, err := console.JSONLine(value)
	return strings.TrimSuffix(string(line), "\n"), err
}

// orDefault keeps 0 and false: a weight of 0 is a decision, not a missing value.
func orDefault(fallback, value any) any {
	if _, isNull := value.(null); isNull || value == nil || value == "" {
		return fallback
	}
	return value
}
