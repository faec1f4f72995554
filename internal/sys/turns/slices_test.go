package turns

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"
)

func TestOnlyALongWaitOfSeveralShortensTheSlices(t *testing.T) {
	assert.Equal(t, shortSlice, nextLength(longSlice, overloadWait, 2))
	assert.Equal(t, longSlice, nextLength(longSlice, overloadWait, 1))
	assert.Equal(t, 2*shortSlice, nextLength(shortSlice, overloadWait-1, 1000))
}

func TestRequestsWaitBetweenTwoSlices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlices(false)
		s.first <- struct{}{} // the oldest waiter yields
		assert.Equal(t, nil, s.Wait(t.Context()))
		<-time.After(longSlice)

		results := make(chan error, 3)
		impatient, leave := context.WithTimeout(t.Context(), overloadWait)
		defer leave()
		for _, ctx := range []context.Context{t.Context(), impatient, t.Context()} {
			go func() { results <- s.Wait(ctx) }()
		}
		assert.Equal(t, context.DeadlineExceeded, <-results)
		<-s.first
		assert.Equal(t, []error{nil, nil}, []error{<-results, <-results})
		assert.T(t, !s.IsOver())
		<-time.After(shortSlice)
		assert.T(t, s.IsOver())
	})
}

// One page took all the CPU time that a small node had for 100 ms, at each hop of a renewal.
func TestPauseIsAsLongAsTheOverrun(t *testing.T) {
	for overrun, pause := range map[time.Duration]time.Duration{overloadWait - 1: 0, overloadWait: overloadWait, time.Hour: maxPause} {
		synctest.Test(t, func(t *testing.T) {
			s := newSlices(true)
			s.waiting.Store(2)
			arrived := <-time.After(longSlice)
			began := <-time.After(overrun)
			s.beginNext(arrived)
			assert.Equal(t, pause, time.Since(began))
		})
	}
}

func TestOtherWorkRunsBetweenTwoSlices(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	s := newSlices(false)
	s.end.Store(0)
	done := make(chan struct{}, 10)
	for range cap(done) {
		go func() { done <- struct{}{} }()
	}
	assert.Equal(t, nil, s.Wait(t.Context()))
	assert.Equal(t, cap(done), len(done))
}
