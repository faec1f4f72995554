package main

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

type kind int

const (
	read     kind = iota // one key
	readBoth             // in a transaction
	put                  // one key, perhaps with a lease
	replace              // both keys, if the first one has not changed; otherwise read both
	move                 // delete the first key and write the second
	remove               // one key
	revoke               // a lease, which deletes its keys
	kinds
)

// An operation is a request of a client, and the answer.
type operation struct {
	kind   kind
	client int
	pair   int
	key    int    // 0 or 1, for one key
	value  string // that it writes, as no other operation does
	guard  int64  // of replace: the revision that the first key must have; of revoke: one that the client has seen before
	lease  int64

	called, returned time.Time
	unknown          bool // there was no answer. It may have happened
	revision         int64
	succeeded        bool // the comparison of replace
	deleted          int64
	entries          [2]entry // that it has read

	seen bool // there was no answer, but the watch has seen the write
	rank int  // among the operations on its pair: see rankByRevision
}

func (o *operation) String() string {
	return fmt.Sprintf("%s to %s client %d: %s %s guard %d lease %x: unknown %v revision %d succeeded %v deleted %d read %v",
		o.called.Format("05.000000"), o.returned.Format("05.000000"), o.client,
		[]string{"read", "read both", "put", "replace", "move", "remove", "revoke"}[o.kind], keyOf(o.pair, o.key)+"="+o.value,
		o.guard, o.lease, o.unknown, o.revision, o.succeeded, o.deleted, o.entries)
}

// An entry is what a key has; the zero value stands for a key that does not exist.
type entry struct {
	value                     string
	changed, created, version int64
	lease                     int64
}

// write returns the entry after o has written it.
func (e entry) write(o *operation) entry {
	next := entry{value: o.value, changed: o.revision, created: o.revision, version: e.version + 1, lease: o.lease}
	if e.changed != 0 {
		next.created = e.created
	}
	return next
}

// writes reports whether o has changed a key, so that it has a revision of its own.
func (o *operation) writes() bool {
	return o.kind == put || o.kind == move || o.kind == replace && o.succeeded || o.kind == remove && o.deleted > 0
}

// A pair is both keys, and the revision of the last answer about them.
type pair struct {
	entries  [2]entry
	revision int64
	rank     int // of the next operation
}

// rankByRevision numbers the operations on each pair in the only order that their revisions allow. Without that, the search
// for an order does not end after an outage, during which dozens of operations overlap.
func rankByRevision(history []*operation) {
	position := func(o *operation) int64 { // the reads of a revision follow its write
		if o.writes() {
			return 2 * o.revision
		}
		return 2*o.revision + 1
	}
	inOrder := func(a, b *operation) int {
		return cmp.Or(cmp.Compare(position(a), position(b)), a.called.Compare(b.called))
	}
	next := map[int]int{}
	for _, o := range slices.SortedFunc(slices.Values(history), inOrder) {
		if !o.unknown && o.kind != revoke {
			o.rank = next[o.pair]
			next[o.pair]++
		}
	}
}

// pairs is the model that both keys of a pair must match. Revisions give the order of all answers, but the revision of revoke says only
// that the lease has ended before.
var pairs = porcupine.Model{
	Init: func() any { return pair{} },
	Step: func(state, input, _ any) (bool, any) {
		now, o := state.(pair), input.(*operation)
		next, fits := now, true
		switch o.kind {
		case read:
			fits = o.entries[o.key] == now.entries[o.key]
		case readBoth:
			fits = o.entries == now.entries
		case put:
			next.entries[o.key] = now.entries[o.key].write(o)
		case replace:
			fits = o.succeeded == (now.entries[0].changed == o.guard) && (o.succeeded || o.entries == now.entries)
			if o.succeeded {
				next.entries = [2]entry{now.entries[0].write(o), now.entries[1].write(o)}
			}
		case move:
			fits = o.seen || (now.entries[0].changed != 0) == (o.deleted == 1)
			next.entries = [2]entry{{}, now.entries[1].write(o)}
		case remove:
			fits = (now.entries[o.key].changed != 0) == (o.deleted == 1)
			next.entries[o.key] = entry{}
		case revoke:
			for k := range next.entries {
				if next.entries[k].lease == o.lease {
					next.entries[k] = entry{}
				}
			}
			return true, next
		}
		next.revision, next.rank = o.revision, now.rank+1
		mayShareRevision := !o.writes() || o.seen && o.kind == remove // the end of a lease can delete both keys
		return fits && o.rank == now.rank && (o.revision > now.revision || mayShareRevision), next
	},
	DescribeOperation: func(input, _ any) string { return input.(*operation).String() },
}

// searchTimeout limits the search for an order of the operations on one pair of keys. Usually it takes a moment.
const searchTimeout = time.Minute

// check returns an error if the answers do not fit into one order, or if the watch has not seen what was written.
func check(history []*operation, events []event) error {
	if err := compareWithWatch(history, events); err != nil {
		return err
	}
	deletions, err := unansweredDeletions(history, backdated(events, history))
	if err != nil {
		return err
	}
	history = append(slices.Clone(history), deletions...)
	if err := checkRevisions(history); err != nil {
		return err
	}
	rankByRevision(history)
	byPair := map[int][]porcupine.Operation{}
	for _, o := range history {
		if !o.unknown { // the watch would have seen what it has changed
			byPair[o.pair] = append(byPair[o.pair], porcupine.Operation{ClientId: o.client, Input: o, Output: o, Call: o.called.UnixNano(), Return: o.returned.UnixNano()})
		}
	}
	for pair, ops := range byPair {
		result, info := porcupine.CheckOperationsVerbose(pairs, ops, searchTimeout)
		if result == porcupine.Ok {
			continue
		}
		picture, err := os.CreateTemp("", "doozer-history-*.html")
		if err != nil {
			return err
		}
		defer picture.Close()
		if err := porcupine.Visualize(pairs, info, picture); err != nil {
			return err
		}
		return fmt.Errorf("the %d operations on the keys %s and %s are not linearizable: %s: see %s", len(ops), keyOf(pair, 0), keyOf(pair, 1), result, picture.Name())
	}
	return nil
}

// compareWithWatch checks that the watch has seen each write that was acknowledged, once, in the order of the revisions, and nothing
// else. It completes the writes that were not acknowledged, but seen.
func compareWithWatch(history []*operation, events []event) error {
	type write struct {
		value string
		key   string
	}
	happened := map[write]event{}
	last := int64(0)
	for _, e := range events {
		if e.entry == (entry{}) {
			continue
		}
		if e.entry.changed < last {
			return fmt.Errorf("the watch saw revision %d after %d", e.entry.changed, last)
		}
		last = e.entry.changed
		w := write{e.entry.value, e.key}
		if first, ok := happened[w]; ok {
			return fmt.Errorf("%s=%s happened at revision %d and at %d", e.key, e.entry.value, first.entry.changed, last)
		}
		happened[w] = e
	}
	for _, o := range history {
		var keys []int
		switch o.kind {
		case put:
			keys = []int{o.key}
		case replace:
			keys = []int{0, 1}
		case move:
			keys = []int{1}
		}
		for _, k := range keys {
			w := write{o.value, keyOf(o.pair, k)}
			e, ok := happened[w]
			delete(happened, w)
			switch {
			case o.unknown && ok:
				o.unknown, o.seen, o.succeeded, o.revision, o.returned = false, true, true, e.entry.changed, e.at
			case o.unknown, o.kind == replace && !o.succeeded && !ok:
			case !ok, e.entry.changed != o.revision, e.entry.lease != o.lease:
				return fmt.Errorf("the watch saw %v instead of: %v", e, o)
			}
		}
	}
	for w, e := range happened {
		return fmt.Errorf("the watch saw what nobody wrote: %s=%s at revision %d", w.key, w.value, e.entry.changed)
	}
	return nil
}

// backdated gives each event the time of the first answer that has its revision or a later one, if that is earlier. A watch at a
// node that is cut off is seconds late, and a request from that time must not count as the cause of an older deletion.
func backdated(events []event, history []*operation) []event {
	events = slices.Clone(events)
	next := 0
	for _, o := range slices.SortedFunc(slices.Values(history), func(a, b *operation) int { return a.returned.Compare(b.returned) }) {
		for ; !o.unknown && next < len(events) && events[next].revision <= o.revision; next++ {
			if o.returned.Before(events[next].at) {
				events[next].at = o.returned
			}
		}
	}
	return events
}

// unansweredDeletions returns an operation for each deletion that the watch has seen, and that no answer explains. There must be a request
// without an answer that has done it.
func unansweredDeletions(history []*operation, events []event) (deletions []*operation, err error) {
	type change struct {
		key      string
		revision int64
	}
	explained, revoked := map[change]bool{}, map[int64]*operation{}
	var open []*operation
	for _, o := range history {
		switch {
		case o.unknown && (o.kind == remove || o.kind == revoke):
			open = append(open, o)
		case o.kind == revoke:
			revoked[o.lease] = o
		case o.kind == remove && o.deleted > 0: // otherwise it may have come right after the deletion, and has the same revision
			explained[change{keyOf(o.pair, o.key), o.revision}] = true
		case o.kind == move:
			explained[change{keyOf(o.pair, 0), o.revision}] = true
		}
	}
	slices.SortFunc(open, func(a, b *operation) int { return a.called.Compare(b.called) })
	leases := map[string]int64{}
	for _, e := range events {
		lease := leases[e.key]
		leases[e.key] = e.entry.lease
		if e.entry != (entry{}) || explained[change{e.key, e.revision}] {
			continue
		}
		if r := revoked[lease]; r != nil && e.revision > r.guard && !e.at.Before(r.called) {
			continue
		}
		endsLease := func(o *operation) bool { return o.kind == revoke && o.lease == lease }
		k := slices.IndexFunc(open, func(o *operation) bool {
			return endsLease(o) || o.kind == remove && keyOf(o.pair, o.key) == e.key
		})
		if k < 0 || e.at.Before(open[k].called) {
			return nil, fmt.Errorf("the watch saw that %s was deleted at revision %d, and nobody has done that", e.key, e.revision)
		}
		o := *open[k]
		if !slices.ContainsFunc(open, endsLease) { // otherwise the request may still explain another deletion
			open = slices.Delete(open, k, k+1)
		}
		o.kind, o.key = remove, int(e.key[len(e.key)-1]-'a')
		o.unknown, o.seen, o.deleted, o.revision, o.returned = false, true, 1, e.revision, e.at
		deletions = append(deletions, &o)
	}
	return deletions, nil
}

// checkRevisions checks that no answer has a lower revision than one that had arrived before its request was sent, of whichever key.
func checkRevisions(history []*operation) error {
	answered := slices.DeleteFunc(slices.Clone(history), func(o *operation) bool { return o.unknown || o.seen || o.revision == 0 })
	sent := slices.SortedFunc(slices.Values(answered), func(a, b *operation) int { return a.called.Compare(b.called) })
	slices.SortFunc(answered, func(a, b *operation) int { return a.returned.Compare(b.returned) })
	var newest *operation
	for _, o := range sent {
		for len(answered) > 0 && answered[0].returned.Before(o.called) {
			if newest == nil || cmp.Less(newest.revision, answered[0].revision) {
				newest = answered[0]
			}
			answered = answered[1:]
		}
		if newest != nil && o.revision < newest.revision {
			return fmt.Errorf("the revision went back:\n%v\n%v", newest, o)
		}
	}
	return nil
}
