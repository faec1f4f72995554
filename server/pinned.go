package server

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/ha/doozerd/store"
)

// maxPinned limits the pinned snapshots.
const maxPinned = 16

// pinnedSnapshots keeps the snapshots that clients are listing. A listing takes many requests, and
// can finish even if its rev has left the store's history meanwhile. The first request of a listing
// pins the snapshot.
type pinnedSnapshots struct {
	store *store.Store

	mu   sync.Mutex
	pins []*pinnedSnapshot
}

type pinnedSnapshot struct {
	rev                int64
	hold               *store.Hold
	pinnedAt, lastRead time.Time
}

// at returns the snapshot of rev, see [store.Store.At]. lists says that the request is part of a
// listing.
func (p *pinnedSnapshots) at(rev int64, lists bool) (*store.Snapshot, error) {
	s, err := p.store.At(rev)
	if errors.Is(err, store.ErrFuture) {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if pin := p.find(max(rev, 1)); pin != nil {
		if held, err := pin.hold.Snapshot(); err == nil {
			pin.lastRead = time.Now()
			return held, nil
		}
		return s, err // the store has revoked it
	}
	if err == nil && lists {
		p.pin(s)
	}
	return s, err
}

// keep pins the newest snapshot for reads that have not begun yet.
func (p *pinnedSnapshots) keep(s *store.Snapshot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if pin := p.find(s.Rev()); pin != nil {
		pin.pinnedAt, pin.lastRead = time.Now(), time.Now()
	} else {
		p.pin(s)
	}
}

// kept returns the pinned snapshot of rev, or nil.
func (p *pinnedSnapshots) kept(rev int64) *store.Snapshot {
	p.mu.Lock()
	defer p.mu.Unlock()
	pin := p.find(rev)
	if pin == nil {
		return nil
	}
	pin.lastRead = time.Now()
	s, _ := pin.hold.Snapshot() // nil if the store has revoked it
	return s
}

func (p *pinnedSnapshots) unpinAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, pin := range p.pins {
		pin.hold.Release()
	}
	p.pins = nil
}

func (p *pinnedSnapshots) find(rev int64) *pinnedSnapshot {
	for _, pin := range p.pins {
		if pin.rev == rev {
			return pin
		}
	}
	return nil
}

// pin pins s, if there is room or another snapshot can be replaced.
func (p *pinnedSnapshots) pin(s *store.Snapshot) {
	now := time.Now()
	pin := &pinnedSnapshot{rev: s.Rev(), hold: p.store.Hold(s), pinnedAt: now, lastRead: now}
	if len(p.pins) < maxPinned {
		p.pins = append(p.pins, pin)
		if len(p.pins) == 1 {
			time.AfterFunc(pinCheckInterval, p.unpinExpired)
		}
		return
	}
	if i := p.replaceable(now); i >= 0 {
		p.pins[i], pin = pin, p.pins[i]
	}
	pin.hold.Release()
}

// replaceable returns the index of the snapshot to replace: the least recently read one that is
// still in history or not in use. It returns -1 if there is none.
func (p *pinnedSnapshots) replaceable(now time.Time) int {
	best := -1
	for i, pin := range p.pins {
		if best >= 0 && !pin.lastRead.Before(p.pins[best].lastRead) {
			continue
		}
		if _, err := p.store.At(pin.rev); err == nil || now.Sub(pin.lastRead) > pinInUse {
			best = i
		}
	}
	return best
}

// unpinExpired runs every pinCheckInterval while any snapshot is pinned.
func (p *pinnedSnapshots) unpinExpired() {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.pins = slices.DeleteFunc(p.pins, func(pin *pinnedSnapshot) bool {
		expired := now.Sub(pin.lastRead) >= pinIdleTimeout || now.Sub(pin.pinnedAt) >= maxPinAge
		if expired {
			pin.hold.Release()
		}
		return expired
	})
	if len(p.pins) > 0 {
		time.AfterFunc(pinCheckInterval, p.unpinExpired)
	}
}
