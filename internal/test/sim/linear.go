package sim

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/ha/doozerd/store"
)

// linearTimeout limits the search for an order. Usually it takes a moment, but a busy machine may stop this process for long.
const linearTimeout = 5 * time.Minute

// checkLinearizable checks that the writes and the reads behind barriers in each cluster are linearizable.
func (c *checker) checkLinearizable() {
	for _, h := range c.clusters() {
		ops := c.operations(h)
		if c.w.failed() {
			return
		}
		numberWrites(ops)
		if result := porcupine.CheckOperationsTimeout(registers, ops, linearTimeout); result != porcupine.Ok {
			c.w.fail("the clients' history in %s is not linearizable: %v", h.cluster, result)
		}
	}
}

// operations returns what clients did in h. The files that h began with count as writes before all others. A write whose
// outcome the client does not know ends when a node first applies it.
func (c *checker) operations(h *history) (ops []porcupine.Operation) {
	add := func(r *record, called, returned time.Duration) {
		ops = append(ops, porcupine.Operation{ClientId: r.client, Input: r, Output: r, Call: int64(called), Return: int64(max(called, returned))})
	}
	for path, f := range h.start {
		if !strings.HasPrefix(path, keyDir) {
			continue
		}
		r := &record{op: op{mark: markOf([]byte(f.body)), kind: store.Set, path: path, guard: store.Clobber}, outcome: outcome{f.rev, true}}
		add(r, -1, -1)
	}
	claimed := map[int64]bool{}
	for _, r := range c.records {
		if r.history == h && !r.unknown && (r.read || r.outcome.rev > h.firstRev) {
			told := *r // after a failover, a client may learn the rev of a write that an escape has adopted
			told.op.guard = h.comparableGuard(r.outcome.rev, r.op.guard)
			add(&told, r.called, r.returned)
			claimed[r.outcome.rev] = !r.read
		}
	}
	for _, r := range c.records {
		if rev := h.writes[r.op.mark]; !r.read && (r.unknown || r.history != h) && rev > h.firstRev && r.op.kind == store.Set {
			u := *r
			u.outcome = outcome{rev, true}
			u.op.guard = h.comparableGuard(rev, r.op.guard)
			add(&u, r.called, h.at(rev).at)
		}
	}
	for path, revs := range h.deletes {
		for _, rev := range revs {
			if rev > h.firstRev && !claimed[rev] {
				c.addUnclaimedDelete(h, path, rev, add)
			}
		}
	}
	return ops
}

// addUnclaimedDelete adds a delete that no client was told of. A delete has no mark, so it may be any delete of the path
// whose outcome is unknown, or a second copy of one that was sent again. One of their guards must have passed.
func (c *checker) addUnclaimedDelete(h *history, path string, rev int64, add func(*record, time.Duration, time.Duration)) {
	at := h.at(rev).at
	called, guards := at, []int64(nil)
	for _, r := range c.records {
		if r.op.kind == store.Del && r.op.path == path && (r.unknown || r.history != h || r.copies > 1) && r.called <= at {
			called, guards = min(called, r.called), append(guards, r.op.guard)
		}
	}
	if len(guards) == 0 {
		c.w.fail("nobody asked for the delete of %s at rev %d", path, rev)
		return
	}
	guard := slices.Max(guards)
	if slices.Contains(guards, store.Clobber) {
		guard = store.Clobber
	}
	add(&record{op: op{kind: store.Del, path: path, guard: h.comparableGuard(rev, guard)}, outcome: outcome{rev, true}}, called, at)
}

// comparableGuard returns the guard of a write at rev, to compare with revs of h. If the survivor of an escape had
// accepted the write before, its guard is a rev of the former cluster, and no guard takes its place.
func (h *history) comparableGuard(rev, guard int64) int64 {
	if rev <= h.adoptedRev {
		return store.Clobber
	}
	return guard
}

// numberWrites numbers the writes to each path by their revs. That is the only order that the answers allow, so
// porcupine need not try any other.
func numberWrites(ops []porcupine.Operation) {
	var writes []*record
	for _, o := range ops {
		if r := o.Input.(*record); !r.read {
			writes = append(writes, r)
		}
	}
	slices.SortFunc(writes, func(a, b *record) int { return cmp.Compare(a.outcome.rev, b.outcome.rev) })
	turns := map[string]int{}
	for _, r := range writes {
		turns[r.op.path]++
		r.order = turns[r.op.path]
	}
}

// registerState is the file at one path, and the number of writes to it.
type registerState struct {
	file
	writes int
}

// registers is the model that the history must match: the file at each path is what was written to it last.
var registers = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byPath := map[string][]porcupine.Operation{}
		for _, o := range history {
			p := o.Input.(*record).op.path
			byPath[p] = append(byPath[p], o)
		}
		var parts [][]porcupine.Operation
		for _, p := range slices.Sorted(maps.Keys(byPath)) {
			parts = append(parts, byPath[p])
		}
		return parts
	},
	Init: func() any { return registerState{} },
	Step: func(state, input, _ any) (bool, any) {
		r, now := input.(*record), state.(registerState)
		if r.read {
			return r.seen == now.file, state
		}
		passes := r.op.guard == store.Clobber || r.op.guard >= now.rev
		if r.order != now.writes+1 || r.outcome.ok != passes {
			return false, state
		}
		switch {
		case !passes:
			return true, registerState{now.file, r.order}
		case r.op.kind == store.Del:
			return true, registerState{writes: r.order}
		}
		return true, registerState{file{r.op.mark, r.outcome.rev}, r.order}
	},
}
