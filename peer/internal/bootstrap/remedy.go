package bootstrap

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/internal/reach"
)

// This file tells the operator how to end a wait for missing hosts. A remedy first says how to bring a host back, and
// only then how to give it up. It suggests waiting only if the wait ends by itself.

const emptyWarning = "If no remaining host has data, the cluster is then empty, unless you first install a backup"

// Remedy tells the operator how to end the wait. It is "" if no host or disk is missing, and no mistake is known.
// show formats addresses, which may come from other processes.
func (a *Assembly) Remedy(show func(string) string) string {
	if mistake := a.mistake(show); mistake != "" {
		return mistake
	}
	missing := a.Missing()
	if len(missing) == 0 && len(a.missingDisks) > 0 {
		return fmt.Sprintf("the cluster needs a quorum of its journals: start %s with their disks (%s). "+
			"Only if those disks are gone permanently, see 'doozer help salvage'",
			show(strings.Join(a.missingDisks, ", ")), movedJournalHint)
	}
	if len(missing) == 0 {
		return a.unanswered(show)
	}
	bringBack := a.reach(missing, show)
	switch {
	case a.awaitsSuccessor(missing):
		rest := slices.DeleteFunc(slices.Clone(a.Addrs()), func(addr string) bool { return slices.Contains(missing, addr) })
		for i := range rest {
			rest[i] = show(rest[i])
		}
		return fmt.Sprintf("the cluster may still run on %s: %s. If such a host is gone permanently, "+
			"accept the loss of its writes: restart the other hosts with doozerd -a %s",
			show(strings.Join(missing, " and ")), bringBack, strings.Join(rest, ","))
	case a.config.Durable:
		remedy := bringBack + ". A new durable cluster needs all hosts in -a, and a missing host may have the data. " +
			"Only if that host is gone permanently, restart the other nodes without it in -a"
		if a.needsAllHosts() {
			remedy += ". " + emptyWarning
		}
		return remedy
	case a.canFoundWithoutMissing() && !slices.ContainsFunc(missing, a.wasHeard):
		return fmt.Sprintf("%s. Or wait: after %v, the running nodes continue without the missing hosts and their data",
			bringBack, a.config.Patience)
	}
	return bringBack
}

// wasHeard reports whether a process at addr was ever heard. Such a process may still be sending, and each of its notes
// restarts the patience.
func (a *Assembly) wasHeard(addr string) bool {
	l := a.at(addr)
	return l != nil && l.awaitedID != ""
}

// unanswered names a process that accepts connections but has never answered, or returns "". Answers use a connection in
// the other direction.
func (a *Assembly) unanswered(show func(string) string) string {
	for _, l := range a.candidates {
		if l.id != "" && l.cluster == "" && l.listMatch == unknownList && a.now-l.since >= listTime {
			return fmt.Sprintf("%s runs, but does not answer: run doozer status there. Check that it can connect to %s "+
				"(firewall, -listen, DNS), and that -a lists each host only once", show(l.addr), show(a.config.Addr))
		}
	}
	return ""
}

// awaitsSuccessor reports whether this process or another one waits for a missing host that may still serve.
func (a *Assembly) awaitsSuccessor(missing []string) bool {
	_, reported := a.waits(reportedBlocker)
	isSuccessor := func(w wait) bool { return a.at(w.addr) != nil && slices.Contains(missing, w.addr) }
	return a.mustWait(silentSuccessor) || slices.ContainsFunc(reported, isSuccessor)
}

// canFoundWithoutMissing reports whether the processes that are present found a cluster once the patience is over.
func (a *Assembly) canFoundWithoutMissing() bool {
	hasDisk := func(host string) bool {
		l := a.at(host)
		return l != nil && l.hasData() && l.journal.Counts
	}
	lacksDisks := slices.ContainsFunc(a.candidates, func(l candidate) bool {
		if !l.hasData() {
			return false
		}
		lists := ctl.ParseDisks(l.journal.Disks)
		return lists.Exists() && !lists.HasMajority(hasDisk)
	})
	mayBeFounded := a.accepted.value != nil // only the voters of that founding can tell
	return a.present() >= a.majority() && !a.needsAllHosts() && !lacksDisks && !mayBeFounded
}

// waitLimit says in the log for how long a missing host is waited for.
func (a *Assembly) waitLimit() string {
	if a.canFoundWithoutMissing() {
		return a.config.Patience.String()
	}
	return "as long as the host is needed"
}

// reach says what to do about each of some missing hosts.
func (a *Assembly) reach(missing []string, show func(string) string) string {
	var remedies []string
	for _, addr := range missing {
		remedies = append(remedies, reach.Remedy(show(addr), a.absent[addr]))
	}
	return strings.Join(remedies, "; ")
}
