package store

import "regexp"

// A pairWatch is a watch of the store.
type pairWatch struct {
	glob    string
	rev     int64
	watcher *Watcher
	got     []Event
	err     error // argument of the callback

	ended     bool    // it was cancelled, or an Install or a Jump has ended it
	want      []Event // all that it gets, if it has ended
	wantError error
}

func (p *pair) watch() {
	w := &pairWatch{glob: p.glob(), rev: p.rev()}
	g := MustParseGlob(w.glob)
	var s *Snapshot
	w.watcher, s = p.store.Watch(g, w.rev, func(events []Event, err error) { w.got, w.err = append(w.got, events...), err })
	for next := w.rev; next <= s.Rev(); {
		events, after, err := p.store.Events(g, next, s.Rev(), 1+p.choose(8)*eventOverhead)
		p.same("watch is too late", p.model.missed(next, w.glob, true), err != nil)
		if err != nil {
			p.same("watch", ErrTooLate, err)
			w.watcher.Cancel()
			return
		}
		w.got, next = append(w.got, events...), after
	}
	p.watches = append(p.watches, w)
}

func (p *pair) cancelWatch() {
	if len(p.watches) > 0 {
		w := p.watches[p.choose(len(p.watches))]
		if w.watcher.Cancel(); !w.ended {
			w.ended, w.want = true, p.model.matching(w.glob, w.rev)
		}
	}
}

// checkWatches checks that each watch has all its events, once and in order. It returns the number of those in progress.
func (p *pair) checkWatches() (pending int) {
	for _, w := range p.watches {
		want := w.want
		if !w.ended {
			want = p.model.matching(w.glob, w.rev)
			pending++
		}
		p.same("error of the watch for "+w.glob, w.wantError, w.err)
		p.same("number of events for "+w.glob, len(want), len(w.got))
		for i := range want {
			p.sameEvent("watch for "+w.glob, want[i], w.got[i])
		}
	}
	return pending
}

// freeze returns a function to call after an Install or a Jump, for the watches that it ends. These must have the events
// from before.
func (p *pair) freeze() func(ends func(*pairWatch) bool) {
	before := map[*pairWatch][]Event{}
	for _, w := range p.watches {
		if !w.ended {
			before[w] = p.model.matching(w.glob, w.rev)
		}
	}
	return func(ends func(*pairWatch) bool) {
		for w, events := range before {
			if ends(w) {
				w.ended, w.want, w.wantError = true, events, ErrTooLate
			}
		}
	}
}

// matching returns all events from rev on that match. More is set if a further event of the same transaction matches.
func (m *model) matching(pattern string, rev int64) (events []Event) {
	glob := globRegexp(pattern)
	for i, e := range m.events {
		if e.Rev >= max(rev, 1) && glob.MatchString(e.Path) {
			e.More = e.More && m.moreMatch(glob, i+1)
			events = append(events, e)
		}
	}
	return events
}

// moreMatch reports whether an event from number i to the end of its transaction matches.
func (m *model) moreMatch(glob *regexp.Regexp, i int) bool {
	return glob.MatchString(m.events[i].Path) || m.events[i].More && m.moreMatch(glob, i+1)
}
