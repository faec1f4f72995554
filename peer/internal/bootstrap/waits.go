package bootstrap

import (
	"log/slog"
	"math"
	"slices"
	"strings"
	"time"
)

// This file has the reasons why an assembly creates no cluster yet. doc/dev/recovery.md explains them.

// A reason is one reason to wait, or a set of them.
type reason uint16

const (
	unreachable     reason = 1 << iota // a host of the list may be a member with the data
	minority                           // fewer than a quorum of the list are present
	listsDiffer                        // a process has another list, or has not sent its own yet
	listedMember                       // a member is in the list, and this process has not joined it
	refusingMember                     // a member has dialled this process, and the two refuse each other
	offeredData                        // a survivor that is not in the list offers data which is missing here
	unlistedData                       // a member that is not in the list may have such data
	outsiderJournal                    // a host that is not in the list may have the newest journal
	silentSuccessor                    // this host has left a running cluster, and a voter of that is unreachable
	reportedBlocker                    // another process of the list has one of the six reasons above
	notOurTurn                         // late hosts may still start, or another process proposes first
	noPromise                          // a process may have learned a founding
	noJournal                          // a host of the list may still show a newer journal
	absent                             // no process answers at an address; only for the operator
)

// What each step waits for.
const (
	blockers = listedMember | refusingMember | offeredData | unlistedData | outsiderJournal | silentSuccessor // reported to the others
	blocked  = blockers | reportedBlocker                                                                     // no promise, accept or learning

	beforeSettling = unreachable | minority | listsDiffer | blocked
	beforePrepare  = notOurTurn | noJournal
	beforePropose  = listsDiffer | blocked
	beforeChoose   = noPromise | noJournal
)

// reasons is ordered: the first reason that applies is logged, and reported to other processes. Its functions are pure.
var reasons = []struct {
	reason
	find func(*Assembly) []wait
}{
	{unreachable, eachHost((*Assembly).reachTimeout)},
	{minority, (*Assembly).minorityWaits},
	{listsDiffer, eachHost((*Assembly).listTimeout)},
	{listedMember, eachHost((*Assembly).memberTimeout)},
	{refusingMember, (*Assembly).inboundWaits},
	{offeredData, (*Assembly).offerWaits},
	{unlistedData, (*Assembly).unlistedWaits},
	{outsiderJournal, (*Assembly).outsiderWaits},
	{silentSuccessor, eachHost((*Assembly).successorTimeout)},
	{reportedBlocker, (*Assembly).reportedWaits},
	{notOurTurn, (*Assembly).turnWaits},
	{noPromise, eachHost((*Assembly).promiseTimeout)},
	{noJournal, eachHost((*Assembly).journalTimeout)},
	{absent, eachHost((*Assembly).absenceTimeout)},
}

// A wait is a host that the assembly waits for.
type wait struct {
	addr string // "" if the reason concerns no single host
	timeout
}

// A timeout has its deadline at since+limit. The zero value has expired.
type timeout struct{ since, limit time.Duration }

// noLimit is the limit of a wait that only an event can end.
const noLimit = time.Duration(math.MaxInt64)

var forever = timeout{limit: noLimit}

func (t timeout) runs(now time.Duration) bool { return now-t.since < t.limit }

func eachHost(timeoutOf func(*Assembly, *candidate) timeout) func(*Assembly) []wait {
	return func(a *Assembly) (waits []wait) {
		for k := range a.candidates {
			if t := timeoutOf(a, &a.candidates[k]); t.limit > 0 {
				waits = append(waits, wait{a.candidates[k].addr, t})
			}
		}
		return waits
	}
}

// waits returns the first reason of a set that applies now, and the hosts that it applies to.
func (a *Assembly) waits(set reason) (reason, []wait) {
	for _, r := range reasons {
		if r.reason&set == 0 {
			continue
		}
		if waits := slices.DeleteFunc(r.find(a), func(w wait) bool { return !w.runs(a.now) }); len(waits) > 0 {
			return r.reason, waits
		}
	}
	return 0, nil
}

// mustWait reports whether a reason of the set applies.
func (a *Assembly) mustWait(set reason) bool {
	r, _ := a.waits(set)
	return r != 0
}

// awaited returns the first host that a reason of the set applies to, or "".
func (a *Assembly) awaited(set reason) string {
	if _, waits := a.waits(set); len(waits) > 0 {
		return waits[0].addr
	}
	return ""
}

// Missing returns the addresses at which the assembly waits for a process, and none answers.
func (a *Assembly) Missing() (addrs []string) {
	_, listed := a.waits(absent)
	for _, w := range listed {
		addrs = append(addrs, w.addr)
	}
	_, reported := a.waits(reportedBlocker)
	for _, w := range append(reported, wait{addr: a.awaited(outsiderJournal)}) {
		if a.isAbsent(w.addr) {
			addrs = append(addrs, w.addr)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(addrs)))
}

func (a *Assembly) absenceTimeout(l *candidate) timeout {
	if l.presence == untried || a.isAbsent(l.addr) && l.addr != a.config.Addr {
		return forever
	}
	return timeout{}
}

// isAbsent reports whether the last attempt to connect to addr has failed. Only a successful attempt ends an absence.
// A note from addr does not, because a host behind a firewall can still send.
func (a *Assembly) isAbsent(addr string) bool {
	_, isAbsent := a.absent[addr]
	return isAbsent
}

// noteAbsent records that this process has dialled addr, and that no process has answered.
func (a *Assembly) noteAbsent(addr string, cause error) {
	if a.isAbsent(addr) || len(a.absent) < maxWarned {
		a.absent[addr] = cause
	}
	a.setOutsider(addr, "")
}

// logWait is mustWait, and also logs the reason. Blockers are logged when they are met.
func (a *Assembly) logWait(set reason) bool {
	r, waits := a.waits(set)
	if r != noPromise {
		waits = waits[:min(len(waits), 1)]
	}
	for _, w := range waits {
		switch l := a.at(w.addr); {
		case r == minority:
			a.warnFewHosts()
		case r == unreachable, r == noPromise && l.id == "":
			a.warnUnreachable(l)
		case a.now-w.since < warnTime:
		case r == noPromise:
			a.logOnce(slog.LevelWarn, l.id, "a process of the list does not answer: it may be a member with the data, so no new cluster is created yet",
				"addr", w.addr, "id", l.id, "for", a.waitLimit())
		case r == noJournal && w.addr != a.config.Addr:
			a.logOnce(slog.LevelWarn, "journal "+w.addr, "a host of the list has not shown its journal, which may have newer data: no cluster is created yet",
				"addr", w.addr, "for", a.waitLimit())
		case r == silentSuccessor:
			a.logOnce(slog.LevelWarn, "successor "+w.addr, "this host has left a running cluster whose voter is unreachable, so no new cluster is created, however long that lasts",
				"addr", w.addr, "remedy", a.Remedy(func(addr string) string { return addr }))
		case r == outsiderJournal:
			a.logOnce(slog.LevelWarn, "journal "+w.addr, "a host that was not a voter may have the newest journal: no cluster is created yet",
				"addr", w.addr, "for", a.waitLimit())
		}
	}
	return r != 0
}

// warnUnreachable logs once that an address keeps the cluster from being founded.
func (a *Assembly) warnUnreachable(l *candidate) {
	if l.presence != silent || l.blocks || a.warned[l.addr] {
		return
	}
	a.warned[l.addr] = true
	a.config.Logger.Warn("an address of the list is out of reach: a member with the data may be there, so no new cluster is created yet",
		"addr", l.addr, "cause", l.cause, "for", a.waitLimit())
}

// warnFewHosts logs from time to time on which hosts doozerd is missing.
func (a *Assembly) warnFewHosts() {
	if missing := a.Missing(); len(missing) > 0 && a.now >= warnTime && a.fewHosts.Due(a.now, strings.Join(missing, " ")) {
		a.config.Logger.Warn("nobody listens on most hosts of the list, so no cluster is created yet: start doozerd there. "+
			"If they are gone permanently, start this host with only the addresses that are left. "+emptyWarning,
			"missing", missing, "needed", a.majority(), "of", len(a.candidates))
	}
}
