package web

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/internal/past"
)

// viewWithOldValues has a view whose files in /a had a value until rev 3. A longer history stands for its journal.
func viewWithOldValues(t *testing.T, value string, history int) *View {
	tr, journal := newTree(t, history), newTree(t, 100)
	for _, each := range []*tree{tr, journal} {
		each.store.SetChanged(time.Now())
		each.set("/ctl/name", "test")
		rewritten("/a/%d", 2, value)(each)
		each.store.SetChanged(time.Now().Add(time.Hour))
		each.transact("/a/0", "/a/1")
		rewritten("/b/%d", 20, "")(each)
	}
	v := viewOf(t, Config{Node: tr, Writer: tr, Memory: 256 << 20})
	v.past = past.New(past.Config{History: past.InStore(journal.store, nil)})
	return v
}

func TestOnlyLargeValuesFromTheJournalWaitForMemory(t *testing.T) {
	large := filled("x", DefaultMaxValue)
	for _, c := range []struct {
		value   string
		history int
		waits   bool
	}{{large, 5, true}, {large, 100, false}, {"small", 5, false}} {
		synctest.Test(t, func(t *testing.T) {
			v := viewWithOldValues(t, c.value, c.history)
			check := func(name string, do func() int) {
				others, _ := v.oldFiles.Enter(t.Context(), v.config.Memory) // the request before has released its room
				status := make(chan int, 1)
				go func() { status <- do() }()
				synctest.Wait()
				hasWaited := len(status) == 0
				others.Release()
				assert.Equal(t, []any{c.waits, http.StatusOK}, []any{hasWaited, <-status}, name, c.history)
			}
			for _, url := range []string{
				"/_/undo?path=/a&rev=3", "/_/undo?path=/a&command=4-5", "/_/command?dir=/a&command=4-5",
				"/_/changes?dir=/a&since=2000-01-01T00:30:00Z",
			} {
				want := get(v, url).Body.String()
				check(url, func() int {
					w := get(v, url)
					if w.Body.String() != want {
						t.Errorf("%s: the answer differs after a wait", url)
					}
					return w.Code
				})
			}
			plan := getJSON[undoPreview](t, v, "/_/undo?path=/a&rev=3").Plan
			check("undo", func() int { return postUndo(v, "/a", 3, plan) })
		})
	}
}

// An interruptibleReader takes no large write until it gets a deadline.
type interruptibleReader struct {
	stalledReader
	interrupt func()
}

func (w *interruptibleReader) SetWriteDeadline(time.Time) error {
	w.interrupt()
	return nil
}

func TestStalledReaderOfOldValuesLosesItsRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := viewWithOldValues(t, filled("x", DefaultMaxValue), 5)
		ctx, cancel := context.WithCancel(t.Context())
		w := &interruptibleReader{stalledReader{ended: ctx.Done()}, cancel}
		go v.ServeHTTP(w, requestOf(ctx, "/_/undo?path=/a&rev=3"))
		synctest.Wait()
		begun := time.Now()
		_, err := v.oldFiles.Enter(t.Context(), v.config.Memory)
		assert.Equal(t, []any{nil, memory.StallTimeout}, []any{err, time.Since(begun)})
	})
}

// A steadyReader takes half of the timeout for each write.
type steadyReader struct{ interruptibleReader }

func (*steadyReader) Write(p []byte) (int, error) {
	time.Sleep(memory.StallTimeout / 2) // on the fake clock
	return len(p), nil
}

func TestSteadyReaderOfOldValuesKeepsItsRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := viewWithOldValues(t, filled("x", DefaultMaxValue), 5)
		w := &steadyReader{interruptibleReader{interrupt: func() { t.Error("the reader was disconnected") }}}
		go v.ServeHTTP(w, requestOf(t.Context(), "/_/undo?path=/a&rev=3"))
		synctest.Wait()
		_, hasRoom := v.oldVersions.TryEnter(v.config.Memory)
		assert.T(t, hasRoom, "the versions of a file would wait")
		begun := time.Now()
		_, err := v.oldFiles.Enter(t.Context(), v.config.Memory)
		assert.T(t, err == nil && time.Since(begun) > memory.StallTimeout, err)
	})
}
