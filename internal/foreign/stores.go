package foreign

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/internal/sys/jsoninput"
)

// detectJSON returns the format of a valid JSON object or list.
func detectJSON(text []byte) (Format, error) {
	if bytes.TrimSpace(text)[0] == '{' {
		var out struct {
			Header struct {
				ClusterID rawJSON `json:"cluster_id"`
			}
		}
		if json.Unmarshal(text, &out) == nil && out.Header.ClusterID != nil { // all that etcdctl prints has that
			return Etcd, nil
		}
		return JSON, nil
	}
	isConsul, isBase64, first := true, true, 0
	err := eachPair(text, func(p pair, line int) error {
		if first == 0 {
			first = line
		}
		isConsul = isConsul && (p.Flags != nil || p.Namespace != nil)
		isBase64 = isBase64 && (p.Value == nil || p.Value[0] != '[' && json.Unmarshal(p.Value, new([]byte)) == nil)
		return nil
	})
	switch {
	case err != nil:
		return "", err
	case isConsul:
		return Consul, nil
	case isBase64:
		return "", errorAt(first, "the values may be plain text, or base64 as Consul writes it: give -format pairs or -format consul")
	}
	return Pairs, nil
}

// A pair is an element of a list of keys and values. Only Consul prints the other fields.
type pair struct {
	Key       *string
	Value     rawJSON
	Flags     *uint64
	Namespace *string
}

// eachPair calls f for each element of a list, which must not be empty.
func eachPair(text []byte, f func(p pair, line int) error) error {
	list, err := openJSON(text)
	if err != nil {
		return err
	}
	line := list.line
	if list.text[0] != '[' {
		return errorAt(line, "it is no JSON list of keys and values")
	}
	isEmpty := true
	err = list.each(func(_ []byte, element jsonValue) error {
		isEmpty = false
		if err := element.checkSize(); err != nil {
			return err
		}
		var p pair
		if json.Unmarshal(element.text, &p) != nil || p.Key == nil {
			return errorAt(element.line, `an element of the list is not like {"key": ..., "value": ...}. To store the list as one file, use put`)
		}
		return f(p, element.line)
	})
	if err == nil && isEmpty {
		err = errorAt(line, "the list has no keys")
	}
	return err
}

func (r *reader) pairs(text []byte) error {
	return eachPair(text, func(p pair, line int) error {
		if p.Value == nil {
			return errorAt(line, "%s has no value", excerpt(*p.Key))
		}
		return r.addStored(*p.Key, File{Body: jsonBody(p.Value), Line: line})
	})
}

// These flags mark the locks and semaphores of Consul.
const (
	consulLock      = 0x2ddccbc058a50c18
	consulSemaphore = 0xe0f69a2baa414de0
)

func (r *reader) consul(text []byte) error {
	return eachPair(text, func(p pair, line int) error {
		var value []byte
		if p.Value != nil && json.Unmarshal(p.Value, &value) != nil {
			return errorAt(line, "the value of %s is not base64, as consul kv export writes it. For plain text, give -format pairs", excerpt(*p.Key))
		}
		switch {
		case p.Flags != nil && (*p.Flags == consulLock || *p.Flags == consulSemaphore):
			r.leaveOut(*p.Key, "it is a lock")
		case strings.HasSuffix(*p.Key, "/") && len(value) == 0:
			r.warn("%s is left out: it is a folder", excerpt(*p.Key))
		default:
			return r.addStored(*p.Key, File{Body: value, Line: line})
		}
		return nil
	})
}

// etcd reads what etcdctl get -w json prints.
func (r *reader) etcd(text []byte) error {
	root, err := openJSON(text)
	if err != nil {
		return err
	}
	const other = "it is not what etcdctl get -w json prints"
	line := root.line
	if root.text[0] != '{' {
		return errorAt(line, other)
	}
	keys, hasValues := 0, false
	var attrs []*keyspace.Attrs
	readKey := func(_ []byte, element jsonValue) error {
		if err := element.checkSize(); err != nil {
			return err
		}
		var k struct {
			Key, Value     []byte
			Lease, Version json.Number
			Created        json.Number `json:"create_revision"`
		}
		if err := json.Unmarshal(element.text, &k); err != nil {
			return errorAt(element.line, other+": %w", jsoninput.Reword(err))
		}
		keys, hasValues = keys+1, hasValues || len(k.Value) > 0
		if k.Lease != "" && k.Lease != "0" {
			r.leaveOut(string(k.Key), "it has a lease")
			return nil
		}
		file := File{Body: k.Value, Line: element.line}
		if r.dir+"/" == etcdfile.Dir {
			file.Key = &keyspace.Attrs{Created: revisionOf(k.Created), Version: revisionOf(k.Version)}
			attrs = append(attrs, file.Key)
		}
		return r.addStored(string(k.Key), file)
	}
	var header struct{ Revision json.Number }
	count := "" // of all keys, even if the list lacks some
	err = root.each(func(field []byte, v jsonValue) error {
		if string(field) == "kvs" && v.text[0] == '[' {
			return v.each(readKey)
		}
		if err := v.checkSize(); err != nil {
			return err
		}
		switch string(field) {
		case "count":
			count = string(jsonBody(v.text))
		case "header":
			_ = json.Unmarshal(v.text, &header) // without a revision, those of the keys count
		}
		return nil
	})
	if r.dir+"/" == etcdfile.Dir {
		r.Revision = revisionOf(header.Revision)
	}
	for _, a := range attrs {
		a.Modified = r.Revision
	}
	switch {
	case err != nil:
		return err
	case keys == 0:
		return errorAt(line, "etcdctl has printed no keys: use etcdctl get --prefix PREFIX -w json")
	case count != "" && count != fmt.Sprint(keys):
		return errorAt(line, "it has %d of %s keys: leave out --limit", keys, excerpt(count))
	case !hasValues && !r.isNamed:
		return errorAt(line, "all values are empty, as etcdctl prints them with --keys-only: leave that out. If they really are, give -format etcd")
	}
	return nil
}

// revisionOf returns 0 for a number that is absent, or that no revision or version can be.
func revisionOf(number json.Number) int64 {
	if n, err := number.Int64(); err == nil && n > 0 && n <= keyspace.MaxRevision {
		return n
	}
	return 0
}
