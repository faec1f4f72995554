package past

import (
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"testing"
	"time"
)

// BenchmarkBehindForeignChanges asks for a small directory whose changes are before many others. plain reads the same
// segments, and computes their checksum.
func BenchmarkBehindForeignChanges(b *testing.B) {
	for _, foreign := range []int{100_000, 1_000_000} {
		h, _ := pushedOut(b, foreign)
		c, s := h.config(), Selection{Path: "/a"}
		r := New(c)
		run := func(name string, ask func()) {
			b.Run(fmt.Sprint(name, "/", foreign), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					ask()
				}
			})
		}
		run("plain", func() {
			for _, name := range must(c.Segments("")) {
				f := must(os.Open(name))
				must(io.CopyBuffer(crc32.New(crc32.MakeTable(crc32.Castagnoli)), struct{ io.Reader }{f}, make([]byte, 256<<10)))
				f.Close()
			}
		})
		run("log", func() { must(0, r.Changes(b.Context(), s, Span{Before: true}, func(Entry) error { return nil })) })
		run("history", func() { must(r.Page(b.Context(), s, PageQuery{Limit: 50})) })
		run("undo", func() { must(r.Since(b.Context(), s, Moment{})) })
	}
}

// BenchmarkFirstPage lists the newest commands among changes that all belong to the selection. They are in memory, or
// mostly in the journal.
func BenchmarkFirstPage(b *testing.B) {
	for name, history := range map[string]int{"memory": 2000, "journal": 8} {
		h := newHost(b, history)
		for i := range 20_000 {
			h.pass(100 * time.Millisecond)
			h.write(fmt.Sprint("host:", i/3), fmt.Sprintf("/a/%d=%0500d", i%1000, i))
		}
		r := New(h.config())
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				must(r.Page(b.Context(), Selection{Path: "/"}, PageQuery{Limit: 50}))
			}
		})
	}
}
