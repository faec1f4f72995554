package explorer

import (
	"fmt"
	"hash/maphash"
	"slices"
)

// rules is a set of the rules that no state may break.
type rules uint8

const (
	beginsOnce         rules = 1 << iota // at most one process begins an epoch
	keepsCommitted                       // an epoch begins with all that an earlier one has committed, or ever commits
	confirmsOnlyLatest                   // no barrier or renewal is confirmed in an epoch once a later one has begun
	noCopyCounts                         // the first hosts never have a record with a host of scenario.copies
	heals                                // if the network heals and the operator goes on, the cluster commits again

	allRules = heals<<1 - 1
)

// checks return how a state breaks their rule, or "".
var checks = []struct {
	rule  rules
	check func(*world, *state) string
}{
	{beginsOnce, (*world).secondBeginning},
	{keepsCommitted, (*world).lostChange},
	{confirmsOnlyLatest, (*world).lateConfirmation},
	{noCopyCounts, (*world).listedCopy},
	{heals, (*world).failureToHeal},
}

// violation returns how s breaks a rule that the scenario checks, or "".
func (w *world) violation(s *state) string {
	checked := allRules &^ w.waived
	if w.breaks != 0 {
		checked = w.breaks
	}
	for _, c := range checks {
		if checked&c.rule == 0 {
			continue
		}
		if text := c.check(w, s); text != "" {
			return text
		}
	}
	return ""
}

func (w *world) secondBeginning(s *state) string {
	if s.begunTwice {
		return "an epoch has begun twice"
	}
	return ""
}

func (w *world) lostChange(s *state) string {
	for e := range int8(maxEpochs) {
		committed := w.log(s, e).committed
		for later := e + 1; later < maxEpochs && committed != 0; later++ {
			first := w.log(s, later).first
			if first != 0 && !w.precedes(committed, first) {
				return fmt.Sprintf("epoch %d lacks the committed change %s", later, w.revOf(committed))
			}
		}
	}
	return ""
}

func (w *world) lateConfirmation(s *state) string {
	latest := int8(maxEpochs - 1)
	for s.logs[latest] == 0 {
		latest--
	}
	for e := range latest {
		l := w.log(s, e)
		if l.last != 0 && l.committed != 0 && w.isConfirmed(w.rosterOf(s, e, 0)) {
			return fmt.Sprintf("epoch %d confirms a renewal after epoch %d has begun", e, latest)
		}
	}
	return ""
}

func (w *world) listedCopy(s *state) string {
	for _, clone := range w.copies {
		for _, name := range w.listed {
			if w.recordOf(w.host(s, index(name)).memory).HasHost(addrOf(index(clone))) {
				return fmt.Sprintf("%c lists the copy at %c", name, clone)
			}
		}
	}
	return ""
}

func (w *world) failureToHeal(from *state) string {
	if text := w.heal(*from, w.endsWith != ""); text != "" || !w.tolerates {
		return text
	}
	s := *from
	for ok := true; ok; {
		s, ok = w.takeStep(s)
	}
	for k := range maxHosts {
		if s.hosts[k] != 0 && w.heal(w.put(s, k, host{}), false) != "" {
			return fmt.Sprintf("the cluster does not commit again without %c", letter(k))
		}
	}
	return ""
}

// A healing is the argument of heal.
type healing struct {
	state          uint64 // its hash
	completesLists bool
}

// heal follows one fair order of events, in which all hosts hear each other. It returns what goes wrong, or "".
func (w *world) heal(s state, completesLists bool) string {
	s.late, s.left = [maxHosts][2]id{}, budget{}
	s = w.tidy(s)
	key := healing{maphash.Comparable(w.seed, s), completesLists}
	return remember(w.healings, key, func() string {
		w.healings[key] = "the cluster never comes to rest" // the result if this state returns
		next := w.fairEvent(s, completesLists)
		switch serving := w.servingEpoch(&s); {
		case next.begunTwice || w.isEndless(&next):
			return "the cluster never comes to rest"
		case next != s:
			return w.heal(next, completesLists)
		case serving < 0:
			return "the cluster does not commit again"
		case !w.isDone(&s):
			return "the operator waits in vain until " + w.steps[s.stepsTaken].text
		case completesLists:
			return w.wrongList(w.log(&s, serving).last)
		}
		return ""
	})
}

func (w *world) wrongList(last id) string {
	if slices.Equal(w.recordOf(last).Hosts().All(), lettersOf(w.endsWith).addrs()) {
		return ""
	}
	return "the cluster heals with " + w.describeRecord(last)
}

// isEndless reports whether a host has gone through more ballots or changes than any scenario needs.
func (w *world) isEndless(s *state) bool {
	isLong := func(l id) bool { return w.placeInEpoch(w.logs.all[l].last) > maxChanges }
	return w.highestPromise(s) >= maxEpochs-1 || slices.ContainsFunc(s.logs[:], isLong)
}

func (w *world) highestPromise(s *state) (highest int8) {
	for k := range maxHosts {
		highest = max(highest, int8(w.messages.all[w.host(s, k).machine].Promised))
	}
	return highest
}

// fairEvent returns the next state, or s if nothing happens. A list changes, or a timer runs out, only when nothing
// else happens.
func (w *world) fairEvent(s state, completesLists bool) state {
	if next, ok := w.takeStep(s); ok {
		return next
	}
	if next := w.firstAction(s, false); next != s {
		return next
	}
	serving := w.servingEpoch(&s)
	switch {
	case serving < 0:
		return w.firstAction(s, true)
	case !completesLists:
		return s
	case w.highestPromise(&s) > serving: // that host could never join
		return w.firstAction(s, true)
	}
	for k := range maxHosts {
		r := w.rosterOf(&s, serving, k)
		if r.hosts[k].list == 0 {
			continue
		}
		if records := w.recordsBy(r).informed; len(records) > 0 {
			return w.decide(s, k, records[0])
		}
	}
	return s
}

// firstAction lets the first host act that has something to do.
func (w *world) firstAction(s state, isDue bool) state {
	var all view
	for k := range maxHosts {
		all[k] = w.host(&s, k).machine
	}
	for k := range maxHosts {
		h := w.host(&s, k)
		if !h.runs() {
			continue
		}
		others := all
		others[k] = 0
		next := w.run(s, k, h, others, timing{isDue: isDue})
		if next == s && h.isMember {
			next = w.store(w.apply(s, k), k)
		}
		if next != s {
			return next
		}
	}
	return s
}

// servingEpoch returns the epoch that has committed its whole log and is confirmed, or -1.
func (w *world) servingEpoch(s *state) int8 {
	for e := range int8(maxEpochs) {
		l := w.log(s, e)
		if l.last != 0 && l.committed == l.last && w.isConfirmed(w.rosterOf(s, e, 0)) {
			return e
		}
	}
	return -1
}
