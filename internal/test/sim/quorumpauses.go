package sim

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/store"
)

// The drills "quorum-pauses" and "quorum-pauses-durable" check the liveness of sessions. A minority of the voters is dead, and
// one of the other voters pauses repeatedly, so the quorum is lost for a short time in each period. The session and the lease of
// a dead client must still end, and those of a live client must stay.

const (
	pausePeriod  = 8 * time.Second
	longestPause = 2 * time.Second
	expiryBound  = 40 * time.Second // for the default ttl; doc/dev/sessions.md derives it
	settleTime   = 5 * time.Second  // for a change of the voters or of the session leader
)

// The trace entries that tests expect.
const (
	leaderPauses   = "the session leader pauses repeatedly"
	followerPauses = "a voter that is not the session leader pauses repeatedly"
	expiryChecked  = "the session and the lease of the dead client have ended after %v"
)

func planQuorumPauses(p *plan, r *rand.Rand) {
	p.voters, p.level3, p.etcdKeys = pick(r, 3, 3, 5), true, false
	p.latency, p.closesLinks, p.loss, p.tail = pick(r, "lan", "uneven"), oneIn(r, 2), 0, 0
	p.timeout, p.pulse, p.writeTimeout = peer.DefaultTimeout, peer.DefaultPulse, peer.DefaultWriteTimeout
	p.clients, p.think, p.lockers, p.keepsLock = 1, sessionThink, 2, 5
	p.load = 2*settleTime + expiryBound
}

func planDurableQuorumPauses(p *plan, r *rand.Rand) {
	planJournaled(p, r)
	planQuorumPauses(p, r)
	p.durable = true
}

func quorumPauseStages(w *world) []func() {
	return []func(){w.startFounded, w.awaitCluster, w.startLoad, func() { w.pauseQuorum((*node).kill) }, w.awaitRecovery, w.check.checkRun}
}

func durableQuorumPauseStages(d *epochs) []func() {
	d.calm = true // a crash during the founding could suspend sessions
	kill := func(n *node) { d.kill(n.process.host) }
	return []func(){d.startLoad, d.resumeWithAll, func() { d.w.pauseQuorum(kill) }, d.resumeWithAll}
}

func (w *world) pauseQuorum(kill func(*node)) {
	w.runFor(settleTime)
	voters := w.shuffled()
	minority, quorum := voters[:len(voters)/2], voters[len(voters)/2:]
	for _, n := range minority {
		kill(n)
	}
	w.runFor(settleTime)

	server, pausing := quorum[0], quorum[1]
	if bodyOf(server.tree(), store.KeeperPath) == pausing.id {
		w.trace(leaderPauses)
	} else {
		w.trace(followerPauses)
	}
	dead, live := leaseholder{server, "dead", 1}, leaseholder{server, "live", 2}
	begin := w.now
	end := begin + expiryBound
	dead.open()
	live.open()
	for at := time.Second; at < expiryBound; at += ctl.DefaultTTL / 3 {
		w.after(at, live.renew)
	}
	length := between(w.rand, longestPause/2, longestPause)
	for at := between(w.rand, time.Second, pausePeriod); at+length < expiryBound; at += pausePeriod {
		w.after(at, func() { pausing.pauseFor(length) })
	}

	w.runFor(ctl.DefaultTTL)
	dead.checkAlive()
	for w.now < end && !w.failed() && len(dead.existingFiles()) > 0 {
		w.runFor(lookEvery)
	}
	if left := dead.existingFiles(); len(left) > 0 {
		w.fail("%v of a dead client still exist after %v with pauses of %v", left, expiryBound, length)
		return
	}
	w.trace(expiryChecked, w.now-begin)
	w.runFor(end - w.now)
	live.checkAlive()
}

// A leaseholder is a client with one session and one lease, both with the default ttl.
type leaseholder struct {
	server  *node
	session string
	lease   int64
}

func (h leaseholder) open() {
	n := h.server
	opened := func(_ int64, err error) {
		if err != nil {
			n.w.fail("the %s client gets no session or no lease: %v", h.session, err)
		}
	}
	n.turn(func() { n.core.Sessions().Open(h.session, ctl.Session{TTL: ctl.DefaultTTL}, opened) })
	lease := keyspace.Lease{ID: h.lease, TTL: int64(ctl.DefaultTTL / time.Second)}
	n.proposeBytes(keyspace.Do(lease.Op(keyspace.Grant)).Append(nil), func(a answer) { opened(0, cmp.Or(a.err, a.event.Err)) })
}

// renew does not repeat a renewal that fails.
func (h leaseholder) renew() {
	n, ignore := h.server, func(time.Duration, error) {}
	n.turn(func() {
		if n.joined() {
			n.core.Sessions().Renew(h.session, ignore)
			n.core.Sessions().RenewLease(h.lease, ignore)
		}
	})
}

func (h leaseholder) files() []string {
	return []string{store.SessionDir + h.session, keyspace.LeasePath(h.lease)}
}

func (h leaseholder) existingFiles() []string {
	return slices.DeleteFunc(h.files(), func(path string) bool { return fileAt(h.server.tree(), path).rev == store.Missing })
}

func (h leaseholder) checkAlive() {
	if existing := h.existingFiles(); !slices.Equal(existing, h.files()) {
		h.server.w.fail("the session or the lease of the %s client has ended too early: only %v remain", h.session, existing)
	}
}
