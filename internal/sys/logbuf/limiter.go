package logbuf

import (
	"math"
	"sync"
	"time"
)

const (
	// LimitInterval is how often [Limiter.Allow] allows a message.
	LimitInterval = time.Minute

	// Ever is the interval of messages that are logged once.
	Ever time.Duration = math.MaxInt64

	// maxKinds is how many kinds of messages a [Limiter] remembers. When there are more, it forgets them all.
	maxKinds = 256
)

// Limiter keeps a condition that persists from filling the log. The zero value is ready to use.
type Limiter struct {
	mu   sync.Mutex
	last map[any]time.Time
}

// Allow reports whether to log a message of this kind now; nil is a kind, too.
func (l *Limiter) Allow(kind any) bool { return l.AllowEvery(LimitInterval, kind) }

// AllowEvery does the same for another interval.
func (l *Limiter) AllowEvery(interval time.Duration, kind any) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if last, found := l.last[kind]; found && now.Sub(last) < interval {
		return false
	}
	if l.last == nil || len(l.last) >= maxKinds {
		l.last = make(map[any]time.Time)
	}
	l.last[kind] = now
	return true
}
