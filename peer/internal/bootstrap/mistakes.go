package bootstrap

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/internal/recovery"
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
	return cmp.Or(a.unusableJournal(show), a.unrelatedJournals(show))
}

// unrelatedJournals names two hosts of whose journals neither continues the other, or returns "". It compares them in the
// same order as [Assembly.chooseJournal].
func (a *Assembly) unrelatedJournals(show func(string) string) string {
	var newest *candidate
	for k := range a.candidates {
		switch l := &a.candidates[k]; {
		case !l.hasData():
		case newest == nil || recovery.IsBetter(l.journal, newest.journal):
			newest = l
		case !recovery.IsNewer(newest.journal, l.journal):
			return chooseBetween(newest, l, show)
		}
	}
	return ""
}

// chooseBetween is the remedy for two such hosts. Salvaged journals all have about the same rev, so it names the revs
// that they had before.
func chooseBetween(a, b *candidate, show func(string) string) string {
	const giveUp = "On the other host, stop doozerd, move away all files that begin with its journal's name, and start it again"
	beforeSalvage := func(l *candidate) int64 {
		return ctl.ParseOrigin([]byte(l.journal.Origin)).BeforeSalvage(l.journal.Rev)
	}
	switch {
	case beforeSalvage(a) > 0 && beforeSalvage(b) > 0:
		if beforeSalvage(b) > beforeSalvage(a) {
			a, b = b, a
		}
		return fmt.Sprintf("journals were salvaged on two hosts, but only one can be used: the data of %s ends at rev %d, "+
			"and that of %s at rev %d. Keep the journal of %[1]s. %[5]s", show(a.addr), beforeSalvage(a), show(b.addr), beforeSalvage(b), giveUp)
	case a.journal.Memory || b.journal.Memory:
		return fmt.Sprintf("%s and %s have the data of different clusters: leave both running until you have a backup, "+
			"and see Split brain in repair.md", show(a.addr), show(b.addr))
	}
	return fmt.Sprintf("%s and %s have journals of different clusters: compare them with 'doozer inspect', "+
		"and keep the one with your data. %s", show(a.addr), show(b.addr), giveUp)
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
