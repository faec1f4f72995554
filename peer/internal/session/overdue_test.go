package session

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// leaderAfter lets B run in steps of checkInterval, and returns the leader then. No note reaches A.
func (c *cluster) leaderAfter(d time.Duration) string {
	b := c.keepers["B"]
	for range d / checkInterval {
		c.clock += checkInterval
		b.Tick(b.now + checkInterval)
		b.Flush()
		c.mail = slices.DeleteFunc(c.mail, func(n codec.Note) bool { return n.To == "A" })
		c.decide()
	}
	leader, _ := b.keeper()
	return leader
}

func TestOverdueRenewalReplacesTheLeader(t *testing.T) {
	const never = 0
	withLink := func(l Link) func(*cluster) {
		return func(c *cluster) { c.keepers["B"].config.LinkTo = func(string) Link { return l } }
	}
	for name, test := range map[string]struct {
		ttl     time.Duration
		prepare func(*cluster)
		after   time.Duration
	}{
		"a ttl of 1 s":            {time.Second, withLink(Link{}), 100 * time.Millisecond},
		"a ttl of 9 s":            {9 * time.Second, withLink(Link{}), 900 * time.Millisecond},
		"the default ttl":         {10 * time.Second, withLink(Link{}), never},
		"a distant leader":        {time.Second, withLink(Link{Distance: 200 * time.Millisecond}), 300 * time.Millisecond},
		"a leader that is silent": {time.Second, withLink(Link{Owed: 100 * time.Millisecond}), checkInterval},
		"no leader":               {time.Second, func(c *cluster) { c.set(store.KeeperPath, "") }, checkInterval},
		"a suspension":            {time.Second, func(c *cluster) { c.set(store.SuspendedPath, ctl.AfterEscape) }, never},
		"an outage that no scan has seen": {time.Second, func(c *cluster) {
			c.keepers["B"].config.Barrier = func(done func(error)) { c.heard = nil; done(nil) }
		}, never},
		"no quorum": {time.Second, func(c *cluster) {
			c.keepers["B"].config.Barrier = func(done func(error)) { done(errors.New("no majority")) }
		}, never},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClusterLedBy(t, "A")
			c.openWith("T", test.ttl)
			test.prepare(c)
			c.keepers["B"].Renew("T", func(time.Duration, error) {})
			if test.after == never {
				assert.Equal(t, "A", c.leaderAfter(renewPatience))
				return
			}
			assert.NotEqual(t, "B", c.leaderAfter(test.after-checkInterval))
			assert.Equal(t, "B", c.leaderAfter(checkInterval))
		})
	}
}

func TestOverdueLeaseReplacesTheLeader(t *testing.T) {
	for ttl, want := range map[int64]string{3: "B", 10: "A"} {
		c := withLeases(t, ttl)
		c.keepers["B"].RenewLease(ttl, func(time.Duration, error) {})
		assert.Equal(t, want, c.leaderAfter(1500*time.Millisecond), ttl)
	}
}

// The leader was only as slow as the whole cluster.
func TestAnswerDuringTheBarrierKeepsTheLeader(t *testing.T) {
	c := newClusterLedBy(t, "A")
	c.openWith("T", time.Second)
	b := c.keepers["B"]
	var pass func(error)
	b.config.Barrier = func(done func(error)) { pass = done }
	b.Renew("T", func(time.Duration, error) {})
	c.leaderAfter(150 * time.Millisecond)
	b.answered(codec.Renewal{Number: 1, Left: 3 * time.Second})
	pass(nil)
	assert.Equal(t, "A", c.leaderAfter(checkInterval))
}

// After each outage, the barrier of a voter came before the answer of the leader. The successor ignored the handover because of the
// outage, so repeated outages kept a dead session forever.
func TestOutageMakesNoRenewalOverdue(t *testing.T) {
	c := newLoggedCluster(t)
	c.openWith("T", time.Second)
	c.loseQuorumAt("B", scanInterval)
	c.keepers["B"].Renew("T", func(time.Duration, error) {})
	assert.Equal(t, "A", c.leaderAfter(scanInterval))
	c.batchOf("A")
	assert.Equal(t, "B", c.leaderAfter(checkInterval))
}

func TestWaitingRenewalGoesToANewLeaderAtOnce(t *testing.T) {
	c := newLoggedCluster(t)
	b, answers := c.keepers["B"], 0
	b.Renew("S", func(time.Duration, error) { answers++ })
	b.Flush()
	c.takeOver("C")
	c.mail = nil
	b.Flush()
	c.decide()
	assert.Equal(t, 1, answers)
}

// withYoungLeader returns a cluster with a session T of 1 second, in which A has just taken over.
func withYoungLeader(t *testing.T) *loggedCluster {
	c := newLoggedCluster(t)
	c.takeOver("C")
	c.takeOver("A")
	c.openWith("T", time.Second)
	return c
}

func TestRenewalOfAYoungTermIsRelayedOnce(t *testing.T) {
	c := withYoungLeader(t)
	relay := c.keepers["C"]
	var granted time.Duration
	c.keepers["B"].Renew("T", func(left time.Duration, _ error) { granted = left })
	assert.Equal(t, "A", c.leaderAfter(150*time.Millisecond))
	assert.Equal(t, 3*time.Second, granted)

	relay.Take(&codec.Note{Kind: codec.Renew, From: "B", Renewals: []codec.Renewal{{Number: 9, Session: "T"}}})
	relay.Tick(relay.now + time.Second)
	relay.Flush()
	assert.Equal(t, []any{1, "A"}, []any{len(c.mail), c.mail[0].To}, "a relay uses no further relay")
}

func TestYoungLeaderIsReplacedOnlyIfItHasEnded(t *testing.T) {
	for isClosed, after := range map[bool]time.Duration{true: 100 * time.Millisecond, false: youngTerm} {
		c := withYoungLeader(t)
		delete(c.keepers, "C")
		b := c.keepers["B"]
		b.config.LinkTo = func(string) Link { return Link{IsClosed: isClosed} }
		b.Renew("T", func(time.Duration, error) {})
		assert.Equal(t, "A", c.leaderAfter(after-checkInterval), isClosed)
		assert.Equal(t, "B", c.leaderAfter(checkInterval), isClosed)
	}
}

// Every 5 s, one link of the leader holds its notes back for a moment. Each host has one short session, and nobody renews S. The two
// ends of the link took over from each other, and each handover waited on that link.
func TestStallingLinkKeepsNoDeadSession(t *testing.T) {
	const tick, ttl, period = 5 * time.Millisecond, time.Second, 5 * time.Second
	for _, stall := range []time.Duration{400 * time.Millisecond, 600 * time.Millisecond, 1200 * time.Millisecond} {
		c := newLoggedCluster(t)
		var held []codec.Note
		var cut [2]string
		until := map[string]time.Duration{}
		for _, id := range voters {
			k := c.keepers[id]
			c.openWith(id, ttl)
			until[id] = c.clock + ttl
			k.config.Propose = func(m []byte, done func(store.Event, error)) {
				c.queue = append(c.queue, func() { e := c.apply(m); c.batchOf(id); done(e, nil) })
			}
			k.config.Barrier = func(done func(error)) { c.queue = append(c.queue, func() { c.batchOf(id); done(nil) }) }
			k.config.Send = func(n codec.Note) {
				if n.From = id; cut == [2]string{id, n.To} || cut == [2]string{n.To, id} {
					held = append(held, n)
				} else {
					c.mail = append(c.mail, n)
				}
			}
		}
		for now := time.Duration(0); now < 20*time.Second; now += tick {
			switch leader, _ := c.keepers["A"].keeper(); now % period {
			case time.Second:
				cut = [2]string{leader, voters[(slices.Index(voters, leader)+1)%3]}
			case time.Second + stall:
				cut, c.mail, held = [2]string{}, append(c.mail, held...), nil
			}
			c.clock += tick
			for n, id := range voters {
				k, sent := c.keepers[id], c.clock
				k.Tick(k.now + tick)
				if (now/tick+time.Duration(17*n))%(ttl*4/15/tick) == 0 {
					k.Renew(id, func(left time.Duration, _ error) { until[id] = max(until[id], sent+left-ctl.Waiver(ttl)) })
				}
				assert.T(t, c.clock < until[id], "a live master is lost", stall, now)
				k.Flush()
			}
			c.decide()
		}
		assert.T(t, !c.has(sessionS) && !c.has(lease10), stall)
	}
}
