package monitor

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

func TestIntervalStretchesUnderLoadAndRecovers(t *testing.T) {
	var p Pace
	var now time.Duration
	assert.Equal(t, minInterval, p.stretch(now, 0))
	for now < 2*time.Second { // a request stays overdue
		now += p.stretch(now, stretchPercent)
	}
	assert.T(t, p.stretch(now, 0) >= stepInterval, p.stretch(now, 0))
	now += 5 * halfLife
	assert.Equal(t, minInterval, p.stretch(now, 0))

	p.AllowFor(now, time.Second) // the handshake was slow
	assert.T(t, p.stretch(now, 0) >= stepInterval, p.stretch(now, 0))
}

func TestRestDoublesWhileSearchesRecur(t *testing.T) {
	var p Pace
	var now time.Duration
	searches := 0
	for ; now < 10*time.Minute; now += time.Second {
		if p.stretch(now, 0) < stepInterval { // each chance is a false alarm
			searches++
			p.BeginRest(now)
		}
	}
	assert.Equal(t, 6, searches)
	now += 3 * maxRest
	p.BeginRest(now)
	assert.Equal(t, minInterval, p.stretch(now+minRest, 0))
}
