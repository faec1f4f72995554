package past

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/past/undo"
	"github.com/ha/doozerd/store"
)

// A formerServer answers as release 1.15.0 does.
type formerServer struct{ Source }

func (s formerServer) Changes(ctx context.Context, selection Selection, span Span, visit func(Entry) error) error {
	span.OnlyDeletions = false
	return s.Source.Changes(ctx, selection, span, func(e Entry) error {
		e.First = e.Rev
		return visit(e)
	})
}

func TestUndoFindsMovedFiles(t *testing.T) {
	const moveAll = "a:1 /new/x=1 /new/d/y=2 /old/x /old/d/y"
	for _, c := range []struct {
		name, dir    string
		transactions string // each has its connection, and the arguments of host.write
		want         string // the way back, and the number of moved files
	}{
		{"a directory", "/new", moveAll, "/new /old 2"},
		{"a part of it", "/new/d", moveAll, "/new/d/y /old/d/y 1"},
		{"a file", "/z", "a:1 /old/x /z=1", "/z /old/x 1"},
		{"many transactions", "/new", "a:1 /new/x=1; a:1 /new/d/y=2; a:1 /old/x /old/d/y", "/new /old 2"},
		{"repeated while it copied", "/new", "a:1 /new/x=1; a:2 /new/d/y=2; a:2 /old/x /old/d/y", "/new /old 2"},
		{"repeated before it deleted", "/new", "a:1 /new/x=1 /new/d/y=2; a:2 /old/x /old/d/y", "/new /old 2"},
		{"interrupted while it deleted", "/new", "a:1 /new/x=1 /new/d/y=2; a:1 /old/x", "/new/x /old/x 1"},
		{"equal values", "/new/2", "a:1 /new/1/on=t /new/2/on=t /new/3/on=t; a:1 /flags/1/on /flags/2/on /flags/3/on", "/new/2/on /flags/2/on 1"},
		{"edited afterwards", "/new", moveAll + "; b:1 /new/x=edited /new/z=3", "/new /old 2"},
		{"renamed again", "/new", "a:1 /new/b=1 /old/x; a:2 /new/c=1 /new/b; a:3 /new/c /new/e=1", "/new/e /old/x 1"},
		{"edited, and renamed again", "/new", "a:1 /new/b=1 /old/x; a:2 /new/b=edited; a:3 /new/c=edited /new/b", "/new/c /old/x 1"},
		{"a directory renamed again", "/new", "a:1 /new/b/x=1 /new/b/d/y=2 /old/x /old/d/y; a:2 /new/c/x=1 /new/c/d/y=2 /new/b/x /new/b/d/y", "/new/c /old 2"},
		{"former name reused", "/new", moveAll + "; b:1 /old/x=other", "/new /old 2"},
		{"renamed beside a change", "/prod", "a:1 /prod/port=81 /prod/z=a-long-value /notes", "/prod/z /notes 1"},
		{"among older files", "/prod", "a:1 /prod/x=1 /prod/d/y=2 /old/x /old/d/y", "/prod/x /old/x 2"},

		{"both names", "/", moveAll, ""},
		{"source is back", "/new", moveAll + "; b:1 /old/x=1 /old/d/y=2", ""},
		{"written and renamed", "/prod", "a:1 /prod/tmp=1; a:1 /prod/x=1 /prod/tmp", ""},
		{"a copy", "/new", "a:1 /new/x=1 /new/d/y=2", ""},
		{"other value", "/new", "a:1 /new/x=9 /old/x", ""},
		{"other name", "/new", "a:1 /new/z=1; a:1 /old/x", ""},
		{"equal flags in a deployment", "/prod", "a:1 /prod/port=81 /prod/new=t /flags/1/on", ""},
		{"deleted before", "/new", "a:1 /old/x; a:1 /new/x=1", ""},
		{"one equal file", "/new", "a:1 /new/x=1; a:2 /old/x", ""},
		{"deleted by somebody else", "/new", "a:1 /new/x=1 /new/d/y=2; b:1 /old/x /old/d/y", ""},
		{"promoted, and source deleted", "/prod", "a:1 /prod/port=81 /prod/x=1; a:1 /old/x /old/d/y", ""},
		{"added, and source deleted", "/prod", "a:1 /prod/x=1 /prod/d/y=2; a:2 /old/x /old/d/y", ""},
	} {
		for _, history := range []int{2, 100} {
			h := newHost(t, history)
			h.write("c:1", "/old/x=1", "/old/d/y=2", "/prod/port=80", "/flags/1/on=t", "/flags/2/on=t", "/flags/3/on=t", "/notes=a-long-value")
			rev := h.store.Snapshot().Rev()
			for transaction := range strings.SplitSeq(c.transactions, ";") {
				h.pass(time.Second)
				words := strings.Fields(transaction)
				h.write(words[0], words[1:]...)
			}
			reader := New(h.config())
			for _, source := range []Source{reader, remote(reader), formerServer{reader}} {
				u := Undo{Source: source, Selection: Selection{Path: c.dir}, Rev: rev}
				u.Count = func(path string) (int, error) { return len(plainFiles(h, Selection{Path: path})), nil }
				d := must(source.Since(t.Context(), u.Selection, Moment{Rev: rev}))
				u.Plan = undo.Plan(d.Past, d.Now)
				got := ""
				if m := must(u.FindMoved(t.Context())); m != nil {
					got = fmt.Sprint(m.To, " ", m.From, " ", len(m.Paths))
				}
				assert.Equal(t, c.want, got, c.name, history)
			}
		}
	}
}

// A valueCounter counts the questions for former values.
type valueCounter struct {
	Source
	questions int
}

func (s *valueCounter) Changes(ctx context.Context, selection Selection, span Span, visit func(Entry) error) error {
	if span.Before {
		s.questions++
	}
	return s.Source.Changes(ctx, selection, span, visit)
}

func TestUndoReadsNoValuesForDeletionsOfCommonNames(t *testing.T) {
	for _, written := range [][]string{{"/new/on=t"}, {"/new/on=t", "/new/x=1"}} {
		h := newHost(t, 100)
		h.write("c:1", "/a/on=t", "/b/on=t")
		rev := h.store.Snapshot().Rev()
		h.write("a:1", written...)
		h.write("a:2", "/a/on", "/b/on")
		source := &valueCounter{Source: New(h.config())}
		u := Undo{Source: source, Selection: Selection{Path: "/new"}, Rev: rev}
		d := must(source.Since(t.Context(), u.Selection, Moment{Rev: rev}))
		u.Plan = undo.Plan(d.Past, d.Now)
		assert.Equal(t, (*Moved)(nil), must(u.FindMoved(t.Context())))
		assert.Equal(t, 0, source.questions, written)
	}
}

func TestSpanOfOnlyDeletions(t *testing.T) {
	h := newHost(t, 10)
	h.write("a:1", "/a=1", "/b=1")
	h.write("a:1", "/a", "/c=1")
	var got []any
	must(0, remote(New(h.config())).Changes(t.Context(), Selection{Path: "/"}, Span{OnlyDeletions: true}, func(e Entry) error {
		got = append(got, e.Op, e.Path)
		return nil
	}))
	assert.Equal(t, []any{store.Del, "/a"}, got)
}
