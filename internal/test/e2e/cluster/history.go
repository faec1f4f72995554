package cluster

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/ha/doozerd/client"
)

// linearTimeout limits the search for an order of the operations on one file. Usually the search takes a moment.
const linearTimeout = 5 * time.Minute

// An operation is a request of a client, and the answer.
type operation struct {
	client           int
	path             string
	read             bool
	body             string // written, or read
	guard            int64
	rev              int64 // of the file, as written or read
	refused          bool  // by the guard
	unknown          bool  // a write that may have happened
	jump             int64 // not 0 for an escape, which has given the file this rev if it existed
	called, returned time.Time
}

func (o *operation) String() string {
	kind := "write"
	if o.read {
		kind = "read"
	}
	return fmt.Sprintf("client %d: %s %s %q guard %d rev %d refused %v unknown %v, %s to %s", o.client, kind, o.path, o.body, o.guard, o.rev,
		o.refused, o.unknown, o.called.Format("05.000000"), o.returned.Format("05.000000"))
}

type register struct {
	rev  int64
	body string
}

// files is the model that each file must match. A read behind a barrier returns the last write. Revs ascend. A write
// passes if and only if the file is not newer than its guard.
var files = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byPath := map[string][]porcupine.Operation{}
		for _, o := range history {
			path := o.Input.(*operation).path
			byPath[path] = append(byPath[path], o)
		}
		var parts [][]porcupine.Operation
		for _, path := range slices.Sorted(maps.Keys(byPath)) {
			parts = append(parts, byPath[path])
		}
		return parts
	},
	Init: func() any { return register{} },
	Step: func(state, input, _ any) (bool, any) {
		now, o := state.(register), input.(*operation)
		passes := o.guard < 0 || o.guard >= now.rev
		switch {
		case o.jump > 0 && now.rev > 0:
			return true, register{o.jump, now.body}
		case o.jump > 0:
			return true, state
		case o.read:
			return o.rev == now.rev && o.body == now.body, state
		case o.refused:
			return !passes, state
		default:
			return passes && o.rev > now.rev, register{o.rev, o.body}
		}
	},
	DescribeOperation: func(input, _ any) string { return input.(*operation).String() },
}

// checkHistory checks the operations of all clients against the events of the watches. These must have each acknowledged
// write up to rev last. A gap in the revs counts as an escape, unless the files must keep their revs.
func checkHistory(history []*operation, events []watchEvent, last int64, keepsRevs bool) error {
	happened, err := checkWatchEvents(history, events, last)
	if err != nil {
		return err
	}
	if err := checkReads(history, happened, last); err != nil {
		return err
	}
	var ops []porcupine.Operation
	for _, o := range history {
		returned := o.returned
		if o.unknown {
			at, ok := happened[o.body]
			if o.read || !ok {
				continue // it had no answer and no effect
			}
			o.rev, o.refused = at.Rev, false
			returned = at.at
			if !keepsRevs && o.guard > 0 && o.guard < at.Rev/jumpSize*jumpSize {
				o.guard = client.Clobber // the survivor had accepted it before it escaped, so its guard is of the former history
			}
		}
		ops = append(ops, porcupine.Operation{
			ClientId: o.client, Input: o, Output: o,
			Call: o.called.UnixNano(), Return: max(o.called.UnixNano(), returned.UnixNano()),
		})
	}
	if !keepsRevs {
		ops = append(ops, escapes(ops)...)
	}
	if result, _ := porcupine.CheckOperationsVerbose(files, ops, linearTimeout); result != porcupine.Ok {
		return fmt.Errorf("the history of %d operations is not linearizable: %v\n%v", len(ops), result, firstFailure(ops))
	}
	return nil
}

// escapes returns an operation for each file if there was an escape. It comes after the operations that returned an
// earlier rev, and before those that returned a later one.
func escapes(ops []porcupine.Operation) (done []porcupine.Operation) {
	jump, paths := int64(0), map[string]bool{}
	for _, p := range ops {
		o := p.Input.(*operation)
		jump, paths[o.path] = max(jump, o.rev/jumpSize*jumpSize), true
	}
	if jump == 0 {
		return nil
	}
	first, last := int64(0), int64(math.MaxInt64)
	for _, p := range ops {
		switch rev := p.Input.(*operation).rev; {
		case rev >= jump:
			last = min(last, p.Return)
		case rev > 0:
			first = max(first, p.Call)
		}
	}
	for path := range paths {
		o := &operation{path: path, jump: jump}
		done = append(done, porcupine.Operation{ClientId: escaper, Input: o, Output: o, Call: first, Return: max(first, last)})
	}
	return done
}

// escaper is the client number of escapes. No client has it.
const escaper = 1 << 20

// isRev reports whether a file that was written at one rev may have the other: the same, or the one that an escape gave
// it.
func isRev(made, has int64) bool { return has == made || has > made && has%jumpSize == 0 }

// firstFailure returns the operations on the first file whose history is not linearizable.
func firstFailure(ops []porcupine.Operation) string {
	for _, part := range files.Partition(ops) {
		if porcupine.CheckOperationsTimeout(files, part, linearTimeout) == porcupine.Ok {
			continue
		}
		text := ""
		slices.SortFunc(part, func(a, b porcupine.Operation) int { return int(a.Call - b.Call) })
		for _, o := range part {
			text += o.Input.(*operation).String() + "\n"
		}
		return text
	}
	return ""
}

// checkWatchEvents checks that the events are in order, that each acknowledged write up to rev last has exactly one
// event, at its rev, and that there are no other events. It returns the event of each body.
func checkWatchEvents(history []*operation, events []watchEvent, last int64) (map[string]watchEvent, error) {
	happened := map[string]watchEvent{}
	rev := int64(0)
	for _, e := range events {
		if e.Rev <= rev {
			return nil, fmt.Errorf("the watch saw rev %d after %d", e.Rev, rev)
		}
		rev = e.Rev
		if first, ok := happened[string(e.Body)]; ok {
			return nil, fmt.Errorf("%q happened at rev %d and at rev %d", e.Body, first.Rev, e.Rev)
		}
		happened[string(e.Body)] = e
	}
	ours := map[string]bool{}
	for _, o := range history {
		if o.read {
			continue
		}
		ours[o.body] = true
		e, ok := happened[o.body]
		switch {
		case o.unknown:
		case o.refused && ok:
			return nil, fmt.Errorf("a write that was refused happened at rev %d: %v", e.Rev, o)
		case o.refused, !ok && o.rev > last:
		case !ok || e.Rev != o.rev || e.Path != o.path:
			return nil, fmt.Errorf("a write that was acknowledged was not seen by the watch (%v, %d %s): %v", ok, e.Rev, e.Path, o)
		}
	}
	for body, e := range happened {
		if !ours[body] {
			return nil, fmt.Errorf("the watch saw what nobody wrote: rev %d, %s %q", e.Rev, e.Path, body)
		}
	}
	return happened, nil
}

// checkReads checks that each body that was read was written. It adds events for writes that only a read has seen: those
// beyond last, and the last ones before an escape.
func checkReads(history []*operation, happened map[string]watchEvent, last int64) error {
	wrote := map[string]*operation{}
	for _, o := range history {
		if !o.read {
			wrote[o.body] = o
		}
	}
	for _, o := range history {
		if !o.read || o.unknown || o.rev == client.Missing && o.body == "" {
			continue
		}
		e, ok := happened[o.body]
		switch by := wrote[o.body]; {
		case by == nil:
			return fmt.Errorf("what was read nobody wrote: %v", o)
		case ok && (!isRev(e.Rev, o.rev) || e.Path != o.path):
			return fmt.Errorf("what was read happened elsewhere, at rev %d of %s: %v", e.Rev, e.Path, o)
		case !ok && by.unknown && o.rev%jumpSize == 0: // the survivor had accepted it, and no watch saw its end
			happened[o.body] = watchEvent{client.Event{Rev: o.rev - 1, Path: o.path, Body: []byte(o.body)}, o.returned}
		case !ok && o.rev <= last:
			return fmt.Errorf("what was read was not seen by the watch: %v", o)
		case !ok:
			happened[o.body] = watchEvent{client.Event{Rev: o.rev, Path: o.path, Body: []byte(o.body)}, o.returned}
		}
	}
	return nil
}

// mergeWatches returns the events of all watches, with the earliest time of each. One watch may have ended before
// another, but until then both must have received the same events.
func mergeWatches(watches [][]watchEvent) (all []watchEvent, err error) {
	for _, events := range watches {
		if len(events) > len(all) {
			all = events
		}
	}
	all = slices.Clone(all)
	for _, events := range watches {
		for k, e := range events {
			if !sameEvent(e.Event, all[k].Event) {
				return nil, fmt.Errorf("a watch saw rev %d, %s %q, and another then rev %d, %s %q", e.Rev, e.Path, e.Body, all[k].Rev, all[k].Path, all[k].Body)
			}
			if e.at.Before(all[k].at) {
				all[k].at = e.at
			}
		}
	}
	return all, nil
}

// nodeTree has the files of a node at a rev.
type nodeTree struct {
	rev   int64
	files []client.Event
}

// newest returns the rev of the file that was written last.
func (s nodeTree) newest() (rev int64) {
	for _, f := range s.files {
		rev = max(rev, f.Rev)
	}
	return rev
}

// check returns an error unless the files are what the events made. The votes of a survivor may have decided more when its cluster was lost,
// and no watch has seen that.
func (s nodeTree) check(events []watchEvent, history []*operation) error {
	isVote := func(f client.Event) bool {
		seen := func(e watchEvent) bool { return string(e.Body) == string(f.Body) }
		return f.Rev%jumpSize == 0 && !slices.ContainsFunc(events, seen) && slices.ContainsFunc(history, func(o *operation) bool {
			return !o.read && o.unknown && o.path == f.Path && o.body == string(f.Body)
		})
	}
	newest := map[string]client.Event{}
	for _, e := range events {
		if e.Rev <= s.rev {
			newest[e.Path] = e.Event
		}
	}
	for _, f := range s.files {
		if isVote(f) {
			newest[f.Path] = f
			continue
		}
		if e := newest[f.Path]; !isRev(e.Rev, f.Rev) || e.Path != f.Path || string(e.Body) != string(f.Body) {
			return fmt.Errorf("a node has rev %d of %s, %q, where watches saw rev %d, %q", f.Rev, f.Path, f.Body, e.Rev, e.Body)
		}
	}
	if len(s.files) != len(newest) {
		return fmt.Errorf("a node has %d files, where watches saw %d", len(s.files), len(newest))
	}
	return nil
}

func sameEvent(a, b client.Event) bool {
	return a.Rev == b.Rev && a.Path == b.Path && string(a.Body) == string(b.Body)
}
