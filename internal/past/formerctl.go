package past

import (
	"slices"

	"github.com/ha/doozerd/store"
)

// This file finds the former files in /ctl for the undo log of a segment, which stores only those outside.

// formerCtlFiles returns what the selected files in /ctl were before their changes in an undo log. Usually the replay has these
// files. After a gap it does not: then the oldest changes are removed from the log, and serve as the former files of the rest.
func (r *replay) formerCtlFiles(log *store.UndoLog) map[string]*store.Event {
	former := map[string]*store.Event{}
	followsGap := log.Since > max(r.rev, 1)
	switch {
	case !r.needsFiles || !r.filter.HasCtl:
	case followsGap:
		r.dropUnknownCtl(log, former)
	case r.files != nil: // otherwise the log reaches back to the beginning of the cluster
		for _, u := range log.Changes {
			if r.isSelectedInCtl(u.Event.Path) {
				former[u.Event.Path] = r.files.get(u.Event.Path)
			}
		}
	}
	return former
}

func (r *replay) isSelectedInCtl(path string) bool { return store.IsInCtl(path) && r.isSelected(path) }

// dropUnknownCtl removes the changes up to the last one whose former file is unknown, and adds the former files of the rest.
func (r *replay) dropUnknownCtl(log *store.UndoLog, former map[string]*store.Event) {
	last := min(r.lastUnknownCtl(*log), r.border)
	for i, u := range slices.Backward(log.Changes) {
		if u.Event.Rev <= last && r.isSelectedInCtl(u.Event.Path) {
			former[u.Event.Path] = fileAfter(new(u.Event))
			log.Changes[i].Event.Path = "" // selects nothing, but may still end a transaction
		}
	}
	if last == r.border { // which may lie within a transaction. The history knows the former files of its rest
		for _, c := range slices.Backward(r.history.Changes) {
			if c.Rev > last && store.IsInCtl(c.Path) {
				former[c.Path] = c.Before
			}
		}
	}
	if !r.omitsCtl() {
		log.Since = max(log.Since, last)
		log.Changes = slices.DeleteFunc(log.Changes, func(u store.Undo) bool { return u.Event.Rev <= last })
	}
}

// lastUnknownCtl returns the end of the last transaction in a log that changes a selected file in /ctl for the first time.
func (r *replay) lastUnknownCtl(log store.UndoLog) int64 {
	last := log.Since
	isSeen := map[string]bool{}
	for _, u := range slices.Backward(log.Changes) {
		if r.isSelectedInCtl(u.Event.Path) && !isSeen[u.Event.Path] {
			isSeen[u.Event.Path] = true
			last = u.Event.Rev
		}
		if u.Event.Rev == last && u.Event.More {
			last++
		}
	}
	return last
}
