package bootstrap

import (
	"slices"
	"strings"
)

// This file tells the operator on which hosts to start doozerd. No decision of the assembly depends on it.

// Missing returns the addresses at which the assembly waits for a process, and none answers.
func (a *Assembly) Missing() (addrs []string) {
	for _, l := range a.candidates {
		if l.id == "" && (l.presence == untried || a.absent[l.addr]) {
			addrs = append(addrs, l.addr)
		} else if l.id != "" && a.absent[l.blockedBy] {
			addrs = append(addrs, l.blockedBy)
		}
	}
	if addr := a.awaitedOutsider(); a.absent[addr] {
		addrs = append(addrs, addr)
	}
	return slices.Compact(slices.Sorted(slices.Values(addrs)))
}

// noteAbsent records that this process has dialled addr, and that no process has answered.
func (a *Assembly) noteAbsent(addr string) {
	if len(a.absent) < maxWarned {
		a.absent[addr] = true
	}
}

// warnFewHosts logs from time to time on which hosts doozerd is missing.
func (a *Assembly) warnFewHosts() {
	if missing := a.Missing(); len(missing) > 0 && a.now >= warnTime && a.fewHosts.Due(a.now, strings.Join(missing, " ")) {
		a.config.Logger.Warn("nobody listens on most hosts of the list, so no cluster is created yet: start doozerd there. If they are gone for good, start this host with only the addresses that are left",
			"missing", missing, "needed", a.majority(), "of", len(a.candidates))
	}
}
