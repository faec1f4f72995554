package client_test

import (
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/store"
)

// follow returns a function for the next event of a follower of /app.
func (h *durableHost) follow() func() (client.Event, error, bool) {
	cl, err := h.dial(client.Config{})
	assert.Equal(h.t, nil, err)
	next, stop := iter.Pull2(cl.Follow(h.t.Context(), "/app/**"))
	h.t.Cleanup(stop)
	return next
}

// unseen makes changes while no client is connected, and pushes them out of the history.
func (h *durableHost) unseen(change func()) {
	h.server.Swap(nil).Close()
	change()
	for range h.applied.History() {
		h.set("/other")
	}
	h.serve()
}

func (h *durableHost) del(path string) {
	h.applied.Apply(store.Mutation{Op: store.Del, Path: path, Guard: store.Clobber}.Append(nil))
}

// nextStep returns the changes up to the next event without More.
func nextStep(t *testing.T, next func() (client.Event, error, bool)) (step []string) {
	for {
		ev, err, _ := next()
		assert.Equal(t, nil, err)
		switch {
		case ev.IsSet():
			step = append(step, "set "+ev.Path)
		case ev.IsDel():
			step = append(step, "del "+ev.Path)
		}
		if !ev.More {
			return step
		}
	}
}

func TestFollowYieldsOnlyTheDifferencesOfAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startDurableHost(t)
		h.set("/app/same")
		h.set("/app/changed")
		h.set("/app/file")
		next := h.follow()
		assert.Equal(t, []string{"set /app/changed", "set /app/file", "set /app/same"}, nextStep(t, next))
		h.unseen(func() {
			h.del("/app/file")
			h.set("/app/file/below")
			h.set("/app/changed")
			h.set("/app/brief")
			h.del("/app/brief")
		})
		assert.Equal(t, []string{"del /app/file", "set /app/file/below", "set /app/changed"}, nextStep(t, next))
		h.set("/app/same")
		assert.Equal(t, []string{"set /app/same"}, nextStep(t, next))
	})
}

func TestFollowTakesNoRevisionJumpForAGap(t *testing.T) {
	for _, isAfterGap := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			h := startDurableHost(t)
			next := h.follow()
			nextStep(t, next)
			if isAfterGap { // the client has been told TOO_LATE, but has not read the state yet
				h.skipAhead()
				synctest.Wait()
				h.applied.Jump(nil)
			} else {
				h.unseen(func() { h.applied.Jump(nil) })
			}
			_, err, _ := next()
			wantErr(t, err, client.ErrNewCluster)
		})
	}
}

// skipAhead installs a later snapshot without history, which ends all watches.
func (h *durableHost) skipAhead() {
	tree := h.applied.Snapshot()
	b := store.NewBuilder(tree.Rev() + 10)
	for e := range tree.Files(0) {
		assert.Equal(h.t, nil, b.Add(e))
	}
	assert.Equal(h.t, nil, h.applied.Install(b))
}

// A mirrorTest changes /app at random, and compares a mirror with the tree after each step of the follower.
type mirrorTest struct {
	*durableHost
	rand     *rand.Rand
	next     func() (client.Event, error, bool)
	versions []*store.Snapshot // after each transaction
	mirror   map[string]string
	rev      int64 // of the last step
	states   int
}

func describeFile(rev int64, body []byte) string { return fmt.Sprint(rev, len(body)) }

// transact changes some files. Large values make the client drop events in the middle of a transaction.
func (m *mirrorTest) transact(maxSize int) {
	var t store.Transaction
	for _, k := range m.rand.Perm(16)[:1+m.rand.IntN(16)] {
		c := store.Change{Op: store.Del, Path: fmt.Sprint("/app/", k), Guard: store.Clobber}
		if m.rand.IntN(4) > 0 {
			c.Op, c.Body = store.Set, make([]byte, maxSize-m.rand.IntN(10))
		}
		t = append(t, c)
	}
	assert.Equal(m.t, nil, m.applied.Apply(t.Append(nil)).Err)
	m.versions = append(m.versions, m.applied.Snapshot())
}

func (m *mirrorTest) filesAt(rev int64) map[string]string {
	files := map[string]string{}
	for len(m.versions) > 1 && m.versions[1].Rev() <= rev {
		m.versions = m.versions[1:]
	}
	for e := range m.versions[0].All(store.MustParseGlob("/app/**")) {
		files[e.Path] = describeFile(e.Rev, e.Body)
	}
	return files
}

// read takes up to n events, while the mirror is behind.
func (m *mirrorTest) read(n int) {
	for ; n > 0 && m.rev < m.versions[len(m.versions)-1].Rev(); n-- {
		ev, err, _ := m.next()
		assert.Equal(m.t, nil, err)
		switch before := m.mirror[ev.Path]; {
		case ev.IsSet():
			m.mirror[ev.Path] = describeFile(ev.Rev, ev.Body)
			assert.NotEqual(m.t, before, m.mirror[ev.Path], "a repeated set")
		case ev.IsDel():
			assert.T(m.t, before != "" || !ev.IsState(), "a needless delete")
			delete(m.mirror, ev.Path)
		default:
			m.states++
		}
		if !ev.More {
			assert.T(m.t, ev.Rev > m.rev && maps.Equal(m.filesAt(ev.Rev), m.mirror), m.rev, ev.Rev, m.mirror)
			m.rev = ev.Rev
		}
	}
}

func (m *mirrorTest) run(maxSize int) {
	change := func() { m.transact(maxSize) }
	read := func() { m.read(m.rand.IntN(30)) }
	steps := []func(){
		change, change, change, read, read, m.skipAhead,
		func() { m.unseen(change) },
		func() { m.unseen(func() {}) },
		func() { m.restart(time.Minute) },
	}
	change()
	for range 30 {
		steps[m.rand.IntN(len(steps))]()
		synctest.Wait()
	}
	m.read(1e6)
}

func TestMirrorOfAFollowerEqualsTheTree(t *testing.T) { testMirrors(t, 40, 10) }

func TestMirrorOfLargeFilesEqualsTheTree(t *testing.T) {
	need.Slow(t)
	seeds := uint64(15)
	if testing.Short() { // with the race detector, each seed takes over ten seconds
		seeds = 1
	}
	testMirrors(t, seeds, 1<<20)
}

func testMirrors(t *testing.T, seeds uint64, maxSize int) {
	gaps := 0
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := startDurableHost(t)
				m := mirrorTest{durableHost: h, rand: rand.New(rand.NewPCG(seed, 0)), next: h.follow(), mirror: map[string]string{}}
				m.run(maxSize)
				gaps += m.states - 1
			})
		})
	}
	t.Log(gaps, "gaps")
	assert.T(t, gaps > 0)
}
