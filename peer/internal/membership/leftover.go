package membership

import (
	"maps"
	"path"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
)

// leftovers are the entries of /ctl that belong to processes which are no members: slots that name them, and
// files about them. Most of them come from a restored copy of /ctl.
type leftovers struct {
	lookAt time.Duration
	since  map[string]time.Duration // when the process was first seen in /ctl without being a member, by id
}

// clearLeftovers empties the slots and deletes the files of processes that have not been members for the
// eviction timeout. Before that, such a process may be about to register.
func (c *Controller) clearLeftovers(v *view) {
	l := &c.leftovers
	if !v.voter || c.founding != nil {
		clear(l.since)
		return
	}
	if c.now < l.lookAt {
		return
	}
	l.lookAt = c.now + c.reportInterval()
	absent := nonMembers(v, c.config.Cluster)
	maps.DeleteFunc(l.since, func(id string, _ time.Duration) bool { return !absent[id] })
	for _, id := range slices.Sorted(maps.Keys(absent)) { // so that a simulation can be replayed
		if since, seen := l.since[id]; !seen {
			l.since[id] = c.now
		} else if c.now-since >= c.config.Timeout && c.now >= c.silence.evictAfter && c.myTurn(v, c.reportInterval()) {
			c.clearLeftover(v, id)
		}
	}
}

func (c *Controller) clearLeftover(v *view, id string) {
	for _, l := range v.roster.slots {
		if l.id == id && c.emptySlot(l) {
			c.log.Warn("emptying a slot that names no member", "slot", l.path, "names", ctl.Printable(id))
		}
	}
	if codec.IsID(id) && c.unregister(v, id) {
		c.log.Info("deleting files of a process that is no member", "id", id)
	}
}

// nonMembers returns the processes that are no members, but are named in a slot, have files in /ctl/node, or are
// listed in /ctl/ns.
func nonMembers(v *view, cluster string) map[string]bool {
	absent := map[string]bool{}
	for _, l := range v.roster.slots {
		absent[l.id] = true
	}
	for _, dir := range []string{path.Dir(nodeDirs), nsDirs + cluster} {
		for k := range MaxMembers {
			name, err := v.tree.Entry(dir, k)
			if err != nil {
				break
			}
			if codec.IsID(name) {
				absent[name] = true
			}
		}
	}
	maps.DeleteFunc(absent, func(id string, _ bool) bool { return id == "" || IsRegistered(v.tree, id) })
	return absent
}
