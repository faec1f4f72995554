package membership

import (
	"maps"
	"slices"
	"time"

	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// A failureDetector holds what a voter knows about silent members. A silent voter is evicted when a majority of the
// voters reports it. A silent observer is removed when no voter has heard it for the eviction timeout.
type failureDetector struct {
	reportAt   time.Duration
	reports    map[string]silenceReport // by voter
	lastHeard  map[string]time.Duration // when any voter last heard the observer, by id
	evictAfter time.Duration            // no member is removed before this time; see evict
}

// A silenceReport is the last Report note of another voter.
type silenceReport struct {
	at     time.Duration // when it arrived
	silent []string
}

func newFailureDetector() failureDetector {
	return failureDetector{reports: map[string]silenceReport{}, lastHeard: map[string]time.Duration{}}
}

// report tells the other voters which voters are silent, and which observers this node hears.
func (c *Controller) report(v *view) {
	if !v.voter || c.now < c.silence.reportAt {
		return
	}
	c.silence.reportAt = c.now + c.reportInterval()
	heard := c.followers()
	for _, id := range heard {
		c.silence.lastHeard[id] = c.now
	}
	silent := c.silent(v)
	for _, to := range v.voters {
		if to != c.config.ID {
			c.send(codec.Note{Kind: codec.Report, To: to, Silent: silent, Heard: heard})
		}
	}
}

// silent returns the voters that have not answered this node for the eviction timeout.
func (c *Controller) silent(v *view) (silent []string) {
	for _, id := range v.voters {
		if c.engine.Silence(id) >= c.config.Timeout {
			silent = append(silent, id)
		}
	}
	return silent
}

// followers returns the members that are no current voters and were heard lately: the observers that follow this
// node, and the former voters that still vote on some instances of the window.
func (c *Controller) followers() (heard []string) {
	for f := range c.engine.Peers() {
		if !slices.Contains(c.engine.Voters(), f.ID) && f.Silence < c.freshReport() {
			heard = append(heard, f.ID)
		}
	}
	return heard
}

// onReport stores a report. Only the current voters may accuse others. A former voter that has not applied the change
// yet still has observers, and vouches for them.
func (c *Controller) onReport(n *codec.Note) {
	if c.engine == nil {
		return
	}
	if slices.Contains(c.engine.Voters(), n.From) {
		c.silence.reports[n.From] = silenceReport{c.now, n.Silent}
	}
	tree := c.store.Snapshot()
	for _, id := range n.Heard {
		if IsRegistered(tree, id) {
			c.silence.lastHeard[id] = c.now
		}
	}
}

// unreportedFor returns for how long no voter has reported observer id as alive; 0 means not known. It is known
// only while this node is a voter, hears a majority, and gets the reports of every voter that it hears.
func (c *Controller) unreportedFor(id string) time.Duration {
	at, ok := c.silence.lastHeard[id]
	if !ok || !c.engine.Writable() || !c.Majority() || slices.ContainsFunc(c.heardVoters(), c.owesReport) {
		return 0
	}
	return c.now - at
}

// owesReport reports whether another voter has sent no report lately.
func (c *Controller) owesReport(from string) bool {
	r, ok := c.silence.reports[from]
	return !ok || !c.fresh(r)
}

// forgetFormer drops the records about processes that are no current voters.
func (c *Controller) forgetFormer(v *view) {
	maps.DeleteFunc(c.messageAt, func(id string, _ time.Duration) bool { return !c.isSending(id) }) // a former voter may still decide
	maps.DeleteFunc(c.linkClosedAt, func(id string, _ time.Duration) bool { return !slices.Contains(v.voters, id) })
	maps.DeleteFunc(c.silence.reports, func(id string, _ silenceReport) bool { return !slices.Contains(v.voters, id) })
}

// evict removes a voter that a majority reports as silent: first from its slot, then from /ctl/node.
//
// A voter that hears no majority evicts nobody. Its proposal would be decided much later, when the silent voter
// may be back. Voters that were cut off together reach the timeout at different moments, so the majority must have
// answered within half of it. After a voter hears a majority again, it waits for one more timeout, because the other
// voters may come back a moment later than it did.
func (c *Controller) evict(v *view) {
	if !v.voter {
		clear(c.silence.reports)
		return
	}
	silent := c.silent(v)
	if len(v.voters)-len(silent) < majority(len(v.voters)) {
		c.silence.evictAfter = c.now + c.config.Timeout
	}
	if len(silent) == 0 || c.now < c.silence.evictAfter || !c.majorityAnswered(v, c.config.Timeout/2) {
		return
	}
	for _, id := range silent {
		if c.suspectedBy(v, id) < majority(len(v.voters)) || !c.myTurn(v, 0) {
			continue
		}
		if c.quorumLagsWithout(v, id) || c.isBehindAVoter() {
			continue
		}
		if l, ok := v.roster.slotOf(id); ok && c.emptySlot(l) {
			c.log.Warn("evicting a silent voter", "id", id, "slot", l.path, "silent", c.engine.Silence(id).Round(time.Millisecond))
		}
		c.unregister(v, id)
	}
}

// majorityAnswered reports whether a majority of the voters, this node included, has answered within a time.
func (c *Controller) majorityAnswered(v *view, within time.Duration) bool {
	n := 0
	for _, id := range v.voters {
		if c.engine.Silence(id) < within {
			n++
		}
	}
	return n >= majority(len(v.voters))
}

// suspectedBy returns how many voters report id as silent, this node included. A voter's report counts only for
// itself and only while it is fresh.
func (c *Controller) suspectedBy(v *view, id string) int {
	n := 1
	for _, from := range v.voters {
		if r, ok := c.silence.reports[from]; ok && from != id && c.fresh(r) && slices.Contains(r.silent, id) {
			n++
		}
	}
	return n
}

func (c *Controller) fresh(r silenceReport) bool { return c.now-r.at <= c.freshReport() }

// myTurn gives each voter a time slice of at least the given length, in rotation. Every voter may make the
// changes that it guards; the rotation only keeps several voters from making the same change at once.
func (c *Controller) myTurn(v *view, share time.Duration) bool {
	share = max(share, c.config.FillDelay)
	return int(c.now/share)%len(v.voters) == slices.Index(v.voters, c.config.ID)
}

// unregister requests that the files of a member are deleted. It reports whether this call made a new request.
func (c *Controller) unregister(v *view, id string) (begun bool) {
	for _, f := range filesOf(v.tree, id) {
		begun = c.Request(store.Mutation{Op: store.Del, Path: f.Path, Guard: f.Rev}) || begun
	}
	return begun
}

// removeSilentObservers deletes the registration of observers that no voter has heard for the timeout.
func (c *Controller) removeSilentObservers(v *view) {
	if !v.voter || c.founding != nil || c.now < c.silence.evictAfter {
		return
	}
	known := map[string]bool{}
	for _, m := range v.roster.members {
		if slices.Contains(v.voters, m.id) {
			continue
		}
		known[m.id] = true
		at, ok := c.silence.lastHeard[m.id]
		if !ok {
			c.silence.lastHeard[m.id] = c.now
			continue
		}
		if c.now-at >= c.config.Timeout && c.hasAllReports(v) && c.myTurn(v, c.reportInterval()) {
			c.remove(v, m, c.now-at)
		}
	}
	maps.DeleteFunc(c.silence.lastHeard, func(id string, _ time.Duration) bool { return !known[id] })
}

// remove deletes the registration of an observer, and empties its slot if it holds one that does not count.
func (c *Controller) remove(v *view, m member, silent time.Duration) {
	if l, ok := v.roster.slotOf(m.id); ok {
		c.emptySlot(l)
	}
	if c.unregister(v, m.id) {
		c.log.Info("removing a silent observer", "id", m.id, "addr", m.addr, "silent", silent.Round(time.Millisecond))
	}
}

// hasAllReports reports whether each voter has sent a report lately, apart from those that a majority reports as silent.
// One missing report is enough to know nothing: an observer is heard only by the voter that it follows.
func (c *Controller) hasAllReports(v *view) bool {
	return !slices.ContainsFunc(v.voters, func(id string) bool {
		return id != c.config.ID && c.owesReport(id) && c.suspectedBy(v, id) < majority(len(v.voters))
	})
}

// replaceRestarted gives the slot of a member to the process that took over its address, without waiting for the
// timeout. This is safe because this node dialled the address itself and met the new process there, so the old
// one has ended.
func (c *Controller) replaceRestarted(v *view) {
	if !v.voter || len(c.idAtAddr) == 0 {
		return
	}
	for _, old := range v.roster.members {
		id := c.idAtAddr[old.addr]
		restarted := id != "" && id != old.id && old.id != c.config.ID
		if !restarted || !c.isSuccessor(v, id, old) || !c.myTurn(v, 0) || c.quorumLagsWithout(v, old.id) {
			continue
		}
		if l, ok := v.roster.slotOf(old.id); ok {
			m := store.Mutation{Op: store.Set, Path: l.path, Guard: l.rev}
			if !slices.Contains(v.roster.voters, id) {
				m.Body = []byte(id)
			}
			if !c.Request(m) {
				continue // without the registration of old, nobody would hand its slot over
			}
			c.log.Info("a member was restarted", "addr", old.addr, "id", id, "before", old.id, "slot", l.path)
		}
		c.unregister(v, old.id)
	}
}

// isSuccessor reports whether process id has registered the address of old later, and old is silent. If id registered earlier, old has
// taken its place since this node dialled the address.
func (c *Controller) isSuccessor(v *view, id string, old member) bool {
	path := nodePath(id, addrFile)
	if bodyOf(v.tree, path) != old.addr || revOf(v.tree, path) < revOf(v.tree, nodePath(old.id, addrFile)) {
		return false
	}
	return !slices.Contains(v.voters, old.id) || c.engine.Silence(old.id) >= idleSilence*c.config.FillDelay
}
