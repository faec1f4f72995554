package monitor

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

const ms = time.Millisecond

// A course has the times of the first probe, of the suspicion and of the end of a connection. 0 is never.
type course struct{ probe, suspect, close time.Duration }

// follow sends one request to a server that never answers. Each step is late by lateness. traffic may be nil.
func follow(m *Monitor, kind Kind, lateness time.Duration, traffic func(now time.Duration) Traffic) (c course) {
	var open Requests
	open.Add(kind, 0)
	for now := m.Begin(0, kind, 0); c.close == 0 && now < time.Hour; {
		now += lateness
		var t Traffic
		if traffic != nil {
			t = traffic(now)
		}
		v := m.Step(now, t, open)
		switch {
		case v.Action == Close:
			c.close = now
		case v.Action != Nothing && c.probe == 0:
			c.probe = now
			open.Add(Ordinary, now)
			if sooner := m.Begin(now, Ordinary, t.Received); sooner > 0 {
				v.Next = sooner
			}
		case v.IsSuspect && c.suspect == 0:
			c.suspect = now
			m.pace.BeginRest(now)
		}
		now += v.Next
	}
	return c
}

func inUse(heartbeat, roundTrip time.Duration) *Monitor {
	m := &Monitor{Heartbeat: heartbeat}
	m.Use(new(Pace), roundTrip)
	return m
}

// This is the table of doc/dev/connections.md.
func TestPatienceByKindOfRequest(t *testing.T) {
	for name, c := range map[string]struct {
		monitor *Monitor
		kind    Kind
		want    course
	}{
		"ordinary":        {inUse(DefaultHeartbeat, 0), Ordinary, course{500 * ms, 1000 * ms, 3000 * ms}},
		"wait":            {inUse(DefaultHeartbeat, 0), Wait, course{500 * ms, 1000 * ms, 3000 * ms}},
		"distant":         {inUse(DefaultHeartbeat, 300*ms), Ordinary | Prompt, course{500 * ms, 1500 * ms, 3500 * ms}},
		"large":           {inUse(DefaultHeartbeat, 0), Ordinary | Large, course{5 * time.Second, 0, 15 * time.Second}},
		"not in use":      {&Monitor{Heartbeat: DefaultHeartbeat}, Ordinary, course{5 * time.Second, 0, 15 * time.Second}},
		"long heartbeat":  {inUse(time.Minute, 0), Wait, course{120_000 * ms, 120_500 * ms, 122_500 * ms}},
		"short heartbeat": {inUse(100*ms, 0), Wait, course{100 * ms, 0, 200 * ms}},
	} {
		assert.Equal(t, c.want, follow(c.monitor, c.kind, 0, nil), name)
	}
	for kind, closed := range map[Kind]time.Duration{Ordinary: 3 * time.Second, Ordinary | Large: 15 * time.Second} {
		c := follow(inUse(DefaultHeartbeat, 0), kind|Prompt, 0, nil)
		assert.Equal(t, []time.Duration{50 * ms, 106 * ms, closed}, []time.Duration{c.probe, c.suspect.Truncate(ms), c.close.Truncate(stepInterval)})
	}
}

// The answers may be waiting in the socket.
func TestStopOfTheClientIsNoSilenceOfTheServer(t *testing.T) {
	const stop = time.Minute
	assert.Equal(t, course{2*stop + 500*ms, 4*stop + 1000*ms, 12*stop + 3000*ms}, follow(inUse(DefaultHeartbeat, 0), Ordinary, stop, nil))
}

func TestUploadCountsWhileItMakesProgress(t *testing.T) {
	const stall = time.Minute
	for name, traffic := range map[string]func(time.Duration) Traffic{
		"acknowledged": func(now time.Duration) Traffic {
			return Traffic{Acknowledged: uint64(min(now, stall)), IsWriting: true}
		},
		"written": func(now time.Duration) Traffic { return Traffic{IsWriting: now < stall} },
	} {
		c := follow(inUse(DefaultHeartbeat, 0), Ordinary|Prompt|Large, 0, traffic)
		assert.T(t, c.probe >= stall && c.suspect > c.probe && c.suspect < stall+200*ms, name, c)
	}
}

func TestServerThatSendsIsOnlyPolled(t *testing.T) {
	sends := func(now time.Duration) Traffic { return Traffic{Received: int64(now)} }
	assert.Equal(t, course{probe: time.Second}, follow(inUse(DefaultHeartbeat, 0), Wait, 0, sends))
	assert.Equal(t, course{}, follow(inUse(time.Minute, 0), Wait, 0, sends))
}
