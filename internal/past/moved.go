package past

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/past/undo"
	"github.com/ha/doozerd/store"
)

// This file keeps an undo from taking back half of a move: it would delete the files under their new names, and not bring
// them back under the old ones.
//
// Nothing records moves. A file counts as moved if another file with its value was deleted, and one of these holds:
//
//   - One transaction did both. If it also overwrote a file, and the value is a mere flag, the two files have the same name.
//   - One connection did both, the two files have the same name, and that connection overwrote nothing. A large move does so.
//   - One user at one host did both, and moved another file between the same two directories in one of these ways, or else
//     the undo would only delete a whole directory of such files. That is a move that was interrupted and repeated.

// Moved names the files of which an undo would delete the only copy.
type Moved struct {
	Paths []string

	// To and From are the new and the old name of the first move. Renaming To to From touches only files that the undo
	// would delete.
	From, To string
}

func (m *Moved) Error() string {
	return fmt.Sprintf("%s was moved to %s, so this undo would delete the only copy", m.From, m.To)
}

// An Undo is a plan, and what it was made from.
type Undo struct {
	Source    Source
	Selection Selection
	Rev       int64 // of the old state
	Plan      []undo.Change

	// Count returns how many files are now at or below a path.
	Count func(path string) (int, error)
}

// FindMoved returns nil if the plan deletes no moved file whose former name stays empty. It knows only the changes that
// the source knows, and that the caller may read.
func (u Undo) FindMoved(ctx context.Context) (*Moved, error) {
	f := &moveFinder{
		Undo: u, planned: map[string]undo.Change{}, overwrites: map[store.Author]bool{},
		clues: map[clue]bool{}, updates: map[clue]bool{}, isFlag: map[string]bool{},
	}
	for _, c := range u.Plan {
		f.planned[c.Path] = c
	}
	if err := f.findArrivals(ctx); err != nil || len(f.arrivals) == 0 {
		return nil, err
	}
	dir, err := f.findOrigin(ctx)
	if err != nil || dir == "" {
		return nil, err
	}
	departures, err := f.findDepartures(ctx, dir)
	if err != nil {
		return nil, err
	}
	return f.describe(f.pair(departures))
}

// A clue is what the creation of a file may have in common with the deletion of another one. Its fields are those that
// one kind of clue needs.
type clue struct {
	author store.Author
	time   int64  // of the transaction
	suffix string // of the path
	value  string // see digestOf
}

func transactionClue(c *Change) clue { return clue{author: authorOf(*c), time: millis(c.When())} }

// hostClue returns the clue for a suffix, and any connection of one user and host.
func hostClue(c *Change, suffix string) clue {
	author := authorOf(*c)
	author.Addr, _, _ = net.SplitHostPort(author.Addr)
	return clue{author: author, suffix: suffix}
}

func (k clue) with(value []byte) clue {
	k.value = string(value)
	return k
}

func lastName(p string) string { return p[strings.LastIndexByte(p, '/'):] }

func byRev(a, b *Change) int { return cmp.Compare(a.Rev, b.Rev) }

// A moveFinder keeps the changes with digests in the place of their values.
type moveFinder struct {
	Undo
	planned    map[string]undo.Change
	arrivals   []*Change             // the creations of the files that the plan deletes, the oldest first
	overwrites map[store.Author]bool // the connections that have changed a file which the plan changes back
	clues      map[clue]bool         // of the arrivals, without values
	updates    map[clue]bool         // the transactions that have changed a file which the plan changes back
	isFlag     map[string]bool       // by the path of an arrival
}

// maxFlagBytes is the length up to which unrelated files often have equal values, such as "", "1" and "false".
const maxFlagBytes = 5

var errFound = errors.New("all are found")

func (f *moveFinder) findArrivals(ctx context.Context) error {
	last := int64(0)
	for _, c := range f.Plan {
		if c.Past == nil {
			last = max(last, c.Now.Rev)
		}
	}
	if last == 0 {
		return nil
	}
	created := map[string]*Change{}
	latest := map[string]string{} // the values of those files
	var step renames
	err := f.Source.Changes(ctx, f.Selection, Span{After: f.Rev}, func(e Entry) error {
		step.goOnTo(&e.Change)
		switch {
		case e.Rev > last+store.MaxChanges:
			return errFound
		case e.Edge != nil:
		case e.Op == store.Del:
			if c := created[e.Path]; c != nil {
				step.gone[latest[e.Path]] = c
			}
			delete(created, e.Path)
		case f.planned[e.Path].Past != nil:
			f.overwrites[authorOf(e.Change)] = true
			f.updates[transactionClue(&e.Change)] = true
		case created[e.Path] == nil:
			if _, isPlanned := f.planned[e.Path]; isPlanned {
				f.isFlag[e.Path] = len(bytes.TrimSpace(e.Body)) <= maxFlagBytes
			}
			e.Body = digestOf(e.Body)
			created[e.Path] = &e.Change
			latest[e.Path] = string(e.Body)
			step.created = append(step.created, &e.Change)
		default:
			latest[e.Path] = string(digestOf(e.Body))
		}
		return nil
	})
	if err != nil && !errors.Is(err, errFound) {
		return err
	}
	step.end()
	for _, c := range created {
		if _, isPlanned := f.planned[c.Path]; !isPlanned {
			continue
		}
		f.arrivals = append(f.arrivals, c)
		f.clues[transactionClue(c)] = true
		f.clues[hostClue(c, lastName(c.Path))] = true
	}
	slices.SortFunc(f.arrivals, byRev)
	return nil
}

// renames follows the files that one transaction renames inside the selection. Each keeps its creation under the former
// name, which may have been a move from outside.
type renames struct {
	first   *Change
	created []*Change
	gone    map[string]*Change // the creations of the deleted files, by their last values
}

// goOnTo ends the transaction unless it has c.
func (r *renames) goOnTo(c *Change) {
	if r.first == nil || !isOneTransaction(r.first, c) {
		r.end()
		*r = renames{first: new(*c), gone: map[string]*Change{}}
	}
}

func (r *renames) end() {
	for _, c := range r.created {
		if former := r.gone[string(c.Body)]; former != nil {
			renamed := *former
			renamed.Path = c.Path
			*c = renamed
		}
	}
}

// after returns the rev after which sources may have been deleted. A transaction may delete first.
func (f *moveFinder) after() int64 { return max(f.Rev, f.arrivals[0].Rev-store.MaxChanges) }

// mayBeDeparture reports whether a change may have deleted the source of an arrival, which the plan does not bring back.
func (f *moveFinder) mayBeDeparture(c *Change) bool {
	if _, isPlanned := f.planned[c.Path]; isPlanned || c.Op != store.Del || undo.IsExempt(c.Path) {
		return false
	}
	return f.clues[transactionClue(c)] || f.clues[hostClue(c, lastName(c.Path))]
}

// findOrigin returns a path that has all possible sources, or "". Most undos end here, and read no former value outside
// their selection.
func (f *moveFinder) findOrigin(ctx context.Context) (dir string, err error) {
	authors, unmatched := map[store.Author]bool{}, map[clue]bool{}
	for _, a := range f.arrivals {
		authors[authorOf(*a)] = true
		unmatched[hostClue(a, lastName(a.Path))] = true
	}
	hasSameConnection := false
	everything := Selection{Path: "/", Allows: f.Selection.Allows}
	err = f.Source.Changes(ctx, everything, Span{After: f.after(), OnlyDeletions: true}, func(e Entry) error {
		if !f.mayBeDeparture(&e.Change) {
			return nil
		}
		hasSameConnection = hasSameConnection || authors[authorOf(e.Change)]
		delete(unmatched, hostClue(&e.Change, lastName(e.Path)))
		if dir == "" {
			dir = e.Path
		} else {
			dir = CommonDir(dir, e.Path)
		}
		return nil
	})
	mayBeRepeated := len(f.Plan) > 1 && len(f.arrivals) == len(f.Plan) && len(unmatched) == 0
	if !hasSameConnection && !mayBeRepeated { // describe would drop all moves
		return "", err
	}
	return dir, err
}

// findDepartures returns the deletions of files that have not come back. Each has the former value.
func (f *moveFinder) findDepartures(ctx context.Context, dir string) (departures []*Change, err error) {
	selected, err := f.Selection.Filter()
	if err != nil {
		return nil, err
	}
	gone := map[string][]*Change{}
	err = f.Source.Changes(ctx, Selection{Path: dir, Allows: f.Selection.Allows}, Span{After: f.after(), Before: true}, func(e Entry) error {
		switch {
		case e.Op == store.Set && len(gone[e.Path]) > 0:
			gone[e.Path] = slices.DeleteFunc(gone[e.Path], func(c *Change) bool { return isSameValue(c.Body, e.Body) })
		case !f.mayBeDeparture(&e.Change) || e.Before == nil || undo.IsBound(e.Before):
		case selected.Has(e.Path) && e.Before.Rev > f.Rev: // the undo also takes back the write of that source
		default:
			e.Body = digestOf(e.Before.Body)
			e.Before = &store.Event{Rev: e.Before.Rev}
			gone[e.Path] = append(gone[e.Path], &e.Change)
		}
		return nil
	})
	for _, changes := range gone {
		departures = append(departures, changes...)
	}
	slices.SortFunc(departures, byRev)
	return departures, err
}

// A move has the files that may have gone from one directory to another.
type move struct {
	from, to  string
	paths     []string // the new ones
	isCertain bool
}

// maxSuffixNames limits the work for deep paths. A longer common suffix would only join some moves into one.
const maxSuffixNames = 8

// suffixesOf returns the ends of a path that begin with a slash, the longest first.
func suffixesOf(p string) (suffixes []string) {
	for i := len(p) - 1; i >= 0 && len(suffixes) < maxSuffixNames; i-- {
		if p[i] == '/' {
			suffixes = append(suffixes, p[i:])
		}
	}
	slices.Reverse(suffixes)
	return suffixes
}

// pair finds the source of each arrival. It returns the moves in the order of their beginnings.
func (f *moveFinder) pair(departures []*Change) (moves []*move) {
	byClue := map[clue]*Change{}
	for _, d := range departures {
		byClue[transactionClue(d).with(d.Body)] = d
		for _, suffix := range suffixesOf(d.Path) {
			byClue[clue{author: authorOf(*d), suffix: suffix}.with(d.Body)] = d
			byClue[hostClue(d, suffix).with(d.Body)] = d
		}
	}
	byRoots := map[[2]string]*move{}
	for _, a := range f.arrivals {
		source, suffix, isCertain := f.sourceOf(a, byClue)
		if source == nil {
			continue
		}
		roots := [2]string{strings.TrimSuffix(source.Path, suffix), strings.TrimSuffix(a.Path, suffix)}
		m := byRoots[roots]
		if m == nil {
			m = &move{from: roots[0], to: roots[1]}
			byRoots[roots] = m
			moves = append(moves, m)
		}
		m.paths = append(m.paths, a.Path)
		m.isCertain = m.isCertain || isCertain
	}
	return moves
}

// sourceOf returns the likeliest source of an arrival or nil, and the suffix that the two paths share.
func (f *moveFinder) sourceOf(a *Change, byClue map[clue]*Change) (source *Change, suffix string, isCertain bool) {
	author := authorOf(*a)
	find := func(k clue) *Change {
		if d := byClue[k.with(a.Body)]; d != nil && d.Before.Rev < a.Rev && (d.Rev > a.Rev || isOneTransaction(a, d)) {
			return d
		}
		return nil
	}
	mayMoveMany := author.Addr != "" && !f.overwrites[author]
	for _, suffix := range suffixesOf(a.Path) {
		if d := find(clue{author: author, suffix: suffix}); d != nil && (mayMoveMany || isOneTransaction(a, d)) {
			return d, suffix, true
		}
	}
	mayBeChance := f.isFlag[a.Path] && f.updates[transactionClue(a)]
	if d := find(transactionClue(a)); d != nil && isOneTransaction(a, d) && !mayBeChance {
		return d, "", true
	}
	for _, suffix := range suffixesOf(a.Path) {
		if d := find(hostClue(a, suffix)); d != nil {
			return d, suffix, false
		}
	}
	return nil, "", false
}

// isOneTransaction goes by the connection and the time for a server of release 1.15.0, which does not tell First.
func isOneTransaction(a, b *Change) bool {
	mayLackFirst := a.First == a.Rev && b.First == b.Rev && authorOf(*a).Addr != ""
	return a.First == b.First || mayLackFirst && transactionClue(a) == transactionClue(b)
}

func (f *moveFinder) describe(moves []*move) (found *Moved, err error) {
	var paths []string
	for _, m := range moves {
		mayBeRepeated := len(m.paths) > 1 && len(m.paths) == len(f.Plan)
		if !m.isCertain && !mayBeRepeated {
			continue
		}
		to, isWhole := m.paths[0], false
		if found == nil || !m.isCertain { // counting takes a request
			if to, isWhole, err = f.targetOf(m); err != nil {
				return nil, err
			}
		}
		if !m.isCertain && !isWhole {
			continue
		}
		paths = append(paths, m.paths...)
		if found == nil {
			found = &Moved{From: m.from + strings.TrimPrefix(to, m.to), To: to}
		}
	}
	if found != nil {
		found.Paths = paths
	}
	return found, nil
}

// targetOf returns the path that has all files of a move, if the plan deletes all that is there. Otherwise it returns
// the first file.
func (f *moveFinder) targetOf(m *move) (target string, isWhole bool, err error) {
	dir := m.paths[0]
	for _, p := range m.paths {
		dir = CommonDir(dir, p)
	}
	if dir == m.paths[0] || dir == "/" || m.from+strings.TrimPrefix(dir, m.to) == "" {
		return m.paths[0], false, nil
	}
	deleted := 0
	for _, c := range f.Plan {
		if c.Past == nil && strings.HasPrefix(c.Path, dir+"/") {
			deleted++
		}
	}
	if n, err := f.Count(dir); err != nil || n != deleted {
		return m.paths[0], false, err
	}
	return dir, true, nil
}
