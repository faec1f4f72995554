package bootstrap

import (
	"log/slog"
	"slices"
	"time"

	"github.com/ha/doozerd/peer/link"
)

// A blocker is a process that this one cannot join because the two refuse each other, for example because their
// secrets differ. It may be a member that has the data: it says that it is a member, or does not say that it is
// none.
//
// While a process knows of a blocker, it founds no cluster, and neither do the processes of the list that it
// tells about the blocker. A blocker is gone when nobody listens at its address any more, or a process that has
// no cluster.
type blocker struct {
	addr     string
	heardAt  time.Duration // when it last dialled this process; 0 if it is gone
	reminder Reminder
}

// A Reminder limits how often messages about a lasting problem are logged.
type Reminder struct{ logged []loggedMessage } // in the last reminderInterval, the oldest first

type loggedMessage struct {
	what string
	at   time.Duration
}

// maxReminders is how many different messages a Reminder remembers. A problem rarely has more than two: what this process says of the other
// one, and what that says of this one.
const maxReminders = 8

// Due reports whether to log a message now: the same one was not logged for a long time. what identifies the message.
func (r *Reminder) Due(now time.Duration, what string) bool {
	r.logged = slices.DeleteFunc(r.logged, func(m loggedMessage) bool { return now >= m.at+reminderInterval })
	if slices.ContainsFunc(r.logged, func(m loggedMessage) bool { return m.what == what }) {
		return false
	}
	if len(r.logged) == maxReminders {
		r.logged = r.logged[1:]
	}
	r.logged = append(r.logged, loggedMessage{what, now})
	return true
}

// RefusedBy says that this process dialled addr, and that the process there and this one refuse each other. m
// says whether the other one is a member, in its own words.
func (a *Assembly) RefusedBy(addr string, m link.Membership, cause error) {
	l := a.at(addr)
	switch {
	case l == nil || addr == a.config.Addr:
	case m != link.NoMember:
		a.Failed(addr, cause)
		l.blocks = true
		a.logBlocker(&l.reminder, addr, m, cause)
	case l.blocks: // a process without a cluster has taken the place of the blocker
		*l = candidate{addr: addr}
		a.forgetInbound(addr)
		fallthrough
	default:
		a.Failed(addr, cause)
	}
	delete(a.absent, addr)
}

// InboundRefused is like RefusedBy, but for a process that dialled this one. Members do that to find members that
// they have lost, so a process that is not in the list may have the data, too. This process does not dial the
// address that it gives, because anybody can send any address. Such a blocker counts as gone when it has not
// dialled for the patience of the configuration.
func (a *Assembly) InboundRefused(addr string, m link.Membership, cause error) {
	l, told := a.at(addr), &a.inboundBlocker.reminder
	switch {
	case m == link.NoMember || l != nil && l.id != "":
		return
	case l != nil:
		told = &l.reminder
	}
	a.inboundBlocker.addr, a.inboundBlocker.heardAt = addr, max(a.now, 1)
	a.logBlocker(told, addr, m, cause)
}

// forgetInbound says that the process that dialled from addr is gone.
func (a *Assembly) forgetInbound(addr string) {
	if addr == a.inboundBlocker.addr {
		a.inboundBlocker.heardAt = 0
	}
}

// DialledSelf says that addr leads to this process itself, by another name. So there is no other process.
func (a *Assembly) DialledSelf(addr string) {
	a.logOnce(slog.LevelWarn, addr, "an address of the list is this process itself, by another name: list each host once, spelled as in its -l", "addr", addr)
	a.Refused(addr)
	a.outsiders = slices.DeleteFunc(a.outsiders, func(o outsider) bool { return o.addr == addr })
}

// blocker returns the address of a blocker that this process has met, or "".
func (a *Assembly) blocker() string { return a.awaited(blockers) }

// isBlocked reports whether this process, or another one of the list, knows of a blocker.
func (a *Assembly) isBlocked() bool { return a.mustWait(blocked) }

func (a *Assembly) memberTimeout(l *candidate) timeout {
	if l.blocks || l.cluster != "" {
		return forever
	}
	return timeout{}
}

func (a *Assembly) inboundWaits() []wait {
	if b := &a.inboundBlocker; b.heardAt > 0 && b.addr != "" {
		return []wait{{b.addr, timeout{b.heardAt, a.config.Patience}}}
	}
	return nil
}

func (a *Assembly) reportedWaits() (waits []wait) {
	for _, l := range a.candidates {
		if l.id != "" && l.blockedBy != "" {
			waits = append(waits, wait{l.blockedBy, forever})
		}
	}
	return waits
}

// setBlockedBy records which blocker another process of the list has reported.
func (a *Assembly) setBlockedBy(l *candidate, addr string) {
	if l.blockedBy = addr; addr != "" && addr != a.config.Addr && addr != a.blocker() {
		a.logOnce(slog.LevelWarn, l.id+" "+addr, "another process of the list has found a member that it has not joined, so no new cluster is created yet: its log says why",
			"addr", l.addr, "member", addr)
	}
}

// logBlocker logs from time to time what the blocker is, and what to do about it.
func (a *Assembly) logBlocker(told *Reminder, addr string, m link.Membership, cause error) {
	remedy := link.Remedy(cause)
	if !told.Due(a.now, m.String()+remedy) {
		return
	}
	what := "a member of a cluster and this process refuse each other. It has the data, so do not stop it: no new cluster is created while it runs"
	if m != link.Member {
		what = "a process and this one refuse each other, and it does not say whether it is a member of a cluster. It may have the data, so no new cluster is created while it runs"
	}
	a.config.Logger.Warn(what, "addr", addr, "cause", cause, "remedy", remedy)
}
