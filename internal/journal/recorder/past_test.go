package recorder

import (
	"os"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/journal"
)

// writePart writes a part of a journal that begins at a time. /a is set to a text at each of the next hours.
func writePart(t *testing.T, name string, begin time.Time, rev int64, texts ...string) {
	t.Helper()
	f, err := os.Create(name)
	assert.Equal(t, nil, err)
	w, err := journal.NewWriter(f, journal.Record{Kind: journal.Header, Cluster: "C", Time: begin})
	assert.Equal(t, nil, err)
	for k, text := range texts {
		r := journal.Record{Kind: journal.Set, Rev: rev + int64(k), Path: "/a", Body: []byte(text), Time: begin.Add(time.Duration(k) * time.Hour)}
		if k == 0 {
			r.Kind = journal.File
			assert.Equal(t, nil, w.Write(r))
			r = journal.Record{Kind: journal.StateEnd, Rev: rev, Time: begin}
		}
		assert.Equal(t, nil, w.Write(r))
	}
	assert.Equal(t, nil, w.Flush())
	assert.Equal(t, nil, f.Close())
}

func TestTreeAtATime(t *testing.T) {
	file := journalIn(t)
	tree, _, err := TreeAt(file, time.Now(), 0)
	assert.T(t, tree == nil && err == nil)
	begin := time.UnixMilli(1e12)
	writePart(t, file+".12", begin, 10, "a", "b", "c")
	writePart(t, file, begin.Add(5*time.Hour), 13, "d", "e")
	for _, row := range []struct {
		hours, from float64
		text        string
	}{{-9, 0, "a"}, {0, 0, "a"}, {1.5, 1, "b"}, {4, 2, "c"}, {5, 5, "d"}, {99, 6, "e"}} {
		hours := func(h float64) time.Time { return begin.Add(time.Duration(h * float64(time.Hour))) }
		tree, from, err := TreeAt(file, hours(row.hours), 0)
		assert.Equal(t, nil, err, row.hours)
		body, _, err := tree.Get("/a")
		assert.Equal(t, []any{row.text, nil, true}, []any{string(body), err, from.Equal(hours(row.from))}, row.hours)
	}
}
