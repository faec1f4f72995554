package client

import (
	"errors"
	"sync"
	"time"
)

// A troubleReport calls [Config.OnTrouble]: once for the first of several troubles, and once when the last one is over.
type troubleReport struct {
	tell func(cause error) // may be nil

	mu      sync.Mutex // also guards all troubles
	lasting int        // troubles that have lasted for troubleDelay
	isTold  bool

	isRefusalTold bool // a refusal is told even after another cause, because somebody has to act
}

// A trouble is one thing that keeps the client from working.
type trouble struct {
	report    *troubleReport
	since     time.Time // zero if there is no trouble
	isLasting bool
}

// begin records that the trouble is there. If it was before, begin does nothing.
func (t *trouble) begin() {
	t.report.mu.Lock()
	defer t.report.mu.Unlock()
	if t.since.IsZero() {
		t.since = time.Now()
	}
}

// note is begin with a cause. The program is told if the trouble has lasted.
func (t *trouble) note(cause error) {
	t.begin()
	r := t.report
	r.mu.Lock()
	defer r.mu.Unlock()
	if t.since.IsZero() || time.Since(t.since) < troubleDelay {
		return
	}
	if !t.isLasting {
		t.isLasting = true
		r.lasting++
	}
	isRefusal := errors.Is(cause, ErrPermission)
	isNews := !r.isTold || isRefusal && !r.isRefusalTold
	if isNews && r.tell != nil {
		r.isTold = true
		r.isRefusalTold = isRefusal
		r.tell(cause)
	}
}

// end records that the trouble is over.
func (t *trouble) end() { t.clear(true) }

// abandon records that the trouble does not matter any more, although it may still be there.
func (t *trouble) abandon() { t.clear(false) }

func (t *trouble) clear(isOver bool) {
	r := t.report
	r.mu.Lock()
	defer r.mu.Unlock()
	wasLasting := t.isLasting
	t.since, t.isLasting = time.Time{}, false
	if !wasLasting {
		return
	}
	r.lasting--
	if r.lasting > 0 || !r.isTold {
		return
	}
	r.isTold = false
	if isOver {
		r.tell(nil)
	}
}
