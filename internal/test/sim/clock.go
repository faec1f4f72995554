package sim

import "time"

// beginning is the time of day at which a simulation begins.
var beginning = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// clock is simulated time. Events at the same time happen in the order in which they were planned.
type clock struct {
	now     time.Duration
	planned int
	events  eventQueue
}

type event struct {
	at    time.Duration
	order int
	do    func()
}

func (e *event) before(f *event) bool { return e.at < f.at || e.at == f.at && e.order < f.order }

// after plans do for d from now.
func (c *clock) after(d time.Duration, do func()) {
	c.planned++
	c.events.add(event{c.now + max(0, d), c.planned, do})
}

// run lets the planned events happen up to the time until, or until stop says so.
func (c *clock) run(until time.Duration, stop func() bool) {
	for len(c.events) > 0 && c.events[0].at <= until && !stop() {
		e := c.events.next()
		c.now = e.at
		e.do()
	}
}

// eventQueue is a heap with the next event first. container/heap would allocate for each event.
type eventQueue []event

func (a *eventQueue) add(e event) {
	h := append(*a, e)
	*a = h
	k := len(h) - 1
	for k > 0 && e.before(&h[(k-1)/2]) {
		h[k] = h[(k-1)/2]
		k = (k - 1) / 2
	}
	h[k] = e
}

func (a *eventQueue) next() event {
	h := *a
	first, last := h[0], h[len(h)-1]
	h[len(h)-1] = event{}
	h = h[:len(h)-1]
	*a = h
	if len(h) > 0 {
		h.sink(last)
	}
	return first
}

// sink puts e in the place of the first event, or below.
func (a eventQueue) sink(e event) {
	k := 0
	for {
		child := 2*k + 1
		if child+1 < len(a) && a[child+1].before(&a[child]) {
			child++
		}
		if child >= len(a) || !a[child].before(&e) {
			a[k] = e
			return
		}
		a[k] = a[child]
		k = child
	}
}
