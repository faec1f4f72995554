package peer

import (
	"crypto/x509"
	"errors"
	"slices"

	"github.com/ha/doozerd/peer/link"
)

// While the hosts get new names in turn, the -a of a restarted host has the new names of hosts that still run under
// their old ones. Such an entry is an alias. This file notes to which host each entry leads.

// noteAlias records the address that the process at an entry of -a gives itself. own is "" if no process answers.
func (e *nodeState) noteAlias(entry, own string) {
	if !slices.Contains(e.config.Attach, entry) {
		return
	}
	if e.aliases == nil {
		e.aliases = map[string]string{}
	}
	e.aliases[entry] = own
}

// addrOfMisnamed returns the address of a process whose certificate lacks the name that was dialled, or "". The process
// has not proved the address, so callers use it only if the record has it.
func addrOfMisnamed(failure error) string {
	r, isRefusal := errors.AsType[*link.Refusal](failure)
	if !isRefusal || !errors.As(failure, new(x509.HostnameError)) {
		return ""
	}
	return r.Other.Addr
}
