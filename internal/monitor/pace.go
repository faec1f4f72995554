package monitor

import (
	"math"
	"sync"
	"time"
)

// Under overload, new connections make things worse. So each step that finds a request overdue stretches the interval in
// which the client expects an answer. After a search, prompt requests count as ordinary ones for a rest, which doubles
// while searches recur.
const (
	minInterval    = 25 * time.Millisecond
	maxInterval    = 2 * stepInterval
	stretchPercent = 25
	halfLife       = 5 * time.Second // of a stretched interval

	minRest = 10 * time.Second
	maxRest = 5 * time.Minute
)

// A Pace adapts to how long the servers of a client take. The monitors of all its connections share it. It is safe for
// concurrent use.
type Pace struct {
	mu          sync.Mutex
	interval    time.Duration
	stretchedAt time.Duration
	rest        time.Duration
	restUntil   time.Duration
}

// BeginRest is called for each search for another server.
func (p *Pace) BeginRest(now time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch since := now - p.restUntil; {
	case since < 0:
		return
	case since < 2*p.rest:
		p.rest = min(2*p.rest, maxRest)
	default:
		p.rest = minRest
	}
	p.restUntil = now + p.rest
}

// AllowFor takes how long it took to connect. In a herd of handshakes, that is all that a new client knows of the load.
func (p *Pace) AllowFor(now, took time.Duration) {
	if interval := min(took/2, maxInterval); interval > p.stretch(now, 0) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.interval, p.stretchedAt = interval, now
	}
}

// stretch lengthens the interval by a percentage, and returns it. During a rest, it returns maxInterval.
func (p *Pace) stretch(now, percent time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	decay := math.Exp2(-(now - p.stretchedAt).Seconds() / halfLife.Seconds())
	interval := max(time.Duration(float64(p.interval)*decay), minInterval)
	if percent > 0 {
		interval = min(interval+interval*percent/100, maxInterval)
		p.interval, p.stretchedAt = interval, now
	}
	if now < p.restUntil {
		return maxInterval
	}
	return interval
}
