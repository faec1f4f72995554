// Package plan describes changes of many files, and divides them into transactions. An undo, a copy and a move share it, in
// doozer and in the WebView. It reads no store and writes nothing itself.
//
// Invariant: each change names the version that its plan has seen, and absence is a version. So it never overwrites a later
// write, and never brings back a file that was deleted later.
package plan

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/store"
)

// MaxBytes limits the values of one transaction, unless it has only one. It is the default limit of a server.
const MaxBytes = 1 << 20

// A Change gives one file the value of Want, or deletes it if Want is nil. Now is nil if there is no such file.
type Change struct {
	Path      string
	Now, Want *store.Event
}

// Undo returns the changes that put a selection of files back from one state to an earlier one. The result is [Sorted].
//
// Files of sessions and leases are left alone: a restored lock would have no owner. So are /ctl and the metadata of etcd keys.
func Undo(past, now []store.Event) (changes []Change) {
	pairs := pairFiles(past, now)
	for _, c := range pairs {
		if !c.isExempt() && !c.changesNothing() {
			changes = append(changes, *c)
		}
	}
	for i := range now { // an older file of a deleted key would become its value
		if c := pairs[etcdfile.FirstPath(now[i].Path)]; c.Want == nil && c.Now != &now[i] && !c.isExempt() {
			changes = append(changes, Change{Path: now[i].Path, Now: &now[i]})
		}
	}
	return Sorted(changes)
}

// LeftOut returns the changes that [Undo] omits because their files belong to sessions or leases. The result is [Sorted].
func LeftOut(past, now []store.Event) (omitted []Change) {
	for _, c := range pairFiles(past, now) {
		if c.isExempt() && !IsExempt(c.Path) && !c.changesNothing() {
			omitted = append(omitted, *c)
		}
	}
	return Sorted(omitted)
}

// pairFiles returns both states of each file. A key is listed under its first name.
func pairFiles(past, now []store.Event) map[string]*Change {
	pairs := map[string]*Change{}
	pairOf := func(path string) *Change {
		first := etcdfile.FirstPath(path)
		if pairs[first] == nil {
			pairs[first] = &Change{Path: first}
		}
		return pairs[first]
	}
	for i := range past {
		if c := pairOf(past[i].Path); c.Want == nil || c.Want.Rev < past[i].Rev {
			c.Want = &past[i]
		}
	}
	for i := range now {
		if c := pairOf(now[i].Path); c.Now == nil || c.Now.Rev < now[i].Rev { // of the two files of a key, the newer counts
			c.Path, c.Now = now[i].Path, &now[i]
		}
	}
	return pairs
}

// Sorted sorts changes as a plan has them. Deletions come first, because a file may be in the way of a directory. Each
// half is in directory order.
func Sorted(changes []Change) []Change {
	slices.SortFunc(changes, func(a, b Change) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), store.ComparePaths(a.Path, b.Path))
	})
	return changes
}

func (c Change) rank() int {
	if c.Want == nil {
		return 0
	}
	return 1
}

// IsExempt reports whether undo never changes the file at a path.
func IsExempt(path string) bool { return store.IsInCtl(path) || etcdfile.IsMetadata(path) }

func (c Change) isExempt() bool { return IsExempt(c.Path) || IsBound(c.Now) || IsBound(c.Want) }

// IsBound reports whether a file belongs to a session or a lease. It may be nil.
func IsBound(file *store.Event) bool {
	return file != nil && (file.Session != "" || file.Key.HasLease())
}

func (c Change) changesNothing() bool {
	return c.Now != nil && c.Want != nil && bytes.Equal(c.Now.Body, c.Want.Body)
}

func (c Change) guarded() store.Change {
	switch {
	case c.Want == nil:
		return store.Change{Op: store.Del, Path: c.Path, Guard: c.Now.Rev, Exact: true}
	case c.Now == nil:
		return store.Change{Op: store.Set, Path: c.Path, Guard: store.Missing, Body: c.Want.Body}
	}
	return store.Change{Op: store.Set, Path: c.Path, Guard: c.Now.Rev, Exact: true, Body: c.Want.Body}
}

// Transactions returns a plan as transactions, to be applied in order. There is only one, unless the plan is too large,
// or replaces a file by a directory or the reverse. maxValue is the limit of the server, or 0 if that is unknown.
func Transactions(changes []Change, maxValue int) (all []store.Transaction) {
	batch := Batch{MaxValue: maxValue}
	for _, c := range changes {
		if full := batch.Add(c.guarded()); full != nil {
			all = append(all, full)
		}
	}
	if len(batch.Changes) > 0 {
		all = append(all, batch.Changes)
	}
	return all
}

// A Batch collects the changes of the next transaction.
type Batch struct {
	MaxValue int // as for [Transactions]
	Extra    int // how many changes a transaction may have beyond store.MaxChanges, as one of etcd's keys may
	Changes  store.Transaction
	load     Load
}

// Add adds a change. If that begins another transaction, Add returns the former one.
func (b *Batch) Add(c store.Change) (full store.Transaction) {
	load := b.load.With(c)
	load.changes -= b.Extra
	isNested := func(other store.Change) bool { return isBelow(c.Path, other.Path) || isBelow(other.Path, c.Path) }
	if !load.Fits(b.MaxValue) || slices.ContainsFunc(b.Changes, isNested) {
		full, b.Changes, b.load = b.Changes, nil, Load{}
	}
	b.Changes, b.load = append(b.Changes, c), b.load.With(c)
	return full
}

// DeletesFirst is the warning for an undo that has no safe order.
const DeletesFirst = "the quota has no room to bring files back before others are deleted. If this undo is interrupted, moved files may be at neither place until it is repeated"

// SafeOrder orders the changes of an undo, which may take back a move. If they need several transactions, files come back before
// others are deleted, so that an interruption leaves each moved file at one of its places. Only a deletion that
// makes way for a file comes before that file. If the quota has no room for this order, the changes stay as they are.
func SafeOrder(changes []Change, maxValue int, size, quota int64) (ordered []Change, isSafe bool) {
	isCreation := func(c Change) bool { return c.Now == nil }
	if len(Transactions(changes, maxValue)) < 2 || !slices.ContainsFunc(changes, isCreation) || changes[0].Want != nil {
		return changes, true
	}
	ordered = slices.SortedFunc(slices.Values(changes), func(a, b Change) int { return store.ComparePaths(a.Path, b.Path) })
	isNested, above := map[string]bool{}, ordered[0].Path
	var growth Growth
	for i, c := range ordered {
		if isBelow(above, c.Path) {
			isNested[above], isNested[c.Path] = true, true
		} else {
			above = c.Path
		}
		for end := len(c.Path) - 1; isCreation(c) && end > 0; end-- { // its directories may be new, too
			if i > 0 && isCreation(ordered[i-1]) && isBelow(c.Path[:end], ordered[i-1].Path) {
				break
			} else if c.Path[end] == '/' {
				growth.Now += store.EntryOverhead
			}
		}
	}
	phase := func(c Change) int {
		isInWay := isNested[c.Path] && c.Want == nil
		return slices.Index([]bool{isCreation(c) && !isNested[c.Path], isInWay, isCreation(c), c.Want != nil, true}, true)
	}
	slices.SortStableFunc(ordered, func(a, b Change) int { return cmp.Compare(phase(a), phase(b)) })
	for _, c := range ordered {
		growth.Add(c.Path, LenOf(c.Now), LenOf(c.Want))
	}
	if quota > 0 && size+growth.Peak > quota {
		return changes, false
	}
	return ordered, true
}

func isBelow(dir, path string) bool {
	return len(path) > len(dir) && path[len(dir)] == '/' && strings.HasPrefix(path, dir)
}

// A Load is the size of a transaction.
type Load struct{ changes, values, paths int }

// With returns the load after more changes.
func (l Load) With(changes ...store.Change) Load {
	for _, c := range changes {
		l = Load{l.changes + 1, l.values + len(c.Body), l.paths + len(c.Path)}
	}
	return l
}

// Fits reports whether a server takes the transaction. maxValue is as for [Transactions].
func (l Load) Fits(maxValue int) bool {
	const forPaths = 48 << 10 // a request has 64 KiB for all but the values, and the room that these leave
	maxBytes := min(cmp.Or(maxValue, MaxBytes), MaxBytes)
	return l.changes <= store.MaxChanges && l.values <= maxBytes && l.values+l.paths <= maxBytes+forPaths
}
