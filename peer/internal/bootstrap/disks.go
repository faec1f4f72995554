package bootstrap

import (
	"log/slog"
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// This file keeps the promise of a cluster that has called writes stored when a majority of its disks had them. The data of such a cluster
// has a list of these disks: see ctl.DiskLists. The next cluster must not lose any of these writes, whichever hosts found it.
//
//   - A majority of the disks in the list must show data. An empty disk does not count, because it may have been replaced. So one of those
//     that count has each write that was called stored before. Memory never replaces a disk: its owner may have missed a later
//     cluster. Only a backup needs no disk, if no host has a journal.
//   - While a process takes part, its disk stores nothing. Before the process accepts a founding, its disk stores the rev with which the new
//     cluster begins. From then on it takes no data of a lower rev. So the former cluster cannot call anything stored afterwards.
//   - The new cluster begins with a higher rev than any that these disks have or have stored in this way, also for a founding that was
//     never completed. So of two clusters, the one with the higher revs is always the later one. This holds without a list, too, as far
//     as nodes have marked their disks: a cluster may have ended before its journals had anything of it.

// jumpAfter returns the first rev of the cluster after the one that rev belongs to.
func jumpAfter(rev int64) int64 { return (rev/store.JumpSize + 1) * store.JumpSize }

// chooseDisks decides with which rev the cluster begins, and which voters store that. It returns false if too few disks have shown data.
func (a *Assembly) chooseDisks(f *codec.Founding) bool {
	a.missingDisks = nil
	f.First = f.Journal.First
	for _, v := range f.Voters {
		j := a.at(v.Addr).journal
		if f.First = max(f.First, jumpAfter(j.Least)); j.HasData() {
			f.First = max(f.First, jumpAfter(j.Rev))
		}
		if j.Counts && j.HasData() && f.Journal.Disks != "" { // an empty disk may have been replaced
			f.Disks = append(f.Disks, v.ID)
		}
	}
	lists := ctl.ParseDisks(f.Journal.Disks)
	if !lists.Exists() || a.startsFromBackup(f) || lists.HasMajority(func(host string) bool { return a.counts(f, host) }) {
		return true
	}
	missing := slices.DeleteFunc(lists.All(), func(host string) bool { return a.counts(f, host) })
	a.missingDisks = missing
	a.logOnce(slog.LevelError, "disks "+strings.Join(missing, " "), "most disks of the former cluster must show their data, so no cluster is created: start these hosts with their disks",
		"missing", missing, "list", lists.All(), "remedy", movedJournalHint)
	return false
}

// movedJournalHint explains why a disk may not count although its journal is intact.
const movedJournalHint = "a moved journal needs the files beside it, such as journal.disk"

// startsFromBackup reports whether every host of the list is a voter of f, and has nothing but a backup. Then the
// operator has given up the disks of the former cluster.
func (a *Assembly) startsFromBackup(f *codec.Founding) bool {
	return len(f.Voters) == len(a.candidates) && !slices.ContainsFunc(a.candidates, func(l candidate) bool {
		return l.journal.Damaged || l.journal.HasData() && !l.journal.Backup
	})
}

// mayCountLater reports whether this process should look again at a disk on which it has found nothing. The disk may have been mounted
// meanwhile, and be the one that is missing. Data that was shown stays: a founding may name this process as its source.
func (a *Assembly) mayCountLater() bool {
	own := a.own().journal
	foundNothing := a.config.Recover && !own.Counts && !own.HasData()
	return foundNothing && a.now-a.shownAt >= lookAgainTime && slices.ContainsFunc(a.candidates, func(l candidate) bool {
		return l.journal != nil && l.journal.Disks != ""
	})
}

// counts reports whether the disk of a host is among those of f.
func (a *Assembly) counts(f *codec.Founding, host string) bool {
	l := a.at(host)
	return l != nil && l.id != "" && slices.Contains(f.Disks, l.id)
}

// mayAccept reports whether this process may accept f. If its disk has to store something before, FirstToStore returns that.
func (a *Assembly) mayAccept(f *codec.Founding) bool {
	own := a.own().journal
	switch {
	case a.hasAccepted(f.Cluster): // the disk has stored it then, and may have been replaced since
		return true
	case own == nil: // it is still being read
		return false
	case refuses(a.config.ID, own, f), a.mayHideData(f):
		return false
	case slices.Contains(f.Disks, a.config.ID) && own.Least < f.First:
		a.firstToStore = f.First
		return false
	}
	return true
}

// refuses reports whether a voter with this id and this journal will never accept f. A process of a release that knows nothing of the promise
// may have proposed f.
func refuses(id string, j *codec.Journal, f *codec.Founding) bool {
	if slices.Contains(f.Disks, id) {
		return !j.Counts || j.Least > f.First
	}
	return j.Disks != "" && (!f.Journal.HasData() || f.Journal.First == 0)
}

// FirstToStore returns the rev below which the disk of this process must take no data any more, or 0. Call [Assembly.StoredFirst] when the
// disk has stored that.
func (a *Assembly) FirstToStore() int64 { return a.firstToStore }

// StoredFirst says that the disk has stored what FirstToStore has returned, or that it has failed.
func (a *Assembly) StoredFirst(first int64, ok bool) {
	a.firstToStore = 0
	if own := a.own().journal; own != nil {
		j := *own
		if j.Counts = j.Counts && ok; ok {
			j.Least = max(j.Least, first)
		}
		a.SetJournal(j)
	}
}

// isRefused reports whether a voter of f has promised the present ballot, has not accepted f, and never will. So f was never decided.
func (a *Assembly) isRefused(f *codec.Founding) bool {
	return slices.ContainsFunc(f.Voters, func(v codec.Voter) bool {
		l := a.at(v.Addr)
		accepted, promised := a.promises[v.Addr]
		hasShown := l != nil && l.id == v.ID && l.journal != nil
		hasNotAccepted := promised && (accepted.value == nil || accepted.value.Cluster != f.Cluster)
		return hasShown && hasNotAccepted && refuses(v.ID, l.journal, f)
	})
}
