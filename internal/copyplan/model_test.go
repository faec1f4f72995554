package copyplan

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/plan"
	"github.com/ha/doozerd/internal/test/threshold"
	"github.com/ha/doozerd/store"
)

// The model knows only maps from names to values. It shares no code with the planner.

const seeds = 300

// modelMaxValue is so small that the values of a few files fill a transaction.
const modelMaxValue = 4000

// modelPatterns has the meaning of each exclusion, for the parts of a name.
var modelPatterns = map[string]func(parts []string) bool{
	"a":    func(p []string) bool { return p[0] == "a" },
	"b/a":  func(p []string) bool { return len(p) > 1 && p[0] == "b" && p[1] == "a" },
	"*/b":  func(p []string) bool { return len(p) > 1 && p[1] == "b" },
	"**/c": func(p []string) bool { return slices.Contains(p, "c") },
	"n/1*": func(p []string) bool { return len(p) > 1 && p[0] == "n" && p[1][0] == '1' },
}

var errInterrupted = errors.New("interrupted")

// A world is a store with random trees at /s and /d, in which a command may be interrupted or meet a rival.
type world struct {
	testStore
	*rand.Rand
	t       *testing.T
	crossed threshold.Record

	rivals       map[string]string // by path, the last value that a rival has written, or "" for a deletion
	transactions int               // that were applied
}

func eachWorld(t *testing.T, test func(*world), thresholds ...string) {
	crossed := threshold.Require(t, append(thresholds, "interrupted", "conflict", "several transactions")...)
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			test(&world{testStore: storeWith("/d2/a=1"), Rand: rand.New(rand.NewPCG(seed, 1)), t: t, crossed: crossed, rivals: map[string]string{}})
		})
	}
}

func (w *world) pick(choices ...string) string { return choices[w.IntN(len(choices))] }

// grow writes a few files, some of which take the place of directories on the other side, and sometimes very many.
func (w *world) grow(root string, heldOneIn int) {
	for range 1 + w.IntN(8) {
		path := root
		for range 1 + w.IntN(3) {
			path += "/" + w.pick("a", "a-b", "b", "c", "e", "f")
		}
		value := w.pick("", "x", "y", strings.Repeat("z", modelMaxValue/2))
		if w.IntN(heldOneIn) == 0 {
			value = heldValue
		}
		w.edit(path + "=" + value)
	}
	for i := range []int{0, 0, 0, 125, 300}[w.IntN(5)] {
		w.edit(fmt.Sprint(root, "/n/", i, "=", w.IntN(8)))
	}
}

// committer applies transactions one by one, and calls check after each. If isHostile, rivals write in between, mostly to
// the files of the plan, and the command may end early.
func (w *world) committer(isHostile bool, check func()) func([]store.Transaction) ([]int64, error) {
	return func(all []store.Transaction) (revs []int64, err error) {
		for i := range all {
			if isHostile && w.IntN(5) == 0 {
				w.interfere(all[w.IntN(len(all))])
			}
			if isHostile && w.IntN(5) == 0 {
				return nil, errInterrupted
			}
			written, err := w.commit(all[i : i+1])
			if err != nil {
				assert.T(w.t, len(w.rivals) > 0, err)
				return nil, err
			}
			revs = append(revs, written...)
			w.transactions++
			w.checkRivals()
			check()
		}
		return revs, nil
	}
}

func (w *world) interfere(t store.Transaction) {
	path := t[w.IntN(len(t))].Path
	if rev, _ := w.Snapshot().Stat(path); rev > store.Missing && w.IntN(2) == 0 {
		w.edit("-" + path)
		w.rivals[path] = ""
		return
	}
	value := fmt.Sprint("rival", w.Int())
	if w.edit(path + "=" + value); w.values(path)[""] == value {
		w.rivals[path] = value
	}
}

// checkRivals fails if a write of a rival is lost. A deletion of a file that the plan has not seen is no conflict.
func (w *world) checkRivals() {
	for path, value := range w.rivals {
		assert.T(w.t, value == "" || w.values(path)[""] == value, path)
	}
}

func (w *world) note(err error) {
	w.crossed.Note("interrupted", errors.Is(err, errInterrupted))
	w.crossed.Note("conflict", err != nil && !errors.Is(err, errInterrupted))
	w.crossed.Note("several transactions", w.transactions > 1)
}

// modelCopy returns the target after a copy, or false if the copy must be refused.
func modelCopy(src, dst map[string]string, patterns []string, prune bool) (want map[string]string, ok bool) {
	names := maps.Clone(src)
	maps.Copy(names, dst)
	want = maps.Clone(dst)
	matched := map[string]bool{}
	for name := range names {
		isLeftOut := src[name] == heldValue || dst[name] == heldValue
		for _, pattern := range patterns {
			if modelPatterns[pattern](strings.Split(name[1:], "/")) {
				matched[pattern], isLeftOut = true, true
			}
		}
		switch value, isInSource := src[name]; {
		case isLeftOut:
		case isInSource:
			want[name], ok = value, true
		case prune:
			delete(want, name)
		}
	}
	for name := range want {
		for end := range name {
			if _, isFile := want[name[:end]]; isFile && name[end] == '/' {
				return nil, false
			}
		}
	}
	return want, ok && len(matched) == len(patterns)
}

func TestCopyAgreesWithTheModel(t *testing.T) {
	eachWorld(t, func(w *world) {
		w.grow("/s", 8)
		w.grow("/d", 8)
		patterns := slices.DeleteFunc(slices.Sorted(maps.Keys(modelPatterns)), func(string) bool { return w.IntN(6) > 0 })
		prune := w.IntN(3) > 0
		for _, isHostile := range []bool{true, true, false} {
			clear(w.rivals) // a new plan has seen their writes
			src, before := w.values("/s"), w.values("/d")
			want, ok := modelCopy(src, before, patterns, prune)
			planned, err := w.plan(prune, patterns...)
			assert.Equal(w.t, ok, err == nil, err)
			if w.crossed.Note("refused", !ok); !ok {
				return
			}
			for _, c := range planned {
				assert.T(w.t, c.Now == nil || c.Want == nil || string(c.Now.Body) != string(c.Want.Body), "an equal file is written")
			}
			_, err = w.committer(isHostile, func() {
				now := w.values("/d")
				for name, value := range before {
					_, stays := want[name]
					_, hasRival := w.rivals["/d"+name]
					got, exists := now[name]
					assert.T(w.t, hasRival || exists && (got == value || got == want[name]) || !exists && !stays, name)
				}
			})(plan.Transactions(planned, modelMaxValue))
			w.note(err)
			if err == nil && len(w.rivals) == 0 {
				assert.Equal(w.t, want, w.values("/d"))
			}
			assert.Equal(w.t, src, w.values("/s"))
			assert.Equal(w.t, "1", w.values("/d2")["/a"])
		}
	}, "refused")
}

func TestMoveAgreesWithTheModel(t *testing.T) {
	eachWorld(t, func(w *world) {
		w.grow("/s", 50)
		files := w.values("/s")
		if w.IntN(4) == 0 { // the target has older copies
			for _, name := range slices.Sorted(maps.Keys(files)) {
				w.edit("/d"+name+"="+files[name], "/s"+name+"="+files[name])
			}
		}
		if w.IntN(8) == 0 {
			w.edit("/d/other=1")
		}
		mustRefuse := w.values("/d")["/other"] != "" || slices.Contains(slices.Collect(maps.Values(files)), heldValue)
		w.crossed.Note("refused", mustRefuse)
		waiting := maps.Clone(files) // once a file has arrived and left its source, a rival may take it
		nothingIsLost := func() {
			src, dst := w.values("/s"), w.values("/d")
			for name, value := range waiting {
				_, hasRival := w.rivals["/s"+name]
				if _, stays := src[name]; !stays && !hasRival {
					moved, hasArrived := dst[name]
					assert.T(w.t, hasArrived && moved == value, name)
					delete(waiting, name)
				}
			}
		}
		for attempt := 0; len(waiting) > 0 && len(w.rivals) == 0; attempt++ {
			m, err := PlanMove(w.tree("/s"), w.tree("/d"), modelMaxValue)
			if assert.Equal(w.t, mustRefuse, err != nil, err); mustRefuse {
				return
			}
			w.note(m.Apply(w.committer(attempt < 5, nothingIsLost)))
		}
		if len(w.rivals) == 0 {
			assert.Equal(w.t, []any{map[string]string{}, files}, []any{w.values("/s"), w.values("/d")})
		}
	}, "refused")
}
