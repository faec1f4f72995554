// Package monitor is the failure detector of the Go client. It decides when the client probes its server, looks for another
// one, or closes the connection. doc/dev/connections.md has the table of its patience.
//
// It is pure: the time and the traffic are inputs, so that the simulation runs the same code. No guarantee may depend on it.
package monitor

import (
	"math"
	"time"
)

// A Kind says how soon a request must be answered. A request may be of several kinds.
type Kind uint8

const (
	Wait     Kind = 1 << iota // the server may hold it for long
	Ordinary                  // a server that works answers it soon
	Prompt                    // the program waits for it, and leaving the server would lose no outcome
	Large                     // it may be in transit for long, and then delays all answers
)

// Requests sums up the unanswered requests of a connection.
type Requests struct {
	Kinds        Kind
	oldestPrompt time.Duration
}

// Add takes a request, and the time at which it has begun.
func (r *Requests) Add(kind Kind, begun time.Duration) {
	if kind&Prompt != 0 && (r.Kinds&Prompt == 0 || begun < r.oldestPrompt) {
		r.oldestPrompt = begun
	}
	r.Kinds |= kind
}

// Traffic is what a connection has carried so far. The last two fields matter only beside a large request.
type Traffic struct {
	Received     int64  // bytes
	Acknowledged uint64 // bytes that the server's host has got; 0 if the system does not tell
	IsWriting    bool   // bytes wait for the socket
}

// An Action is what the client must do after a step.
type Action int

const (
	Nothing      Action = iota
	Probe               // ask for the server's condition
	ProbeOverdue        // the same, and the server is to report even a short loss of its quorum
	Close
)

// A Verdict is the result of a step.
type Verdict struct {
	Action    Action
	IsSuspect bool          // the client looks for another server, until a verdict says otherwise
	Next      time.Duration // until the next step; 0 if no request is open
}

const (
	// DefaultHeartbeat is the longest heartbeat with which a wait is watched like any other request.
	DefaultHeartbeat = 5 * time.Second

	stepInterval = 250 * time.Millisecond
	maxSlack     = time.Second // further patience with a distant server
	never        = time.Duration(math.MaxInt64 / 2)

	overdueAfter = 2       // intervals of the Pace, after which a prompt request is overdue
	silentAfter  = 2       // steps without an answer to the probe for an overdue request
	minUpload    = 1 << 10 // bytes between two steps that count as progress. Probes are far smaller
)

// patience is how long the client bears the silence of its server. A server has to stand still completely, because it
// answers a probe even while a write takes long.
type patience struct {
	step    time.Duration // between two steps
	probe   time.Duration // of silence
	suspect time.Duration // after the probe
	close   time.Duration // after the probe
	poll    time.Duration // between two probes of a server that is not silent, and may lag
}

// A Monitor watches one connection. Its methods must not be called concurrently.
type Monitor struct {
	Heartbeat time.Duration

	pace      *Pace // nil while the program's requests do not use the connection
	roundTrip time.Duration

	kinds      Kind // for which the next step is soon enough; 0 if there is none
	steppedAt  time.Duration
	due        time.Duration
	traffic    Traffic       // at the last step
	uploadedAt time.Duration // when a large request has last made progress
	unprobed   time.Duration // since the last probe
	silence    silence
}

// A silence lasts from the last step that has found a sign of life.
type silence struct {
	length     time.Duration
	isProbed   bool
	afterProbe time.Duration
	steps      int // after the probe
	isSuspect  bool
}

// Use is called when the connection begins to carry the requests of the program.
func (m *Monitor) Use(pace *Pace, roundTrip time.Duration) {
	m.pace, m.roundTrip, m.kinds = pace, roundTrip, 0
}

func (m *Monitor) patience(kinds Kind) patience {
	const probe, suspect, closed, poll = 2 * stepInterval, 2 * stepInterval, 12 * stepInterval, time.Second
	beat, slack := m.Heartbeat, min((2*m.roundTrip).Truncate(stepInterval), maxSlack)
	p := patience{step: min(stepInterval, beat), probe: min(probe, beat), suspect: suspect + slack, poll: poll}
	p.close = min(closed+slack, 2*beat) - p.probe
	switch {
	case kinds&Large != 0 || m.pace == nil:
		return patience{step: p.step, probe: beat, suspect: never, close: 2 * beat, poll: never}
	case beat <= DefaultHeartbeat:
	case kinds == Wait:
		p.step, p.probe, p.poll = beat/2, 2*beat, never // from then on, the probe is an ordinary request
	default:
		p.poll = never
	}
	return p
}

// Begin takes a new request. If the next step is now due sooner, or for the first time, Begin returns the time until
// that step, and otherwise 0.
func (m *Monitor) Begin(now time.Duration, kind Kind, received int64) time.Duration {
	if m.kinds&kind == kind {
		return 0
	}
	if m.kinds == 0 {
		m.steppedAt, m.due, m.traffic.Received, m.unprobed, m.silence = now, never, received, 0, silence{}
	}
	m.kinds |= kind
	next := m.patience(kind).step
	if kind&Prompt != 0 && m.pace != nil {
		next = min(next, overdueAfter*m.interval(now))
	}
	if now+next >= m.due {
		return 0
	}
	m.due = now + next
	return next
}

// Step judges the server. Call it when the time from Begin or from the last step has passed.
func (m *Monitor) Step(now time.Duration, t Traffic, open Requests) Verdict {
	if open.Kinds == 0 {
		m.kinds = 0
		return Verdict{}
	}
	if now < m.due {
		return Verdict{IsSuspect: m.silence.isSuspect, Next: m.due - now}
	}
	m.measure(now, t, open.Kinds)
	p := m.patience(open.Kinds)
	isOverdue, next := m.checkPrompt(now, open)
	next = min(next, p.step)
	m.kinds, m.steppedAt, m.due = open.Kinds, now, now+next
	action := m.judge(p, isOverdue)
	return Verdict{action, m.silence.isSuspect, next}
}

// measure prolongs or ends the silence. A step that comes late counts only as planned: after a stop of its own process,
// the client would otherwise take its server for dead.
func (m *Monitor) measure(now time.Duration, t Traffic, kinds Kind) {
	elapsed, s := m.due-m.steppedAt, &m.silence
	m.unprobed += elapsed
	s.length += elapsed
	s.afterProbe += elapsed
	s.steps++
	if kinds&Large != 0 {
		if m.isUploading(t) {
			m.uploadedAt, *s = now, silence{}
		}
		m.traffic.Acknowledged = t.Acknowledged
	}
	if t.Received != m.traffic.Received {
		m.traffic.Received, *s = t.Received, silence{}
	}
}

// isUploading reports whether a large request makes progress. A server that stands still stops reading.
func (m *Monitor) isUploading(t Traffic) bool {
	if t.Acknowledged == 0 {
		return t.IsWriting
	}
	return t.Acknowledged >= m.traffic.Acknowledged+minUpload
}

func (m *Monitor) interval(now time.Duration) time.Duration {
	return max(m.pace.stretch(now, 0), m.roundTrip)
}

// checkPrompt reports whether a prompt request is overdue, and when to check again. Each late answer makes the client
// more patient, until the ordinary patience is all that is left.
func (m *Monitor) checkPrompt(now time.Duration, open Requests) (isOverdue bool, next time.Duration) {
	if open.Kinds&Prompt == 0 || m.pace == nil {
		return false, never
	}
	interval := m.interval(now)
	left := max(open.oldestPrompt, m.uploadedAt) + overdueAfter*interval - now
	if left <= 0 {
		m.pace.stretch(now, stretchPercent)
	}
	switch {
	case interval >= stepInterval:
		return false, never
	case left > 0:
		return false, left
	}
	return true, interval
}

func (m *Monitor) judge(p patience, isOverdue bool) Action {
	s := &m.silence
	outlasts := func(limit time.Duration) bool { return s.afterProbe >= limit && s.length >= p.probe+limit }
	switch {
	case s.isProbed && outlasts(p.close):
		return Close
	case s.isProbed:
		s.isSuspect = s.isSuspect || outlasts(p.suspect) || isOverdue && s.steps >= silentAfter
		return Nothing
	case isOverdue || s.length >= p.probe:
		*s = silence{length: s.length, isProbed: true}
	case s.length > 0 || m.unprobed < p.poll:
		return Nothing
	}
	m.unprobed = 0
	if isOverdue {
		return ProbeOverdue
	}
	return Probe
}
