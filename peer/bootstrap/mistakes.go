package bootstrap

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/ha/doozerd/peer/link"
)

// mistake names a mistake in how the hosts were started, with its remedy, or returns "". Waiting ends none of these.
func (a *Assembly) mistake(show func(string) string) string {
	for _, l := range a.candidates {
		if l.id != "" && l.listMatch == otherList && a.now-l.since >= listTime {
			return fmt.Sprintf("start all hosts with the same -a: %s has another list, %s, and this host has %s",
				show(l.addr), show(withCommas(l.list)), show(withCommas(a.list())))
		}
	}
	for _, l := range a.candidates {
		lookup, isLookup := errors.AsType[*net.DNSError](l.cause)
		switch {
		case l.presence != silent:
		case isRefusal(l.cause):
			return fmt.Sprintf("%s and this node refuse each other (%s): %s", show(l.addr), show(l.cause.Error()), link.Remedy(l.cause))
		case isLookup && lookup.IsNotFound && !a.own().hasData(): // a host with data has had a list that worked
			return fmt.Sprintf("the name of %s is unknown here: correct -a, or add the name to DNS or /etc/hosts", show(l.addr))
		}
	}
	return a.unusableJournal(show)
}

// unusableJournal names a host whose journal keeps a cluster without data from being founded, or returns "".
func (a *Assembly) unusableJournal(show func(string) string) string {
	isUnusable := func(l candidate) bool { return l.journal != nil && l.journal.Damaged }
	mayHaveData := func(l candidate) bool { return l.journal == nil || l.journal.HasData() }
	k := slices.IndexFunc(a.candidates, isUnusable)
	if k < 0 || slices.ContainsFunc(a.candidates, mayHaveData) {
		return ""
	}
	return fmt.Sprintf("the journal of %s cannot be used: do what the log of that node says, and restart it",
		show(a.candidates[k].addr))
}

func withCommas(list string) string { return strings.Join(strings.Fields(list), ",") }

// isRefusal reports whether err says that two processes have reached each other, and do not accept each other.
func isRefusal(err error) bool {
	if r, ok := errors.AsType[*link.Refusal](err); ok {
		return r.Other.ID != "" || !errors.Is(r, link.ErrProtocol)
	}
	return errors.Is(err, link.ErrTLS) || errors.As(err, new(*tls.CertificateVerificationError))
}
