package membership

import (
	"cmp"
	"slices"
)

// Majority reports whether this node hears a majority of the voters, itself included. An observer exchanges
// heartbeats with one voter only, so it relies on what voters report of themselves.
func (c *Controller) Majority() bool {
	if !c.Decides() {
		return c.HearsVoter() && c.engine.MajoritySilence() < upstreamSwitches*c.silenceLimit()
	}
	return c.withoutMajority() == nil
}

// MajoritySends reports whether messages keep arriving from a majority of the voters, this node included. Unlike
// [Controller.Majority], it does not ask how long the messages were under way.
func (c *Controller) MajoritySends() bool {
	for voters := range c.engine.Deciding() {
		senders := 0
		for _, id := range voters {
			if id == c.config.ID || c.isSending(id) {
				senders++
			}
		}
		if senders < majority(len(voters)) {
			return false
		}
	}
	return true
}

// isSending reports whether a message has arrived from id a moment ago, and its link has not been closed.
func (c *Controller) isSending(id string) bool {
	at, ok := c.messageAt[id]
	return ok && c.now-at < liveSilence*c.config.FillDelay && !c.isGone(id)
}

// DoubtsMajority reports whether this node depends on voters of which none has reported a majority for as long as a voter would
// wait for one. Hearing these voters is not enough, because they may not hear each other. An observer always depends on other
// voters, and so does a new voter until the change of the voters is complete.
func (c *Controller) DoubtsMajority() bool {
	if !c.Decides() {
		return c.engine.MajoritySilence() >= c.silenceLimit()
	}
	hasMajority := func(id string) bool { return id == c.config.ID || c.engine.WithoutMajority(id) < c.silenceLimit() }
	for voters := range c.engine.Deciding() {
		if !slices.ContainsFunc(c.heardOf(voters), hasMajority) {
			return true
		}
	}
	return false
}

// Decides reports whether a majority may need this node. That is so for a voter, and for a former one until the change of the voters is
// complete.
func (c *Controller) Decides() bool {
	for voters := range c.engine.Deciding() {
		if slices.Contains(voters, c.config.ID) {
			return true
		}
	}
	return false
}

// MajorityHeard returns the current voters that were heard a moment ago, this node included, sorted. It returns nil if they
// are no majority, or this node is no voter.
func (c *Controller) MajorityHeard() (heard []string) {
	if !c.isWritable() || !c.Majority() {
		return nil
	}
	// A silence includes the round trip. Without this allowance, a distant voter would take live voters for silent.
	limit := liveSilence*c.config.FillDelay + c.engine.MajorityRoundTrip(c.config.ID)
	for _, id := range c.engine.Voters() {
		if id == c.config.ID || c.engine.Silence(id) < limit {
			heard = append(heard, id)
		}
	}
	return heard
}

// Eligible returns those of MajorityHeard that have a majority themselves. Only these can fill a role: a voter that is
// merely heard may be unable to write. A voter that has exited is left out before it counts as silent.
func (c *Controller) Eligible() []string {
	v := &view{tree: c.store.Snapshot()}
	return slices.DeleteFunc(c.MajorityHeard(), func(id string) bool {
		if id == c.config.ID { // it withdraws before it misses the others, or it would take a role from one that can fill it
			return c.engine.MajoritySilence() >= idleSilence*c.config.FillDelay
		}
		return c.hasExited(v, id) || c.engine.WithoutMajority(id) >= liveSilence*c.config.FillDelay
	})
}

// IsDistant reports whether a voter is much further from its majority than this node is, so that it fills a role much more slowly.
// The margin keeps two voters from finding each other distant in turn.
func (c *Controller) IsDistant(id string) bool {
	own := c.engine.MajorityRoundTrip(c.config.ID)
	isKnown := own > 0 && c.engine.Silence(id) < c.silenceLimit() // the round trip of a silent voter is out of date
	return isKnown && c.engine.MajorityRoundTrip(id) > distantFactor*max(own, c.config.FillDelay)
}

// HasClosedLink reports whether the remote kernel has closed the link to a member, whose process has therefore probably ended.
func (c *Controller) HasClosedLink(id string) bool { return c.isGone(id) }

// maxBacklog is how many bytes a voter may lack without lagging. At 10 Mbit/s, they take 0.4 seconds.
const maxBacklog = 512 << 10

// HasBacklog reports whether another voter lacks more than 512 KiB of the log.
func (c *Controller) HasBacklog(id string) bool { return c.engine.Backlog(id) > maxBacklog }

// quorumLagsWithout reports whether a quorum without id needs a lagging voter. Then id must keep its slot: a change of
// the voters moves the log by a window, so no renewal would pass until the lagging voter has caught up.
func (c *Controller) quorumLagsWithout(v *view, id string) bool {
	others := slices.DeleteFunc(c.liveOf(v.voters), func(other string) bool { return other == id })
	live := len(others)
	current := len(slices.DeleteFunc(others, c.HasBacklog))
	return current < live && current < majority(len(v.voters))
}

// isBehindAVoter reports whether another voter has applied more than this node. A node cannot know its own backlog, so
// quorumLagsWithout may be wrong then.
func (c *Controller) isBehindAVoter() bool {
	for p := range c.engine.Peers() {
		if p.Voter && p.Applied > c.engine.LastApplied() {
			return true
		}
	}
	return false
}

// HasLostQuorumByExit reports whether this node is a voter, another one has exited, and the rest that it hears are no quorum.
func (c *Controller) HasLostQuorumByExit() bool {
	if !c.isWritable() {
		return false
	}
	v := &view{tree: c.store.Snapshot(), voters: c.engine.Voters()}
	hasExited := func(id string) bool { return c.hasExited(v, id) }
	return slices.ContainsFunc(v.voters, hasExited) && len(slices.DeleteFunc(c.MajorityHeard(), hasExited)) < majority(len(v.voters))
}

// hasExited reports whether a voter is no longer at its address. What was found there may be out of date, so its link must
// also be closed or silent.
func (c *Controller) hasExited(v *view, id string) bool {
	isOut := c.isGone(id) || c.engine.Silence(id) >= idleSilence*c.config.FillDelay
	return isOut && c.isReplaced(v, id)
}

// withoutMajority returns a set of voters of which this node does not hear a majority, or nil if there is none.
// While a change of the voters is incomplete, there are several sets, and decisions need a majority of each.
func (c *Controller) withoutMajority() []string {
	for voters := range c.engine.Deciding() {
		if len(c.heardOf(voters)) < majority(len(voters)) {
			return voters
		}
	}
	return nil
}

// heardOf returns those of voters that were heard lately, this node included.
func (c *Controller) heardOf(voters []string) (ids []string) {
	for _, id := range voters {
		if id == c.config.ID || c.engine.Silence(id) < c.silenceLimit() {
			ids = append(ids, id)
		}
	}
	return ids
}

// HearsVoter reports whether another voter was heard lately. That voter may hear a majority even if its last
// heartbeat said otherwise.
func (c *Controller) HearsVoter() bool { return len(c.heardVoters()) > 0 || c.now < c.switchingUntil }

// noteSwitch is called just before the voters change. The voter that an observer follows may not be among the new ones,
// so HearsVoter stays true until the observer has had the time to find another.
func (c *Controller) noteSwitch() {
	if len(c.heardVoters()) > 0 {
		c.switchingUntil = c.now + c.silenceLimit()
	}
}

// heardVoters returns the other voters that were heard lately.
func (c *Controller) heardVoters() (ids []string) {
	for _, id := range c.engine.Voters() {
		if id != c.config.ID && c.engine.Silence(id) < c.silenceLimit() {
			ids = append(ids, id)
		}
	}
	return ids
}

// logMajority logs when the majority is lost and when it is back.
func (c *Controller) logMajority(v *view) {
	lost := !c.Majority()
	if lost == c.noMajority || c.founding != nil {
		return
	}
	if c.noMajority = lost; lost {
		next := cmp.Or(c.command(c.config.ID, "status"), "doozer status")
		c.log.Warn("no majority of the voters is heard: nothing can be written", "voters", v.voters, "heard", c.heardVoters(), "for the next step", next)
	} else {
		c.log.Info("a majority of the voters is heard again", "voters", v.voters, "heard", c.heardVoters())
	}
}
