package client

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
)

// Follow yields the files that match the glob, and then their changes. It is for programs that keep a copy of these
// files. Apply each set and each delete to the copy. After an event without More, the copy equals the files as of the
// rev of that event, and never has half of a transaction.
//
// The events are those of [Client.WatchState], and each file of the state has More. But Follow continues after a gap,
// which means that changes have left the history before the program got them. It reads the state again, and yields
// only the differences, as one step:
//
//  1. a delete for each file that is gone, with the rev of the new state;
//  2. a set for each file that is new or has another rev, in the order of these revs;
//  3. an event with IsStateEnd, also if nothing differs.
//
// The differences have IsState and More. A file that came and went within the gap is not among them, so a program that
// needs every change uses [Client.Watch]. Follow keeps the path and the rev of each file in memory.
//
// Apart from gaps, it ends like Watch. Another cluster is no gap: after [ErrNewCluster], discard the copy, and call
// [Client.StartOver] and Follow.
func (c *Client) Follow(ctx context.Context, glob string) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		ctx := c.inOneCluster(ctx)
		f := follower{c: c, glob: glob, revs: map[string]int64{}, yield: yield}
		err := f.follow(ctx)
		for isGap(err) || c.pauseForRestart(ctx, err) {
			sleep(ctx, c.randomTime(c.cfg.MaxBackoff/10)) // many clients have a gap at the same moment
			err = f.follow(ctx)
		}
		if err != nil {
			yield(Event{}, err)
		}
	}
}

func isGap(err error) bool { return errors.Is(err, ErrTooLate) && !errors.Is(err, ErrNewCluster) }

// A follower is a loop over Follow.
type follower struct {
	c     *Client
	glob  string
	yield func(Event, error) bool
	revs  map[string]int64 // of the files in the program's copy, by path
	next  int64            // the rev at which the last watch has ended; 0 if the program has got nothing yet
}

// follow reads the state and watches it, until that fails. It returns nil if the program has left its loop.
func (f *follower) follow(ctx context.Context) (err error) {
	w := &watcher{c: f.c, glob: f.glob}
	defer w.stop()
	pass := func(ev Event, failure error) bool {
		err = failure
		return err == nil && f.pass(ev)
	}
	hasState := false
	if f.next == 0 {
		hasState = w.yieldState(ctx, pass)
	} else {
		differences, err := f.differences(ctx, w)
		if err != nil {
			return err
		}
		hasState = f.passAll(differences)
	}
	if hasState {
		w.yieldEvents(ctx, pass)
	}
	f.next = w.next
	return err
}

// differences reads the state with w, and returns the step that leads there from the program's copy. Deletes come first,
// because a directory may have replaced a file.
func (f *follower) differences(ctx context.Context, w *watcher) (step []Event, err error) {
	var changed []Event
	var end Event
	gone := maps.Clone(f.revs)
	w.yieldState(ctx, func(ev Event, failure error) bool {
		switch {
		case failure != nil:
			err = failure
		case ev.IsStateEnd():
			end = ev
		case ev.Rev != f.revs[ev.Path]:
			changed = append(changed, ev)
		}
		delete(gone, ev.Path)
		return true
	})
	if err != nil {
		return nil, err
	}
	if f.c.crossesLoss(f.next, end.Rev) { // a request for the state has no rev that a server could refuse
		return nil, ErrNewCluster
	}
	for _, path := range slices.Sorted(maps.Keys(gone)) {
		step = append(step, Event{Rev: end.Rev, Path: path, Flags: FlagDel | FlagState})
	}
	slices.SortStableFunc(changed, func(a, b Event) int { return cmp.Compare(a.Rev, b.Rev) })
	return slices.Concat(step, changed, []Event{end}), nil
}

// pass gives the program an event. It returns false if the program has left its loop.
func (f *follower) pass(ev Event) bool {
	switch {
	case ev.IsDel():
		delete(f.revs, ev.Path)
	case ev.IsSet():
		f.revs[ev.Path] = ev.Rev
	}
	ev.More = ev.More || ev.IsState()
	return f.yield(ev, nil)
}

func (f *follower) passAll(events []Event) bool {
	for _, ev := range events {
		if !f.pass(ev) {
			return false
		}
	}
	return true
}
