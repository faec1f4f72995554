package past

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/plan"
	"github.com/ha/doozerd/internal/test/threshold"
	"github.com/ha/doozerd/store"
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
					h.write(other, "/a/other="+other)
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

// randomCommand lets one of some clients write or delete some files, in one transaction or one by one. Many values are
// the ones that the files have, and some are too long to be kept without a digest.
func randomCommand(r *rand.Rand, h *host) {
	addr := fmt.Sprint("host", r.IntN(2), ":", r.IntN(3))
	values := []string{"", "=1", "=2", "=" + strings.Repeat("long", 100), "=" + strings.Repeat("LONG", 100)}
	onlyDeletes := r.IntN(4) == 0
	var changes []string
	for _, i := range r.Perm(7)[:1+r.IntN(5)] {
		change := []string{"/a/0", "/a/1", "/a/2", "/a/3", "/a/4", "/a/5", "/b"}[i]
		if !onlyDeletes {
			change += values[r.IntN(len(values))]
		}
		changes = append(changes, change)
	}
	if r.IntN(2) == 0 {
		h.write(addr, changes...)
		return
	}
	for _, change := range changes {
		h.write(addr, change)
		h.pass(time.Millisecond)
		if r.IntN(20) == 0 {
			h.rotate()
		}
	}
}

// After each command, the newest entry of the page and doozer undo have the same rev and the same plan, or both
// refuse. History, the journal or a gap may end anywhere.
func TestPageAndUndoAgreeOnCommands(t *testing.T) {
	agreed, cut := 0, 0
	crossed := threshold.Require(t, "deletionGap", "CommandGap", "doubtGap")
	for seed := range uint64(30) {
		r := rand.New(rand.NewPCG(seed, 3))
		h := newHost(t, 3+r.IntN(12))
		for step := range 30 {
			pause := []time.Duration{0, 500, 1500, 5000, 60_000}[r.IntN(5)] * time.Millisecond
			crossed.Note("deletionGap", pause > deletionGap && pause < CommandGap)
			crossed.Note("CommandGap", pause > CommandGap && pause < doubtGap)
			crossed.Note("doubtGap", pause > doubtGap)
			h.pass(pause)
			if seed%3 == 2 && r.IntN(8) == 0 {
				h.stop()
				randomCommand(r, h)
				h.rotate()
			}
			before := filesIn(h.store.Snapshot())
			h.pass(time.Millisecond)
			randomCommand(r, h)
			config := h.config()
			if seed%3 == 1 {
				config.Journal = ""
			}
			switch comparePageWithUndo(t, h, New(config), before, fmt.Sprint("seed ", seed, ", step ", step)) {
			case "agreed":
				agreed++
			case "cut":
				cut++
			}
		}
	}
	assert.T(t, agreed > 300 && cut > 20, agreed, cut)
}

func comparePageWithUndo(t *testing.T, h *host, reader *Reader, before map[string]string, where string) string {
	s := Selection{Path: "/a"}
	page := must(reader.Page(t.Context(), s, PageQuery{Limit: 5}))
	var newest *Summary // by its last change
	var details *Details
	for _, c := range page.Commands {
		d := must(reader.Details(t.Context(), s, DetailsQuery{First: c.First, Last: c.Last, MaxFiles: 99, MaxBytes: 1 << 20}))
		assert.Equal(t, []any{c.Created + c.Changed + c.Deleted, false}, []any{len(d.Changes), d.GoesOn}, where)
		assert.T(t, d.IsCut || !c.IsCut(), where) // a full page does not read the segment before it, which may end in a gap
		for _, change := range d.Changes {
			isSame := change.Op == store.Set && change.Before != nil && bytes.Equal(change.Before.Body, change.Body)
			assert.T(t, !isSame, where, change.Path)
		}
		if newest == nil || c.Last > newest.Last {
			newest = c
			details = d
		}
	}
	d, err := reader.Since(t.Context(), s, Moment{})
	refusal, _ := errors.AsType[*Refusal](err)
	switch {
	case err == nil:
		assert.Equal(t, []any{d.Rev, false}, []any{newest.First - 1, details.IsCut}, where)
		assert.Equal(t, plan.Undo(d.Past, d.Now), plan.Undo(details.Undo.Past, details.Undo.Now), where)
		if newest.Began.Equal(h.now) && len(page.Gaps) == 0 {
			assert.Equal(t, before, h.undone(details.Undo), where)
		}
		return "agreed"
	case refusal.Reason == NoChange:
		assert.T(t, newest == nil || newest.Last <= refusal.Edge.Rev, where)
		return ""
	case refusal.Edge == Edge{} && (details.IsCut || followsOwnCommand(page, newest)): // see Command.isInCycle
		return ""
	}
	assert.Equal(t, []any{refusal.Rev, refusal.Edge != Edge{}}, []any{newest.First - 1, details.IsCut}, where)
	if details.IsCut {
		return "cut"
	}
	return ""
}

// followsOwnCommand reports whether the connection of c has made another command just before.
func followsOwnCommand(page *Page, c *Summary) bool {
	return slices.ContainsFunc(page.Commands, func(earlier *Summary) bool {
		return earlier.First < c.First && earlier.Author == c.Author && c.Began.Sub(earlier.Ended) <= CommandGap
	})
}

func TestDetailsSayWhatTheyLeaveOut(t *testing.T) {
	h := newHost(t, 100)
	h.write("one:1", "/a/0=1", "/a/1=1", "/b=1")
	h.write("one:1", "/a/2=1")
	details := func(path string, last int64, maxFiles int) []bool {
		query := DetailsQuery{First: 2, Last: last, MaxFiles: maxFiles, MaxBytes: 1 << 20}
		d := must(New(h.config()).Details(t.Context(), Selection{Path: path}, query))
		return []bool{d.IsPart, d.GoesOn, d.HasMore}
	}
	assert.Equal(t, []bool{false, false, false}, details("/", 5, 4))
	assert.Equal(t, []bool{true, false, false}, details("/a", 5, 4))
	assert.Equal(t, []bool{true, false, false}, details("/b", 4, 4))
	assert.Equal(t, []bool{false, true, false}, details("/", 4, 4))
	assert.Equal(t, []bool{false, false, true}, details("/", 5, 3))
}

// An entry has one author, so the deletes of two hosts are two commands.
func TestDeletesOfTwoHostsAreTwoCommands(t *testing.T) {
	h := newHost(t, 100)
	h.write("one:1", "/a/0=1", "/a/1=1", "/a/2=1")
	h.pass(time.Minute)
	h.write("one:2", "/a/0")
	h.write("one:3", "/a/1")
	h.write("two:1", "/a/2")
	commands := must(New(h.config()).Page(t.Context(), Selection{Path: "/a"}, PageQuery{Limit: 9})).Commands
	assert.Equal(t, []int{3, 1, 2}, []int{len(commands), commands[0].Deleted, commands[1].Deleted})
}

// A program rewrites two files in turn. Which writes form its last command depends on where a replay begins, and the
// page may read further back than undo.
func TestUndoDoesNotGuessWhereACycleBegins(t *testing.T) {
	for history := 60; history < 64; history++ {
		h := newHost(t, history)
		h.pass(time.Minute)
		for i := range 100 {
			h.pass(100 * time.Millisecond)
			h.write("one:1", fmt.Sprintf("/a/%d=%d", i%2, i))
		}
		reader := New(h.config())
		_, err := reader.Since(t.Context(), Selection{Path: "/a"}, Moment{})
		refusal, isRefused := errors.AsType[*Refusal](err)
		assert.T(t, isRefused && refusal.Reason == Uncertain, history, err)

		h.write("one:1", "/a/1=again") // no command has this write and the one before it
		d := must(reader.Since(t.Context(), Selection{Path: "/a"}, Moment{}))
		assert.Equal(t, 1, len(d.Now), history)
	}
}
