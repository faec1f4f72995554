package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/store"
)

// In the drills "partial" and "partial-durable", any links are cut, also in one direction, except those within one
// majority of the voters. Each voter of that majority has a client that knows no other server. Its writes must succeed,
// and its session must stay. A session that nobody renews must expire.

const (
	partialRounds = 2 // each with another majority and other cuts
	partialPath   = "/partial"
	partialTTL    = ctl.DefaultTTL

	leastPartition = 15 * time.Second // longer than a session lives without a renewal
	expiresWithin  = 30 * time.Second // the first new leader may be replaced, and each one waits 1.2 ttl
	longestGap     = 8 * time.Second  // between two writes or two renewals that succeed
)

func planPartial(p *plan, r *rand.Rand) {
	planJournaled(p, r)
	p.leaveOnlyCuts(r)
}

func planPartialDurable(p *plan, r *rand.Rand) {
	planDurable(p, r)
	p.leaveOnlyCuts(r)
}

// leaveOnlyCuts removes all other faults. With a small window, a voter that does not hear an owner could revoke all
// its attempts for many seconds. So it could with a short write timeout, which ends a batch before its attempts are far
// enough ahead.
func (p *plan) leaveOnlyCuts(r *rand.Rand) {
	p.voters, p.window, p.lockers, p.etcdKeys = pick(r, 3, 5, 5, 7), 1024, 0, false
	p.faults, p.loss, p.duplication, p.tail, p.slowHosts = 0, 0, 0, 0, 0
	p.writeTimeout = peer.DefaultWriteTimeout
	p.pulse, p.timeout, p.load, p.faultTime = time.Second, 5*time.Minute, 5*time.Minute, 5*time.Minute
}

func partialStages(w *world) []func() {
	return []func(){w.startFounded, w.awaitCluster, w.startLoad, w.cutPartially, w.awaitRecovery, w.check.checkRun}
}

func partialDurableStages(d *epochs) []func() {
	return []func(){d.startLoad, d.resumeWithAll, d.w.cutPartially, d.resumeWithAll}
}

func (w *world) cutPartially() {
	for round := 0; round < partialRounds && !w.failed(); round++ {
		w.partialRound(round)
	}
	w.loadEnd = w.now
}

// A loyalClient uses one server only.
type loyalClient struct {
	server             *node
	session            string
	wroteAt, renewedAt time.Duration // when the last successful request was sent
}

func (w *world) partialRound(round int) {
	r := w.rand
	nodes := w.alive()
	r.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	majority := nodes[:len(nodes)/2+1]
	w.runUntil(resumeWithin, "the cluster is not complete", func() bool { return len(votersOf(w.alive())) == len(nodes) })
	abandoned := fmt.Sprint("abandoned", round)
	w.openSession(majority[0], abandoned)
	var clients []*loyalClient
	for _, n := range majority {
		c := &loyalClient{server: n, session: fmt.Sprint("kept", round, n.id)}
		w.openSession(n, c.session)
		clients = append(clients, c)
	}
	for _, c := range clients {
		c.wroteAt, c.renewedAt = w.now, w.now
	}

	density := pick(r, 0.3, 0.6, 0.8)
	for _, from := range nodes {
		for _, to := range nodes {
			isInside := slices.Contains(majority, from) && slices.Contains(majority, to)
			if from.id < to.id && !isInside && chance(r, density) {
				w.cutBetween(from, to, r.IntN(4))
			}
		}
	}
	w.trace("%v are fully connected", idsOf(majority))
	for begin := w.now; !w.failed(); w.runFor(between(r, time.Second/2, time.Second)) {
		for _, c := range clients {
			c.work(w)
		}
		hasExpired := !hasSession(majority[0], abandoned)
		if hasExpired && w.now-begin >= leastPartition {
			break
		}
		if w.now-begin > expiresWithin {
			w.fail("session %s does not expire", abandoned)
		}
	}
	w.network.mendAll()
	w.runFor(between(r, 0, 3*time.Second))
}

// cutBetween cuts a link in one direction, in the other one, or in both.
func (w *world) cutBetween(a, b *node, way int) {
	if way != 0 {
		w.trace("%s does not reach %s", a.id, b.id)
		w.network.cut([]string{a.id}, []string{b.id}, true)
	}
	if way != 1 {
		w.trace("%s does not reach %s", b.id, a.id)
		w.network.cut([]string{b.id}, []string{a.id}, true)
	}
}

func hasSession(n *node, id string) bool {
	rev, _ := n.tree().Stat(store.SessionDir + id)
	return rev != store.Missing
}

// openSession may have to wait for a suspension, after a power cut at the founding.
func (w *world) openSession(n *node, id string) {
	isOpening := false
	w.runUntil(resumeWithin+2*ctl.MaxTTL, "no session begins", func() bool {
		if !isOpening && n.writable() {
			isOpening = true
			n.turn(func() {
				n.core.Sessions().Open(id, ctl.Session{TTL: partialTTL}, func(int64, error) { isOpening = false })
			})
		}
		return hasSession(n, id)
	})
}

// work checks the client, and sends its next write and its next renewal.
func (c *loyalClient) work(w *world) {
	n, sent := c.server, w.now
	switch {
	case !hasSession(n, c.session):
		w.fail("session %s has ended, although it was renewed at %s", c.session, n.id)
	case sent-c.wroteAt > longestGap:
		w.fail("no write succeeds at %s, which is part of a connected majority", n.id)
	case sent-c.renewedAt > longestGap:
		w.fail("no renewal succeeds at %s, which is part of a connected majority", n.id)
	}
	n.turn(func() {
		if !n.joined() {
			return
		}
		write := store.Mutation{Op: store.Set, Path: partialPath, Guard: store.Clobber}
		n.stepper.Propose(write.Append(nil), func(_ store.Event, err error) {
			if err == nil {
				c.wroteAt = max(c.wroteAt, sent)
			}
		})
		n.core.Sessions().Renew(c.session, func(_ time.Duration, err error) {
			if err == nil {
				c.renewedAt = max(c.renewedAt, sent)
			}
		})
	})
}

func (w *world) runFor(length time.Duration) {
	w.after(length, func() {})
	w.run(w.now+length, w.failed)
}

// runUntil runs until isDone returns true, and fails if that takes longer than limit.
func (w *world) runUntil(limit time.Duration, failure string, isDone func() bool) {
	for end := w.now + limit; !w.failed() && !isDone(); w.runFor(lookEvery) {
		if w.now > end {
			w.fail("%s", failure)
		}
	}
}
