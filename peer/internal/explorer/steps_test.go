package explorer

import (
	"fmt"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
)

// A step is an action of the operator, or an accident.
type step struct {
	text      string
	take      func(*world, state) state
	isAllowed func(*world, state) bool // nil means always
}

// takeStep takes the next step of the scenario, if there is one and it is allowed.
func (w *world) takeStep(s state) (after state, ok bool) {
	if w.isDone(&s) {
		return s, false
	}
	next := w.steps[s.stepsTaken]
	if next.isAllowed != nil && !next.isAllowed(w, s) {
		return s, false
	}
	s = next.take(w, s)
	s.stepsTaken++
	return s, true
}

// isDone reports whether all steps are taken.
func (w *world) isDone(s *state) bool { return int(s.stepsTaken) == len(w.steps) }

// start starts a new process on the host k, with the disk of h.
func (w *world) start(s state, k int, h host, list letters) state {
	h.life = w.host(&s, k).life
	return w.settle(s, k, w.boot(k, h, list))
}

func stop(name rune) step {
	return step{text: fmt.Sprintf("%c stops for good", name), take: func(w *world, s state) state {
		return w.put(s, index(name), host{})
	}}
}

func restart(name rune, list string) step {
	s := clone(name, name, list)
	s.text = fmt.Sprintf("%c restarts with -a %s", name, list)
	return s
}

func clone(from, to rune, list string) step {
	text := fmt.Sprintf("%c starts with a copy of the disk of %c, and -a %s", to, from, list)
	return step{text: text, take: func(w *world, s state) state {
		return w.start(s, index(to), w.host(&s, index(from)), lettersOf(list))
	}}
}

// move also stands for a new name of the same host.
func move(from, to rune, list string) step {
	text := fmt.Sprintf("the disk of %c moves to %c, which starts with -a %s", from, to, list)
	copyDisk, stopOld := clone(from, to, list), stop(from)
	return step{text: text, take: func(w *world, s state) state { return stopOld.take(w, copyDisk.take(w, s)) }}
}

func detach(from, to rune, list string) step {
	text := fmt.Sprintf("%c keeps running while its disk moves to %c, which starts with -a %s", from, to, list)
	copyDisk := clone(from, to, list)
	return step{text: text, take: func(w *world, s state) state {
		h := w.host(&s, index(from))
		h.isDetached = true
		return w.put(copyDisk.take(w, s), index(from), h)
	}}
}

func exchange(one, other rune) step {
	text := fmt.Sprintf("%c and %c restart with each other's disks", one, other)
	return step{text: text, take: func(w *world, s state) state {
		first, second := w.host(&s, index(one)), w.host(&s, index(other))
		s = w.start(s, index(one), second, first.list)
		return w.start(s, index(other), first, second.list)
	}}
}

// awaitReady waits as for /readyz: until the host is a member, and has committed a record with its address.
func awaitReady(name rune) step {
	return step{
		text: fmt.Sprintf("%c is ready", name),
		take: func(_ *world, s state) state { return s },
		isAllowed: func(w *world, s state) bool {
			h := w.host(&s, index(name))
			if !h.isMember {
				return false
			}
			record, committed := w.recordOf(h.memory), w.log(&s, w.epochOf(h.memory)).committed
			return record.Next == nil && record.HasHost(addrOf(index(name))) && w.precedes(h.memory, committed)
		},
	}
}

// restartWith restarts a host after a change of its disk.
func restartWith(name rune, what string, change func(*world, *host)) step {
	return step{text: fmt.Sprintf("%c restarts with %s", name, what), take: func(w *world, s state) state {
		h := w.host(&s, index(name))
		change(w, &h)
		return w.start(s, index(name), h, h.list)
	}}
}

func empty(name rune) step {
	return restartWith(name, "an empty disk", func(_ *world, h *host) { h.journal, h.disk, h.promise = 0, 0, 0 })
}

func rollBack(name rune) step {
	return restartWith(name, "its disk as it was at the start", func(_ *world, h *host) { h.journal, h.promise = root, 0 })
}

func loseLastChange(name rune) step {
	return restartWith(name, "a journal that lacks its last change", func(w *world, h *host) {
		h.journal = max(w.entries.all[h.journal].parent, root)
	})
}

func mountForeign(name rune) step {
	record := ctl.Quorum{Mode: ctl.QuorumOn, Identity: "OTHER", Since: 1, Current: disksOf("xyz")}
	data := codec.EpochData{Cluster: record.Identity, Rev: 100, Quorum: record.String()}
	return restartWith(name, "a disk of another cluster", func(w *world, h *host) {
		h.journal, h.disk, h.promise = w.entries.id(entry{EpochData: data}), 'X', 0
	})
}
