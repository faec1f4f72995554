package past

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/store"
)

// An outcome is all that a watch gets from Missed.
type outcome struct {
	events []string
	upTo   int64
	err    error
}

// resumeTogether lets all watches wait for the same pass. It must run in a bubble of synctest.
func resumeTogether(ctx context.Context, r *Reader, watches []Watch) []outcome {
	outcomes := make([]outcome, len(watches))
	var resuming sync.WaitGroup
	r.passes.turn <- struct{}{}
	for i, w := range watches {
		o := &outcomes[i]
		if w.Visit == nil {
			w.Visit = collect(&o.events)
		}
		resuming.Go(func() { o.upTo, o.err = r.Missed(ctx, w) })
	}
	synctest.Wait()
	<-r.passes.turn
	resuming.Wait()
	return outcomes
}

// writeMany writes n values of a size to a file, and returns the rev before.
func (h *host) writeMany(path string, n, size int) (before int64) {
	before = h.store.Snapshot().Rev()
	for range n {
		h.write("", path+"="+strings.Repeat("x", size))
	}
	return before
}

func TestFleetSharesOnePass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, 2)
		var watches []Watch
		for i := range 200 {
			after := h.writeMany(fmt.Sprint("/host/", i, "/a"), 1, 1)
			watches = append(watches, Watch{Glob: store.MustParseGlob(fmt.Sprint("/host/", i, "/*")), After: after, UpTo: after + 1})
		}
		h.writeMany("/other", 5, 1)
		config, passes := h.config(), 0
		list := config.Segments
		config.Segments = func(journal string) ([]string, error) {
			passes++
			return list(journal)
		}
		for i, o := range resumeTogether(t.Context(), New(config), watches) {
			assert.Equal(t, []any{1, watches[i].UpTo, nil}, []any{len(o.events), o.upTo, o.err}, i)
		}
		assert.Equal(t, 1, passes)
	})
}

// The journals have gaps. Neither the other watches of a pass nor the marks of earlier ones may change an outcome.
func TestSharedPassEqualsOwnPasses(t *testing.T) {
	globs := []string{"/a/*", "/a/x*", "/b/**", "/**", "/ctl/session/*"}
	for seed := range uint64(6) {
		synctest.Test(t, func(t *testing.T) {
			w := &witness{newHost(t, 8), rand.New(rand.NewPCG(seed, 3)), map[int64]trueChange{}}
			w.write("", store.LevelPath+"=3")
			var revs []int64
			for range 60 {
				revs = append(revs, w.store.Snapshot().Rev())
				switch w.random.IntN(20) {
				case 0:
					w.beginEpoch()
				case 1:
					w.writeMany("/large", 2, markDistance/2)
				default:
					w.step()
				}
			}
			var watches []Watch
			for range 30 {
				from := w.random.IntN(30)
				watch := Watch{Glob: store.MustParseGlob(globs[w.random.IntN(len(globs))]), After: revs[from], UpTo: revs[from+w.random.IntN(30)]}
				if w.random.IntN(3) == 0 {
					watch.Allows = func(path string) bool { return strings.HasPrefix(path, "/a/") }
				}
				watches = append(watches, watch)
			}
			r := New(w.config())
			for i, together := range resumeTogether(t.Context(), r, watches) {
				alone := resumeTogether(t.Context(), New(w.config()), watches[i:i+1])[0]
				assert.Equal(t, alone, together, seed, i)
				assert.Equal(t, alone, resumeTogether(t.Context(), r, watches[i:i+1])[0], seed, i)
			}
		})
	}
}

// The clients always take their events at last, so a patience for each transaction would never end.
func TestSlowClientsLeaveThePass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, 2)
		after := h.writeMany("/a", 100, 1)
		errSlow := errors.New("slow")
		slow := h.watch("/a", after, nil)
		slow.Visit = func(_ []store.Event, deadline time.Time) error {
			select {
			case <-time.After(passPatience / 3):
				return nil
			case <-time.After(time.Until(deadline)):
				return errSlow
			}
		}
		fast := slow
		fast.Visit = nil
		outcomes := resumeTogether(t.Context(), New(h.config()), []Watch{slow, slow, fast})
		assert.Equal(t, []error{errSlow, errSlow, nil}, []error{outcomes[0].err, outcomes[1].err, outcomes[2].err})
		assert.Equal(t, 100, len(outcomes[2].events))
	})
}

// A pass that reads the beginning of the segment again would find the damage there, and report a gap.
func TestPassBeginsAtAMark(t *testing.T) {
	h := newHost(t, 2)
	first := h.writeMany("/other", 100, markDistance/10)
	after := h.writeMany("/a", 1, 1)
	h.writeMany("/other", 5, 1)
	r := New(h.config())
	must(r.Missed(t.Context(), h.watch("/a", first, new([]string))))
	must(h.out.WriteAt([]byte("damage"), markDistance))

	var got []string
	_, err := r.Missed(t.Context(), h.watch("/a", after, &got))
	assert.Equal(t, []any{1, nil}, []any{len(got), err})
	_, err = New(h.config()).Missed(t.Context(), h.watch("/a", after, &got))
	assert.Equal(t, ErrGap, err)
}

// The two segments have the same time, and records of the same lengths.
func TestMarkOfAnotherFileIsIgnored(t *testing.T) {
	var hosts []*host
	var after int64
	for _, path := range []string{"/b", "/c"} {
		h := newHost(t, 2)
		h.writeMany(path, 30, markDistance/10)
		after = h.writeMany("/a", 1, 1)
		h.writeMany(path, 5, 1)
		h.stop()
		hosts = append(hosts, h)
	}
	r := New(hosts[0].config())
	must(r.Missed(t.Context(), hosts[0].watch("/a", after, new([]string))))
	must(0, os.Rename(hosts[1].file, hosts[0].file))
	var got []string
	_, err := r.Missed(t.Context(), hosts[0].watch("/a", after, &got))
	assert.Equal(t, []any{1, nil}, []any{len(got), err})
}

// In the bubble, only the visits and the rests take time. Each slice covers four revs.
func TestPassRestsBesideWritesUnlessItFallsBehind(t *testing.T) {
	for changesPerSlice, mayRest := range map[int64]bool{0: false, 1: true, 4: false} {
		synctest.Test(t, func(t *testing.T) {
			h := newHost(t, 2)
			after := h.store.Snapshot().Rev()
			for range 20 {
				h.write("", "/a/1=", "/a/2=", "/a/3=", "/a/4=")
			}
			watch := h.watch("/a/*", after, nil)
			config, rev := h.config(), int64(0)
			config.Rev = func() int64 {
				rev += changesPerSlice
				return rev
			}
			var visited time.Time
			rests := 0
			watch.Visit = func([]store.Event, time.Time) error {
				if !visited.IsZero() && time.Now().After(visited) {
					rests++
				}
				visited = <-time.After(workSlice)
				return nil
			}
			upTo, err := New(config).Missed(t.Context(), watch)
			assert.Equal(t, []any{watch.UpTo, nil, mayRest}, []any{upTo, err, rests > 0}, changesPerSlice)
		})
	}
}

func TestBeginsWithAny(t *testing.T) {
	has := beginsWithAny([]string{"/c", "/a/b/", "/a/", "/a/b/c", "/ab"})
	for path, want := range map[string]bool{"": false, "/a": false, "/a/z": true, "/a/b/d": true, "/aa": false, "/abc": true, "/b": false, "/c": true, "/d": false} {
		assert.Equal(t, want, has([]byte(path)), path)
	}
}
