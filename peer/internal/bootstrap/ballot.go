package bootstrap

import (
	"log/slog"
	"slices"
	"time"

	"github.com/ha/doozerd/peer/codec"
)

// This file is the Paxos of an Assembly.

// settle starts the timer after which this process may propose, once the state of every address is known and a quorum
// is present. An interruption resets it, which gives members that are not in the list time to dial this process again.
func (a *Assembly) settle() {
	if a.logWait(beforeSettling) {
		a.majoritySince = 0
		return
	}
	if a.majoritySince == 0 {
		a.majoritySince = max(a.now, 1)
		a.retryAt = a.now + a.settleTime() + a.proposeDelay()
	}
	a.logWait(beforePrepare)
}

// mayPropose reports whether this process may begin a ballot.
func (a *Assembly) mayPropose() bool { return a.majoritySince > 0 && !a.mustWait(beforePrepare) }

// reachTimeout is how long the address may still belong to a member that has the data.
func (a *Assembly) reachTimeout(l *candidate) timeout {
	switch {
	case l.presence == occupied || l.presence == vacant:
	case l.presence == untried || l.blocks:
		return forever
	case !a.isComplete():
		return timeout{l.since, a.config.Patience}
	}
	return timeout{}
}

func (a *Assembly) outOfReach(l *candidate) bool { return a.reachTimeout(l).runs(a.now) }

// listTimeout is how long the list of a process that is present counts as different.
func (a *Assembly) listTimeout(l *candidate) timeout {
	switch {
	case l.id == "":
	case l.listMatch == otherList:
		return forever
	case l.listMatch == unknownList:
		return timeout{l.since, listTime}
	}
	return timeout{}
}

func (a *Assembly) minorityWaits() []wait {
	if a.present() < a.majority() {
		return []wait{{timeout: forever}}
	}
	return nil
}

func (a *Assembly) turnWaits() []wait { return []wait{{timeout: timeout{limit: a.retryAt}}} }

func (a *Assembly) majority() int { return len(a.candidates)/2 + 1 }

// proposeDelay returns how long this process leaves the proposing to the processes before it in the list.
func (a *Assembly) proposeDelay() time.Duration {
	before := 0
	for _, l := range a.candidates {
		if l.addr == a.config.Addr {
			break
		}
		if l.id != "" {
			before++
		}
	}
	return time.Duration(before) * turnTime
}

func (a *Assembly) index() int {
	return slices.IndexFunc(a.candidates, func(l candidate) bool { return l.addr == a.config.Addr })
}

// prepare begins a new ballot, higher than any that is known. Its number tells which process it belongs to.
func (a *Assembly) prepare() {
	n := uint64(len(a.candidates))
	a.ballot = (a.promised/n+1)*n + uint64(a.index())
	a.value, a.chosen, a.promises, a.accepts = nil, nil, map[string]ballotValue{}, map[string]bool{}
	a.startedAt, a.retryAt = a.now, a.now+turnTime<<min(a.attempts, maxDoublings)
	a.attempts++
	a.promised = a.ballot
	a.addPromise(a.config.Addr, a.accepted)
	a.ask()
}

// ballotsOver returns the highest ballot up to which this process learns no founding any more. It never falls, so a late note that names it
// misleads nobody.
func (a *Assembly) ballotsOver() uint64 {
	if a.ballot > 0 {
		return a.ballot - 1
	}
	return a.promised
}

func (a *Assembly) resend() {
	if a.now >= a.resendAt {
		a.ask()
	}
}

// ask sends the Prepare or Accept of the current ballot to every process that is present.
func (a *Assembly) ask() {
	a.resendAt = a.now + ResendEvery
	if a.result != nil {
		return
	}
	for _, l := range a.candidates {
		if !a.isOther(l) {
			continue
		}
		m := codec.Assemble{Kind: codec.AssemblePrepare, Ballot: a.ballot}
		if a.value != nil {
			m = codec.Assemble{Kind: codec.AssembleAccept, Ballot: a.ballot, Value: a.value}
		}
		a.send(l.id, m)
	}
}

// isValid reports whether a process with our list could propose f.
func (a *Assembly) isValid(f *codec.Founding) bool {
	ids, addrs := map[string]bool{}, map[string]bool{}
	for _, v := range f.Voters {
		if a.at(v.Addr) == nil || ids[v.ID] || addrs[v.Addr] {
			return false
		}
		ids[v.ID], addrs[v.Addr] = true, true
	}
	return len(f.Voters) >= a.majority() && f.Slots == a.slots(f.Journal)
}

// isPlausible reports whether a process that had another list could have accepted f.
func isPlausible(f *codec.Founding) bool {
	ids, addrs := map[string]bool{}, map[string]bool{}
	for _, v := range f.Voters {
		ids[v.ID], addrs[v.Addr] = true, true
	}
	return len(ids) == len(f.Voters) && len(addrs) == len(f.Voters)
}

func (a *Assembly) onPrepare(from string, m *codec.Assemble) {
	if m.Ballot < a.promised {
		return
	}
	if a.isBlocked() || a.own().journal == nil {
		a.onGreet(from, m)
		return
	}
	a.promiseBallot(m.Ballot)
	a.send(from, codec.Assemble{Kind: codec.AssemblePromise, Ballot: m.Ballot, Accepted: a.accepted.ballot, Value: a.accepted.value})
}

// promiseBallot promises to accept nothing below ballot. It ends a lower ballot of this process, whose founding
// must not be learned any more.
func (a *Assembly) promiseBallot(ballot uint64) {
	a.promised = ballot
	if a.ballot != 0 && a.ballot < ballot {
		a.ballot = 0
	}
	if a.ballot == 0 {
		a.retryAt = max(a.retryAt, a.now+turnTime+a.proposeDelay())
	}
}

func (a *Assembly) onPromise(_ string, m *codec.Assemble) {
	a.at(m.Addr).awaitingPromise = 0
	if m.Ballot == a.ballot && a.value == nil {
		a.addPromise(m.Addr, ballotValue{m.Accepted, m.Value})
	}
}

func (a *Assembly) addPromise(addr string, accepted ballotValue) {
	a.promises[addr] = accepted
	a.propose()
}

// propose sends a founding to the processes that have promised. They must be a majority, and all that are
// present or as many as promised within settleTime.
func (a *Assembly) propose() {
	n := len(a.promises)
	morePromisesDue := n < a.present() && a.now < a.startedAt+settleTime
	if n < a.majority() || morePromisesDue || a.mustWait(beforePropose) {
		return
	}
	if a.chosen == nil {
		a.chosen = a.choose()
	}
	if a.chosen == nil || !a.mayAccept(a.chosen) {
		if a.firstToStore == 0 { // the disk has failed or a host is missing, so another founding is needed
			a.chosen = nil
		}
		return
	}
	a.value = a.chosen
	a.accepted, a.acceptedFrom = ballotValue{a.ballot, a.value}, codec.Voter{ID: a.config.ID, Addr: a.config.Addr}
	a.accepts[a.config.ID] = true
	a.ask()
	a.learn()
}

func (a *Assembly) present() int { return len(a.Present()) }

// choose returns the founding to propose, or nil if there is none yet. The founding that was accepted at the
// highest ballot is proposed again if all its voters are present. If it can no longer be decided, choose returns
// a new one. Its voters are the processes that have promised and are present, if they are a majority and no
// other process may know of a decision.
func (a *Assembly) choose() *codec.Founding {
	var highest ballotValue
	for _, v := range a.promises {
		if v.ballot > highest.ballot && v.value != nil {
			highest = v
		}
	}
	if highest.value != nil && !a.isObsolete(highest.value) {
		if a.votersPresent(highest.value) {
			return highest.value
		}
		a.warnUndecided(highest.value)
		return nil
	}
	f := &codec.Founding{Slots: len(a.candidates)}
	for _, l := range a.candidates {
		if _, ok := a.promises[l.addr]; ok && l.id != "" {
			f.Voters = append(f.Voters, codec.Voter{ID: l.id, Addr: l.addr})
		}
	}
	if len(f.Voters) < a.majority() {
		return nil
	}
	a.startPromiseTimers()
	if a.logWait(beforeChoose) || !a.chooseJournal(f) {
		return nil
	}
	f.Cluster = a.config.NewCluster()
	return f
}

// owesPromise reports whether a process may have learned a founding that the others accepted and then forgot, because
// they were restarted. Other messages of such a process prove nothing: it may not receive ours. One that has become
// unreachable since its promise cannot take part, and may have the newest data.
func (a *Assembly) owesPromise(l *candidate) bool {
	if l.presence == vacant || l.listMatch == noList {
		return false
	}
	if l.id == "" {
		return a.outOfReach(l)
	}
	_, promised := a.promises[l.addr]
	return !promised
}

func (a *Assembly) startPromiseTimers() {
	for k := range a.candidates {
		if l := &a.candidates[k]; l.awaitingPromise == 0 && a.owesPromise(l) {
			l.awaitingPromise = max(a.now, 1)
		}
	}
}

// promiseTimeout is how long a promise is waited for. If a process has all data, only its own promise is.
func (a *Assembly) promiseTimeout(l *candidate) timeout {
	if a.owesPromise(l) && (a.hasAll(*l) || !a.isComplete()) {
		return timeout{l.awaitingPromise, a.config.Patience}
	}
	return timeout{}
}

// isObsolete reports whether founding f can no longer be decided: a voter of f is gone, and all its other voters
// have promised the current ballot, so they have not learned f. They must still be present, because the new
// founding needs them. If one of them still learns f from a late message of the voter that is gone, it will not
// accept the new founding, which then fails.
//
// If f was accepted with another list, or leaves out data of a process that has come since, no voter need be gone: f is not proposed again.
//
// f is also obsolete if a voter that is present has a journal with data that f leaves out: it will never accept f. A process of
// a release that knows no journals may have proposed f.
func (a *Assembly) isObsolete(f *codec.Founding) bool {
	for _, v := range f.Voters {
		if l := a.at(v.Addr); l != nil && l.id == v.ID && !includes(f, l.journal) {
			return true
		}
	}
	if a.isRefused(f) {
		return true
	}
	ended := !a.isValid(f) || slices.ContainsFunc(a.candidates, func(l candidate) bool { return l.id != "" && !includes(f, l.journal) })
	for _, v := range f.Voters {
		l := a.at(v.Addr)
		gone := l == nil || l.hasEnded(v.ID)
		if _, promised := a.promises[v.Addr]; !gone && (!promised || l.id == "") {
			return false
		}
		ended = ended || gone
	}
	return ended
}

// warnUndecided logs once that an accepted founding keeps another one from being proposed.
func (a *Assembly) warnUndecided(f *codec.Founding) {
	a.logOnce(slog.LevelWarn, f.Cluster, "waiting for hosts that may have created the cluster already: reconnect them. Only if some are gone permanently, restart the other nodes",
		"cluster", f.Cluster, "voters", f.Voters)
}

// votersPresent reports whether all voters of f are still the processes at their addresses.
func (a *Assembly) votersPresent(f *codec.Founding) bool {
	for _, v := range f.Voters {
		if l := a.at(v.Addr); l == nil || l.id != v.ID {
			return false
		}
	}
	return true
}

func (a *Assembly) onAccept(from string, m *codec.Assemble) {
	if m.Ballot < a.promised || m.Value == nil {
		return
	}
	if a.isBlocked() || !a.includesOwnJournal(m.Value) {
		a.onGreet(from, m)
		return
	}
	a.promiseBallot(m.Ballot)
	a.accepted, a.acceptedFrom = ballotValue{m.Ballot, m.Value}, codec.Voter{ID: from, Addr: m.Addr}
	a.send(from, codec.Assemble{Kind: codec.AssembleAccepted, Ballot: m.Ballot})
}

func (a *Assembly) onAccepted(from string, m *codec.Assemble) {
	if m.Ballot == a.ballot && a.value != nil {
		a.accepts[from] = true
		a.learn()
	}
}

// learn ends the assembly if every voter has accepted the founding.
func (a *Assembly) learn() {
	if a.isBlocked() {
		return
	}
	for _, v := range a.value.Voters {
		if !a.accepts[v.ID] {
			return
		}
	}
	a.result = &Outcome{Found: a.value}
	a.logRecovery(a.value)
	if !a.value.Has(a.config.ID) { // this process finished the founding of others
		a.result = &Outcome{Cluster: a.value.Cluster, Via: a.value.Voters[0].ID}
	}
	for _, l := range a.candidates {
		if a.isOther(l) {
			a.send(l.id, codec.Assemble{Kind: codec.AssembleMember, Cluster: a.value.Cluster})
		}
	}
}
