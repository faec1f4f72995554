package explorer

import "strings"

// This file lists what can happen in a state. It models consensus and the recorder.

type event struct {
	kind eventKind
	host int
	view view // of hears
}

type eventKind uint8

const (
	operates eventKind = iota // the next step of the scenario
	hears                     // the machine of a host acts on some messages
	crashes
	follows // a member applies or stores a change
	proposes
)

// eachEvent passes on the states that can follow s, always in the same order.
func (w *world) eachEvent(s state, yield func(event, state)) {
	if s.begunTwice { // a state has room for one log of each epoch
		return
	}
	happens := func(e event, after state) {
		if after != s {
			yield(e, w.tidy(after))
		}
	}
	if after, ok := w.takeStep(s); ok {
		happens(event{kind: operates}, after)
	}
	for k := range maxHosts {
		h := w.host(&s, k)
		if !h.runs() {
			continue
		}
		w.eachView(s, k, happens)
		if s.left.crashes > 0 {
			after := w.start(s, k, h, h.list)
			after.left.crashes--
			happens(event{kind: crashes, host: k}, after)
		}
		if h.isMember {
			w.eachProgress(s, k, happens)
			w.eachProposal(s, k, happens)
		}
	}
}

// eachProgress lets the member k follow its log. Only a slow disk falls behind the memory.
func (w *world) eachProgress(s state, k int, happens func(event, state)) {
	e, stored := event{kind: follows, host: k}, w.store(s, k)
	happens(e, stored)
	switch {
	case w.slowDisks:
		happens(e, w.apply(s, k))
	case stored == s:
		happens(e, w.store(w.apply(s, k), k))
	}
}

// apply lets the member k apply the next entry of its log.
func (w *world) apply(s state, k int) state {
	h := w.host(&s, k)
	last := w.log(&s, w.epochOf(h.memory)).last
	if h.memory == last {
		return s
	}
	h.memory = w.next(h.memory, last)
	return w.settle(s, k, h)
}

// store takes one step of the recorder. A journal is cut at the common prefix, and then gets the later changes. It
// reports once it has the first change of the epoch.
func (w *world) store(s state, k int) state {
	h := w.host(&s, k)
	e := w.epochOf(h.memory)
	l := w.log(&s, e)
	switch {
	case h.isDetached:
		return s
	case h.journal == 0: // an empty disk gets a snapshot, and a new identity
		h.journal, h.disk = h.memory, byte('N'+k)
	case h.journal == h.memory:
	case w.isPastRestarts(&s) && h.hasReported && w.epochOf(h.journal) < e: // nobody would read the steps between
		h.journal = l.first
	case w.precedes(h.journal, h.memory):
		h.journal = w.next(h.journal, h.memory)
	case w.precedes(h.memory, h.journal):
		return s
	default:
		h.journal = w.commonPrefix(h.journal, h.memory)
	}
	if w.epochOf(h.journal) == e && h.promise <= e {
		h.promise, h.hasReported = e, true
		l.reports[k] = report{h.disk, h.journal}
		s.logs[e] = w.commit(l)
	}
	return w.settle(s, k, h)
}

// eachProposal lets the member k propose a write or a record. A guard would fail the record of a member that lags.
func (w *world) eachProposal(s state, k int, happens func(event, state)) {
	memory := w.host(&s, k).memory
	e := w.epochOf(memory)
	if memory != w.log(&s, e).last {
		return
	}
	if s.left.writes > 0 {
		after := w.decide(s, k, "")
		after.left.writes--
		happens(event{kind: proposes, host: k}, after)
	}
	if w.changes == 0 {
		return
	}
	for _, record := range w.recordsBy(w.rosterOf(&s, e, k)).possible {
		beginsChange := strings.Contains(record, "\nnext ")
		if beginsChange && s.left.changes == 0 {
			continue
		}
		after := w.decide(s, k, record)
		if beginsChange {
			after.left.changes--
		}
		happens(event{kind: proposes, host: k}, after)
	}
}

// decide lets the member k append a record, or with "" a write, to its log.
func (w *world) decide(s state, k int, record string) state {
	h := w.host(&s, k)
	e := w.epochOf(h.memory)
	l := w.log(&s, e)
	l.last = w.extend(l.last, record)
	s.logs[e] = w.commit(l)
	h.memory = l.last
	return w.settle(s, k, h)
}
