// Package foreign finds files in what other programs print: etcdctl, consul, anything that writes JSON, and files .env. The value of each key
// becomes a file.
package foreign

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/ha/doozerd/internal/doozer/console"
	"github.com/ha/doozerd/internal/doozer/input"
	"github.com/ha/doozerd/internal/doozer/paths"
	"github.com/ha/doozerd/internal/etcd/etcdfile"
)

// A File is a file to be written to the store.
type File struct {
	Path string
	Body []byte
}

// errNoValues reports a text that Read cannot read.
var errNoValues = errors.New("it is no copy that export has made, no JSON object, and has no lines NAME=VALUE")

// Read returns the files that text describes, below the directory dir: the output of etcdctl or consul, another JSON object, or lines
// NAME=VALUE as in a file .env. warn tells the user what is left out.
func Read(text io.Reader, dir string, warn func(format string, args ...any)) ([]File, error) {
	raw, err := io.ReadAll(input.ValidText(text))
	if err != nil {
		return nil, err
	}
	switch start := bytes.TrimSpace(raw); {
	case bytes.HasPrefix(start, []byte("{")):
		var object map[string]json.RawMessage
		if json.Unmarshal(start, &object) == nil && isEtcdOutput(object) {
			return readEtcdOutput(start, dir, warn)
		}
		return readObject(start, dir)
	case bytes.HasPrefix(start, []byte("[")):
		return readConsulExport(start, dir, warn)
	}
	return readVariables(strings.ReplaceAll(string(raw), "\r\n", "\n"), dir)
}

// readObject returns the files of a JSON object. An object in it is a directory. A string is the content of a file, and the content of
// the other files is JSON.
func readObject(raw []byte, dir string) (files []File, err error) {
	var object map[string]json.RawMessage
	if err := json.Unmarshal(raw, &object); err != nil {
		return nil, fmt.Errorf("it is no valid JSON object: %w", err)
	}
	if object["path"] != nil && object["rev"] != nil && object["len"] != nil {
		return nil, errors.New("it is what -json prints for a file: write only its body")
	}
	for _, name := range slices.Sorted(maps.Keys(object)) {
		path, value := paths.Join(dir, name), object[name]
		if value[0] == '{' {
			below, err := readObject(value, path)
			if err != nil {
				return nil, err
			}
			files = append(files, below...)
			continue
		}
		var body bytes.Buffer
		var text string
		if json.Unmarshal(value, &text) == nil && value[0] == '"' {
			body.WriteString(text)
		} else if err := json.Compact(&body, value); err != nil {
			return nil, err
		}
		files = append(files, File{path, body.Bytes()})
	}
	return files, nil
}

// lazily compiles a regular expression when it is first used: each run of doozer would pay for it otherwise.
func lazily(expr string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
}

var (
	variable     = lazily(`^\s*(?:export\s+)?([A-Za-z_][A-Za-z0-9_.-]*)=\s*(.*?)\s*$`)
	singleQuoted = lazily(`^'([^']*)'(?:\s+#.*)?$`)
	doubleQuoted = lazily(`^"((?:[^"\\]|\\.)*)"(?:\s+#.*)?$`)
	comment      = lazily(`(?:^|\s+)#.*$`)
	reference    = lazily(`(?:^|[^\\])(\$\{\w+)`)
	unescape     = strings.NewReplacer(`\\`, `\`, `\"`, `"`, `\$`, `$`, "\\`", "`", `\n`, "\n")
)

// readVariables returns a file for each line NAME=VALUE.
func readVariables(text, dir string) (files []File, err error) {
	for i, line := range strings.Split(text, "\n") {
		if comment().ReplaceAllString(strings.TrimSpace(line), "") == "" {
			continue
		}
		match := variable().FindStringSubmatch(line)
		if match == nil && len(files) == 0 {
			return nil, errNoValues
		}
		if match == nil {
			return nil, fmt.Errorf("line %d is not NAME=VALUE", i+1)
		}
		value, err := variableValue(match[2])
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		files = append(files, File{paths.Join(dir, match[1]), []byte(value)})
	}
	if len(files) == 0 {
		return nil, errNoValues
	}
	return files, nil
}

// variableValue returns the value that a text behind NAME= stands for.
func variableValue(text string) (string, error) {
	if match := singleQuoted().FindStringSubmatch(text); match != nil {
		return match[1], nil
	}
	value := comment().ReplaceAllString(text, "")
	if match := doubleQuoted().FindStringSubmatch(text); match != nil {
		value = match[1]
	} else if strings.HasPrefix(text, `"`) || strings.HasPrefix(text, "'") {
		return "", errors.New("a quote is not closed on this line, or something follows it")
	}
	if name := reference().FindStringSubmatch(value); name != nil {
		return "", fmt.Errorf("%s} is not replaced here: write its value, or put a text in single quotes", name[1])
	}
	if strings.HasPrefix(text, `"`) {
		value = unescape.Replace(value)
	}
	return value, nil
}

// An etcdOutput is what etcdctl get -w json prints.
type etcdOutput struct {
	Keys []struct {
		Key, Value []byte
		Lease      json.Number
	} `json:"kvs"`
	Count json.Number // of all keys, even if Keys lacks some
}

// isEtcdOutput reports whether an object is one. All that etcdctl prints has a header with the id of the cluster.
func isEtcdOutput(object map[string]json.RawMessage) bool {
	var header map[string]json.RawMessage
	return json.Unmarshal(object["header"], &header) == nil && header["cluster_id"] != nil
}

func readEtcdOutput(raw []byte, dir string, warn func(string, ...any)) (files []File, err error) {
	var out etcdOutput
	if err := json.Unmarshal(raw, &out); err != nil {
		return nil, fmt.Errorf("it is not what etcdctl get -w json prints: %w", err)
	}
	if len(out.Keys) == 0 {
		return nil, errors.New("etcdctl has printed no keys: use etcdctl get --prefix PREFIX -w json")
	}
	if all := out.Count.String(); all != "" && all != fmt.Sprint(len(out.Keys)) {
		return nil, fmt.Errorf("it has %d of %s keys: leave out --limit", len(out.Keys), all)
	}
	empty := true
	for _, k := range out.Keys {
		empty = empty && len(k.Value) == 0
		if k.Lease != "" && k.Lease != "0" {
			warn("%s is left out: it has a lease, which belongs to a running program", console.Printable(string(k.Key)))
			continue
		}
		files = append(files, fileOfKey(dir, k.Key, k.Value))
	}
	if empty {
		warn("all values are empty, as etcdctl prints them with --keys-only")
	}
	return files, nil
}

// A consulKey is one of the keys that consul kv export prints.
type consulKey struct {
	Key   *string
	Flags uint64
	Value []byte
}

// These flags mark the locks and semaphores of Consul.
const (
	consulLock      = 0x2ddccbc058a50c18
	consulSemaphore = 0xe0f69a2baa414de0
)

func readConsulExport(raw []byte, dir string, warn func(string, ...any)) (files []File, err error) {
	var keys []consulKey
	wrongType := new(json.UnmarshalTypeError)
	switch err := json.Unmarshal(raw, &keys); {
	case errors.As(err, &wrongType):
		return nil, errNoValues
	case err != nil:
		return nil, fmt.Errorf("it is no valid output of consul kv export: %w", err)
	case len(keys) == 0:
		return nil, errors.New("consul has printed no keys")
	}
	for _, k := range keys {
		switch {
		case k.Key == nil:
			return nil, errNoValues
		case k.Flags == consulLock || k.Flags == consulSemaphore:
			warn("%s is left out: it is a lock, which belongs to a running program", console.Printable(*k.Key))
		case strings.HasSuffix(*k.Key, "/") && len(k.Value) == 0:
			warn("%s is left out: it is a folder", console.Printable(*k.Key))
		default:
			files = append(files, fileOfKey(dir, []byte(*k.Key), k.Value))
		}
	}
	return files, nil
}

// fileOfKey returns the file for a key of another store. Each slash in the key separates names. In the directory of the keys of etcd's
// clients, the file gets the name under which they find the key.
func fileOfKey(dir string, key, value []byte) File {
	path := paths.Join(dir, strings.TrimPrefix(string(key), "/"))
	if dir+"/" == etcdfile.Dir {
		path = etcdfile.Dir + etcdfile.Name(key)
	}
	return File{path, value}
}
