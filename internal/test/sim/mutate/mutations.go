package main

import "fmt"

// A mutation breaks one rule of the code, to show that the simulation notices it. Most rules have tests of their own as
// well.
type mutation struct {
	rule    string
	changes []change
	only    string // simulate only clusters of this kind; "": all
}

// A change replaces a part of a function. In the new source, $ stands for the old one.
type change struct {
	pkg, function string
	part
	source string
}

// in is a change of a function.
func in(pkg, function string, c change) change {
	c.pkg, c.function = pkg, function
	return c
}

// never and always make the n-th condition false or true, or one of its operands.
func never(n int, operand ...int) change  { return changed(conditionAt(n, operand), "false && ($)") }
func always(n int, operand ...int) change { return changed(conditionAt(n, operand), "true || ($)") }

func changed(p part, source string) change { return change{part: p, source: source} }

func conditionAt(n int, operand []int) part {
	p := part{kind: condition, n: n}
	if len(operand) > 0 {
		p.operand = operand[0]
	}
	return p
}

// skip leaves out the n-th statement.
func skip(n int) change { return instead(n, "if false { $ }") }

// instead, returns and sets replace the n-th statement, result, or value of a field.
func instead(n int, source string) change { return changed(part{kind: statement, n: n}, source) }
func returns(n int, source string) change { return changed(part{kind: result, n: n}, source) }
func sets(n int, source string) change    { return changed(part{kind: field, n: n}, source) }

var mutations = []mutation{
	one("any two majorities share a voter", in("consensus", "voterSet.quorum", returns(1, "max(1, $-1)"))),
	one("an acceptor keeps its promise", in("consensus", "acceptor.promise", skip(1))),
	one("a promise carries what was accepted", in("consensus", "instance.votes", never(1))),
	one("a revoking voter proposes the batch of the highest ballot", in("consensus", "revokedInstance.noteVote", always(1, 2))),
	one("a skip names its range", in("consensus", "Engine.onSuggest", instead(1, "e.learnSkip(m.From, Range{0, m.Range.Lo})"))),
	one("new voters vote a window after the decision that names them", in("consensus", "Engine.voterSetAfter", instead(3, "next := e.newVoterSet(i+1, ids)"))),
	one("a range that spans two sets of voters is two ranges", in("consensus", "Engine.newRevocation", never(1))),
	one("owners repeat undecided suggestions", in("consensus", "Engine.resendSuggestions", always(1))),
	one("revoking voters repeat what was not answered", in("consensus", "Engine.continueRevocation", always(2))),
	one("a batch that was decided as the no-op is proposed again", in("consensus", "Engine.suggestionDecided", skip(3))),
	one("a rejected voter waits before it revokes again", in("consensus", "Engine.backOff", skip(4))),
	one("a voter counts as heard when it has heard us", in("consensus", "Engine.onStatus", instead(4, "$; p.lastAck = e.now"))),
	one("an instance that blocks is revoked even if its owner is heard", in("consensus", "Engine.revocationDue", returns(3, "silent && ($)"))),
	one("promises above a snapshot stay", in("consensus", "Engine.restart", never(1))),
	one("a batch that a snapshot jumped over is not proposed again", in("consensus", "Engine.failCovered", instead(3, "e.proposer.toRepropose = append(e.proposer.toRepropose, s)"))),
	one("an escape adopts what the survivor accepted", in("consensus", "acceptor.adopted", returns(2, "Batch{}"))),
	{rule: "silence counts only while the node's own loop runs", changes: []change{
		in("consensus", "Engine.Tick", instead(3, "e.now += step")),
		in("peer", "Core.Tick", instead(1, "c.now += now - c.raw")),
	}},
	one("a barrier is decided like a write", in("peer", "Core.proposeToEngine", returns(1, "func() error { c.answer(tag, store.Event{}, nil); return nil }()"))),
	one("a majority must report the silence of a voter before it is evicted", in("peer/membership", "Controller.evict", never(4, 1))),
	one("a slot is taken as it was seen", in("peer/membership", "Controller.takeSlot", sets(3, "1 << 62"))),
	one("a node that leaves takes no slot", in("peer/membership", "Controller.takeSlot", never(1, 2))),
	one("a node registers again when its registration is gone", in("peer/membership", "Controller.keepRegistered", changed(part{kind: condition, n: 1}, "$ || c.leaving.until > 0"))),
	one("a voter that connects again keeps its slot", in("peer/membership", "Controller.dropMissing", instead(1, "gone := c.isGone(p.ID)"))),
	one("the last voters restore their slots", in("peer/membership", "Controller.restoreVoterSlot", always(1, 3))),
	one("a voter that leaves stays until its successors have what it knows", in("peer/membership", "Controller.leave", never(5))),
	one("a snapshot brings the tree", in("peer", "Core.installAt", changed(part{kind: condition, n: 6}, "$ && before == 0"))),
	one("all members know the same time of a change", in("peer", "Core.apply", instead(2, "c.store.SetChanged(c.config.Time())"))),
	one("a snapshot brings the times of its files", in("peer", "fetching.add", sets(6, "0"))),
	one("former members are refused after an escape", in("peer", "Core.Escape", skip(2))),
	founding("a cluster is founded by a majority of the list", in("peer/bootstrap", "Assembly.majority", returns(1, "1"))),
	founding("a founding is decided when all its voters have accepted it", in("peer/bootstrap", "Assembly.learn", never(2))),
	founding("a founding that was accepted is proposed again", in("peer/bootstrap", "Assembly.choose", never(2))),
	founding("a founding waits for those that are silent", in("peer/bootstrap", "Assembly.promiseTimeout", never(1))),
	founding("a host that is out of reach may have the data", in("peer/bootstrap", "Assembly.reachTimeout", always(1))),
	founding("nothing is founded beside a member that refuses", in("peer/bootstrap", "Assembly.RefusedBy", never(2))),
	one("a transaction in an instance below the level fails", in("peer", "Core.applicable", never(1))),
	one("processes that are too old learn nothing more", in("peer", "Core.isTooOld", always(1))),
	one("frames tell where the level begins", in("peer", "Core.LearnLevel", skip(1))),
	one("all files of a transaction appear at the same moment", in("store", "Snapshot.transact",
		returns(3, "func() []*version { all := $; if len(all) > 1 { all[0].snapshot.root = s.root }; return all }()"))),
	one("a damaged frame is refused", in("internal/wire", "checkPeerHead", never(3))),
	one("a write fails if the file is newer than its guard", in("store", "edit.checkGuard", never(2))),
	one("a watch misses nothing", in("store", "waits.take", instead(3, "if v.snapshot.rev%16 != 0 { $ }"))),
	one("revs continue beyond all that were lost in an escape", in("store", "NextLeap", returns(3, "rev + 1"))),
	lock("a session ends later than the time that was granted", in("peer/session", "patience", returns(1, "ttl * 9 / 10"))),
	lock("a contact is dated by when it was proposed", in("peer/session", "Keeper.probe", instead(7, "c.hasContact, c.contact = true, at+(k.config.Clock()-at)"))),
	lock("a pulse is dated by when it was proposed", in("peer/session", "Keeper.Pulsed", instead(2, "c.hasContact, c.contact = true, at+(k.config.Clock()-at)"))),
	lock("a voter that is put in charge gives each session its whole time", in("peer/session", "lessor.session", instead(5, "e.renewed = 0"))),
	lock("a session whose end was proposed is not renewed", in("peer/session", "Keeper.renew", never(6))),
	lock("a former voter in charge ends no session", in("peer/session", "Keeper.end",
		instead(3, "k.config.Propose(store.Transaction{{Op: store.Del, Path: store.SessionDir + id, Guard: e.rev, Exact: true}}.Append(nil), func(store.Event, error) {})"))),
	lock("sessions are suspended after an escape", in("peer", "Core.leap", instead(11, "_ = suspend; c.store.Leap(append(mutations, origin.Append(nil)))"))),
	lock("a file is bound only to a session that is there", in("store", "edit.rebind", never(4, 1))),
	outage("a new cluster goes on from the newest journal", in("internal/recovery", "IsNewer", returns(1, "decidedRev(a) <= decidedRev(b)"))),
	outage("a process accepts no founding that leaves out data of its journal", in("peer/bootstrap", "Assembly.includesOwnJournal", returns(1, "own != nil"))),
	outage("no cluster is created before the hosts have shown their journals", in("peer/bootstrap", "Assembly.journalTimeout", always(1))),
	outage("revs after a power cut are above all that a lost cluster had", in("peer", "firstRev", instead(2, "first, err = store.NextLeap(rev)"))),
	outage("the voters fetch the data before they take part", in("peer", "recoverCore", skip(3))),
	drill("unheard", "a member leaves its cluster only if no majority is left", in("internal/recovery", "Machine.IsLost", always(1))),
	{rule: "a member that hears a majority stays in its cluster", only: "comeback", changes: []change{
		in("internal/recovery", "Machine.IsLost", always(1)), in("internal/recovery", "Machine.checkQuorum", never(4)),
	}},
	drill("shrunk", "the members are waited for, and not only the hosts of the list", in("internal/recovery", "Machine.OtherHosts", skip(2))),
	comeback("a member that has dialled may be the last voter", in("peer", "environment.noteHail", always(1))),
	drill("shrunk", "silence does not prove that a voter has ended", in("internal/recovery", "contact.isVacant", returns(1, "$ || !k.answers(now)"))),
	comeback("a voter may live while nobody listens at its address for a moment", in("internal/recovery", "contact.isVacant", returns(1, "k.refusedSince > 0"))),
	comeback("a process that dials has not ended", in("internal/recovery", "Machine.Hailed", never(1))),
	drill("shrunk", "the members of a lost cluster wait for each host that may have a say", in("internal/recovery", "Machine.mayFence", returns(2, "m.foundersAnswer(founders)"))),
	drill("shrunk", "nobody is waited for only if each majority needs the node", in("internal/recovery", "Machine.isComplete", never(1))),
	drill("split-votes", "a member leaves its cluster only if a majority of the founders answers", in("internal/recovery", "Machine.foundersAnswer", returns(2, "true || $"))),
	drill("unknown-change", "the votes may have changed the voters", in("internal/recovery", "Machine.mayHaveOtherVoters", returns(1, "false && $"))),
	drill("late-proposal", "a founder takes part in no earlier founding", in("peer/bootstrap", "Assembly.onAccept", never(1, 1))),
	drill("shrunk", "a member leaves its cluster before the next one is founded", in("peer/bootstrap", "Assembly.waitsFor", never(2))),
	comeback("a founder keeps its data until it has that of the next cluster", in("peer", "assembling.next",
		instead(1, "if s.survivingData != nil { s.survivingData = func() (*Recovery, error) { return nil, nil } }; $"))),
	{rule: "the revs of the next cluster are above all that the lost one may have used", only: "comeback", changes: []change{
		in("store", "NextLeap", returns(3, "rev + 1")), in("peer/bootstrap", "leapAfter", returns(1, "$ * 0")),
	}},
	comeback("the survivor that has applied most leaves first", in("internal/recovery", "Machine.mayFence", never(1, 2))),
	comeback("a member whose cluster has a majority elsewhere stays", in("internal/recovery", "Machine.mayFence", never(1, 1))),
	comeback("a former voter that has ended has an address", in("internal/recovery", "Machine.AddrOf", returns(2, `""`))),
	drill("split-votes", "votes of other survivors are adopted", in("peer", "Core.survivingData", skip(1))),
	comeback("a member that has given its votes to another one votes no more", in("internal/recovery", "Machine.answerVotes", skip(3))),
	comeback("the next cluster goes on from the newest data", in("peer/bootstrap", "Assembly.chooseJournal", never(3, 2))),
	missed("a journal that is newer than memory is taken", in("internal/recovery", "IsNewer", returns(1, "a.Memory && !b.Memory || $"))),
	missed("a journal gets the last writes from the votes", in("peer/bootstrap", "Assembly.lacksVotes", returns(1, "false"))),
	missed("a write that the journal has does not happen again", in("peer", "logTail.after", always(1))),
	comeback("a host without data joins a member outside the list", in("peer/bootstrap", "Assembly.joinsUnlisted", always(1))),
	comeback("a host with data joins no earlier cluster", in("peer/bootstrap", "Assembly.Hailed", always(2))),
	comeback("an observer offers its data to processes without a cluster", in("peer", "attaching.met", never(4))),
	comeback("nothing is founded without data that others offer", in("peer/bootstrap", "Assembly.offerWaits", always(1))),
	comeback("of several members outside the list, the newest is joined", in("peer/bootstrap", "Assembly.bestUnlisted", always(4))),
	comeback("voters dial hosts of their list that they have forgotten", in("internal/recovery", "Machine.hostsToDial", always(2))),
	drill("replaced", "an operator does not start a replaced host with its old list", in("internal/test/sim", "world.replaceHost", instead(8, "$; w.startListed(replaced.addr); d.applyCuts()"))),
	comeback("a host that was no voter may have the newest journal", in("peer/bootstrap", "Assembly.outsiderWaits", always(1))),
	comeback("a process gives up the list of one that has ended", in("peer/bootstrap", "Assembly.returnToList", always(1))),
	comeback("a member that comes back later joins the next cluster", in("peer/bootstrap", "Assembly.mayJoin", never(2, 3))),
	lostLock("a long session begins when no founder can rely on the limit", in("peer/session", "Keeper.onceUnlimited", always(1))),
	lostLock("a limit that was lifted stays until each voter has applied that", in("peer/session", "Keeper.tickLimit", always(3, 1))),
	lostLock("a process that was removed may take itself for a voter", in("peer", "Core.allHaveApplied", never(1))),
	lostLock("a founder relies on the limit soon after its last contact", in("peer", "Core.shortenSuspension", always(1, 2))),
	lostLock("a founder with a long session does not rely on the limit", in("peer/session", "Keeper.HasOnlyShort", returns(1, "ttl == ctl.DefaultTTL"))),
	lostLock("a founder relies on the limit only if all members support it", in("peer", "Core.contactOf", never(1, 1))),
	lostLock("members keep out processes that do not support the limit", in("peer", "Core.isKeptOut", always(1))),
	lostLock("a suspension lasts as long after a second recovery", in("peer", "Core.contactOf", never(2, 1))),
	rolling("a member that greets others may have a majority", in("internal/recovery", "Message.hasQuorumIn", returns(2, "false && $"))),
	rolling("a member that has lost its majority asks all hosts again", in("internal/recovery", "Machine.checkQuorum", skip(7))),
	rolling("a member does not leave before a host that has newer data", in("internal/recovery", "Machine.objects", returns(2, "k.hasQuorum || m.view.Now() < k.awaitUntil"))),
	rolling("a voter does not rely on a member that lacks its data", in("internal/recovery", "Machine.OthersStay", returns(3, "(!k.isLeaving || outlasts) && (true || hasData)"))),
	rolling("a voter fetches from the next member if one does not answer", in("peer", "Core.fetchFrom", always(1, 2))),
	rolling("a voter that leaves waits for one that is about to vote", in("peer/membership", "Controller.giveSlot", changed(conditionAt(2, nil), "$ && len(v.voters) == 1"))),
	drill("last-copy", "the last host that was asked to stop keeps the data", in("peer/membership", "Controller.keepsLastCopy", returns(2, "false && $"))),
	drill("rolling-restart grown", "the only voter keeps the data for observers that are being restarted", in("peer/membership", "Controller.isSingleHost", returns(1, "c.Slots() <= 1 || $"))),
	drill("rolling-restart grown", "an observer that is leaving gets no slot", in("internal/recovery", "Machine.IsLeaving", returns(1, "false && $"))),
	drill("synced-lost-disk", "most disks must show data before a cluster goes on", in("peer/bootstrap", "Assembly.chooseDisks", always(3))),
	drill("synced-stale-survivor", "memory replaces no disk", in("peer/bootstrap", "Assembly.chooseDisks", changed(conditionAt(3, nil), "f.Journal.Complete || $"))),
	drill("synced-two-sites", "an answer needs a quorum of the disk hosts", in("peer", "Core.answer", never(4))),
	drill("synced-two-sites", "a host that has promised a later epoch does not confirm", in("peer/internal/disks", "Tracker.confirmation", never(1, 2))),
	drill("synced-two-sites", "a cluster without its disks joins its successor", in("peer/internal/disks", "Tracker.LacksQuorum", returns(1, "false && $"))),
	drill("synced-lost-disk", "an empty disk does not count", in("peer/bootstrap", "Assembly.chooseDisks", always(2, 2))),
	drill("synced-reset-clocks", "a disk stores the first rev of a cluster before its process accepts that", in("peer/bootstrap", "Assembly.mayAccept", never(4))),
	drill("synced-reset-clocks", "a cluster begins above all that disks have stored", in("peer/bootstrap", "Assembly.chooseDisks", instead(4, "f.First = f.Journal.First"))),
	drill("synced-old-member", "a write counts only when most disks have it", in("internal/ctl", "reachedBy", returns(2, "slices.Max(values)"))),
	drill("synced-old-member", "a simulated journal takes no data below its mark", in("internal/test/sim", "synced.follow", never(2))),
	disk("a disk that has promised more accepts no earlier cluster", in("peer/bootstrap", "refuses", returns(1, "!j.Counts"))),
	disk("a disk with more than the last members is newer than their votes", in("internal/recovery", "decidedRev", returns(2, "cmp.Or(0, j.Rev)"))),
	disk("a later cluster is newer than one that has gone on from the same data", in("internal/recovery", "isFromLater", returns(1, "false && $"))),
	disk("the first list of disks needs all of them", in("internal/ctl", "DiskLists.IsStored", never(1))),
	disk("while the list changes, a write needs a majority of both", in("peer/internal/disks", "Tracker.Stored", returns(2, "ctl.Quorum{Current: lists.Current}.Reached(t.storedOn)"))),
	disk("the disks of another cluster do not count", in("peer/internal/disks", "journalTable.ofHost", always(1, 2))),
	disk("a rev of a former cluster is not called stored", in("peer/internal/disks", "Tracker.Sync", never(1))),
	disk("a new disk is marked only after a majority has answered", in("peer", "markChange.apply", never(1))),
	disk("a disk takes no data of an earlier cluster", in("internal/journal/recorder", "follower.trySwitch", never(4))),
	disk("a disk with a mark of another cluster does not count", in("internal/journal/recorder", "follower.noteDisk", never(2))),
	disk("the journal stores nothing while its node reads it", in("internal/journal/diskmark", "Lock", always(4))),
	epochs("clients see only what is committed", in("peer", "Core.installTree", instead(7, "c.store.DeferCommits(false)"))),
	epochs("a commit needs a quorum of the disks", in("peer/internal/disks", "Tracker.NextCommit", instead(3, "$; rev = min(max(rev, t.StoredHere()), p.applied)"))),
	epochs("an answer waits for the commit", in("peer", "Core.answerCommitted", always(1))),
	epochs("a barrier needs a confirmation", in("peer", "Core.answerCommitted", changed(conditionAt(4, nil), "p.renews && ($)"))),
	epochs("a renewal needs a confirmation", in("peer", "Core.answerCommitted", changed(conditionAt(4, nil), "!p.renews && ($)"))),
	epochs("a disk stores its promise", in("peer", "seeking.hold", instead(4, "j, err := s.surroundings.Storage.Hold(0)"))),
	epochs("a journal counts only as read after the promise", in("internal/epoch", "Machine.takePart",
		instead(2, "s.Source = m.findSource(hosts); if h := chooseSource(hosts); s.Leader == s.ID && h != nil { s.Source = h.ID }"))),
	epochs("one number belongs to one leader", in("internal/epoch", "Host.sharesBallot", returns(1, "h.Promised == other.Promised"))),
	epochs("the source has the newest journal of a quorum", in("internal/epoch", "Host.mayBegin", returns(3, `h.counts() && h.record.Continues() && h.record.Spare(isCovered) >= -1`))),
	epochs("an empty disk is no part of a quorum", in("peer", "HeldJournal.disk", never(1, 1))),
	epochs("a damaged disk is no part of a quorum", in("peer", "HeldJournal.disk", never(1, 2))),
	epochs("no renewal before the beginning is stored", in("peer", "Core.answerCommitted", instead(2, "c.answerConfirmed(p, e); return"))),
	epochs("no read before the beginning is stored", in("peer", "Core.installTree", instead(7, "$; c.store.Commit(tree.Rev())"))),
	epochs("the identity of a disk counts, and not its address", in("peer/internal/disks", "Tracker.storedOn", returns(2, "t.progress.reports[t.addrOf(d)].stored"))),
	epochs("a change of the list commits on both lists", in("peer/internal/disks", "Tracker.NextCommit",
		instead(3, "q := t.record; if q.Next != nil { q.Current = q.Next }; rev := min(max(q.Reached(t.storedOn), p.heard), p.applied)"))),
	epochs("a change of the list has two steps", in("peer/internal/disks", "Tracker.nextRecord", changed(conditionAt(1, nil), "q.Next == nil && $"))),
	epochs("a recovery needs both lists", in("internal/epoch", "Host.mayBegin",
		returns(3, `h.counts() && h.record.Continues() && (ctl.Quorum{Current: h.record.Current}).HasQuorum(isCovered)`))),
	epochs("a member takes the mode from the log", in("peer", "Core.installTree", instead(7, "c.store.DeferCommits(c.config.Durable && c.disks.Commits())"))),
	epochs("a moved disk keeps its identity", in("peer/internal/disks", "Tracker.CopiedDisk", instead(2, "isElsewhere := d.Addr != t.Addr"))),
	epochs("a running host stores its promise", in("peer", "seeking.promiseFromMemory", skip(6))),
	epochs("memory stands only for a journal that has no more", in("peer", "seeking.showsMemory", returns(1, "c != nil && stored > 0"))),
	epochs("a tree in memory is continued only if it is adopted", in("peer", "seeking.baseInMemory", always(2))),
	epochs("the common prefix is found by epoch", in("peer", "commonPrefix", instead(2, "rev := min(own.Rev, member.Rev)"))),
	epochs("the digest finds a change that was not replayed", in("peer", "replayDifference", changed(conditionAt(3, nil), `$ && e.Path != "/ctl/origin"`))),
	epochs("a record begins each epoch in a segment", in("internal/journal", "Place.After", never(1))),
	epochs("zeros in the last batch are no damage", in("internal/journal", "hasZeroSector", returns(1, "false"))),
	epochs("a host ignores other histories", in("internal/epoch", "Machine.conflictWith", always(1))),
	epochs("an epoch without a committed change is a fork", in("internal/epoch", "Machine.conflictWith", never(2))),
	epochs("a forced successor replaces no intact quorum", in("internal/epoch", "Machine.conflictWith", never(3))),
	epochs("a disk counts at one address", in("internal/epoch", "Host.counts", returns(1, `h.Disk != ""`))),
}

func one(rule string, c change) mutation { return mutation{rule: rule, changes: []change{c}} }

// drill is one for a rule that only one drill is aimed at.
func drill(name, rule string, c change) mutation {
	return mutation{rule: rule, changes: []change{c}, only: name}
}

// epochs is one for a rule of durable clusters.
func epochs(rule string, c change) mutation { return drill("epochs", "epochs: "+rule, c) }

// disk is one for a rule of writes that wait for disks.
func disk(rule string, c change) mutation {
	return mutation{rule: rule, changes: []change{c}, only: "synced"}
}

// lock is one for a rule of sessions.
func lock(rule string, c change) mutation {
	return mutation{rule: rule, changes: []change{c}, only: "locks"}
}

// founding is one for a rule by which processes found a cluster.
func founding(rule string, c change) mutation {
	return mutation{rule: rule, changes: []change{c}, only: "founding"}
}

// outage is one for a rule of recoveries.
func outage(rule string, c change) mutation {
	return mutation{rule: rule, changes: []change{c}, only: "power-cut"}
}

// comeback is one for a rule by which a cluster comes back without an operator.
func comeback(rule string, c change) mutation {
	return mutation{rule: rule, changes: []change{c}, only: "comeback"}
}

// missed is one for a rule by which journals and votes complete each other.
func missed(rule string, c change) mutation {
	return mutation{rule: rule, changes: []change{c}, only: "missed-writes"}
}

// rolling is one for a rule by which a cluster keeps its data while all hosts are restarted in turn.
func rolling(rule string, c change) mutation {
	return mutation{rule: rule, changes: []change{c}, only: "rolling-restart"}
}

// lostLock is one for a rule by which sessions can begin again soon after a recovery.
func lostLock(rule string, c change) mutation {
	return mutation{rule: rule, changes: []change{c}, only: "lost-locks"}
}

func (c change) String() string { return fmt.Sprintf("%s %s, %s %d", c.pkg, c.function, c.kind, c.n) }
