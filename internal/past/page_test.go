package past

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// Commands of several transactions interleave with others, and span segments and pages.
func TestPagesHaveEachCommandOnce(t *testing.T) {
	for seed := range uint64(8) {
		r := rand.New(rand.NewPCG(seed, 2))
		h := newHost(t, 4+r.IntN(8))
		var want []string
		for step := range 30 {
			h.pass(time.Minute)
			addr, files := fmt.Sprint("host:", step), 1+r.IntN(6)
			want = append(want, fmt.Sprint(addr, " ", files))
			for i := range files {
				h.write(addr, fmt.Sprint("/a/", i, "=", step))
				h.pass(10 * time.Millisecond)
				switch r.IntN(10) {
				case 0:
					h.rotate()
				case 1:
					other := fmt.Sprintf("other%d:%d", step, i)
					h.write(other, "/a/other=1")
					want = append(want, other+" 1")
				case 2:
					h.write("two:1", "/b=1")
				}
			}
		}
		slices.Reverse(want)
		var got []string
		reader, query := New(h.config()), PageQuery{Limit: 1 + r.IntN(12)}
		for {
			page := must(reader.Page(t.Context(), Selection{Path: "/a"}, query))
			for _, c := range page.Commands {
				got = append(got, fmt.Sprint(c.Author.Addr, " ", c.Created+c.Changed))
				query.Before = c.First
			}
			if !page.HasMore {
				assert.T(t, page.End.IsBeginning() && len(page.Gaps) == 0, seed, page)
				break
			}
		}
		assert.Equal(t, want, got, seed)
	}
}

func TestPageSaysWhatItDoesNotKnow(t *testing.T) {
	h, _ := pushedOut(t, 20)
	h.stop()
	for range 20 {
		h.pass(time.Minute)
		h.write("two:1", "/b/0=1")
	}
	h.rotate()
	page := must(New(h.config()).Page(t.Context(), Selection{Path: "/a"}, PageQuery{Limit: 9}))
	assert.Equal(t, []int{2, 1}, []int{len(page.Commands), len(page.Gaps)})

	h.old = nil
	r := New(h.config())
	page = must(r.Page(t.Context(), Selection{Path: "/a"}, PageQuery{Limit: 9, Since: start}))
	assert.T(t, len(page.Commands) == 0 && !page.End.IsBeginning(), page)
	page = must(r.Page(t.Context(), Selection{Path: "/a"}, PageQuery{Limit: 9, Since: h.now}))
	assert.T(t, len(page.Commands) == 0 && page.End == nil, page)
}
