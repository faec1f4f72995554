package sim

import (
	"errors"
	"time"

	"github.com/ha/doozerd/store"
)

// watcher follows the events of a glob as a client does: it waits at a rev, and then at the rev after the event. If its
// server is gone, it continues at another one.
type watcher struct {
	w       *world
	number  int
	glob    *store.Glob
	server  *node
	next    int64    // the rev to wait at
	nextIn  *history // the history that has this rev
	waits   *store.Waiter
	results []waitResult
}

// waitResult is the answer to one wait.
type waitResult struct {
	servedBy   *history
	from       int64       // the rev of the wait
	fromIn     *history    // the history that has this rev
	event      store.Event // or none, if the rev was no longer in the server's history
	pulsesFrom int64       // the server has dropped the pulses before this rev
}

// watchEvery is how often a watcher checks that its server is still there.
const watchEvery = 200 * time.Millisecond

func (v *watcher) keepWatching() {
	if v.w.now > v.w.loadEnd {
		return
	}
	if v.server == nil || v.server.dead || v.server.history != v.w.check.current {
		v.switchServer()
	}
	v.w.after(between(v.w.rand, watchEvery/2, watchEvery), v.keepWatching)
}

func (v *watcher) switchServer() {
	if v.waits != nil {
		v.waits.Cancel()
		v.waits = nil
	}
	v.server = v.w.randomServer()
	if v.server == nil || !v.server.joined() {
		v.server = nil
		return
	}
	if v.nextIn == nil {
		v.nextIn, v.next = v.server.history, v.server.tree().Rev()+1
	}
	v.wait()
}

func (v *watcher) wait() {
	home, from := v.server, v.next
	var err error
	v.waits, err = home.core.Store().Wait(v.glob, from, func(e store.Event, err error) {
		switch {
		case home != v.server || from != v.next:
		case home.core == nil: // it takes the data of the next cluster, and is no member yet
			v.server, v.waits = nil, nil
		default:
			v.receive(e, err)
		}
	})
	if err != nil {
		v.receive(store.Event{}, err)
	}
}

// receive takes the answer to a wait, and waits for the next event.
func (v *watcher) receive(e store.Event, err error) {
	v.results = append(v.results, waitResult{v.server.history, v.next, v.nextIn, e, v.historyBegins()})
	v.nextIn, v.next = v.server.history, e.Rev+1
	if err != nil {
		v.checkTooLate(err)
	}
	v.wait()
}

// historyBegins returns the first rev from which the server must have every event.
func (v *watcher) historyBegins() int64 {
	newest := v.server.tree().Rev()
	if _, err := v.server.core.Store().At(newest - 1); err != nil { // it has just taken a snapshot
		return newest
	}
	return max(newest-int64(v.w.plan.history)+1, v.server.snapshotRev)
}

// checkTooLate checks that the server's history does begin after the rev of the wait, and skips what was missed.
func (v *watcher) checkTooLate(err error) {
	newest := v.server.tree().Rev()
	begins := max(newest-int64(v.w.plan.history)+1, v.server.snapshotRev)
	if newest > v.server.applied { // the server is taking a snapshot
		begins = newest
	}
	if !errors.Is(err, store.ErrTooLate) || v.results[len(v.results)-1].from >= begins {
		v.w.fail("watcher %d waited at rev %d of %v, whose history begins at %d, and was told: %v", v.number, v.results[len(v.results)-1].from, v.server, begins, err)
	}
	v.next = newest + 1
}

// checkWatches checks that each watcher has received all events that match, in order and once, except those that a
// server has said were missed. A watcher that continues in another cluster must be told so, unless both clusters have
// all revs that it has seen.
func (c *checker) checkWatches() {
	for _, v := range c.w.watchers {
		for _, s := range v.results {
			if s.event.Rev == 0 {
				continue
			}
			if s.from-1 > s.servedBy.keeps(s.fromIn) {
				c.w.fail("watcher %d has seen rev %d of %s, which %s does not have, and was told of rev %d", v.number, s.from-1, s.fromIn.cluster, s.servedBy.cluster, s.event.Rev)
				return
			}
			if a := s.servedBy.at(s.event.Rev); s.event.Rev < s.from || a == nil || !sameEvent(a.Event, s.event) {
				c.w.fail("watcher %d waited at rev %d and saw %s at rev %d", v.number, s.from, eventString(s.event), s.event.Rev)
				return
			}
			for _, e := range s.servedBy.since(s.from) {
				isOldPulse := store.IsPulse(e.Path) && e.Rev <= s.pulsesFrom
				if e.Rev < s.event.Rev && v.glob.Match(e.Path) && !isOldPulse {
					c.w.fail("watcher %d waited at rev %d, saw rev %d and missed %s at rev %d", v.number, s.from, s.event.Rev, eventString(e.Event), e.Rev)
					return
				}
			}
		}
	}
}
