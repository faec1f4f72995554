package store

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/kr/pretty"
)

// A failer is a *testing.T or a *rapid.T.
type failer interface {
	Helper()
	Fatalf(format string, args ...any)
}

// A pair performs the same operations on a store and its model, and fails the test when they differ. choose
// determines the operations: it returns a number from 0 up to but not including n.
type pair struct {
	failer
	choose  func(n int) int
	store   *Store
	model   *model
	waits   []*pairWait
	watches []*pairWatch
	walker  Walker
	steps   int
	few     bool // use few paths, so that sessions have files that change
}

// A pairWait is a wait of the store and of the model.
type pairWait struct {
	glob      string // "" waits for the rev
	rev       int64
	waiter    *Waiter
	cancelled bool
	fired     []Event
	err       error // argument of the callback
	skipped   bool  // an Install or a Jump may have passed over its event
}

func newPair(t failer, choose func(n int) int) *pair {
	history := 1 + choose(6)
	p := &pair{failer: t, choose: choose, store: New(history), model: newModel(history), few: choose(3) == 0}
	if p.few {
		p.apply(Mutation{Op: Set, Path: "/ctl/session/s", Guard: Clobber})
	}
	return p
}

// pairSteps are the operations of a pair. Frequent ones are listed several times.
var pairSteps = []func(*pair){
	(*pair).mutate, (*pair).mutate, (*pair).mutate, (*pair).mutate, (*pair).mutate, (*pair).mutate,
	(*pair).wait, (*pair).wait, (*pair).await, (*pair).cancel, (*pair).read, (*pair).walk, (*pair).garble, (*pair).run,
	(*pair).endSession, (*pair).skip, (*pair).jump, (*pair).transact, (*pair).transact, (*pair).watch, (*pair).watch, (*pair).cancelWatch,
}

// step performs one operation and compares the results.
func (p *pair) step() {
	p.Helper()
	p.steps++
	p.setChanged()
	pairSteps[p.choose(len(pairSteps))](p)
	p.checkWaits()
	if err := p.store.Check(); err != nil {
		p.Fatalf("check: %v", err)
	}
}

// setChanged sets the time of the next changes. It is unknown in some steps, and goes back in others.
func (p *pair) setChanged() {
	p.model.changed = int64(p.steps % 4 * (1000 - p.steps))
	if p.store.SetChanged(time.Time{}); p.model.changed != 0 {
		p.store.SetChanged(time.UnixMilli(p.model.changed))
	}
}

// pick returns an element of list.
func pick[T any](p *pair, list ...T) T { return list[p.choose(len(list))] }

func (p *pair) path() string {
	if p.few {
		return pick(p, "/ctl/session/s", "/ctl/session/s", "/ctl/session/t", "/a", "/b", "/a/b")
	}
	if p.choose(4) == 0 {
		return pick(p, "/", "/ctl", "/ctl/err", "/ctl/err/x", "/ctl/err/x/y", "/ctl/x", "/ctl/session/s", "/ctl/session/s", "/ctl/session/t", "/ctl/suspended")
	}
	path := ""
	for range 1 + p.choose(3) {
		path += "/" + pick(p, "a", "b", "a-b", "a.b", "ab", "B", "-x")
	}
	return path
}

func (p *pair) glob() string {
	if p.choose(3) == 0 {
		return pick(p, "/**", "/*", "/***", "/a**", "/a/**", "/ctl/**", "/**/a", "/a/*", "/?", "/*/*", "/**-**")
	}
	glob := p.path()
	for range p.choose(4) {
		if i := p.choose(len(glob)); i > 0 {
			glob = glob[:i] + pick(p, "*", "**", "?") + glob[i+p.choose(2):]
		}
	}
	if _, err := ParseGlob(glob); err != nil {
		return "/**"
	}
	return glob
}

func (p *pair) guard() int64 {
	return pick(p, Clobber, Clobber, Clobber, Missing, Dir, -3, math.MinInt64, 1, math.MaxInt64, p.model.newest, p.model.newest-2)
}

// rev returns a rev near one of the ends of history, or sometimes that of any earlier event.
func (p *pair) rev() int64 {
	if p.choose(16) == 0 {
		return int64(p.choose(8))
	}
	if p.choose(3) == 0 {
		return pick(p, p.model.events...).Rev
	}
	return p.model.oldest() - 2 + int64(p.choose(p.model.history+6))
}

func (p *pair) mutate() {
	p.apply(Mutation{Op: pick(p, Set, Set, Del), Path: p.path(), Guard: p.guard()})
}

// run sets or deletes more files than fit in a node.
func (p *pair) run() {
	m := Mutation{Op: pick(p, Set, Set, Del), Guard: Clobber}
	first, stride := p.choose(100), pick(p, 1, 99, 7)
	for i := range p.choose(2 * fanout) {
		m.Path = fmt.Sprintf("/b/%d", (first+i*stride)%100)
		p.apply(m)
	}
}

// transact applies a transaction. Invalid ones fail like bytes that are no mutation.
func (p *pair) transact() {
	var t Transaction
	most := 4
	if p.few {
		most = 2
	}
	for range 1 + p.choose(most) {
		c := Change{Op: pick(p, Set, Set, Del, Check), Path: p.path(), Guard: p.guard(), Exact: p.choose(8) == 0}
		if p.choose(4) == 0 {
			c.Path += "_" + pick(p, ":", "%", "x")
		}
		if c.Op == Set {
			c.Body = []byte(strings.Repeat("v", p.choose(3)))
			c.Session = pick(p, "", "s", "s", "s", "t", "missing")
		}
		if c.Exact {
			c.Guard = max(1, p.model.revs[p.model.newest][c.Path].rev)
		}
		t = append(t, c)
	}
	if t.validate() != nil {
		e := p.model.happen(Event{Op: Set, Path: ctlErr, Body: []byte(ErrBadMutation.Error()), Err: ErrBadMutation})
		p.same("an invalid transaction", e, p.store.Apply(t.Append(nil)))
		return
	}
	p.sameEvent("a transaction", p.model.transact(t), p.store.Apply(t.Append(nil)))
}

// endSession deletes a session, with its files.
func (p *pair) endSession() {
	t := Transaction{{Op: Del, Path: "/ctl/session/" + pick(p, "s", "t"), Guard: Clobber}}
	p.sameEvent("the end of a session", p.model.transact(t), p.store.Apply(t.Append(nil)))
}

func (p *pair) apply(m Mutation) {
	if m.Op == Set {
		m.Body = []byte(strings.Repeat("v", p.choose(3)))
	}
	p.same(m.Path, p.model.apply(m), p.store.Apply(m.Append(nil)))
}

// garble applies bytes that are not a mutation.
func (p *pair) garble() {
	e := p.model.happen(Event{Op: Set, Path: ctlErr, Body: []byte(ErrBadMutation.Error()), Err: ErrBadMutation})
	p.same("garbled", e, p.store.Apply([]byte{mutationVersion, byte(p.choose(256))}))
}

func (p *pair) wait() {
	w := &pairWait{glob: p.glob(), rev: p.rev()}
	g, err := ParseGlob(w.glob)
	if err != nil {
		p.Fatalf("%s: %v", w.glob, err)
	}
	w.waiter, err = p.store.Wait(g, w.rev, func(e Event, err error) {
		w.fired, w.err = append(w.fired, e), err
	})
	p.begun(w, p.model.missed(w.rev, w.glob, false), err)
}

func (p *pair) await() {
	w := &pairWait{rev: p.rev()}
	var err error
	w.waiter, err = p.store.AwaitRev(w.rev, func(s *Snapshot, err error) {
		if w.err = err; err != nil {
			w.fired = append(w.fired, Event{})
			return
		}
		w.fired = append(w.fired, p.model.eventAt(s.Rev()))
		p.compareFiles(s)
	})
	p.begun(w, p.tooLate(w.rev), err)
}

func (p *pair) begun(w *pairWait, tooLate bool, err error) {
	p.same("wait", tooLate, err == ErrTooLate)
	if err == nil {
		p.waits = append(p.waits, w)
	} else if w.fired != nil || w.waiter != nil {
		p.Fatalf("too late, and yet %v", pretty.Sprint(w))
	}
}

func (p *pair) tooLate(rev int64) bool {
	return max(rev, 1) < p.model.oldest()
}

func (p *pair) cancel() {
	if len(p.waits) > 0 {
		w := p.waits[p.choose(len(p.waits))]
		happened := p.isOver(w)
		p.same("cancel", !happened && !w.cancelled, w.waiter.Cancel())
		w.cancelled = w.cancelled || !happened
	}
}

// expected returns the event that w must fire with, if there is one yet.
func (p *pair) expected(w *pairWait) (Event, bool) {
	if w.glob != "" {
		return p.model.find(globRegexp(w.glob), w.rev)
	}
	return p.model.find(globRegexp("**"), w.rev)
}

// isOver reports whether w must have fired, unless it was cancelled.
func (p *pair) isOver(w *pairWait) bool {
	_, happened := p.expected(w)
	return happened || w.skipped
}

// checkWaits checks that exactly the right waits have fired, each once.
func (p *pair) checkWaits() {
	pending := p.checkWatches()
	for _, w := range p.waits {
		var want []Event
		var err error
		switch e, happened := p.expected(w); {
		case w.cancelled:
		case w.skipped:
			want, err = []Event{{}}, ErrTooLate
		case happened:
			want = []Event{e}
		default:
			pending++
		}
		p.same("wait for "+w.glob, want, w.fired)
		p.same("wait for "+w.glob, err, w.err)
	}
	p.same("waits", pending, p.store.Waits())
}

// skip lets another store apply the next mutations, and installs its version here.
func (p *pair) skip() {
	waiting, endWatches := p.waiting(), p.freeze()
	behind, behindAt := p.store, p.model.newest
	p.store = New(1 + p.choose(3))
	p.setChanged()
	p.install(p.store, behind, true, (*Store).Install)
	p.mutate()
	for range p.choose(8) {
		pick(p, (*pair).mutate, (*pair).mutate, (*pair).mutate, (*pair).run, (*pair).garble)(p)
	}
	ahead := p.store
	p.store = behind
	told := p.choose(2) == 0
	if last := &p.model.events[len(p.model.events)-1]; last.Op == Del {
		last.Changed = 0 // no file of the snapshot has it
	}
	catchesUp := p.choose(2) == 0
	if catchesUp {
		p.install(behind, ahead, told, (*Store).CatchUp)
	} else {
		p.install(behind, ahead, told, (*Store).Install)
	}
	misses := func(glob string, rev int64) bool { // this store has seen everything up to behindAt
		isUnchanged := catchesUp && hasOlderFile(p.model.revs[p.model.newest], glob, behindAt+1)
		return p.model.isUnknown(max(rev, behindAt+1)) && !isUnchanged
	}
	p.model.begun, p.model.lost = p.model.newest, !told && ahead.Last().Op == Del
	for _, w := range waiting {
		w.skipped = w.glob == "" && max(w.rev, behindAt+1) < p.model.begun || w.glob != "" && misses(w.glob, w.rev)
	}
	endWatches(func(w *pairWatch) bool { return misses(w.glob, w.rev) || w.rev < 1 && p.model.isUnknown(behindAt+1) })
	p.compareFiles(p.store.Snapshot())
}

// waiting returns the waits in progress.
func (p *pair) waiting() (waiting []*pairWait) {
	for _, w := range p.waits {
		if !p.isOver(w) && !w.cancelled {
			waiting = append(waiting, w)
		}
	}
	return waiting
}

// jump jumps, with some mutations that are not applied yet.
func (p *pair) jump() {
	waiting, endWatches, next := p.waiting(), p.freeze(), p.model.newest+1
	var last []Mutation
	var encoded [][]byte
	for range p.choose(4) {
		m := Mutation{Op: pick(p, Set, Set, Del), Path: p.path(), Guard: p.guard()}
		last, encoded = append(last, m), append(encoded, m.Append(nil))
	}
	p.model.jump(last)
	p.store.Jump(encoded)
	for _, w := range waiting {
		w.skipped = w.rev < p.model.begun && (w.rev > next || w.glob == "")
	}
	endWatches(func(w *pairWatch) bool { return w.rev < 1 || w.rev < p.model.begun && w.rev > next })
	p.compareFiles(p.store.Snapshot())
}

// install transfers the newest version to another store, in parts. If told is set, it includes the path of the last
// delete.
func (p *pair) install(to, from *Store, told bool, install func(*Store, *Builder) error) {
	s := from.Snapshot()
	if s.Rev() == 0 {
		return // cannot be installed
	}
	b := NewBuilder(s.Rev())
	if e := from.Last(); told && e.Op == Del {
		b.Deleted(e.Path)
	}
	for b.Len() < s.Len() {
		part := 1 + p.choose(3*fanout)
		for e := range s.Files(b.Len()) {
			p.same("adding "+e.Path, nil, b.Add(e))
			if part--; part == 0 {
				break
			}
		}
	}
	p.same("install", nil, install(to, b))
	p.same("number of files", s.Len(), to.Snapshot().Len())
	p.same("install again", true, errors.Is(to.Install(b), ErrOldSnapshot))
}

// read compares a snapshot of some rev.
func (p *pair) read() {
	rev := p.rev()
	s, err := p.store.At(rev)
	switch {
	case p.tooLate(rev):
		p.same("at", ErrTooLate, err)
	case max(rev, 1) > p.model.newest:
		p.same("at", ErrFuture, err)
	default:
		p.same("at", nil, err)
		p.same("rev", max(rev, 1), s.Rev())
		p.compareFiles(s)
		p.comparePath(s, p.path())
		p.compareWalk(s, p.glob())
	}
	p.readFiles(rev)
}

// readFiles compares the files outside /ctl at some rev.
func (p *pair) readFiles(rev int64) {
	rev = max(rev, 1)
	s, err := p.store.FilesAt(rev)
	switch {
	case rev > p.model.newest:
		p.same("files", ErrFuture, err)
	case rev < p.model.oldestChange():
		p.same("files", ErrTooLate, err)
	default:
		p.same("files", nil, err)
		p.same("rev of files", rev, s.Rev())
		outside := func(e Event) bool { return strings.HasPrefix(e.Path, "/ctl/") }
		want := slices.DeleteFunc(modelWalk(p.model.revs[rev], globRegexp("/**")), outside)
		got := slices.DeleteFunc(slices.Collect(s.Files(0)), outside)
		p.same("number of files outside /ctl", len(want), len(got))
		for i := range want {
			p.sameEvent("file outside /ctl", want[i], got[i])
		}
		p.readLastChanges(rev)
	}
}

// readLastChanges compares the events outside /ctl up to rev.
func (p *pair) readLastChanges(rev int64) {
	got := slices.Collect(p.store.LastChanges(rev))
	for _, e := range slices.Backward(p.model.events) {
		if e.Path == "" || strings.HasPrefix(e.Path, "/ctl/") || e.Rev > rev || e.Rev < p.model.oldestChange() || p.model.lost && e.Rev == p.model.begun {
			continue
		}
		if len(got) == 0 {
			p.Fatalf("the change of %s at rev %d is missing", e.Path, e.Rev)
		}
		p.sameEvent("change outside /ctl", e, got[0])
		got = got[1:]
	}
	p.same("further changes outside /ctl", 0, len(got))
}

// walk compares the result of the Walker for some glob and offset.
func (p *pair) walk() {
	s, glob := p.store.Snapshot(), pick(p, "/**", "/a**", "/*", "/a/*", "/*/a", "/**a")
	want := modelWalk(p.model.revs[s.Rev()], globRegexp(glob))
	g, _ := ParseGlob(glob)
	for range 8 {
		offset := p.choose(len(want)+3) - 1
		e, err := p.walker.Walk(s, g, offset)
		if offset < 0 || offset >= len(want) {
			p.same("walk of "+glob, ErrRange, err)
		} else {
			p.same("walk of "+glob, nil, err)
			p.sameEvent("walk of "+glob, want[offset], e)
		}
	}
}

func (p *pair) compareFiles(s *Snapshot) {
	p.compareWalk(s, "/**")
	for path := range p.model.revs[s.Rev()] {
		for _, dir := range append(parents(path), path, "/") {
			p.comparePath(s, dir)
		}
	}
}

// comparePath compares everything that can be read at path.
func (p *pair) comparePath(s *Snapshot, path string) {
	files := p.model.revs[s.Rev()]
	file, isFile := files[path]
	entries := modelEntries(files, path)
	body, rev, err := s.Get(path)
	statRev, n := s.Stat(path)
	names, end := list(s, path)
	switch {
	case isFile:
		f, fileErr := s.File(path)
		p.same(path, file, modelFile{rev: rev, body: string(body), session: s.SessionOf(path), changed: f.Changed})
		p.same(path, []any{error(nil), rev, path, string(body)}, []any{fileErr, f.Rev, f.Path, string(f.Body)})
		p.same(path, []any{error(nil), file.rev, len(file.body), ErrNotDir}, []any{err, statRev, n, end})
	case isModelDir(files, path):
		p.same(path, []any{ErrIsDir, Dir, len(entries), ErrRange}, []any{err, statRev, n, end})
		p.same(path, entries, names)
	default:
		p.same(path, []any{error(nil), Missing, Missing, 0, ErrNoEnt}, []any{err, rev, statRev, n, end})
	}
}

// list returns the entries of a directory and the error after the last one.
func list(s *Snapshot, dir string) (names []string, err error) {
	for {
		name, err := s.Entry(dir, len(names))
		if err != nil {
			return names, err
		}
		names = append(names, name)
	}
}

func (p *pair) compareWalk(s *Snapshot, glob string) {
	g, err := ParseGlob(glob)
	if err != nil {
		p.Fatalf("%s: %v", glob, err)
	}
	want := modelWalk(p.model.revs[s.Rev()], globRegexp(glob))
	got := slices.Collect(s.All(g))
	p.same("number of files of "+glob, len(want), len(got))
	for i := range want {
		p.sameEvent(glob, want[i], got[i])
	}
	_, err = s.Walk(g, len(want))
	p.same("end of "+glob, ErrRange, err)
	_, err = s.Walk(g, -1)
	p.same("offset -1 of "+glob, ErrRange, err)
}

func (p *pair) sameEvent(what string, want, got Event) {
	if !bytes.Equal(want.Body, got.Body) {
		p.Fatalf("%s: body %q, want %q", what, got.Body, want.Body)
	}
	want.Body, got.Body = nil, nil
	p.same(what, want, got)
}

func (p *pair) same(what string, want, got any) {
	if diff := pretty.Diff(want, got); len(diff) > 0 {
		p.Fatalf("%s, after rev %d: want, got: %v", what, p.model.newest, diff)
	}
}
