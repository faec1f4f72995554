package past

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/plan"
	"github.com/ha/doozerd/store"
)

// plainFiles returns the selected files that undo may change.
func plainFiles(h *host, s Selection) map[string]string {
	filter, files := must(s.Filter()), map[string]string{}
	for file := range h.store.Snapshot().All(filter.Glob) {
		if filter.Has(file.Path) && isPlain(&file) {
			files[file.Path] = string(file.Body)
		}
	}
	return files
}

func afterUndo(h *host, s Selection, d *Difference) map[string]string {
	files := plainFiles(h, s)
	for _, c := range plan.Undo(d.Past, d.Now) {
		delete(files, c.Path)
		if c.Want != nil {
			files[c.Path] = string(c.Want.Body)
		}
	}
	return files
}

func keyChange(kind keyspace.Kind, key, value string, lease int64) []byte {
	op := keyspace.Op{Kind: kind, Range: keyspace.Range{Key: []byte(key)}, Value: []byte(value), Lease: lease}
	return keyspace.Do(op).Append(nil)
}

// A team changes files, services and etcd keys, with and without a lease. The clock of its neighbour is ahead or behind.
// In some runs, that of the team is ahead.
func TestUndoWithWrongClocksSessionsAndKeys(t *testing.T) {
	files, keys := Selection{Path: "/a"}, Selection{Keys: []byte("/a/")}
	outcomes := map[string]int{}
	for seed := range uint64(10) {
		r := rand.New(rand.NewPCG(seed, 1))
		h := newHost(t, 4+r.IntN(8))
		h.apply("", store.RaiseLevel().Append(nil))
		h.apply("", keyspace.Do(keyspace.Lease{ID: 7, TTL: 1000}.Op(keyspace.Grant)).Append(nil))
		h.write("", store.SessionDir+"S=")
		hasWrongClock := seed%3 == 2
		var times []time.Time
		var states []map[string]string
		changes := 0
		for step := range 40 {
			h.pass(time.Minute)
			addr, value := fmt.Sprint("host:", step), fmt.Sprint(step)
			before := []map[string]string{plainFiles(h, files), plainFiles(h, keys)}
			kind, name := r.IntN(7), fmt.Sprint(r.IntN(2))
			skew := time.Duration(0)
			if kind == 6 || hasWrongClock && kind == 0 && r.IntN(3) == 0 {
				skew = time.Hour
			}
			if kind == 6 && step%2 == 0 {
				skew = -time.Hour
			}
			h.pass(skew)
			switch _, hasService := filesIn(h.store.Snapshot())["/a/service"]; {
			case kind <= 1:
				h.write(addr, "/a/"+name+"="+value)
			case kind == 2 && hasService:
				h.write(addr, "/a/service")
			case kind == 2:
				h.apply(addr, store.Mutation{Op: store.Set, Path: "/a/service", Session: "S"}.Append(nil))
			case kind == 3:
				h.apply(addr, keyChange(keyspace.Put, "/a/"+name, value, 0))
			case kind == 4:
				h.apply(addr, keyChange(keyspace.Put, "/a/leased", value, 7))
				h.apply(addr, keyChange(keyspace.Delete, "/a/leased", "", 0))
			case kind == 5:
				h.rotate()
			default:
				h.write(addr, "/b="+value)
			}
			h.pass(-skew)
			if kind <= 2 {
				changes++
			}
			times, states = append(times, h.now), append(states, plainFiles(h, files))
			if kind <= 4 {
				outcomes[checkLastCommand(t, h, files, before[0], addr, kind <= 1)]++
			}
			if kind == 3 || kind == 4 {
				outcomes[checkLastCommand(t, h, keys, before[1], addr, kind == 3)]++
			}
		}
		h.write("host:last", "/a/last=1") // shows that the change before it had a wrong time
		source := remote(New(h.config()))
		for i, at := range times[:len(times)-1] {
			d, err := source.Since(t.Context(), files, Moment{Time: at.Add(time.Second)})
			if refusal, ok := errors.AsType[*Refusal](err); ok && hasWrongClock {
				outcomes[string(refusal.Reason)]++
				continue
			}
			assert.Equal(t, nil, err, seed, i)
			assert.Equal(t, states[i], afterUndo(h, files, d), seed, i)
		}
		if !hasWrongClock {
			assert.Equal(t, nil, source.Changes(t.Context(), files, Span{Until: h.now.Add(time.Second)}, func(Entry) error {
				changes--
				return nil
			}))
			assert.Equal(t, -1, changes, seed)
		}
	}
	assert.Equal(t, []string{"skipped", "undone", "unordered"}, slices.Sorted(maps.Keys(outcomes)))
}

// The second change seems older than the first, so it may belong before or after any moment up to the third.
func TestUndoToATimeBesideAClockThatIsBehind(t *testing.T) {
	h, files := newHost(t, 100), Selection{Path: "/a"}
	before := h.store.Snapshot().Rev()
	for i, skew := range []time.Duration{0, -time.Hour, 0, 0} {
		h.pass(time.Minute + skew)
		h.write(fmt.Sprint("host:", i), fmt.Sprint("/a/x=", i))
		h.pass(-skew)
	}
	source := remote(New(h.config()))

	_, err := source.Since(t.Context(), files, Moment{Time: start.Add(90 * time.Second)})
	assert.Equal(t, &Refusal{Reason: Unordered, Rev: before}, err)

	d, err := source.Since(t.Context(), files, Moment{Time: start.Add(210 * time.Second)})
	assert.Equal(t, nil, err)
	assert.Equal(t, map[string]string{"/a/x": "2"}, afterUndo(h, files, d))
}

// A small write passes a large one, which keeps the time at which its upload began.
func TestUndoToATimeBesideAWriteThatWasPassed(t *testing.T) {
	value := strings.Repeat("x", uploadBytes/2)
	for upload, isPlausible := range map[time.Duration]bool{20 * time.Second: true, time.Hour: false} {
		h, files := newHost(t, 100), Selection{Path: "/a"}
		h.write("host:1", "/a/mode=good")
		h.pass(2 * time.Hour)
		passed := h.now
		h.write("host:2", "/a/mode=bad")
		h.pass(-upload)
		h.write("host:3", "/a/1="+value)
		h.write("host:3", "/a/2="+value)
		h.pass(2 * time.Hour)
		h.write("host:4", "/a/mode=last")
		modeAt := func(sincePassed time.Duration) string {
			d, err := remote(New(h.config())).Since(t.Context(), files, Moment{Time: passed.Add(sincePassed)})
			if refusal, ok := errors.AsType[*Refusal](err); ok {
				return string(refusal.Reason)
			}
			assert.Equal(t, nil, err)
			return afterUndo(h, files, d)["/a/mode"]
		}
		want := []string{"good", "unordered", "bad"}
		if !isPlausible {
			want = []string{"unordered", "unordered", "unordered"}
		}
		assert.Equal(t, want, []string{modeAt(-upload - time.Second), modeAt(-time.Second), modeAt(time.Second)})
	}
}

// checkLastCommand checks that an undo takes back the command of the client at addr, or names it and changes nothing.
func checkLastCommand(t *testing.T, h *host, s Selection, before map[string]string, addr string, canUndo bool) string {
	t.Helper()
	source, rev := remote(New(h.config())), int64(0)
	d, err := source.Since(t.Context(), s, Moment{})
	if err == nil {
		rev = d.Rev
	} else {
		refusal, _ := errors.AsType[*Refusal](err)
		assert.T(t, refusal != nil && refusal.Reason == NoChange, err)
	}
	review := must(ReviewAfter(t.Context(), source, s, rev, true))
	if s.Path != "" {
		must(0, review.AddKeys(t.Context(), source, s.Path, rev))
	}
	if !canUndo {
		assert.T(t, review.Skipped != nil && review.Skipped.Author.Addr == addr, addr)
		return "skipped"
	}
	assert.T(t, review.Skipped == nil && review.Authors[0].Addr == addr, addr)
	assert.Equal(t, before, afterUndo(h, s, d), addr)
	return "undone"
}

func TestMemoryFollowsWhatHasChanged(t *testing.T) {
	h := newHost(t, 8)
	for i := range 200 {
		h.write("one:1", fmt.Sprintf("/a/%d=%01000d", i, i))
		if i == 100 {
			h.rotate()
		}
	}
	rev, want := h.store.Snapshot().Rev(), filesIn(h.store.Snapshot())
	h.write("one:2", "/a/7=wrong", "/a/8", "/a/new=1")
	for range 20 {
		h.write("two:1", "/b=1")
	}
	c := h.config()
	c.MaxBytes = 10_000
	d, err := New(c).Since(t.Context(), Selection{Path: "/a"}, Moment{Rev: rev})
	assert.Equal(t, nil, err)
	assert.Equal(t, want, h.undone(d))
}

func TestRefusalOfALostRevNamesTheLastStoredOne(t *testing.T) {
	h := newHost(t, 100)
	h.write("host:1", "/a/x=old")
	stored := h.store.Snapshot().Rev()
	h.recover()
	h.write("host:2", "/a/x=new")
	source, s := remote(New(h.config())), Selection{Path: "/a"}

	_, err := source.Since(t.Context(), s, Moment{Rev: stored + 1})
	assert.Equal(t, &Refusal{Reason: NoSuchRev, Rev: h.store.Snapshot().Rev(), LastStored: stored}, err)
	assert.Equal(t, map[string]string{"/a/x": "old"}, h.undone(must(source.Since(t.Context(), s, Moment{Rev: stored}))))
}
