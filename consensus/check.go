package consensus

import (
	"errors"
	"maps"
)

// Check returns an error that names the first invariant that is broken, or nil. The invariants hold between any two
// calls of the engine. It looks at the whole window, so it is meant for tests.
func (e *Engine) Check() error {
	c := engineCheck{e: e}
	c.window()
	c.inFlight()
	c.that(len(e.observers) <= MaxFollowers, "at most MaxFollowers observers")
	c.that(len(e.departed) <= maxDeparted, "at most maxDeparted former voters")
	c.that(len(e.peers) <= 2*MaxVoters*len(e.voterSets), "at most 2*MaxVoters peers for each voter set")
	c.that(e.log.first+uint64(e.log.count) == e.window.applied+1, "the log ends with the last applied instance")
	return c.err
}

// engineCheck keeps the first error.
type engineCheck struct {
	e   *Engine
	err error
}

func (c *engineCheck) that(ok bool, what string) {
	if !ok && c.err == nil {
		c.err = errors.New("broken invariant: " + what)
	}
}

func (c *engineCheck) window() {
	e, w := c.e, &c.e.window
	c.that(w.applied <= e.delivered && e.delivered <= e.decidedUpTo && e.decidedUpTo < w.end(), "applied ≤ delivered ≤ decidedUpTo < end of the window")
	bytesOf := map[string]int{}
	for i := w.applied + 1; i < w.end(); i++ {
		inst := w.at(i)
		c.instance(i, inst)
		if inst.bytes > 0 {
			bytesOf[inst.owner()] += inst.bytes
		}
	}
	c.that(maps.Equal(bytesOf, w.bytesOf), "the bytes of each owner are those of its instances")
	if inst := w.at(e.decidedUpTo + 1); inst != nil {
		c.that(!inst.learner.decided, "the instance after decidedUpTo is undecided")
	}
}

func (c *engineCheck) instance(i uint64, inst *instance) {
	a := &inst.acceptor
	c.that(inst.learner.decided || i > c.e.decidedUpTo, "all instances up to decidedUpTo are decided")
	c.that(inst.voters == voterSetAt(c.e.voterSets, i), "each instance has the voter set that is valid for it")
	c.that(inst.waiting == nil || !inst.learner.decided, "no message waits for the batch of a decided instance")
	c.that(!a.hasAccepted || a.ballot <= a.promised, "no vote above the promised ballot")
	if inst.suggested != nil {
		c.that(inst.owner() == c.e.id && i < c.e.proposer.next, "we suggest at our own instances only, all of them below next")
	}
}

func (c *engineCheck) inFlight() {
	inFlight := c.e.proposer.inFlight
	for k, s := range inFlight {
		inst := c.e.window.at(s.instance)
		c.that(inst != nil && inst.suggested == s && !inst.learner.decided, "suggestions in flight are undecided")
		c.that(k == 0 || inFlight[k-1].instance < s.instance, "suggestions in flight are in order of instances")
	}
}
