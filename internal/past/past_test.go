package past

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/plan"
	"github.com/ha/doozerd/internal/test/manual"
	"github.com/ha/doozerd/store"
)

var start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// A host has a store, and a journal that the test writes as a recorder does.
type host struct {
	store   *store.Store
	history int
	limits  store.Limits // from the next restart on
	cluster string
	now     time.Time
	file    string
	old     []string
	out     *os.File
	w       *journal.Writer // nil while the journal misses changes
}

func newHost(t testing.TB, history int) *host {
	h := &host{store: store.New(history), history: history, cluster: "C0", now: start, file: filepath.Join(t.TempDir(), "journal")}
	h.write("", "/ctl/name=test")
	h.rotate()
	t.Cleanup(func() { h.out.Close() })
	return h
}

// write applies a transaction of the client at an address. A change is PATH=VALUE, or a path to delete.
func (h *host) write(addr string, changes ...string) {
	var all store.Transaction
	for _, text := range changes {
		path, value, isSet := strings.Cut(text, "=")
		c := store.Change{Op: store.Del, Path: path, Guard: store.Clobber}
		if isSet {
			c.Op, c.Body = store.Set, []byte(value)
		}
		all = append(all, c)
	}
	if len(all) == 1 {
		h.apply(addr, store.Mutation{Op: all[0].Op, Path: all[0].Path, Guard: store.Clobber, Body: all[0].Body}.Append(nil))
	} else {
		h.apply(addr, all.Append(nil))
	}
}

// apply applies an encoded mutation of the client at an address. Its id may follow after a #.
func (h *host) apply(addr string, mutation []byte) {
	var envelope *store.Envelope
	if addr != "" {
		addr, id, _ := strings.Cut(addr, "#")
		client, _ := strconv.ParseUint(id, 10, 64)
		envelope = &store.Envelope{Author: store.Author{User: "team", Addr: addr, Client: client}}
	}
	before := h.store.Snapshot().Rev()
	watcher, _ := h.store.Watch(everything, before+1, func(events []store.Event, _ error) {
		for i := 0; i < len(events) && h.w != nil; i++ {
			must(0, h.w.Write(journal.RecordOf(&events[i])))
		}
	})
	defer watcher.Cancel()
	h.store.SetChanged(h.now)
	must(0, h.store.Apply(append(envelope.Append(nil), mutation...)).Err)
}

var everything = store.MustParseGlob("/**")

func (h *host) pass(d time.Duration) { h.now = h.now.Add(d) }

// stop makes the journal miss the changes up to the next rotate.
func (h *host) stop() {
	if h.w != nil {
		must(0, h.w.Flush())
		h.w = nil
	}
}

// rotate begins a segment.
func (h *host) rotate() {
	h.stop()
	if h.out != nil {
		h.old = append(h.old, fmt.Sprint(h.file, ".", len(h.old)))
		must(0, errors.Join(h.out.Close(), os.Rename(h.file, h.old[len(h.old)-1])))
	}
	tree := h.store.Snapshot()
	h.out = must(os.Create(h.file))
	h.w = must(journal.NewWriter(h.out, journal.Record{Cluster: h.cluster, Time: h.now}))
	for file := range tree.Files(0) {
		must(0, h.w.Write(journal.FileOf(&file)))
	}
	log := journal.EncodeUndoLog(h.store.UndoLog(tree.Rev(), h.history, 1<<20))
	must(0, h.w.Write(journal.Record{Kind: journal.StateEnd, Rev: tree.Rev(), Time: h.now, Body: log}))
}

// restart replaces the store by one with the same files, and the last changes of its history.
func (h *host) restart(changes int) {
	b := snapshotOf(h.store, changes)
	h.store = store.NewLimited(h.history, h.limits)
	must(0, h.store.Install(b))
}

func snapshotOf(s *store.Store, changes int) *store.Builder {
	tree := s.Snapshot()
	b := store.NewBuilder(tree.Rev())
	for file := range tree.Files(0) {
		must(0, b.Add(file))
	}
	if changes > 0 {
		log := s.UndoLog(tree.Rev(), changes, 1<<20)
		b.BeginPast(log.Since, log.CtlSince)
		for _, u := range log.Changes {
			must(0, b.AddUndo(u))
		}
	}
	return b
}

// recover begins another cluster with the same files. The journal has one more change, which that has not kept.
func (h *host) recover() {
	tree := h.store.Snapshot()
	if h.w != nil {
		must(0, h.w.Write(journal.Record{Kind: journal.Set, Rev: tree.Rev() + 1, Path: "/a/lost", Time: h.now}))
	}
	h.stop()
	origin, _, _ := tree.Get(ctl.OriginPath)
	h.store.Jump(nil)
	h.write("", ctl.OriginPath+"="+string(ctl.ParseOrigin(origin).With(h.cluster, tree.Rev()).Append(nil)))
	h.cluster += "x"
	h.rotate()
}

func (h *host) config() Config {
	if h.w != nil {
		must(0, h.w.Flush())
	}
	return Config{
		History:  InStore(h.store, func() string { return h.cluster }),
		Journal:  h.file,
		Segments: func(string) ([]string, error) { return append(slices.Clone(h.old), h.file), nil },
	}
}

// remote returns a source as a client has it.
func remote(s Source) Source {
	return Remote(func(ctx context.Context, question []byte) io.Reader {
		var r Request
		var answer bytes.Buffer
		must(0, errors.Join(json.Unmarshal(question, &r), Answer(ctx, s, r, &answer)))
		return &answer
	})
}

// filesIn returns the files below /a.
func filesIn(tree *store.Snapshot) map[string]string {
	files := map[string]string{}
	for file := range tree.All(store.MustParseGlob("/a/**")) {
		files[file.Path] = string(file.Body)
	}
	return files
}

// undone returns the files below /a after the undo of a difference.
func (h *host) undone(d *Difference) map[string]string {
	files := filesIn(h.store.Snapshot())
	for _, c := range plan.Undo(d.Past, d.Now) {
		delete(files, c.Path)
		if c.Want != nil {
			files[c.Path] = string(c.Want.Body)
		}
	}
	return files
}

// A version is the model of one transaction.
type version struct {
	first, last int64
	time        time.Time
	files       map[string]string
	changes     []string // below /a
}

func TestEveryMomentIsExactOrRefused(t *testing.T) {
	answered, refused := 0, 0
	for seed := range uint64(12) {
		r := rand.New(rand.NewPCG(seed, 0))
		h := newHost(t, 4+r.IntN(8))
		hasGaps := seed%2 == 1
		var model []version
		for step := range 60 {
			h.pass(time.Duration(1+r.IntN(5000)) * time.Millisecond)
			switch n := r.IntN(24); {
			case n == 0:
				h.restart(r.IntN(3) * 3)
			case n <= 2:
				h.rotate()
			case n == 3 && hasGaps:
				h.stop()
			case n == 5:
				h.write("", fmt.Sprint("/ctl/x=", step))
			case n == 4:
				h.recover()
			default:
				v := version{first: h.store.Snapshot().Rev() + 1, time: h.now}
				var changes []string
				for _, i := range r.Perm(6)[:1+r.IntN(3)] {
					path := []string{"/a/x", "/a/y", "/a/z/z", "/ab", "/b/x", "/c"}[i]
					changes = append(changes, path+[]string{"", "=same", fmt.Sprint("=", step)}[r.IntN(3)])
					if i < 3 {
						v.changes = append(v.changes, fmt.Sprint(v.first+int64(len(changes))-1, changes[len(changes)-1]))
					}
				}
				h.write(fmt.Sprint("host:", step), changes...)
				v.last, v.files = h.store.Snapshot().Rev(), filesIn(h.store.Snapshot())
				model = append(model, v)
			}
		}
		reader := New(h.config())
		source := remote(reader)
		for i, v := range model {
			for _, at := range []Moment{{Rev: v.first}, {Rev: v.last}, {Time: v.time}, {Time: v.time.Add(time.Millisecond / 2)}} {
				d, err := source.Since(t.Context(), Selection{Path: "/a"}, at)
				if errors.As(err, new(*Refusal)) && hasGaps {
					refused++
					continue
				}
				assert.Equal(t, nil, err, seed, i, at)
				assert.Equal(t, v.files, h.undone(d), seed, i, at)
				answered++
			}
			if tree, err := reader.TreeAt(t.Context(), Selection{Path: "/"}, v.last); !hasGaps || !errors.As(err, new(*Refusal)) {
				assert.Equal(t, nil, err, seed, i)
				assert.Equal(t, v.files, filesIn(tree), seed, i)
			}
		}
		checkList(t, source, model, hasGaps, seed)
	}
	assert.T(t, refused > 0 && answered > 5*refused, answered, refused)
}

// checkList checks that a list has each change of the model, except those that it reports as missing.
func checkList(t *testing.T, source Source, model []version, hasGaps bool, seed uint64) {
	for _, before := range []bool{false, true} {
		var got, want []string
		var gaps []*Edge
		assert.Equal(t, nil, source.Changes(t.Context(), Selection{Path: "/a"}, Span{Before: before}, func(e Entry) error {
			switch {
			case e.Edge != nil:
				gaps = append(gaps, e.Edge)
			case e.Op == store.Del:
				got = append(got, fmt.Sprint(e.Rev, e.Path))
			default:
				got = append(got, fmt.Sprint(e.Rev, e.Path, "=", string(e.Body)))
			}
			return nil
		}))
		for _, v := range model {
			if !slices.ContainsFunc(gaps, func(e *Edge) bool { return e.After < v.first && v.last <= e.Rev }) {
				want = append(want, v.changes...)
			}
		}
		assert.Equal(t, want, got, seed)
		assert.T(t, hasGaps || len(gaps) == 0, seed, gaps)
	}
}

func TestLastCommand(t *testing.T) {
	const first, second, elsewhere = "one:1", "one:2", "two:1"
	many := func(h *host, addr, value string, from, to int) {
		for i := from; i < to; i++ {
			h.write(addr, fmt.Sprint("/a/", i, value))
			h.pass(time.Millisecond)
		}
	}
	for name, c := range map[string]struct {
		write func(h *host)
		want  string // the number of files that are put back, or the reason
	}{
		"import":           {func(h *host) { many(h, first, "=1", 0, 30) }, "30"},
		"import after one": {func(h *host) { many(h, first, "=1", 0, 30); many(h, second, "=2", 0, 20) }, "20"},
		"put after import": {func(h *host) { many(h, first, "=1", 0, 30); many(h, second, "=2", 40, 41) }, "1"},
		"two puts":         {func(h *host) { many(h, first, "=1", 0, 1); many(h, second, "=1", 1, 2) }, "1"},
		"one file again":   {func(h *host) { many(h, first, "=1", 0, 1); many(h, first, "=2", 0, 1) }, "1"},
		"loop of deletes":  {func(h *host) { many(h, first, "=1", 0, 9); many(h, first, "", 0, 2); many(h, second, "", 2, 5) }, "5"},
		"no effect":        {func(h *host) { many(h, first, "=1", 0, 3); many(h, second, "=1", 0, 1) }, "3"},
		"nothing":          {func(*host) {}, "no-change"},
		"another server":   {func(h *host) { many(h, first, "=1", 0, 9); h.pass(5 * time.Second); many(h, second, "=1", 9, 20) }, "uncertain"},
		"stall":            {func(h *host) { many(h, first, "=1", 0, 9); h.pass(5 * time.Second); many(h, first, "=1", 9, 10) }, "uncertain"},
		"another server with an id": {func(h *host) {
			many(h, first+"#7", "=1", 0, 40)
			h.pass(3 * time.Second)
			many(h, elsewhere+"#7", "=1", 40, 60) // behind a balancer, even the host differs
		}, "60"},
		"two imports with ids": {func(h *host) { many(h, first+"#7", "=1", 0, 9); many(h, second+"#8", "=1", 9, 20) }, "11"},
		"others in between": {func(h *host) {
			many(h, first, "=1", 0, 5)
			many(h, elsewhere, "=1", 50, 51)
			many(h, first, "=1", 5, 9)
		}, "uncertain"},
		"slow service":    {func(h *host) { many(h, first, "=1", 0, 1); h.pass(time.Second); many(h, first, "=1", 1, 2) }, "uncertain"},
		"across segments": {func(h *host) { many(h, first, "=1", 0, 9); h.rotate(); many(h, first, "=1", 9, 30) }, "30"},
		"across a gap":    {func(h *host) { h.stop(); many(h, first, "=1", 0, 30); h.rotate() }, "uncertain"},
		"before a gap":    {func(h *host) { many(h, first, "=1", 0, 3); h.stop() }, "no-change"},
	} {
		h := newHost(t, 8)
		c.write(h)
		for range 20 { // a busy neighbour
			h.pass(time.Minute)
			h.write(elsewhere, "/b=1")
		}
		d, err := New(h.config()).Since(t.Context(), Selection{Path: "/a"}, Moment{})
		if refusal, ok := errors.AsType[*Refusal](err); ok {
			assert.Equal(t, c.want, string(refusal.Reason), name)
			continue
		}
		assert.Equal(t, nil, err, name)
		assert.Equal(t, c.want, fmt.Sprint(len(plan.Undo(d.Past, d.Now))), name)
	}
}

// pushedOut returns a host with one change of /a/x that only its journal has, and the rev before it.
func pushedOut(t testing.TB, foreign int) (*host, int64) {
	h := newHost(t, 8)
	h.write("one:1", "/a/x=old", "/a/hidden=old")
	rev := h.store.Snapshot().Rev()
	h.pass(time.Minute)
	h.write("one:2", "/a/x=new", "/a/hidden=new")
	for i := range foreign {
		h.pass(time.Second)
		h.write("two:1", fmt.Sprintf("/b/%d=%0100d", i%1000, i))
		if h.w.Size() > 64<<20 {
			h.rotate()
		}
	}
	return h, rev
}

func TestJournalHasOnlyWhatIsAllowedAndCommitted(t *testing.T) {
	h, rev := pushedOut(t, 20)
	assert.Equal(t, nil, h.w.Write(journal.Record{Kind: journal.Set, Rev: h.store.Snapshot().Rev() + 1, Path: "/a/uncommitted", Time: h.now}))
	r, s := New(h.config()), Selection{Path: "/a", Allows: func(path string) bool { return path != "/a/hidden" }}
	seen := map[string]int{}
	assert.Equal(t, nil, r.Changes(t.Context(), s, Span{Before: true}, func(e Entry) error {
		seen[e.Path]++
		return nil
	}))
	for _, at := range []Moment{{}, {Rev: rev}} {
		d := must(r.Since(t.Context(), s, at))
		for _, file := range slices.Concat(d.Past, d.Now) {
			seen[file.Path]++
		}
	}
	assert.Equal(t, map[string]int{"/a/x": 6}, seen)
}

func TestJournalOfAnotherClusterIsNotRead(t *testing.T) {
	h, rev := pushedOut(t, 20)
	h.cluster = "OTHER"
	_, err := New(h.config()).Since(t.Context(), Selection{Path: "/a"}, Moment{Rev: rev})
	assert.T(t, errors.As(err, new(*Refusal)), err)
}

// With large values, a segment begins with fewer old changes than the history has. The client must not be told that
// there is no journal.
func TestJournalShorterThanHistoryIsNamed(t *testing.T) {
	h, rev := pushedOut(t, 20)
	h.history = 2
	h.rotate()
	h.old = nil
	_, err := New(h.config()).Since(t.Context(), Selection{Path: "/a"}, Moment{Rev: rev})
	refusal, isRefused := errors.AsType[*Refusal](err)
	assert.T(t, isRefused && refusal.Edge.InJournal, err)
}

func TestDamageIsAGap(t *testing.T) {
	h, rev := pushedOut(t, 40)
	r := New(h.config())
	must(h.out.WriteAt([]byte("damage"), h.w.Size()/2))
	_, err := r.Since(t.Context(), Selection{Path: "/a"}, Moment{Rev: rev})
	assert.Equal(t, nil, err)
	_, err = r.Since(t.Context(), Selection{Path: "/a"}, Moment{Rev: rev + 28})
	assert.T(t, errors.As(err, new(*Refusal)) && strings.Contains(err.Error(), "damaged at byte"), err)
}

func TestMemoryIsLimited(t *testing.T) {
	h, rev := pushedOut(t, 100)
	for i := range 100 {
		h.write("two:1", fmt.Sprintf("/b/%d=changed", i))
	}
	c := h.config()
	c.MaxBytes = 20 * fileOverhead
	r := New(c)
	_, err := r.Since(t.Context(), Selection{Path: "/"}, Moment{Rev: rev + 80})
	assert.T(t, errors.As(err, new(tooLargeError)), err)
	_, err = r.Since(t.Context(), Selection{Path: "/a"}, Moment{})
	assert.Equal(t, []any{nil, int64(0)}, []any{err, r.limits.bytes.Load()})
}

// While the disk hangs, the history still answers, and only one call is left waiting.
func TestHangingDisk(t *testing.T) {
	h, rev := pushedOut(t, 20)
	synctest.Test(t, func(t *testing.T) {
		c, calls, answers := h.config(), 0, make(chan struct{})
		defer close(answers)
		c.IsOwn, c.Segments = true, func(string) ([]string, error) {
			calls++
			<-answers
			return nil, nil
		}
		r := New(c)
		for range 2 * MaxReaders {
			_, err := r.Since(t.Context(), Selection{Path: "/a"}, Moment{Rev: rev})
			assert.T(t, strings.Contains(fmt.Sprint(err), errHangs.Error()), err)
		}
		must(r.Since(t.Context(), Selection{Path: "/b"}, Moment{Rev: h.store.Snapshot().Rev() - 1}))
		synctest.Wait()
		assert.Equal(t, 1, calls)
	})
}

func TestOneUserLeavesRoomForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l limits
		results := map[error]int{}
		for range MaxReaders {
			results[l.enter(t.Context(), "busy")]++
		}
		assert.T(t, maps.Equal(results, map[error]int{nil: MaxReadersOfUser, errBusy: MaxReaders - MaxReadersOfUser}), results)
		assert.Equal(t, nil, l.enter(t.Context(), "other"))
		time.AfterFunc(time.Second, func() { l.leave("busy") })
		assert.Equal(t, nil, l.enter(t.Context(), "busy"))
	})
}

func TestManualLimits(t *testing.T) {
	manual.Section(t, "reference.md#rules-of-log-and-undo").States("A command", manual.Time(CommandGap))
}
