package main

// A mutation breaks one rule of the code, to show that the simulation notices it. Most rules have tests of their own as
// well.
type mutation struct {
	rule    string
	changes []change // each in another function
	only    string   // simulate only clusters of this kind; "": all
}

// A change replaces an expression or a statement of a function. It names that by its source, which must occur exactly
// once in the function. So an edit of the function cannot move a change to other code.
type change struct {
	pkg, function string
	old           string // white space does not matter
	new           string // $ stands for the old source
	anchor        string // if set, only what follows this text in the function counts
}

// in is a change of a function, which is written name or Type.name.
func in(pkg, function string, c change) change {
	c.pkg, c.function = pkg, function
	return c
}

func replace(old, new string) change { return change{old: old, new: new} }

// after is for source that occurs several times in a function.
func (c change) after(anchor string) change {
	c.anchor = anchor
	return c
}

// never and always make a condition false or true.
func never(condition string) change  { return replace(condition, "false && ($)") }
func always(condition string) change { return replace(condition, "true || ($)") }

// skip leaves out a statement.
func skip(statement string) change { return replace(statement, "if false { $ }") }

var mutations = []mutation{
	one("any two majorities share a voter", in("consensus", "voterSet.quorum", replace("len(vs.ids)/2 + 1", "max(1, $-1)"))),
	one("an acceptor keeps its promise", in("consensus", "acceptor.promise", skip("a.promised = ballot"))),
	one("a promise carries what was accepted", in("consensus", "instance.votes", never("a.hasAccepted"))),
	drill("overruled", "a revoking voter proposes the batch of the highest ballot", in("consensus", "revokedInstance.noteVote", always("(!ri.hasVote || ballot > ri.ballot)"))),
	one("a skip names its range", in("consensus", "Engine.onSuggest", replace("e.learnSkip(m.From, m.Skip)", "e.learnSkip(m.From, Range{0, m.Range.Lo})"))),
	one("new voters vote a window after the decision that names them", in("consensus", "Engine.voterSetAfter", replace("next := e.newVoterSet(i+e.window.size, ids)", "next := e.newVoterSet(i+1, ids)"))),
	one("a range that spans two sets of voters is two ranges", in("consensus", "Engine.newRevocation", never("inst.voters != r.voters"))),
	one("owners repeat undecided suggestions", in("consensus", "Engine.resendSuggestions", always("!s.resend.due(e.now)"))),
	one("revoking voters repeat what was not answered", in("consensus", "Engine.continueRevocation", always("!r.resend.due(e.now)"))),
	one("a batch that was decided as the no-op is proposed again", in("consensus", "Engine.suggestionDecided", skip("p.toRepropose = append(p.toRepropose, s)"))),
	drill("surge", "a rejected voter waits before it revokes again", in("consensus", "Engine.backOff", skip("w.retryAt = max(w.retryAt, e.now+jitter(e.cfg.Rand, w.pause))"))),
	drill("deaf", "a voter counts as heard when it has heard us", in("consensus", "Engine.onStatus", replace("p.statusSent, p.statusAt, p.majorityTrip = m.Sent, e.now, min(m.RoundTrip, maxRoundTrip)", "$; p.lastAck = e.now"))),
	one("an instance that blocks is revoked even if its owner is heard", in("consensus", "Engine.revocationDue", replace("stalled || overdue || early", "silent && ($)"))),
	one("a voter without a majority revokes nobody", in("consensus", "Engine.checkOwners", always("e.hearsMajority(inst.voters)"))),
	drill("slow-links", "an answer from the log passes on the skips of others", in("consensus", "Engine.onPull", skip("e.passOnSkips(m.From)"))),
	one("an undecided instance is not passed on as a skip", in("consensus", "Engine.passOnSkips", never("!inst.learner.decided"))),
	one("a batch is not passed on as a skip", in("consensus", "Engine.passOnSkips", never("!inst.learner.batch.Noop()"))),
	drill("large-writes", "a message has no effect until its batch has arrived", in("consensus", "Engine.handle", replace("e.restore(m)", "($ || true)"))),
	drill("promised-batch", "a promise counts only with its batch", in("consensus", "Engine.restore", replace("inst == nil", "$ || m.Kind == Promise"))),
	drill("large-writes", "a name stands for the batch of that number only", in("consensus", "peer.findKept", always("p.kept[k].batch.Same(name)"))),
	drill("large-writes", "a name is for one instance", in("consensus", "isValidName", always("m.Range.single()"))),
	drill("large-writes", "a voter keeps the bytes of its vote", in("consensus", "Engine.findBatch", never("inst.acceptor.batch.Same(name)"))),
	drill("large-writes", "a missing batch is pulled", in("consensus", "Engine.offerPulled", skip("e.sendOffer(m.From, &b)"))),
	drill("large-writes", "a message waits for its batch", in("consensus", "Engine.onOffer", skip("e.handle(named)"))),
	drill("large-writes", "a large vote has a Promise of its own", in("consensus", "coalescer.canExtend", always("!m.batch().isLarge()"))),
	drill("large-writes", "an offer is acknowledged at once", in("consensus", "Engine.onOffer", skip("e.sendStatus(m.From, false)"))),
	drill("large-writes", "a late batch of an earlier release is kept", in("consensus", "Engine.onSuggest", skip("e.keep(&m.Batch)"))),
	drill("large-writes", "an earlier release gets no batch by name", in("consensus", "Engine.send", always("e.knowsNames(m.To)"))),
	drill("slow-links", "an earlier release gets no copy of a batch on its way", in("consensus", "Engine.adaptForEarlier", never("p.awaitsWhole(b)"))),
	drill("slow-links", "release 1.5.0 gets a late batch by name", in("consensus", "Engine.adaptForEarlier", never("m.Kind != Promise"))),
	drill("slow-links", "a late batch waits until an earlier release has it", in("consensus", "Engine.hasInTime", always("!p.awaitsWhole(&s.batch)"))),
	drill("slow-links", "a whole batch on its way is an upload", in("consensus", "Engine.Uploading", never("e.uploadsWhole(p)"))),
	drill("large-writes", "a large batch waits until a majority has its bytes", in("consensus", "Engine.maySuggest", always("e.hasInTime(p, s)"))),
	drill("large-writes", "a large batch waits for a live voter that would lag", in("consensus", "Engine.isAwaited", always("e.hasFastMajority(s)"))),
	drill("large-writes", "a large batch does not wait for a silent voter", in("consensus", "Engine.isAwaited", always("!e.timedOut(p)"))),
	drill("large-writes", "a voter that has paused misses no offer", in("consensus", "Engine.isAwaited", never("p.upload.find(s.batch.Seq) < 0"))),
	drill("large-writes", "the wait for a slow voter has a limit", in("consensus", "Engine.maySuggest", never("e.now >= s.waitsUntil"))),
	drill("large-writes", "a voter that lags gets no offers", in("consensus", "Engine.noteMissed", skip("p.upload.missed = s.instance"))),
	drill("large-writes", "a fast link pays no round trip for an offer", in("consensus", "Engine.hasInTime", always("k < 0"))),
	drill("large-writes", "a lost batch waits for its bytes again", in("consensus", "Engine.suggestionDecided", always("!s.batch.isLarge()"))),
	drill("large-writes", "a lost offer is repeated", in("consensus", "Engine.noteKept", skip("u.offers = nil"))),
	drill("large-writes", "an offer that is arriving is not repeated", in("consensus", "Engine.noteKept", never("m.Receiving"))),
	drill("large-writes", "a Pull gets no copy of an offer on its way", in("consensus", "Engine.maySendLargeLog", always("p == nil"))),
	drill("large-writes", "a silent voter gets few offers", in("consensus", "Engine.sendOffers", never("!hasRoom"))),
	drill("large-writes", "one voter at a time is asked for a large answer", in("consensus", "Engine.sendPull", never("e.isReceiving()"))),
	drill("large-writes", "only a voter that lacks a batch asks for a large answer", in("consensus", "Engine.sendPull", never("!needsBytes"))),
	drill("large-writes", "a short Pull gets no large answer", in("consensus", "Engine.maySendLargeLog", always("!m.Short"))),
	drill("large-writes", "a log that is arriving at an observer is not repeated", in("consensus", "Engine.noteObserver", never("m.Receiving"))),
	drill("large-writes", "only urgent proposals pass a large batch", in("consensus", "Engine.suggestAhead", never("p.hasLargeUndecided()"))),
	drill("large-writes", "urgent proposals leave an instance to a large batch", in("consensus", "Engine.suggestPending", skip("limit = max(limit, len(p.inFlight)+1)"))),
	drill("large-writes", "urgent proposals leave room to a large batch", in("consensus", "Engine.hasShareFor", never("size >= largeMessage"))),
	drill("large-writes", "an owner skips ahead during its upload", in("consensus", "Engine.idle", always("len(p.offered) == 0"))),
	drill("large-writes", "renewals pass large writes", in("peer/internal/core", "urgency.admit", replace("p.isUrgent = size < memory.LargeMessage", "p.isUrgent = false"))),
	drill("large-writes", "no request passes an earlier one of its connection", in("peer/internal/core", "urgency.admit", always("u.ordinary[p.Gone] == 0"))),
	drill("large-writes", "a fast majority waits for nobody",
		in("consensus", "Engine.isAwaited", never("e.hasFastMajority(s)"))),
	drill("large-writes", "a slow majority is not taken for a fast one",
		in("consensus", "Engine.hasFastMajority", always("p.upload.expected(size) < e.cfg.FillDelay"))),
	drill("large-writes", "a large batch that loses its instance is not passed",
		in("consensus", "Engine.suggestNext", always("!p.hasLargeUndecided()"))),
	drill("large-writes", "no write passes an abandoned one",
		in("peer/internal/core", "urgency.admit", always("!u.hasOrphan()"))),
	drill("large-writes", "small batches do not make a thin link fast", in("consensus", "Engine.hasFastMajority", replace("maxLagBytes", "0"))),
	drill("large-writes", "a voter that has missed an offer pulls the log", in("consensus", "Engine.noteMissed", never("!hasOffer"))),
	drill("large-writes", "a burst waits for a busy voter", in("consensus", "Engine.isAwaited", always("!e.hasFastLink(p)"))),
	drill("large-writes", "few small writes pass large ones", in("peer/internal/core", "urgency.admit", replace("u.bytes+size", "size"))),
	drill("large-writes", "an upload outlasts the write timeout", in("peer/internal/core", "Core.endOverdue", never("c.engine.Uploading()"))),
	drill("large-writes", "an orphan times out during an upload", in("peer/internal/core", "proposals.lastOverdueOrphan", always("!next.IsOrphan()"))),
	drill("large-writes", "large frames take the bulk connection", in("peer", "router.deliver", never("isBulk"))),
	drill("slow-links", "a lost batch is proposed twice as far ahead", in("consensus", "Engine.suggestionDecided", replace("2*s.lead", "s.lead"))),
	drill("slow-links", "the nearest majority sets the timeout", in("consensus", "Engine.measureAnswerTime", replace("trips[others-1]", "trips[len(trips)-1]"))),
	drill("slow-links", "a slow voter skips far ahead while it writes", in("consensus", "Engine.skipAhead", replace("e.slow", "$ && e.idle()"))),
	drill("slow-links", "a distant voter allows for its round trip", in("peer/membership", "Controller.MajorityHeard", replace("c.engine.MajorityRoundTrip(c.config.ID)", "0*$"))),
	drill("slow-links", "a distant session leader is replaced", in("peer/session", "Keeper.isSuccessor", never("k.isDistant(leader)"))),
	drill("slow-links", "nobody waits for a distant voter to be the session leader", in("peer/session", "Keeper.isSuccessor", always("!k.isDistant(id)"))),
	drill("slow-links", "a voter that is a little further is not distant", in("peer/membership", "Controller.IsDistant", replace("distantFactor", "1"))),
	drill("slow-links", "the round trip of a silent voter does not count", in("peer/membership", "Controller.IsDistant", always("c.engine.Silence(id) < c.silenceLimit()"))),
	drill("slow-links", "a distant voter keeps its slot when another one stops", in("peer/membership", "Controller.isQuiet", replace("p.RoundTrip", "0*$"))),
	drill("slow-links", "a slow voter skips ahead for a burst", in("consensus", "Engine.skipAhead", replace("e.burstSkipAhead()", "0*$"))),
	drill("slow-links", "the skip for a burst does not look like catching up", in("consensus", "Engine.burstSkipAhead", replace("farBehind/2", "2*farBehind"))),
	drill("slow-links", "a voter does not withdraw the write that it uploads", in("peer/internal/core", "Core.Tick", always("!c.engine.Uploading()"))),
	one("promises above a snapshot stay", in("consensus", "Engine.restart", never("kept.number == i"))),
	one("a batch that a snapshot jumped over is not proposed again", in("consensus", "Engine.failCovered", replace("e.fail(s, ErrUnknown)", "e.proposer.toRepropose = append(e.proposer.toRepropose, s)"))),
	drill("majority-lost", "an escape adopts what the survivor accepted", in("consensus", "acceptor.adopted", replace("a.batch", "Batch{}"))),
	{rule: "silence counts only while the node's own loop runs", only: "suspended", changes: []change{
		in("consensus", "Engine.Tick", replace("e.now += min(step, e.cfg.FillDelay)", "e.now += step")),
		in("peer/internal/core", "Core.Tick", replace("c.now += min(now-c.raw, c.config.FillDelay)", "c.now += now - c.raw")),
	}},
	one("a barrier is decided like a write", in("peer/internal/core", "Core.proposeToEngine", replace("c.engine.ProposeUrgent(tag, p.Mutation)", "func() error { if p.Mutation != nil { return $ }; c.answer(tag, store.Event{}, nil); return nil }()"))),
	drill("link-cut", "a majority must report the silence of a voter before it is evicted", in("peer/membership", "Controller.evict", never("c.suspectedBy(v, id) < majority(len(v.voters))"))),
	one("a slot is taken as it was seen", in("peer/membership", "Controller.takeSlot", replace("l.rev", "1 << 62"))),
	one("a node that leaves takes no slot", in("peer/membership", "Controller.takeSlot", never("c.leaving.on"))),
	one("a node registers again when its registration is gone", in("peer/membership", "Controller.keepRegistered", replace("c.founding != nil || c.leaving.on && !v.voter && !c.leaving.registrationPending", "$ || c.leaving.until > 0"))),
	one("a voter that connects again keeps its slot", in("peer/membership", "Controller.dropMissing", replace("gone := c.isGone(p.ID) && c.engine.Silence(p.ID) >= idleSilence*c.config.FillDelay", "gone := c.isGone(p.ID)"))),
	one("the last voters restore their slots", in("peer/membership", "Controller.restoreVoterSlot", always("len(v.roster.voters) > 0"))),
	drill("wan handover", "a voter that leaves stays until its successors have what it knows", in("peer/membership", "Controller.leave", never("c.successorsApplied(v) < majority(len(v.voters))"))),
	one("a snapshot brings the tree", in("peer/internal/core", "Core.installAt", replace("head.Rev > c.store.Snapshot().Rev()", "$ && before == 0"))),
	one("all members know the same time of a change", in("peer/internal/core", "Core.apply", replace("c.store.SetChanged(d.Batch.Time())", "c.store.SetChanged(c.config.Time())"))),
	one("a snapshot brings the times of its files", in("peer/internal/transfer", "fetching.add", replace("file.Changed", "0"))),
	one("former members are refused after an escape", in("peer/internal/core", "Core.Escape", skip("c.cluster = cluster"))),
	founding("a cluster is founded by a majority of the list", in("peer/bootstrap", "Assembly.majority", replace("len(a.candidates)/2 + 1", "1"))),
	founding("a founding is decided when all its voters have accepted it", in("peer/bootstrap", "Assembly.learn", never("!a.accepts[v.ID]"))),
	founding("a founding that was accepted is proposed again", in("peer/bootstrap", "Assembly.choose", never("highest.value != nil && !a.isObsolete(highest.value)"))),
	founding("a founding waits for those that are silent", in("peer/bootstrap", "Assembly.promiseTimeout", never("a.owesPromise(l) && (a.hasAll(*l) || !a.isComplete())"))),
	founding("a host that is out of reach may have the data", in("peer/bootstrap", "Assembly.reachTimeout", always("l.presence == occupied || l.presence == vacant"))),
	founding("nothing is founded beside a member that refuses", in("peer/bootstrap", "Assembly.RefusedBy", never("m != link.NoMember"))),
	drill("mixed", "a transaction in an instance below the level fails", in("peer/internal/core", "level.applicable", never("store.LevelOf(mutation) > store.LevelMutation && !l.hasTransactions(instance)"))),
	drill("mixed", "processes that are too old learn nothing more", in("peer/internal/core", "level.isTooOld", always("!l.anyOld"))),
	drill("mixed", "frames tell where the level begins", in("peer/internal/core", "Core.LearnLevel", skip("c.level.from = from"))),
	one("all files of a transaction appear at the same moment", in("store", "Snapshot.transact",
		replace("w.finish()", "func() []*version { all := $; if len(all) > 1 { all[0].snapshot.root = s.root }; return all }()"))),
	one("a damaged frame is refused", in("internal/wire", "checkPeerHead", never("binary.BigEndian.Uint32(body) != peerChecksum(body[checksumSize:])"))),
	one("a write fails if the file is newer than its guard", in("store", "edit.checkGuard", never("!d.exact && d.Guard < rev && d.Guard != Clobber"))),
	one("a watch misses nothing", in("store", "waits.take", replace("s.note(g, v.event, left)", "if v.snapshot.rev%16 != 0 { $ }"))),
	one("a watch that has lost a matching change is too late", in("store", "cursor.skipOtherPaths", never("c.glob.concerns(e.path)"))),
	one("the path log proves nothing about the paths that it has dropped", in("store", "pathLog.trim", skip("l.since = l.full[0].until"))),
	one("the path log begins again after an unknown event", in("store", "pathLog.with", replace("pathLog{since: v.snapshot.rev}", "pathLog{}"))),
	one("the path log begins again after a revision jump", in("store", "history.begin", replace("&pathLog{since: v.snapshot.rev - 1}", "new(pathLog)"))),
	one("the path log lacks the changes in /ctl that a snapshot lacked", in("store", "history.addPast", skip("h.ctlPathsSince = ctlSince"))),
	one("only a file from before a watch is unchanged", in("store", "Snapshot.isUnchanged", replace("file.rev < rev", "file.rev <= rev"))),
	one("a hidden path makes no watch too late", in("store", "Glob.concerns", replace("g.Match(path) && visibility.Sees(g.visible, path)", "g.Match(path)"))),
	one("revs continue beyond all that were lost in an escape", in("store", "NextLeap", replace("(rev/LeapSize + 1) * LeapSize", "rev + 1"))),
	lock("a session ends later than the time that was granted", in("peer/session", "patience", replace("ttl * 6 / 5", "ttl * 9 / 10"))),
	lock("a contact is dated by when it was proposed", in("peer/session", "Keeper.probe", replace("c.hasContact, c.contact = true, at", "c.hasContact, c.contact = true, at+(k.config.Clock()-at)"))),
	lock("a pulse is dated by when it was proposed", in("peer/session", "Keeper.Pulsed", replace("c.hasContact, c.contact = true, max(c.contact, at)", "c.hasContact, c.contact = true, at+(k.config.Clock()-at)"))),
	lock("a voter that is put in charge gives each session its whole time", in("peer/session", "lessor.session", replace("e.renewed = now", "e.renewed = 0"))),
	lock("a session whose end was proposed is not renewed", in("peer/session", "Keeper.renew", never("e.ending > 0"))),
	lock("a former voter in charge ends no session", in("peer/session", "Keeper.end",
		replace("k.config.Propose(store.Transaction{ {Op: store.Check, Path: store.KeeperPath, Guard: c.rev, Exact: true}, {Op: store.Del, Path: store.SessionDir + id, Guard: e.rev, Exact: true}, }.Append(nil), func(event store.Event, err error) { if err == nil && event.Err != nil { e.ending, c.due = 0, 0 // it did not happen } })", "k.config.Propose(store.Transaction{{Op: store.Del, Path: store.SessionDir + id, Guard: e.rev, Exact: true}}.Append(nil), func(store.Event, error) {})"))),
	lock("sessions are suspended after an escape", in("peer/internal/core", "Core.leap", replace("successor.Escape.Changes", "successor.Salvage.Changes"))),
	lock("a file is bound only to a session that is there", in("store", "edit.rebind", never("e == nil"))),
	outage("a new cluster goes on from the newest journal", in("peer/internal/recovery", "IsNewer", replace("decidedRev(a) >= decidedRev(b)", "decidedRev(a) <= decidedRev(b)"))),
	outage("a process accepts no founding that leaves out data of its journal", in("peer/bootstrap", "Assembly.includesOwnJournal", always("includes(f, own)"))),
	outage("no cluster is created before the hosts have shown their journals", in("peer/bootstrap", "Assembly.journalTimeout", always("!a.recovers()"))),
	outage("revs after a power cut are above all that a lost cluster had", in("peer/internal/core", "firstRev", replace("first, err = store.NextLeap(first)", "first, err = store.NextLeap(rev)"))),
	outage("the voters fetch the data before they take part", in("peer/internal/core", "Recover", skip("c.members.Found(&f)"))),
	drill("unheard", "a member leaves its cluster only if no majority is left", in("peer/internal/recovery", "Machine.IsLost", always("count(voters, m.Lives) <= len(voters)/2"))),
	{rule: "a member that hears a majority stays in its cluster", only: "comeback", changes: []change{
		in("peer/internal/recovery", "Machine.IsLost", always("count(voters, m.Lives) <= len(voters)/2")), in("peer/internal/recovery", "Machine.checkQuorum", never("m.hasQuorum()")),
	}},
	drill("shrunk", "the members are waited for, and not only the hosts of the list", in("peer/internal/recovery", "Machine.OtherHosts", skip("addrs = append(addrs, h.Addr)"))),
	comeback("a member that has dialled may be the last voter", in("peer", "environment.noteHail", always(`from.Cluster == "" || *e.memberOf.Load() != ""`))),
	drill("shrunk", "silence does not prove that a voter has ended", in("peer/internal/recovery", "contact.isVacant", replace("k.refusedSince > 0 && now-k.refusedSince >= endedAfter", "$ || !k.answers(now)"))),
	comeback("a voter may live while nobody listens at its address for a moment", in("peer/internal/recovery", "contact.isVacant", replace("k.refusedSince > 0 && now-k.refusedSince >= endedAfter", "k.refusedSince > 0"))),
	comeback("a process that dials has not ended", in("peer/internal/recovery", "Machine.Hailed", never("addr != m.config.Addr"))),
	drill("shrunk", "the members of a lost cluster wait for each host that may have a say", in("peer/internal/recovery", "Machine.mayFence", replace("m.foundersAnswer(founders) && (m.isComplete() || len(m.SilentHosts()) == 0)", "m.foundersAnswer(founders)"))),
	drill("shrunk", "nobody is waited for only if each majority needs the node", in("peer/internal/recovery", "Machine.isComplete", never("!slices.Contains(voters, m.config.ID) || len(voters)-1 > len(voters)/2"))),
	drill("split-votes", "a member leaves its cluster only if a majority of the founders answers", in("peer/internal/recovery", "Machine.foundersAnswer", always("1+others > len(founders)/2"))),
	drill("unknown-change", "the votes may have changed the voters", in("peer/internal/recovery", "Machine.mayHaveOtherVoters", never("slices.ContainsFunc(votes, func(v consensus.Message) bool { return changesRoster(v.Batch) || slices.ContainsFunc(v.Votes, func(v consensus.Vote) bool { return changesRoster(v.Batch) }) })"))),
	drill("late-proposal", "a founder takes part in no earlier founding", in("peer/bootstrap", "Assembly.onAccept", never("m.Ballot < a.promised"))),
	drill("shrunk", "a member leaves its cluster before the next one is founded", in("peer/bootstrap", "Assembly.waitsFor", never("m.Role == recovery.StrandedMember").after("a.member(l.id, m.Journal.Cluster)"))),
	comeback("a founder keeps its data until it has that of the next cluster", in("peer", "assembling.next",
		replace("s.releaseData()", "if s.survivingData != nil { s.survivingData = func() (*Recovery, error) { return nil, nil } }; $"))),
	{rule: "the revs of the next cluster are above all that the lost one may have used", only: "comeback", changes: []change{
		in("store", "NextLeap", replace("(rev/LeapSize + 1) * LeapSize", "rev + 1")), in("peer/bootstrap", "leapAfter", replace("(rev/store.LeapSize + 1) * store.LeapSize", "$ * 0")),
	}},
	comeback("the survivor that has applied most leaves first", in("peer/internal/recovery", "Machine.mayFence", never("m.survivorIsAhead()"))),
	comeback("a member whose cluster has a majority elsewhere stays", in("peer/internal/recovery", "Machine.mayFence", never("m.anyAnswers(m.objects)"))),
	comeback("a former voter that has ended has an address", in("peer/internal/recovery", "Machine.AddrOf", replace("m.addrs[id]", `""`))),
	drill("split-votes", "votes of other survivors are adopted", in("peer/internal/core", "Core.SurvivingData", skip("c.engine.Adopt(votes)"))),
	comeback("a member that has given its votes to another one votes no more", in("peer/internal/recovery", "Machine.answerVotes", skip("m.fence()"))),
	comeback("the next cluster goes on from the newest data", in("peer/bootstrap", "Assembly.chooseJournal", never("recovery.IsBetter(l.journal, newest.journal)"))),
	missed("a journal that is newer than memory is taken", in("peer/internal/recovery", "IsNewer", replace("decidedRev(a) >= decidedRev(b)", "a.Memory && !b.Memory || $"))),
	missed("a journal gets the last writes from the votes", in("peer/bootstrap", "Assembly.lacksVotes", replace("j.HasData() && j.LacksVotes && a.survivorOf(j.Cluster) != nil", "false"))),
	missed("a write that the journal has does not happen again", in("peer/internal/core", "logTail.after", always("e.logIndex > index"))),
	comeback("a host without data joins a member outside the list", in("peer/bootstrap", "Assembly.joinsUnlisted", always(`len(a.unlisted) == 0 || a.othersMayFound() || slices.ContainsFunc(a.candidates, func(l candidate) bool { return l.presence == untried || l.cluster != "" })`))),
	comeback("a host with data joins no earlier cluster", in("peer/bootstrap", "Assembly.Hailed", always("!a.isSurvivor()"))),
	comeback("an observer offers its data to processes without a cluster", in("peer", "attaching.met", never("s.former != nil").after("s.member = &other"))),
	comeback("nothing is founded without data that others offer", in("peer/bootstrap", "Assembly.offerWaits", always("!o.isCurrent(a)"))),
	comeback("of several members outside the list, the newest is joined", in("peer/bootstrap", "Assembly.bestUnlisted", always("best == nil || covers(m.data, best.data)"))),
	comeback("voters dial hosts of their list that they have forgotten", in("peer/internal/recovery", "Machine.hostsToDial", always("e == nil || !e.Writable()"))),
	drill("replaced", "an operator does not start a replaced host with its old list", in("internal/test/sim", "world.replaceHost", replace("d.kill(stale)", "$; w.startListed(replaced.addr); d.applyCuts()"))),
	comeback("a host that was no voter may have the newest journal", in("peer/bootstrap", "Assembly.outsiderWaits", always("!a.hasSurvivorsList()"))),
	comeback("a process gives up the list of one that has ended", in("peer/bootstrap", "Assembly.returnToList", always(`a.listFrom.ID == ""`))),
	comeback("a member that comes back later joins the next cluster", in("peer/bootstrap", "Assembly.mayJoin", never("m.Succeeds(a.config.Left)"))),
	lostLock("a long session begins when no founder can rely on the limit", in("peer/session", "Keeper.onceUnlimited", always("err != nil || !k.IsLimited()"))),
	lostLock("a limit that was lifted stays until each voter has applied that", in("peer/session", "Keeper.tickLimit", always("(k.now-l.since >= Settled || k.config.AllHaveApplied(l.instance))"))),
	lostLock("a process that was removed may take itself for a voter", in("peer/internal/core", "Core.allHaveApplied", never("c.now-c.rosterAt < session.Settled"))),
	lostLock("a founder relies on the limit soon after its last contact", in("peer/internal/core", "Core.shortenSuspension", always("c.config.Clock()-r.contact < FreshContact"))),
	lostLock("a founder with a long session does not rely on the limit", in("peer/session", "Keeper.HasOnlyShort", replace("ttl == ctl.DefaultTTL && !hasLong(tree) && !hasLeaseAboveLimit(tree)", "ttl == ctl.DefaultTTL"))),
	lostLock("a founder relies on the limit only if all members support it", in("peer/internal/core", "Core.contactOf", never("!c.level.allSupportLimit()"))),
	lostLock("members keep out processes that do not support the limit", in("peer/internal/core", "Core.isKeptOut", always("!c.level.anyWithoutLimit || c.level.supported[id] >= linkversion.TTLLimit || !c.Joined() || !c.sessions.IsLimited()"))),
	lostLock("a suspension lasts as long after a second recovery", in("peer/internal/core", "Core.contactOf", never("rev != store.Missing && ctl.LongestBefore(suspended) > ctl.DefaultTTL"))),
	rolling("a failed join does not forget the other members", in("peer", "assembling.resume", skip("s.repeatHails()"))),
	rolling("a join that has failed is not repeated", in("peer", "assembling.resume", skip("s.giveUpHailer(o.Via)"))),
	rolling("a member whose link was closed is not asked again", in("peer", "environment.noteLost", skip("e.giveUpHailer(id)"))),
	rolling("a member that greets others may have a majority", in("peer/internal/recovery", "Message.hasQuorumIn", never("g.Role == LeavingMember && g.Journal.Cluster == cluster"))),
	rolling("a member that has lost its majority asks all hosts again", in("peer/internal/recovery", "Machine.checkQuorum", skip("m.forgetAnswers()").after("m.phase = NoQuorum"))),
	rolling("a member does not leave before a host that has newer data", in("peer/internal/recovery", "Machine.objects", replace("k.hasQuorum || newer || m.view.Now() < k.awaitUntil", "k.hasQuorum || m.view.Now() < k.awaitUntil"))),
	rolling("a voter does not rely on a member that lacks its data", in("peer/internal/recovery", "Machine.OthersStay", replace("(!k.isLeaving || outlasts) && hasData", "(!k.isLeaving || outlasts) && (true || hasData)"))),
	rolling("a voter fetches from the next member if one does not answer", in("peer/internal/transfer", "Fetcher.FetchFrom", always("(f.from == id || f.head != nil || f.isArriving || f.requests < 2)"))),
	rolling("a voter that leaves waits for one that is about to vote", in("peer/membership", "Controller.giveSlot", replace("nobodyTakesOver && c.staysFor(maxLeave) && c.config.OthersStay()", "$ && len(v.voters) == 1"))),
	drill("last-copy", "the last host that was asked to stop keeps the data", in("peer/membership", "Controller.keepsLastCopy", never("c.engine != nil && !c.isSingleHost() && c.staysFor(c.lastCopyTime()) && !c.config.OthersStay()"))),
	drill("rolling-restart grown", "the only voter keeps the data for observers that are being restarted", in("peer/membership", "Controller.isSingleHost", replace("c.Slots() <= 1 && !c.hadOthers", "c.Slots() <= 1 || $"))),
	drill("rolling-restart grown", "an observer that is leaving gets no slot", in("peer/internal/recovery", "Machine.IsLeaving", never("k != nil && k.id == id && k.isLeaving"))),
	drill("synced-lost-disk", "most disks must show data before a cluster goes on", in("peer/bootstrap", "Assembly.chooseDisks", always("!lists.Exists() || a.startsFromBackup(f) || lists.HasMajority(func(host string) bool { return a.counts(f, host) })"))),
	drill("synced-stale-survivor", "memory replaces no disk", in("peer/bootstrap", "Assembly.chooseDisks", replace("!lists.Exists() || a.startsFromBackup(f) || lists.HasMajority(func(host string) bool { return a.counts(f, host) })", "f.Journal.Complete || $"))),
	drill("synced-two-sites", "an answer needs a quorum of the disk hosts", in("peer/internal/core", "Core.answerPointOf", never("p.confirms && c.disks.NeedsConfirmation()"))),
	drill("synced-two-sites", "a host that has promised a later epoch does not confirm", in("peer/internal/disks", "Tracker.confirmation", never("t.HasPromisedLaterEpoch()"))),
	drill("synced-two-sites", "a cluster without its disks joins its successor", in("peer/internal/disks", "Tracker.LacksQuorum", never("t.NeedsConfirmation() && t.now-t.rounds.confirmedAt >= ConfirmSilence"))),
	drill("synced-lost-disk", "an empty disk does not count", in("peer/bootstrap", "Assembly.chooseDisks", always("j.HasData()").after("j.Counts"))),
	drill("synced-reset-clocks", "a disk stores the first rev of a cluster before its process accepts that", in("peer/bootstrap", "Assembly.mayAccept", never("slices.Contains(f.Disks, a.config.ID) && own.Least < f.First"))),
	drill("synced-reset-clocks", "a cluster begins above all that disks have stored", in("peer/bootstrap", "Assembly.chooseDisks", replace("f.First = max(f.First, leapAfter(j.Least))", "f.First = f.Journal.First"))),
	drill("synced-old-member", "a write counts only when most disks have it", in("internal/ctl", "reachedBy", replace("values[(len(values)-1)/2]", "slices.Max(values)"))),
	drill("synced-old-member", "a simulated journal takes no data below its mark", in("internal/test/sim", "synced.follow", never("tree.Rev() < m.least"))),
	disk("a disk that has promised more accepts no earlier cluster", in("peer/bootstrap", "refuses", replace("!j.Counts || j.Least > f.First", "!j.Counts"))),
	disk("a disk with more than the last members is newer than their votes", in("peer/internal/recovery", "decidedRev", replace("cmp.Or(j.Known, j.Rev)", "cmp.Or(0, j.Rev)"))),
	disk("a later cluster is newer than one that has gone on from the same data", in("peer/internal/recovery", "isFromLater", never(`a.Disks != "" && b.Disks != "" && a.Rev/store.LeapSize > b.Rev/store.LeapSize`))),
	disk("the first list of disks needs all of them", in("internal/ctl", "DiskLists.IsStored", never("len(l.Current) == 0"))),
	disk("while the list changes, a write needs a majority of both", in("peer/internal/disks", "Tracker.Stored", replace("lists.Reached(t.storedOn)", "ctl.Quorum{Current: lists.Current}.Reached(t.storedOn)"))),
	disk("the disks of another cluster do not count", in("peer/internal/disks", "journalTable.ofHost", always("m.cluster == cluster"))),
	disk("a rev of a former cluster is not called stored", in("peer/internal/disks", "Tracker.Sync", never("epoch.Of(rev) < epoch.Of(cmp.Or(t.record.Since, t.node.Tree().Rev()))"))),
	disk("a new disk is marked only after a majority has answered", in("peer", "markChange.apply", never("c.needsBarrier").after("!c.mayBeNew"))),
	disk("a disk takes no data of an earlier cluster", in("cmd/internal/recorder", "follower.trySwitch", never("n.stateRev/store.LeapSize < mark.Least/store.LeapSize"))),
	disk("a disk with a mark of another cluster does not count", in("cmd/internal/recorder", "follower.noteDisk", never("rev < mark.Least || epochOf(rev) != epochOf(mark.Least) || epochOf(rev) != epochOf(f.cluster.Rev)"))),
	disk("the journal stores nothing while its node reads it", in("internal/journal/diskmark", "Lock", always("err == nil && locked"))),
	drill("lan full-window", "a voter suggests only its share of the window", in("consensus", "Engine.hasShareFor", always("own == 0"))),
	drill("lan full-window", "each voter has room for one batch", in("consensus", "Engine.admit", always("w.bytesOf[inst.owner()] > size"))),
	drill("lan full-window", "each voter has room for a second batch", in("consensus", "Engine.admit", replace("w.bytesOf[inst.owner()] > size", "w.bytesOf[inst.owner()] > 0"))),
	cleanStop("only the last voter records a clean stop", in("peer", "driver.cleanStop", never("!s.core.DecidesAlone()"))),
	cleanStop("a journal that lacks the last change is not continued", in("peer/internal/core", "Recovery.Continue", never("j.Rev < stop.LastChange"))),
	cleanStop("the next cluster keeps the revs", in("peer/internal/core", "Recover", never("r.whole != nil"))),
	cleanStop("the next cluster keeps the sessions", in("peer/internal/core", "Core.continueAfterStop", replace("successor.CleanStop", "successor.Recovery"))),
	cleanStop("the next cluster keeps the identity", in("peer/internal/core", "identityOf", never("isOurs && tree.HasLevel3()"))),
	cleanStop("a simulated process deletes the record that it has read", in("internal/test/sim", "process.useCleanStop", skip("p.disk.cleanStop = diskmark.CleanStop{}"))),
	salvage("the revs are above all epochs of the lost disks", in("internal/journal/salvage", "Successor", replace("leaps", "0"))),
	salvage("the next cluster has all files of the journal", in("internal/journal/salvage", "Successor", replace("successor.Salvage.Keeps(e)", `$ && e.Path != "/k/0"`))),
	salvage("the next cluster descends from the lost one", in("internal/journal/salvage", "Successor", replace("successor.Salvage.Changes(former)", "($)[:0]"))),
	salvage("sessions are suspended after a start from a backup", in("peer/internal/core", "newRecovery", replace("successor.Backup", "successor.Salvage"))),
	salvage("the hosts with empty disks keep hearing the salvaged one", in("peer/internal/epoch", "Machine.isNeededByOthers", never("m.HearsRecord()"))),
	epochs("clients see only what is committed", in("peer/internal/core", "Core.installTree", replace("c.store.DeferCommits(c.disks.Commits())", "c.store.DeferCommits(false)"))),
	epochs("a commit needs a quorum of the disks", in("peer/internal/disks", "Tracker.NextCommit", replace("rev := min(max(t.record.Reached(t.storedOn), p.heard), p.applied)", "$; rev = min(max(rev, t.StoredHere()), p.applied)"))),
	epochs("an answer waits for the commit", in("peer/internal/core", "Core.answerCommitted", always("p.renews"))),
	epochs("a barrier needs a confirmation", in("peer/internal/core", "Core.answerCommitted", replace("isRead || !c.disks.IsFresh()", "p.renews && ($)"))),
	epochs("a renewal needs a confirmation", in("peer/internal/core", "Core.answerCommitted", replace("isRead || !c.disks.IsFresh()", "!p.renews && ($)"))),
	epochs("a disk stores its promise", in("peer", "seeking.hold", replace("j, err := s.surroundings.Storage.Hold(epoch.First(promise))", "j, err := s.surroundings.Storage.Hold(0)"))),
	epochs("a journal counts only as read after the promise", in("peer/internal/epoch", "Machine.takePart",
		replace("s.Source = m.findSource(only(hosts, s.sharesBallot))", "s.Source = m.findSource(hosts); if h := m.chooseSource(hosts); s.Leader == s.ID && h != nil { s.Source = h.ID }"))),
	epochs("one number belongs to one leader", in("peer/internal/epoch", "Host.sharesBallot", replace("h.Promised == other.Promised && h.Leader == other.Leader", "h.Promised == other.Promised"))),
	epochs("the source has the newest journal of a quorum", in("peer/internal/epoch", "Machine.mayBegin", replace("h.counts() && h.record.Continues() && h.record.HasQuorum(isCovered)", "h.counts() && h.record.Continues() && h.record.Spare(isCovered) >= -1"))),
	epochs("an empty disk is no part of a quorum", in("peer", "HeldJournal.disk", never(`j.Cluster == ""`))),
	epochs("a damaged disk is no part of a quorum", in("peer", "HeldJournal.disk", never("j.Damage != nil"))),
	epochs("no renewal before the beginning is stored", in("peer/internal/core", "Core.answerCommitted", replace("rev = max(epoch.First(epoch.Of(rev)), 1)", "$; c.answerConfirmed(p, e); return"))),
	epochs("no read before the beginning is stored", in("peer/internal/core", "Core.installTree", replace("c.store.DeferCommits(c.disks.Commits())", "$; c.store.Commit(tree.Rev())"))),
	epochs("the identity of a disk counts, and not its address", in("peer/internal/disks", "Tracker.storedOn", replace("t.storedAt(d)", "t.progress.reports[d.Addr].stored"))),
	epochs("a change of the list commits on both lists", in("peer/internal/disks", "Tracker.NextCommit",
		replace("rev := min(max(t.record.Reached(t.storedOn), p.heard), p.applied)", "q := t.record; if q.Next != nil { q.Current = q.Next }; rev := min(max(q.Reached(t.storedOn), p.heard), p.applied)"))),
	epochs("a collector announces each commit", in("peer/internal/disks", "Tracker.announceCommit", never("t.collector(rev-1) == t.ID"))),
	epochs("a collector announces only what is committed", in("peer/internal/disks", "Tracker.NoteCommitted", replace("min(rev, p.lastChange)", "p.lastChange"))),
	epochs("a distant disk reports to all members", in("peer/internal/disks", "Tracker.soleReceiver", never("!isNearby"))),
	epochs("an earlier release collects no reports", in("peer/internal/disks", "Tracker.soleReceiver", never("t.node.LinkVersion(id) < linkversion.Release15"))),
	epochs("a change of the list has two steps", in("peer/internal/disks", "Tracker.nextRecord", replace("!t.isRecordCommitted()", "q.Next == nil && $"))),
	epochs("a recovery needs both lists", in("peer/internal/epoch", "Machine.mayBegin",
		replace("h.counts() && h.record.Continues() && h.record.HasQuorum(isCovered)", "h.counts() && h.record.Continues() && (ctl.Quorum{Current: h.record.Current}).HasQuorum(isCovered)"))),
	epochs("a member takes the mode from the log", in("peer/internal/core", "Core.installTree", replace("c.store.DeferCommits(c.disks.Commits())", "c.store.DeferCommits(c.config.Durable && c.disks.Commits())"))),
	epochs("a moved disk keeps its identity", in("peer/internal/disks", "Tracker.CopiedDisk", replace("isElsewhere := d.Addr != t.Addr && t.rounds.answers[d.Addr].Disk == d.ID", "isElsewhere := d.Addr != t.Addr"))),
	epochs("a restart with a new list does not undo a removal of disks", in("peer/internal/disks", "Tracker.ChangeRecord", skip("q.Started = hosts"))),
	epochs("a host does not join a member that is behind its journal", in("peer/internal/epoch", "Host.canReplaceDataOf", never("h.Rev < other.Rev"))),
	epochs("a stalled member answers a host at an unknown address", in("peer", "running.hailed", skip("s.router.markActive(from)"))),
	epochs("a voter that is heard has not exited", in("peer/membership", "Controller.hasExited", always("c.isGone(id)"))),
	epochs("clones of an unlisted disk get identities of their own", in("peer/internal/disks", "Tracker.CopiedDisk", never("!t.record.Lists(own.ID)"))),
	epochs("a running host stores its promise", in("peer", "seeking.promiseFromMemory", skip("m.Least = max(m.Least, epoch.First(promise))"))),
	epochs("memory stands only for a journal that has no more", in("peer", "seeking.showsMemory", replace("c != nil && c.Disks().Commits() && 0 < stored && stored <= c.Disks().Applied()", "c != nil && stored > 0"))),
	epochs("a tree in memory is continued only if it is adopted", in("peer", "seeking.baseInMemory", always("after >= s.former.Disks().LastChange()"))),
	epochs("the common prefix is found by epoch", in("peer", "commonPrefix", replace("rev := ctl.ParseOrigin([]byte(own.Origin)).With(own.Cluster, own.Rev).CommonPrefix(transfer.LineOf(member))", "rev := min(own.Rev, member.Rev)"))),
	epochs("the digest finds a change that was not replayed", in("peer/internal/transfer", "replayDifference", replace("e.Rev > own", `$ && e.Path != "/ctl/origin"`))),
	epochs("a record begins each epoch in a segment", in("internal/journal", "Place.After", never(`r.Cluster != ""`))),
	catchUp("the common prefix ends at the lower of two ends", in("internal/ctl", "Ancestors.CommonPrefix", replace("min(one.Rev, end)", "one.Rev"))),
	catchUp("a journal is cut at the common prefix", in("cmd/internal/recorder", "follower.mayGoOn", always("f.cluster.line().Includes(end.Cluster, end.Change)"))),
	catchUp("a host compares the digest before it serves", in("peer/internal/transfer", "replayDifference", never("journal.Digest(result) != d.Digest"))),
	catchUp("the digest covers revs", in("internal/journal", "Digest", replace("e.Rev", "0"))),
	catchUp("the digest covers values", in("internal/journal", "Digest", skip("_, _ = sum.Write(e.Body)"))),
	catchUp("the digest covers sessions", in("internal/journal", "Digest", replace("e.Session", `""`))),
	catchUp("the digest covers the attributes of keys", in("internal/journal", "Digest", replace("e.Key.Append(head)", "head"))),
	catchUp("a journal is not continued after a snapshot", in("cmd/internal/recorder", "follower.isCompared", always("f.compared.snapshots == f.cluster.Snapshots"))),
	catchUp("only the journal that was loaded is continued", in("cmd/internal/recorder", "follower.open", always("found == loaded"))),
	catchUp("a segment has one scope", in("cmd/internal/recorder", "follower.mayContinue", always("scope == f.cluster.Scope"))),
	catchUp("a corrupt segment is never deleted", in("cmd/internal/recorder", "isDropped", replace("journal+droppedInfix", "journal+corruptInfix"))),
	catchUp("a snapshot is compared with the own tree", in("peer/internal/transfer", "reference.compare", never("!isSame && !isChangedByTail"))),
	wrongValue("a host that differs is ignored", in("peer/internal/epoch", "Machine.conflictWith", never("differs && Of(h.Rev) <= compared"))),
	wrongValue("only a quorum outvotes a host", in("peer/internal/epoch", "AreQuorum", replace("h.Disk == d.ID", "true || $"))),
	wrongValue("a host counts its snapshots", in("peer", "host.Installed", skip("h.e.snapshots++"))),
	partial("a voter without a majority has no role", in("peer/membership", "Controller.Eligible", never("c.engine.WithoutMajority(id) >= liveSilence*c.config.FillDelay"))),
	partial("a voter without a majority writes no pulse", in("peer/internal/core", "Core.sendPulse", never("!c.Majority()"))),
	partial("any voter replaces a session leader that lags", in("peer/session", "Keeper.isSuccessor", replace("k.lags(leader)", "$ && voters[0] == k.config.ID"))),
	partial("the lag of a session leader counts across its progress", in("peer/session", "Keeper.notePosition", replace("maxLagScans", "2"))),
	drill("lagging-quorum", "a restarted voter waits for a quorum that lags", in("peer/membership", "Controller.replaceRestarted", never("c.quorumLagsWithout(v, old.id)"))),
	drill("lagging-quorum", "a leaving voter waits for a quorum that lags", in("peer/membership", "Controller.giveSlot", never("c.quorumLagsWithout(v, c.config.ID)"))),
	drill("lagging-quorum", "a late owner loses few instances", in("consensus", "Engine.revokeUpTo", always("e.isAbsent(p)"))),
	drill("large-writes", "no answer hides the loss of offers", in("consensus", "Engine.offerPulled", never("e.hasStalledOffers(p)"))),
	drill("lagging-quorum", "nobody waits for a successor that lags", in("peer/session", "Keeper.isSuccessor", never("k.lags(id)"))),
	drill("lagging-quorum", "a crashed voter gets no offer in time", in("consensus", "Engine.hasInTime", never("e.isAbsent(p)"))),
	drill("lagging-quorum", "an eviction waits for a quorum that lags", in("peer/membership", "Controller.evict", never("c.quorumLagsWithout(v, id)"))),
	drill("lagging-quorum", "an eviction is left to a voter that does not lag", in("peer/membership", "Controller.evict", never("c.isBehindAVoter()"))),
	drill("lagging-quorum", "a voter that catches up may answer late", in("consensus", "Engine.countsForMajority", never("p.catchesUp"))),
	drill("lagging-quorum", "a backlog shortens the allowed lag", in("peer/session", "Keeper.lags", skip("limit = maxBacklogLag"))),
	drill("lagging-quorum", "a voter that has exited has no role", in("peer/membership", "Controller.Eligible", never("c.hasExited(v, id)"))),
	partial("a session leader that lags asks its successor", in("peer/session", "Keeper.ask", never("k.now-r.began >= relayAfter"))),
	partial("a renewal is relayed", in("peer/session", "Keeper.sendRequests", never(`via != ""`))),
	catchUp("an epoch counts only if all before it is intact", in("internal/journal", "Reader.next", never("sum != binary.BigEndian.Uint32(head[4:])"))),
	catchUp("an epoch that a host has missed gets its record", in("cmd/internal/recorder", "follower.epochBegunBy", replace("epoch.Cluster", "($)[:0] + f.cluster.Cluster"))),
	catchUp("what was not known to be synced is written again", in("cmd/internal/recorder", "Found.reopen", replace("f.Synced", "at.Offset"))),
	catchUp("a disk counts only when it has the fetched changes", in("cmd/internal/recorder", "follower.store", replace("p.syncTo(end)", "func() error { f.noteStored(mark, seen); return $ }()"))),
	catchUp("nothing is appended behind a gap", in("cmd/internal/recorder", "nodeSource.events", always("fetched.After < from"))),
	catchUp("no changes are served across a gap", in("internal/journal", "ReadChanges", replace("tooEarly(r.Rev)", "nil"))),
	catchUp("no changes are served that no epoch has adopted", in("internal/journal", "ReadChanges", always("line.Includes(cluster, r.Rev)"))),
	epochs("zeros in the last batch are no damage", in("internal/journal", "hasZeroSector", replace("true", "false"))),
	epochs("a host ignores other histories", in("peer/internal/epoch", "Machine.conflictWith", always(`!s.record.Continues() || h.Cluster == "" || !h.isRelated(s)`))),
	epochs("an epoch without a committed change is a fork", in("peer/internal/epoch", "Machine.conflictWith", never("h.isForkOf(s)"))),
	epochs("a forced successor replaces no intact quorum", in("peer/internal/epoch", "Machine.conflictWith", never("h.isSuccessorOf(s) && !m.yieldsTo(h)"))),
	epochs("copies: a disk commits only at its listed address", in("peer/internal/disks", "Tracker.storedOn",
		replace("return t.storedAt(d)", "for _, a := range t.awayDisks() { if a.ID == d.ID { d = a } }; $"))),
	epochs("copies: a disk confirms only at its listed address", in("peer/internal/disks", "Tracker.roundOf",
		replace("return 0", "var most uint64; for _, a := range t.rounds.answers { if a.Disk == d.ID { most = max(most, a.Round) } }; return most"))),
	epochs("copies: a copy does not report as its original", in("peer/internal/disks", "Tracker.shareReport",
		never("t.hasFormerAddr(r)"))),
	epochs("copies: the own journal reports for no other address", in("peer/internal/disks", "Tracker.NoteOwnJournal",
		never("r.Host != t.Addr"))),
	epochs("copies: a new address is a change of the list", in("peer/internal/disks", "Tracker.withWantedDisks",
		replace("q.Next = moved", "q.Current = moved"))),
	epochs("copies: a clone that lists its original is not adopted", in("peer/internal/disks", "Tracker.movesBy",
		always("!slices.Contains(hosts, old.Addr)"))),
	epochs("copies: a clone with a list of its own is not adopted", in("peer/internal/disks", "Tracker.listAfterMoves",
		always("t.isKnownToNewHosts(next)"))),
	epochs("copies: a disk of either list keeps its identity", in("peer/internal/disks", "Tracker.CopiedDisk",
		always("t.IsMoving()"))),
	epochs("copies: a ballot counts no disk at an unlisted address", in("peer/internal/epoch", "Machine.standsFor",
		never("!slices.Contains(m.local.Hosts, h.Addr)"))),
	epochs("copies: a ballot waits for an original in the own list", in("peer/internal/epoch", "Machine.standsFor",
		always("m.hasOtherDisk(d)"))),
	epochs("copies: an outdated list moves no disk back", in("peer/internal/epoch", "Machine.standsFor",
		never("m.mayBeOutdated(h.Addr, record)"))),
	epochs("copies: a copy is not followed", in("peer/internal/epoch", "Machine.follow",
		always("!h.mayBeCopy"))),
	epochs("copies: a copy with a new identity is not followed", in("peer/internal/epoch", "Machine.isInPlace",
		always("m.expects(h)"))),
	epochs("copies: an epoch begins with the new addresses", in("peer/internal/epoch", "Machine.Moves",
		skip("moves[d.ID] = h.Addr"))),
	epochs("copies: an unexpected epoch that has moved a disk is ignored", in("peer/internal/epoch", "Machine.isStray",
		never("hasMovedDisk").after("HasElsewhere)"))),
	epochs("copies: an unexpected epoch without this host is ignored", in("peer/internal/epoch", "Machine.isStray",
		never("!h.record.HasHost(s.Addr)"))),
	epochs("copies: a leader without a disk is not followed", in("peer/internal/epoch", "Machine.follow",
		always(`h.Disk != ""`))),
	epochs("copies: only a listed disk leads", in("peer/internal/epoch", "Machine.lead",
		always("record.Lists(h.Disk)"))),
	epochs("copies: a clone dials no original", in("peer/internal/epoch", "Machine.hostsToAsk",
		always("record.HasHost(m.self.Addr)"))),
	comeback("a process waits for the cluster of most listed hosts", in("peer/bootstrap", "Assembly.isJoinable",
		always("!a.mayHaveRival(l)"))),
	comeback("a wrong name does not outlast its link", in("peer", "router.noteDialled",
		skip("r.setAddr(before)"))),
	epochs("a disk counts at one address", in("peer/internal/epoch", "Host.counts", replace(`h.Disk != "" && !h.mayBeCopy`, `h.Disk != ""`))),
}

func one(rule string, c change) mutation { return mutation{rule: rule, changes: []change{c}} }

// drill is one for a rule that only one drill is aimed at.
func drill(name, rule string, c change) mutation {
	return mutation{rule: rule, changes: []change{c}, only: name}
}

// epochs is one for a rule of durable clusters.
func epochs(rule string, c change) mutation { return drill("epochs", "epochs: "+rule, c) }

// catchUp is one for a rule by which a host continues its own journal.
func catchUp(rule string, c change) mutation { return drill("epochs", "catch-up: "+rule, c) }

// wrongValue is one for a rule by which hosts find out whose data is wrong.
func wrongValue(rule string, c change) mutation { return drill("wrong-value", "wrong value: "+rule, c) }

// partial is one for a rule of partial partitions.
func partial(rule string, c change) mutation { return drill("partial", "partial partition: "+rule, c) }

// cleanStop is one for a rule of clean shutdowns.
func cleanStop(rule string, c change) mutation { return drill("clean-stop", "clean stop: "+rule, c) }

// salvage is one for a rule of the recovery from a lost disk quorum.
func salvage(rule string, c change) mutation { return drill("salvage", "salvage: "+rule, c) }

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
