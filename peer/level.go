package peer

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// The cluster has a level: [store.LevelMutation] at first. The first proposal that needs [store.LevelTransaction] raises
// it, if every member supports that. Until then a cluster can go back to the first release.
//
// A member of the first release cannot apply transactions. Four rules make sure that all members that apply the same
// instance get the same result:
//
//  1. A voter proposes to raise the level only if each member and each voter has proved in a handshake that it supports
//     the new one. The proposal, a [codec.Raise], lists them. It takes effect only if nobody else is a member or a
//     voter when it is decided. It has an encoding that no client can produce.
//  2. The new level begins one window after that decision. A member that takes part in such an instance has
//     applied the decision.
//  3. From the decision on, a member exchanges nothing with processes that do not support the new level. So these never
//     learn an instance of it.
//  4. Each frame says where the new level begins. So a process that has its data from a member of the first release
//     knows it before it learns such an instance.
//
// Every member applies a transaction in an instance below as a failure, as the first release does. For level 3,
// see users.go.
type level struct {
	from            uint64         // first instance of LevelTransaction; 0 if it is not known to begin anywhere
	supported       map[string]int // the level that other processes support, by id
	anyOld          bool           // one of them does not support all levels
	anyWithoutLimit bool           // one of them does not support the limit of ttls
	waiting         []proposal     // that need LevelTransaction
	since           time.Duration  // when the first of these arrived
	raising         bool           // our proposal to raise the level is under way
	unreached       string         // a member of which this node does not know yet what it supports, or ""
}

// maxSupported is how many processes are known by the level that they support. If there are more, those are forgotten that
// support the newest one and are no members.
const maxSupported = 4096

// errLevel reports a proposal that needs a level which the cluster does not have. It does not happen.
type errLevel string

func (e errLevel) Error() string { return string(e) }

// Forbidden marks the error for package server, which sends the text to the client.
func (errLevel) Forbidden() bool { return true }

// links returns the newest version of links that this process speaks. That is the highest level that it supports, or a
// later version.
func (c *Config) links() int {
	switch {
	case c.FirstRelease:
		return store.LevelMutation
	case c.withoutLimit:
		return store.LevelTransaction
	}
	return linksWithConfirm
}

// Supports says that process id has proved in a handshake which level it supports.
func (c *Core) Supports(id string, level int) {
	if len(c.level.supported) >= maxSupported {
		members := c.members.Registered()
		maps.DeleteFunc(c.level.supported, func(id string, level int) bool {
			return level >= store.LevelTransaction && !slices.Contains(members, id)
		})
	}
	c.level.supported[id] = level
	c.level.anyOld = c.level.anyOld || level < linksWithUsers
	c.level.anyWithoutLimit = c.level.anyWithoutLimit || level < linksWithLimit
}

// LevelFrom returns the first instance of LevelTransaction, or 0 if this node does not know of one. Every frame that this
// node sends has to contain it.
func (c *Core) LevelFrom() uint64 { return c.level.from }

// LearnLevel takes in the LevelFrom of another member, before the messages in its frame. It returns false if this node has
// applied that instance without knowing the level. Then the sender has another history, and its frame must be dropped.
func (c *Core) LearnLevel(from uint64) bool {
	switch {
	case from == 0 || from == c.level.from || c.config.FirstRelease:
		return true
	case c.level.from != 0 || c.engine != nil && from <= c.engine.LastApplied():
		return false
	}
	c.level.from = from
	return true
}

// isTooOld reports whether this node must not exchange messages with process id.
func (c *Core) isTooOld(id string) bool {
	if !c.level.anyOld {
		return false
	}
	level, known := c.level.supported[id]
	return known && level < c.minLinks()
}

// dropTooOld removes the messages and notes to processes that do not support the level of the cluster.
func (c *Core) dropTooOld(o *Output) {
	if c.level.anyOld && c.minLinks() > 0 {
		o.Messages = slices.DeleteFunc(o.Messages, func(m consensus.Message) bool { return c.isTooOld(m.To) })
		o.Notes = slices.DeleteFunc(o.Notes, func(n codec.Note) bool { return c.isTooOld(n.To) })
	}
	if c.level.anyWithoutLimit && c.engine != nil {
		o.Messages = slices.DeleteFunc(o.Messages, func(m consensus.Message) bool { return c.isKeptOut(m.To) })
	}
}

// applicable returns what the store has to apply for a mutation that was decided at an instance. That is nothing, which
// fails, if the level of the instance is too low.
func (c *Core) applicable(mutation []byte, instance uint64) []byte {
	if store.LevelOf(mutation) > store.LevelMutation && (c.level.from == 0 || instance < c.level.from) {
		return nil
	}
	return mutation
}

// awaitsLevel reports whether a mutation must wait until the level of the cluster is raised.
func (c *Core) awaitsLevel(mutation []byte) bool {
	return store.LevelOf(mutation) > store.LevelMutation && !c.config.FirstRelease &&
		(c.level.from == 0 || c.engine.LastApplied()+1 < c.level.from)
}

// await keeps p until the level of the cluster is raised, and proposes that.
func (c *Core) await(p proposal) {
	if !c.engine.Writable() {
		c.out.answered.add(p.answer(store.Event{}, ErrReadOnly))
		return
	}
	if len(c.level.waiting) == 0 {
		c.level.since = c.now
	}
	c.level.waiting = append(c.level.waiting, p)
	c.raise()
}

// raise proposes to raise the level, unless a member does not support it. While a member has not been reached, which is
// usual in the first moments of a process, nothing happens: Tick tries again.
func (c *Core) raise() {
	if c.level.from != 0 || c.level.raising {
		return
	}
	members := c.levelMembers()
	for _, id := range members {
		switch level, known := c.level.supported[id]; {
		case id == c.config.ID || level >= store.LevelTransaction:
		case known:
			c.endWaiting(errLevel(c.members.TooOld(id)))
			return
		default:
			c.level.unreached = id
			return
		}
	}
	c.level.unreached = ""
	c.level.raising = true
	c.submit(proposal{mutation: codec.Raise{Level: store.LevelTransaction, Members: members}.Append(nil), done: func(_ store.Event, err error) {
		c.level.raising = false
		if err != nil {
			c.endWaiting(ErrNoMajority) // what waited was never proposed
		}
	}})
}

// levelMembers returns the members, and the voters of all instances that are not applied yet.
func (c *Core) levelMembers() []string {
	ids := c.members.Registered()
	for _, era := range c.engine.Snapshot().Eras {
		ids = append(ids, era.Voters...)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// raised handles a decision to raise the level, after its instance was applied. All members come to the same result.
func (c *Core) raised(instance uint64, r codec.Raise) {
	if c.config.FirstRelease || r.Level != store.LevelTransaction {
		return
	}
	for _, id := range c.levelMembers() {
		if !slices.Contains(r.Members, id) {
			c.log.Info("the level of the cluster is not raised: a process has become a member meanwhile", "id", id)
			if len(c.level.waiting) > 0 {
				c.raise()
			}
			return
		}
	}
	from := instance + c.engine.Window()
	if c.level.from != 0 && c.level.from != from {
		return // an earlier decision has raised it
	}
	c.level.from = from
	c.engine.SkipWindow()
	c.log.Info("the level of the cluster is raised: members need release "+levelRelease+" or later", "level", r.Level, "from", c.level.from)
}

// levelRelease is the first release that supports LevelTransaction.
const levelRelease = "1.2.0"

// submitWaiting proposes what has waited for the level, once the next instance has it.
func (c *Core) submitWaiting() {
	if len(c.level.waiting) == 0 || c.level.from == 0 || c.engine.LastApplied()+1 < c.level.from {
		return
	}
	waiting := c.level.waiting
	c.level.waiting = nil
	for _, p := range waiting {
		c.submit(p)
	}
}

// endWaiting answers the proposals that wait for the level.
func (c *Core) endWaiting(err error) {
	waiting := c.level.waiting
	c.level.waiting = nil
	for _, p := range waiting {
		c.out.answered.add(p.answer(store.Event{}, err))
	}
}

// tickLevel tries again to raise the level, or answers the proposals that have waited for it for the write timeout.
func (c *Core) tickLevel() {
	switch {
	case len(c.level.waiting) == 0:
	case c.now-c.level.since <= c.config.WriteTimeout:
		c.raise()
	case c.level.from == 0 && c.level.unreached != "":
		c.endWaiting(errLevel(fmt.Sprintf("member %s was not reached, and may run a release without transactions", c.members.Named(c.level.unreached))))
	default:
		c.endWaiting(ErrNoMajority)
	}
}

// describeLevel returns advice for the operator about the level, or "".
func (c *Core) describeLevel() string {
	if c.hasUsers() {
		return fmt.Sprintf("level %d: the cluster has users, so members need release %s or later", levelUsers, usersRelease)
	}
	if c.level.from != 0 {
		return fmt.Sprintf("level %d: members need release %s or later", store.LevelTransaction, levelRelease)
	}
	for _, id := range c.members.Registered() {
		if level, known := c.level.supported[id]; known && level < store.LevelTransaction {
			return fmt.Sprintf("level %d: %s", store.LevelMutation, c.members.TooOld(id))
		}
	}
	return ""
}
