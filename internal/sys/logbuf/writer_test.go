package logbuf

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"
)

// A reader takes what is written, but only as the test allows it.
type reader struct {
	mu    sync.Mutex
	text  bytes.Buffer
	still chan struct{} // closed when it goes on
	room  int           // bytes until it fails; negative: never
}

func (r *reader) Write(b []byte) (int, error) {
	if r.still != nil {
		<-r.still
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.room < 0 {
		return r.text.Write(b)
	}
	n, _ := r.text.Write(b[:min(len(b), r.room)])
	r.room -= n
	if n < len(b) {
		return n, errors.New("no space left")
	}
	return n, nil
}

func (r *reader) setRoom(n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.room = n
}

func TestLinesAreWrittenInOrder(t *testing.T) {
	r := &reader{room: -1}
	w := New(r)
	var want strings.Builder
	for i := range 1000 {
		line := fmt.Sprintln("line", i)
		want.WriteString(line)
		io.WriteString(w, line)
	}
	w.Flush(time.Hour)
	assert.Equal(t, want.String(), r.text.String())
	assert.Equal(t, uint64(0), w.Dropped())
}

// A reader that stands still costs the writer nothing but the lines that do not
// fit, and their number is reported once the reader goes on.
func TestReaderStandsStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &reader{room: -1, still: make(chan struct{})}
		w := New(r)
		w.OnDropped(func(n uint64) { fmt.Fprintln(w, "dropped", n) })
		io.WriteString(w, "first\n")
		synctest.Wait() // it is being written
		line := strings.Repeat("x", 1023) + "\n"
		for range MaxWaiting/len(line) + 3 {
			io.WriteString(w, line)
		}
		assert.Equal(t, uint64(3), w.Dropped())

		began := time.Now() // of the bubble's clock
		w.Flush(time.Second)
		assert.Equal(t, time.Second, time.Since(began))

		close(r.still)
		w.Flush(time.Hour)
		want := "first\n" + strings.Repeat(line, MaxWaiting/len(line)) + "dropped 3\n"
		assert.T(t, r.text.String() == want)
	})
}

// A full disk loses lines, but leaves those that follow whole.
func TestDiskIsFullForAWhile(t *testing.T) {
	r := &reader{room: 8}
	w := New(r)
	w.OnDropped(func(n uint64) { fmt.Fprintln(w, "dropped", n) })
	for _, line := range []string{"one\n", "second\n", "third\n"} {
		io.WriteString(w, line)
		w.Flush(time.Hour)
	}
	r.setRoom(-1)
	io.WriteString(w, "fourth\n")
	w.Flush(time.Hour)
	assert.Equal(t, "one\nseco\nfourth\ndropped 2\n", r.text.String())
	assert.Equal(t, uint64(2), w.Dropped())
}

// After a reader has ended, there is nobody to report to.
func TestReaderHasEnded(t *testing.T) {
	r, out := io.Pipe()
	r.Close()
	w := New(out)
	w.OnDropped(func(uint64) { t.Error("reported") })
	for range 10 {
		io.WriteString(w, "line\n")
		w.Flush(time.Hour)
	}
	assert.Equal(t, uint64(10), w.Dropped())
}

func TestLimiterAllowsEachKindOncePerInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Limiter
		for range 2 {
			for _, kind := range []any{nil, "a", "b"} {
				assert.T(t, l.Allow(kind), kind)
				assert.T(t, !l.Allow(kind), kind)
			}
			time.Sleep(LimitInterval) // on the fake clock
		}
		assert.T(t, !l.AllowEvery(Ever, "a"))
	})
}

func TestLimiterRemembersFewKinds(t *testing.T) {
	var l Limiter
	for k := range 10 * maxKinds {
		assert.T(t, l.AllowEvery(Ever, k))
		assert.T(t, !l.AllowEvery(Ever, k))
		assert.T(t, len(l.last) <= maxKinds)
	}
}
