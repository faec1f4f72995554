package core

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/store"
)

// Level 4 is a part of the data, like level 3. A node proposes a mutation with a ticket only after it has applied the raise.
// Each process that gets a link supports that level, so the raise is safe at any time. But it ends the way from 1.17.0 back
// to 1.16.0. So a voter raises the cluster by itself only when all hosts have left 1.17.0: a trial on one host changes nothing.

// selfRaisingMinor is that of the first release whose hosts let their cluster raise itself to level 4.
const selfRaisingMinor = 18

// hostsInterval is the time between two looks at the hosts that the raise waits for.
const hostsInterval = time.Second

// HasLevel4 reports whether this node may propose mutations with tickets.
func (c *Core) HasLevel4() bool { return c.level.impliesLevel4 || c.store.Snapshot().HasLevel4() }

// RaiseToLevel4 raises a cluster that is at level 3, whatever its hosts run. The error is that of [blockedRaise], or one of
// [Core.Propose].
func (c *Core) RaiseToLevel4(done func(error)) {
	if c.HasLevel4() {
		done(nil)
		return
	}
	c.ProposeWith(Proposal{Mutation: store.RaiseToLevel4().Append(nil), Waits: c.config.Durable, Done: func(e store.Event, err error) {
		if err == nil {
			err = c.level.noteLevel4(e)
		}
		done(err)
	}})
}

// recordLevel4 proposes the raise, unless one is under way.
func (l *level) recordLevel4() {
	if l.isRecording4 {
		return
	}
	l.isRecording4 = true
	l.core.Submit(Proposal{Mutation: store.RaiseToLevel4().Append(nil), Done: func(e store.Event, err error) {
		l.isRecording4 = false
		if err == nil {
			l.impliesLevel4 = false
			_ = l.noteLevel4(e) // the status shows a refusal
		}
	}})
}

// noteLevel4 takes the result of a raise that was decided, and returns why it has failed, or nil.
func (l *level) noteLevel4(e store.Event) error {
	if e.Err != nil {
		l.refuse(store.LevelTickets, blockedRaise(store.Level4Path, e.Err))
		return l.refusal
	}
	l.core.logRaise(store.LevelTickets, e.Rev)
	return nil
}

// lacksLevel4 reports whether the cluster is at level 3. A plain single node is not, although it has written no level.
func (l *level) lacksLevel4() bool { return l.current() == store.LevelKeys }

// raiseIfAllAreReady proposes level 4, unless the raise waits for a host.
func (l *level) raiseIfAllAreReady() {
	l.retryAt = l.core.now + hostsInterval
	if l.core.Writable() && len(l.awaitedHosts()) == 0 {
		l.recordLevel4()
	}
}

// awaitedHosts returns the sorted addresses of the hosts that are not known to run a release which raises by itself. A host
// that is down may be no member, so those of the disks and of -a count, too.
func (l *level) awaitedHosts() []string {
	c := l.core
	isReady := func(release string) bool { return isAtLeast(release, selfRaisingMinor) }
	return c.members.HostsWithout(isReady, slices.Concat(c.disks.ListedHosts(), c.config.Attach))
}

// maxNamedHosts is how many of the awaited hosts the status names.
const maxNamedHosts = 5

// describeAwaited suggests no command: a host that is merely stopped will come back.
func describeAwaited(hosts []string) string {
	names := strings.Join(hosts[:min(len(hosts), maxNamedHosts)], ", ")
	if len(hosts) > maxNamedHosts {
		names += fmt.Sprintf(" and %d more", len(hosts)-maxNamedHosts)
	}
	return fmt.Sprintf("the cluster is at level 3, so %s: it raises itself when each host runs 1.%d.0 or later, and waits for %s",
		drawbacks[store.LevelTickets], selfRaisingMinor, names)
}
