package journal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/store"
)

var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

// write returns a file with these records after its header.
func write(t *testing.T, records ...Record) []byte {
	t.Helper()
	var out bytes.Buffer
	w, err := NewWriter(&out, Record{Cluster: "C1", Name: "local", Time: noon})
	assert.Equal(t, nil, err)
	for _, r := range records {
		assert.Equal(t, nil, w.Write(r))
	}
	assert.Equal(t, nil, w.Flush())
	assert.Equal(t, int64(out.Len()), w.Size())
	return out.Bytes()
}

func file(path string, rev int64, body string) Record {
	return Record{Kind: File, Path: path, Rev: rev, Body: []byte(body)}
}

func set(path string, rev int64, body string) Record {
	return Record{Kind: Set, Path: path, Rev: rev, Body: []byte(body), Time: noon}
}

func end(rev int64) Record { return Record{Kind: StateEnd, Rev: rev, Time: noon} }

// filesOf lists the files of the state at rev.
func filesOf(t *testing.T, content []byte, rev int64) (string, *State) {
	t.Helper()
	s, err := ReadState(bytes.NewReader(content), rev)
	assert.Equal(t, nil, err)
	var list []string
	for e, err := range s.Files() {
		assert.Equal(t, nil, err)
		list = append(list, fmt.Sprintf("%s=%s@%d", e.Path, e.Body, e.Rev))
	}
	return strings.Join(list, " "), s
}

// example has two files, then a change, a transaction, and a pulse that is not recorded.
func example(t *testing.T) []byte {
	del := Record{Kind: Del, Path: "/a/x", Rev: 12, Time: noon}
	first := set("/b", 11, "new")
	first.More = true
	return write(t, file("/a/x", 3, "1"), file("/a-b", 2, "2"), end(9), set("/c", 10, "3"), first, del, Record{Kind: Position, Rev: 15, Time: noon})
}

func TestStateAtEachRev(t *testing.T) {
	content := example(t)
	for rev, want := range map[int64]string{
		9:      "/a/x=1@3 /a-b=2@2",
		10:     "/a/x=1@3 /a-b=2@2 /c=3@10",
		11:     "/a/x=1@3 /a-b=2@2 /c=3@10", // never a part of a transaction
		12:     "/a-b=2@2 /b=new@11 /c=3@10",
		Latest: "/a-b=2@2 /b=new@11 /c=3@10",
	} {
		got, _ := filesOf(t, content, rev)
		assert.Equal(t, want, got)
	}
	_, s := filesOf(t, content, Latest)
	assert.Equal(t, int64(15), s.Rev)
	assert.Equal(t, "C1", s.Header.Cluster)
	assert.T(t, s.Time.Equal(noon))
	_, err := ReadState(bytes.NewReader(content), 8)
	assert.T(t, errors.Is(err, ErrTooEarly), err)
}

func TestRecordKeepsAllFields(t *testing.T) {
	r := Record{Kind: Set, Rev: 1 << 40, Path: "/p", Body: []byte{0, 255}, Session: "S", More: true, Time: time.UnixMilli(1234567890123), Cluster: "C", Name: "N", LogIndex: 1 << 50}
	r.Client, r.Seq = 1<<63+1, store.NoTicket
	got, err := decodeRecord(r.append(nil))
	assert.Equal(t, nil, err)
	assert.Equal(t, r, got)
}

// A file that is cut anywhere gives a state that it once had, or none. It never gives a wrong one.
func TestFileCutAnywhere(t *testing.T) {
	content := example(t)
	full := slices.Collect(statesOf(t, content))
	for n := range len(content) {
		s, err := ReadState(bytes.NewReader(content[:n]), Latest)
		if err != nil {
			damage := new(DamageError)
			assert.T(t, errors.As(err, &damage) && damage.Torn, n, err)
			continue
		}
		got, _ := filesOf(t, content[:n], Latest)
		assert.T(t, slices.Contains(full, got), n, got)
		written := bytes.TrimRight(content[:n], "\x00") // a length begins with zeros
		assert.T(t, s.Damage != nil || isBoundary(content, len(written)), n)
	}
}

func statesOf(t *testing.T, content []byte) func(func(string) bool) {
	return func(yield func(string) bool) {
		for rev := int64(9); rev <= 15; rev++ {
			if got, _ := filesOf(t, content, rev); !yield(got) {
				return
			}
		}
	}
}

// isBoundary reports whether a record ends at byte n.
func isBoundary(content []byte, n int) bool {
	r, err := NewReader(bytes.NewReader(content))
	for err == nil && r.Offset() < int64(n) {
		_, err = r.Next()
	}
	return err == nil && r.Offset() == int64(n)
}

// Each flipped bit is noticed. What was before it is intact.
func TestFlippedBits(t *testing.T) {
	content := example(t)
	full := slices.Collect(statesOf(t, content))
	for bit := range 8 * len(content) {
		damaged := slices.Clone(content)
		damaged[bit/8] ^= 1 << (bit % 8)
		s, err := ReadState(bytes.NewReader(damaged), Latest)
		if err != nil {
			continue
		}
		got, _ := filesOf(t, damaged, Latest)
		if bit/8 == versionAt { // a reader takes all versions that it knows alike
			assert.Equal(t, full[len(full)-1], got)
			continue
		}
		assert.T(t, s.Damage != nil, bit)
		assert.T(t, slices.Contains(full, got), bit, got)
	}
}

// Every later release must read what version 1 has written. Never replace the file.
func TestVersion1(t *testing.T) {
	content, err := os.ReadFile("testdata/version1")
	assert.Equal(t, nil, err)
	got, s := filesOf(t, content, Latest)
	assert.Equal(t, "/config/app.conf=listen 81\n@16 /config/bytes=\x00\xff\r\n@10 /config/empty=@11 /config/new=n@18 /ctl/name=local@2 /lock/nightly=h1@14", got)
	assert.Equal(t, Record{Kind: Header, Cluster: "RZKQYNSSXMYQ3CS4", Name: "local", Time: s.Header.Time}, s.Header)
	assert.Equal(t, []any{int64(1 << 32), int64(15), 3, nil}, []any{s.Rev, s.Begin.Rev, s.Changes, s.Damage})
	for _, moment := range []struct {
		time  time.Time
		after time.Duration
	}{{s.Header.Time, 0}, {s.Begin.Time, 0}, {s.Time, 3 * time.Hour}} {
		assert.T(t, moment.time.Equal(noon.Add(moment.after)), moment)
	}
	for file, err := range s.Files() {
		assert.Equal(t, nil, err)
		assert.Equal(t, file.Path == "/lock/nightly", file.Session == "ZQ4CJ3MGKW5TNDEBGKYMUJ24OX")
	}
	got, _ = filesOf(t, content, 15)
	assert.Equal(t, "/config/app.conf=listen 80\n@9 /config/bytes=\x00\xff\r\n@10 /config/empty=@11 /config-old=x@12 /ctl/name=local@2 /lock/nightly=h1@14", got)
}

func TestOtherFiles(t *testing.T) {
	for content, want := range map[string]error{
		"":                      nil,
		"{\"doozer\":\"copy\"}": ErrFormat,
		"doozer journal 5\n...": ErrVersion,
		"#!/bin/sh\necho hello": ErrFormat,
		"doozer journal 1\r\n.": errLineEnds,
	} {
		_, err := ReadState(strings.NewReader(content), Latest)
		if damage := new(DamageError); want == nil {
			assert.T(t, errors.As(err, &damage) && damage.Torn, err)
			continue
		}
		assert.T(t, errors.Is(err, want), content, err)
	}
}

func TestRecordsInWrongOrder(t *testing.T) {
	for _, records := range [][]Record{
		{end(1), file("/a", 1, "")},
		{end(5), set("/a", 5, "")},
		{end(5), {Kind: Position, Rev: 4}},
		{set("/a", 5, "")},
		{end(5), end(6)},
		{{Kind: Header}},
	} {
		r, err := NewReader(bytes.NewReader(write(t, records...)))
		for err == nil {
			_, err = r.Next()
		}
		assert.T(t, errors.Is(err, errOrder), err)
	}
}

func TestAppend(t *testing.T) {
	content := example(t)
	r, err := NewReader(bytes.NewReader(content))
	for err == nil {
		_, err = r.Next()
	}
	more := bytes.NewBuffer(slices.Clone(content))
	w := r.Boundary().Append(more)
	assert.Equal(t, nil, w.Write(set("/z", 16, "last")))
	assert.Equal(t, nil, w.Flush())
	got, s := filesOf(t, more.Bytes(), Latest)
	assert.Equal(t, "/a-b=2@2 /b=new@11 /c=3@10 /z=last@16", got)
	assert.Equal(t, nil, s.Damage)
}

// A reader can follow a writer from any record on.
func TestReadFromBoundary(t *testing.T) {
	var out bytes.Buffer
	w, err := NewWriter(&out, Record{Cluster: "C1"})
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, w.Write(end(9)))
	boundary := w.Boundary()
	for rev := int64(10); rev < 13; rev++ {
		assert.Equal(t, nil, w.Write(set("/a", rev, "x")))
		assert.Equal(t, nil, w.Flush())
		r := ReadFrom(bytes.NewReader(out.Bytes()[boundary.Offset:]), boundary)
		got, err := r.Next()
		assert.Equal(t, []any{rev, nil}, []any{got.Rev, err})
		_, err = r.Next()
		assert.Equal(t, io.EOF, err)
		boundary = r.Boundary()
		assert.Equal(t, w.Boundary(), boundary)
	}
}

// After a power cut, a file may end with zeros, which mean nothing.
func TestZerosAtEnd(t *testing.T) {
	content := example(t)
	for _, n := range []int{1, 7, 8, 9, 5000} {
		got, s := filesOf(t, append(slices.Clone(content), make([]byte, n)...), Latest)
		assert.Equal(t, "/a-b=2@2 /b=new@11 /c=3@10", got)
		assert.Equal(t, []any{int64(15), nil}, []any{s.Rev, s.Damage})
	}
	damage := new(DamageError)
	_, err := ReadState(bytes.NewReader(append(write(t, file("/a", 1, "x")), 0, 0, 0)), Latest)
	assert.T(t, errors.As(err, &damage) && damage.Torn, err) // the end of the state is missing
	s, err := ReadState(bytes.NewReader(slices.Concat(content, make([]byte, 100), content)), Latest)
	assert.Equal(t, nil, err)
	assert.T(t, errors.As(s.Damage, &damage) && !damage.Torn, s.Damage)
}

// boundsOf returns where the records behind the state begin, and the end of the file.
func boundsOf(t *testing.T, content []byte) (bounds []int) {
	r, err := NewReader(bytes.NewReader(content))
	for err == nil {
		if r.last >= StateEnd {
			bounds = append(bounds, int(r.Offset()))
		}
		_, err = r.Next()
	}
	assert.Equal(t, io.EOF, err)
	return bounds
}

// A power cut may store any part of the last write, and leave zeros, or what was on the disk before, for the rest. The file is torn there if
// no intact record follows, and else damaged. Whatever happens, everything before is intact.
func TestLastWriteWithHole(t *testing.T) {
	content := example(t)
	bounds := boundsOf(t, content)
	torn := map[bool]int{}
	for _, fill := range []byte{0, 0xa7} {
		for from := bounds[0]; from < len(content); from += 2 {
			for to := from + 1; to <= len(content); to += 3 {
				holed := slices.Concat(content[:from], bytes.Repeat([]byte{fill}, to-from), content[to:])
				changed := func(i int) bool { return holed[i] != content[i] }
				offsets := slices.Collect(func(yield func(int) bool) {
					for i := from; i < to && (!changed(i) || yield(i)); i++ {
					}
				})
				if len(offsets) == 0 { // the bytes were the same
					continue
				}
				first, _ := slices.BinarySearch(bounds, offsets[0]+1)
				s, err := ReadState(bytes.NewReader(holed), Latest)
				assert.Equal(t, nil, err)
				damage := new(DamageError)
				if len(bytes.TrimRight(holed, "\x00")) <= bounds[first-1] {
					assert.Equal(t, nil, s.Damage)
					continue
				}
				assert.T(t, errors.As(s.Damage, &damage), from, to)
				assert.Equal(t, []any{int64(bounds[first-1]), offsets[len(offsets)-1] >= bounds[len(bounds)-2]}, []any{damage.Offset, damage.Torn}, from, to)
				torn[damage.Torn]++
			}
		}
	}
	assert.T(t, torn[true] > 0 && torn[false] > 0)
}

// Random changes give the same files as a store to which they are applied.
func TestStateIsThatOfStore(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		st := store.New(100)
		var records []Record
		record := func(e store.Event) {
			kind := Set
			if e.Op == store.Del {
				kind = Del
			}
			records = append(records, Record{Kind: kind, Rev: e.Rev, Path: e.Path, Body: e.Body, Time: noon})
		}
		for i := range 200 {
			if i == 100 {
				records = nil
				for e := range st.Snapshot().Files(0) {
					records = append(records, Record{Kind: File, Rev: e.Rev, Path: e.Path, Body: e.Body})
				}
				records = append(records, end(st.Snapshot().Rev()))
			}
			m := store.Mutation{Op: store.Set, Path: fmt.Sprintf("/%c/%c-%d", 'a'+random.IntN(4), 'a'+random.IntN(3), random.IntN(9)), Guard: store.Clobber, Body: fmt.Append(nil, i)}
			if random.IntN(3) == 0 {
				m.Op, m.Body = store.Del, nil
			}
			record(st.Apply(m.Append(nil)))
		}
		var want []string
		for e := range st.Snapshot().Files(0) {
			want = append(want, fmt.Sprintf("%s=%s@%d", e.Path, e.Body, e.Rev))
		}
		got, _ := filesOf(t, write(t, records...), Latest)
		assert.Equal(t, strings.Join(want, " "), got)
	}
}

func FuzzReader(f *testing.F) {
	var out bytes.Buffer
	w, _ := NewWriter(&out, Record{Cluster: "C1"})
	_ = w.Write(file("/a", 1, "x"))
	_ = w.Write(end(1))
	_ = w.Flush()
	f.Add(out.Bytes())
	f.Fuzz(func(_ *testing.T, content []byte) {
		if s, err := ReadState(bytes.NewReader(content), Latest); err == nil {
			for range s.Files() {
			}
		}
		_, _ = decodeRecord(content)
	})
}
