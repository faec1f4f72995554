package foreign

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
)

var extensions = map[string]Format{
	".env": Dotenv, ".yaml": YAML, ".yml": YAML, ".toml": TOML, ".ini": INI, ".cnf": INI, ".properties": Properties,
}

// detect returns the formats that a text may have, the most likely one first.
func detect(name string, text []byte) ([]Format, error) {
	start := bytes.TrimSpace(text)
	isObject, isList := bytes.HasPrefix(start, []byte("{")), bytes.HasPrefix(start, []byte("["))
	if (isObject || isList) && json.Valid(start) {
		format, err := detectJSON(text)
		return []Format{format}, err
	}
	name = strings.TrimSuffix(strings.ToLower(filepath.Base(name)), ".gz")
	if format, ok := extensions[filepath.Ext(name)]; ok {
		return []Format{format}, nil
	}
	switch {
	case isObject, filepath.Ext(name) == ".json":
		return []Format{JSON}, nil
	case strings.HasPrefix(name, ".env."):
		return []Format{Dotenv}, nil
	}
	return detectByLines(withLineFeeds(text[:min(len(text), maxConfigSize)]))
}

// detectByLines goes by the first line that is no comment, and by section headers.
func detectByLines(text string) ([]Format, error) {
	number := 0
	for line := range strings.Lines(text) {
		number++
		line = strings.TrimSpace(line)
		if line == "" || strings.ContainsAny(line[:1], "#;!") {
			continue
		}
		before, _, isAssignment := strings.Cut(line+" ", "=")
		switch {
		case isSection(line):
			return []Format{TOML, INI}, nil
		case line[0] == '[' || line[0] == '{':
			return []Format{JSON}, nil
		case strings.HasPrefix(line, "---"), strings.HasPrefix(line, "%YAML"), strings.HasPrefix(line, "- "):
			return []Format{YAML}, nil
		case isYAMLKey(before):
			return []Format{YAML}, nil
		case isAssignment && hasSection(text):
			return []Format{Dotenv, TOML, INI}, nil // a value in quotes may have a line that looks like a section
		case isAssignment:
			return []Format{Dotenv}, nil
		}
		return nil, errorAt(number, "its format is not recognized: give -format with %s", FormatNames)
	}
	return nil, errNoValues
}

// isYAMLKey reports whether a line begins with one word, or a text in quotes, and a colon.
func isYAMLKey(line string) bool {
	key, _, found := strings.Cut(line, ": ")
	return found && key != "" && (!strings.Contains(strings.TrimSpace(key), " ") || key[0] == '"' || key[0] == '\'')
}

func isSection(line string) bool {
	name, rest, isClosed := strings.Cut(line, "]")
	rest = strings.TrimSpace(strings.TrimPrefix(rest, "]"))
	return isClosed && strings.HasPrefix(name, "[") && !strings.Contains(name, "{") && (rest == "" || rest[0] == '#' || rest[0] == ';')
}

func hasSection(text string) bool {
	for line := range strings.Lines(text) {
		if isSection(strings.TrimSpace(line)) {
			return true
		}
	}
	return false
}

// readAsAny returns what the text has if all formats in which it is valid agree about that. A valid .env file is never
// anything else: the others would take a line of one of its values for a section.
func (s Source) readAsAny(formats []Format, text []byte) (Result, error) {
	if len(formats) == 1 {
		return s.readAs(formats[0], text)
	}
	var found Result
	var failures []string
	isEmpty := true
	for _, format := range formats {
		result, err := s.readAs(format, text)
		isEmpty = isEmpty && errors.Is(err, errNoValues)
		switch {
		case err != nil:
			failures = append(failures, fmt.Sprintf("\n  as %s: %v", format, err))
		case format == Dotenv:
			return result, nil
		case found.Format == "":
			found = result
		case !maps.Equal(found.bodies(), result.bodies()):
			return Result{}, errorAt(firstDifference(found, result), "it has other values as %s than as %s: give -format %[1]s or -format %[2]s",
				found.Format, format)
		}
	}
	if isEmpty {
		return found, errNoValues
	}
	if found.Format == "" {
		return found, errors.New("it is valid in none of the formats that it resembles:" + strings.Join(failures, ""))
	}
	return found, nil
}

func (r Result) bodies() map[string]string {
	bodies := make(map[string]string, len(r.Files))
	for _, f := range r.Files {
		bodies[f.Path] = string(f.Body)
	}
	return bodies
}

// firstDifference returns the first line with a file that only one of the results has.
func firstDifference(a, b Result) (line int) {
	for _, pair := range [][2]Result{{a, b}, {b, a}} {
		others := pair[1].bodies()
		for _, f := range pair[0].Files {
			if body, ok := others[f.Path]; (!ok || body != string(f.Body)) && (line == 0 || f.Line < line) {
				line = f.Line
			}
		}
	}
	return line
}
