package bootstrap

import (
	"log/slog"
	"slices"
	"strings"

	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/recovery"
)

// This file lets a new cluster go on with the data of a former one, after all members have ended. The data is in the journals
// of some hosts. A journal may be behind others, or missing. Each process shows the others what its journal has. The founding
// names the voter with the newest one, its source. The other voters fetch the data from there before they take part.
//
//   - A journal is newer than another if it has a later rev of the same cluster, or if its cluster has taken over the data of
//     the other one: see ctl.OriginPath. If neither is the case, somebody has mixed up the files of two clusters. Then no
//     cluster is founded, and the log names both.
//   - What the last members of a lost cluster have in memory counts in the same way, up to the rev that was decided. Beyond that, their
//     votes may have acknowledged writes that no journal has. So if a journal is newer than they are, its process first adds what these
//     votes decide after it.
//   - No process proposes before each host of the list has shown its journal, or has not shown one for the patience of the
//     configuration. A host that refuses connections counts as one that does not answer: it may only need longer to start.
//   - A process neither promises nor accepts before it has read its own journal, and accepts no founding that is older.
//   - A missing journal means nothing. If all are missing, the cluster is empty. If one is damaged and no other has data,
//     nothing is founded. An empty durable cluster needs all hosts: see empty.go.

// NeedsJournal reports whether this process needs to know its own journal now. It does not as long as it may find a member to
// join, unless a process with another list may wait for the journal.
func (a *Assembly) NeedsJournal() bool {
	if a.result != nil || a.own().journal != nil && !a.mayCountLater() {
		return false
	}
	othersMayWait := len(a.mismatches) > 0 || a.offer.id != ""
	return a.isSurvivor() || a.present() >= a.majority() || othersMayWait
}

// SetJournal says what the journal of this process has, and tells it to the others.
func (a *Assembly) SetJournal(j codec.Journal) {
	a.own().journal, a.shownAt = &j, a.now
	for _, l := range a.candidates {
		if a.isOther(l) {
			a.send(l.id, codec.Assemble{Kind: codec.AssembleGreeted})
		}
	}
}

func (a *Assembly) own() *candidate { return &a.candidates[a.index()] }

// recovers reports whether a journal may have data that is missing otherwise.
func (a *Assembly) recovers() bool {
	if a.isComplete() {
		return false
	}
	return a.config.Recover || slices.ContainsFunc(a.candidates, func(l candidate) bool { return l.journal.HasData() && !l.journal.Memory })
}

// isComplete reports whether a process that is here has all that was acknowledged in the last cluster. Then nobody else is waited
// for.
func (a *Assembly) isComplete() bool { return slices.ContainsFunc(a.candidates, a.hasAll) }

// hasAll reports whether l is such a process. It no longer counts once it has owed a promise for longer than the patience.
func (a *Assembly) hasAll(l candidate) bool {
	overdue := l.awaitingPromise != 0 && a.now-l.awaitingPromise >= a.config.Patience
	return l.hasData() && l.journal.Complete && !overdue
}

// journalTimeout is how long a host may still show a journal. For an unreachable one, reachTimeout has counted that.
func (a *Assembly) journalTimeout(l *candidate) timeout {
	hasAnswered := l.journal != nil || l.listMatch == noList
	switch {
	case !a.recovers():
	case l.addr == a.config.Addr && l.journal == nil:
		return forever
	case l.presence == vacant, l.presence == occupied && !hasAnswered:
		return timeout{l.since, a.config.Patience}
	}
	return timeout{}
}

// survivorOf returns a process that has left a lost cluster, and knows what its votes decide; nil if there is none.
func (a *Assembly) survivorOf(cluster string) (best *candidate) {
	for k := range a.candidates {
		l := &a.candidates[k]
		switch {
		case l.left != cluster:
		case l.id == a.config.ID:
			return l
		case l.hasData() && (best == nil || recovery.IsBetter(l.journal, best.journal)):
			best = l
		}
	}
	return best
}

// lacksVotes reports whether there are votes that may have acknowledged more than a journal has.
func (a *Assembly) lacksVotes(j *codec.Journal) bool {
	return j.HasData() && j.LacksVotes && a.survivorOf(j.Cluster) != nil
}

// VotesFrom returns the id of the process that has the votes which are missing in the journal of this process, or "" if there are none, or if
// other data is better. Call [Assembly.SetJournal] when they are added.
func (a *Assembly) VotesFrom() string {
	own := a.own().journal
	if a.result != nil || !a.lacksVotes(own) || slices.ContainsFunc(a.candidates, func(l candidate) bool { return l.journal.HasData() && recovery.IsBetter(l.journal, own) }) {
		return ""
	}
	return a.survivorOf(own.Cluster).id
}

// includes reports whether f leaves out no data of a journal, which may be nil.
func includes(f *codec.Founding, j *codec.Journal) bool { return covers(f.Journal, j) }

// covers reports whether a has all the data of b. Both may be nil.
func covers(a, b *codec.Journal) bool { return !b.HasData() || a.HasData() && recovery.IsNewer(a, b) }

// includesOwnJournal reports whether this process may accept f.
func (a *Assembly) includesOwnJournal(f *codec.Founding) bool {
	own := a.own().journal
	return own != nil && includes(f, own) && a.mayAccept(f)
}

// chooseJournal makes the voter with the newest journal the source of f, if one has data. It leaves out voters of releases that
// do not know journals. It returns false if f cannot be proposed.
func (a *Assembly) chooseJournal(f *codec.Founding) bool {
	var newest, damaged *candidate
	for _, v := range f.Voters {
		l := a.at(v.Addr)
		switch {
		case l.journal != nil && l.journal.Damaged:
			damaged = l
		case !l.journal.HasData():
		case newest == nil || recovery.IsBetter(l.journal, newest.journal):
			newest = l
		case !recovery.IsNewer(newest.journal, l.journal):
			a.logOnce(slog.LevelError, l.journal.Cluster, "two hosts have journals of different clusters, so no cluster is created",
				"addr", newest.addr, "has", newest.journal, "other", l.addr, "which has", l.journal,
				"remedy", chooseBetween(newest, l, strings.Clone))
			return false
		}
	}
	switch {
	case newest == nil && damaged == nil:
		return true
	case newest == nil:
		a.logOnce(slog.LevelError, "damaged "+damaged.addr,
			"the journal of a host cannot be used and may have data, so no cluster is created: that host logs the cause",
			"addr", damaged.addr)
		return false
	case a.lacksVotes(newest.journal):
		return false // its process adds them
	}
	f.Voters = slices.DeleteFunc(f.Voters, func(v codec.Voter) bool { return a.at(v.Addr).journal == nil })
	if len(f.Voters) < a.majority() {
		a.logOnce(slog.LevelError, "release", "most hosts run a release that cannot recover a cluster from a journal: upgrade them")
		return false
	}
	f.Source, f.Journal, f.Slots = newest.id, newest.journal, a.slots(newest.journal)
	return a.chooseDisks(f)
}

// logRecovery logs whose journal was taken, and what was left out.
func (a *Assembly) logRecovery(f *codec.Founding) {
	if f.Source == "" {
		return
	}
	source, others := "", []string{}
	for _, l := range a.candidates {
		if l.id == f.Source {
			source = l.addr
		} else {
			others = append(others, l.addr+": "+l.journal.String())
		}
	}
	what := "the new cluster goes on with the data of a journal"
	if f.Journal.Memory {
		what = "the new cluster goes on with the data of the last members"
	}
	a.config.Logger.Info(what, "from", source, "data", f.Journal, "others", strings.Join(others, "; "))
}
