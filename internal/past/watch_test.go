package past

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/test/threshold"
	"github.com/ha/doozerd/store"
)

// beginEpoch restarts the host as a durable cluster does: revs skip ahead, and nothing is lost.
func (h *host) beginEpoch() {
	tree := h.store.Snapshot()
	origin, _, _ := tree.Get(ctl.OriginPath)
	b := snapshotOf(h.store, h.history)
	must(0, b.SkipTo((tree.Rev()/store.JumpSize+1)*store.JumpSize))
	h.stop()
	h.store = store.New(h.history)
	must(0, h.store.Install(b))
	h.write("", ctl.OriginPath+"="+string(ctl.ParseOrigin(origin).With(h.cluster, tree.Rev()).Append(nil)))
	h.cluster += "x"
	h.rotate()
}

func eventText(e store.Event) string {
	return fmt.Sprint(e.Rev, e.Op, e.Path, string(e.Body), e.More, e.Session, e.Changed)
}

func collect(got *[]string) func([]store.Event, time.Time) error {
	return func(events []store.Event, _ time.Time) error {
		for _, e := range events {
			*got = append(*got, eventText(e))
		}
		return nil
	}
}

// watch returns a Watch up to the present.
func (h *host) watch(glob string, after int64, got *[]string) Watch {
	return Watch{Glob: store.MustParseGlob(glob), After: after, UpTo: h.store.Snapshot().Rev(), Visit: collect(got)}
}

// A liveWatch has all that a watch without a pause has got.
type liveWatch struct {
	glob   *store.Glob
	events []store.Event
}

// follow adds the changes of a step, which all fit into the history.
func (l *liveWatch) follow(s *store.Store, after int64) {
	after = max(after, s.Snapshot().Rev()/store.JumpSize*store.JumpSize)
	for next := after + 1; next <= s.Snapshot().Rev(); {
		events, following, err := s.Events(l.glob, next, s.Snapshot().Rev(), 1<<20)
		must(0, err)
		l.events, next = append(l.events, slices.DeleteFunc(events, func(e store.Event) bool { return store.IsPulse(e.Path) })...), following
	}
}

func (l *liveWatch) between(after, upTo int64) (texts []string) {
	for _, e := range l.events {
		if after < e.Rev && e.Rev <= upTo {
			texts = append(texts, eventText(e))
		}
	}
	return texts
}

// A replay has exactly the changes of a live watch, up to the present or up to a gap. It has a gap only for a reason.
func TestMissedChangesAreThoseOfALiveWatch(t *testing.T) {
	crossed := threshold.Require(t, "gap", "epoch", "jump")
	for seed := range uint64(60) {
		w := &witness{newHost(t, 8), rand.New(rand.NewPCG(seed, 2)), map[int64]trueChange{}}
		w.write("", store.LevelPath+"=3")
		live := &liveWatch{glob: store.MustParseGlob([]string{"/a/*", "/**", "/ctl/session/*"}[seed%3])}
		var revs []int64
		var jumpedAt int64
		isWhole := seed%2 == 0
		for range 60 {
			before := w.store.Snapshot().Rev()
			revs = append(revs, before)
			switch dice := w.random.IntN(40); {
			case dice < 2:
				w.beginEpoch()
			case dice == 2 && seed%5 == 0:
				w.recover()
				jumpedAt = before
			case dice < 6:
				w.rotate()
			case !isWhole:
				w.step()
			case dice < 12:
				w.endSession()
			default:
				w.change([][]string{{"/a/"}, {"/a/", "/b/", "/a/x"}, {"/ctl/session/"}}[dice%3]...)
			}
			if w.store.Snapshot().Rev() > before {
				live.follow(w.store, before)
			}
		}
		r, present := New(w.config()), w.store.Snapshot().Rev()
		for _, after := range revs {
			if _, _, err := w.store.Events(live.glob, after+1, present, 1); err == nil {
				continue // the history is enough
			}
			var got []string
			upTo, err := r.Missed(t.Context(), Watch{Glob: live.glob, After: after, UpTo: present, Visit: collect(&got)})
			assert.Equal(t, live.between(after, upTo), got, seed, after)
			crossed.Note("gap", err != nil)
			crossed.Note("epoch", err == nil && after/store.JumpSize < present/store.JumpSize)
			crossed.Note("jump", after <= jumpedAt)
			switch {
			case after <= jumpedAt:
				assert.Equal(t, []any{after, ErrGap}, []any{upTo, err}, seed)
			case isWhole || !errors.Is(err, ErrGap):
				assert.Equal(t, []any{present, nil}, []any{upTo, err}, seed, after)
			}
		}
	}
}

// On a full disk, the journal never catches up. Watches take turns, so their waits would add up.
func TestOnlyOneWatchWaitsForAStalledJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, 2)
		h.write("", "/a=stored")
		stall := func() (after int64) {
			after = h.store.Snapshot().Rev()
			h.stop()
			for i := range 5 {
				h.write("", fmt.Sprint("/a=", i))
			}
			return after
		}
		config := h.config()
		config.MayLag = true
		r := New(config)
		waits := func(after int64) bool {
			began := time.Now()
			_, err := r.Missed(t.Context(), h.watch("/a", after, new([]string)))
			assert.Equal(t, ErrGap, err)
			return time.Now().After(began)
		}
		for range 2 {
			after := stall()
			assert.Equal(t, []bool{true, false, false}, []bool{waits(after), waits(after), waits(after)})
			h.rotate()
		}
	})
}
