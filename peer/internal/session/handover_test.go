package session

import (
	"fmt"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// replaceLiveLeader lets B take over 8 seconds after the last renewals. It returns the handover, which has not arrived.
func (c *loggedCluster) replaceLiveLeader() (handover []codec.Note) {
	c.pass(8*time.Second, voters...)
	c.batchOf("A")
	c.takeOver("B")
	handover, c.mail = c.mail, nil
	return handover
}

func (c *loggedCluster) renewBoth(at string) {
	c.keepers[at].RenewLease(10, func(_ time.Duration, err error) { assert.Equal(c.t, nil, err) })
	assert.Equal(c.t, "10s", c.renew(at, "S"))
}

func TestLeaderHandsItsTimersOver(t *testing.T) {
	for name, test := range map[string]struct {
		beforeArrival func(*loggedCluster)
		lasts         time.Duration
	}{
		"nothing":   {func(*loggedCluster) {}, 4 * time.Second},
		"a renewal": {func(c *loggedCluster) { c.renewBoth("B") }, 12 * time.Second},
		"another leader": {func(c *loggedCluster) {
			c.takeOver("C")
			c.renewBoth("C")
			c.takeOver("B")
		}, 12 * time.Second},
		"a new file": {(*loggedCluster).reopen, 12 * time.Second},
		"an outage":  {func(c *loggedCluster) { c.loseQuorumAt("B", time.Minute) }, 12 * time.Second},
	} {
		for _, path := range []string{sessionS, lease10} {
			t.Run(name+path, func(t *testing.T) {
				c := newLoggedCluster(t)
				handover := c.replaceLiveLeader()
				test.beforeArrival(c)
				c.mail = handover
				c.decide()
				assert.Equal(t, test.lasts, c.lasts("B", path))
			})
		}
	}
}

// The others noticed only at their next scan that the leader had given up its slot. By then it had exited, or had taken its own lack of
// a vote for an outage.
func TestLeaderThatGivesUpItsSlotHandsItsTimersOver(t *testing.T) {
	for phase := time.Duration(0); phase < scanInterval; phase += step {
		c := newLoggedCluster(t)
		c.pass(8*time.Second+phase, voters...)
		c.batchOf("A")
		c.heard = voters[1:]
		c.keepers["A"].config.Voters = func() []string { return nil }
		for _, k := range c.keepers {
			k.VotersChanged(c.heard)
		}
		c.pass(step, voters...)
		leader, _ := c.keepers["B"].keeper()
		assert.Equal(t, "B", leader, phase)
		c.batchOf("B")
		c.decide()
		assert.Equal(t, 4*time.Second, c.lasts("B", sessionS), phase)
	}
}

// The successor lags. It gets the handover, and then a snapshot in which it has become the leader twice.
func TestHandoverIsIgnoredAfterASnapshot(t *testing.T) {
	c := newLoggedCluster(t)
	c.pass(8*time.Second, voters...)
	c.putInCharge("B")
	c.keepers["A"].Decided(c.instance+1, "B")
	c.putInCharge("C")
	c.keepers["C"].Renew("S", func(time.Duration, error) {})
	c.decide()
	c.instance += 2
	c.takeOver("B")
	c.mail = nil
	assert.Equal(t, 12*time.Second, c.lasts("B", sessionS))
}

func TestHandoverMayArriveBeforeTheTakeover(t *testing.T) {
	c := newLoggedCluster(t)
	c.pass(8*time.Second, voters...)
	c.batchOf("A")
	c.keepers["A"].handOver(c.keepers["A"].lessor, "B")
	c.decide()
	c.pass(scanInterval, "B")
	c.takeOver("B")
	c.mail = nil
	assert.Equal(t, 4*time.Second, c.lasts("B", sessionS))
}

func TestHandoverThatWaitsDoesNotUndoAnOutage(t *testing.T) {
	c := newLoggedCluster(t)
	c.mail = c.replaceLiveLeader()
	c.decide()
	c.loseQuorumAt("B", time.Minute)
	assert.Equal(t, 12*time.Second, c.lasts("B", sessionS))
}

// A leader that was stopped knows nothing of the outage. One that has worked since has given the time itself.
func TestHandoverOfAStoppedLeaderDoesNotUndoAnOutage(t *testing.T) {
	for lastBatch, lasts := range map[string]time.Duration{"C": 12 * time.Second, "A": 4 * time.Second} {
		c := newLoggedCluster(t)
		c.pass(8*time.Second, voters...)
		c.loseQuorumAt("B", time.Minute)
		c.batchOf(lastBatch)
		c.takeOver("B")
		c.decide()
		assert.Equal(t, lasts, c.lasts("B", sessionS), lastBatch)
	}
}

func TestRepeatedTakeoversDoNotPreventExpiry(t *testing.T) {
	c := newLoggedCluster(t)
	for turn := range 7 {
		assert.T(t, c.has(sessionS) && c.has(lease10) || turn == 6)
		c.pass(2*time.Second, voters...)
		c.batchOf(voters[turn%3])
		c.takeOver(voters[(turn+1)%3])
		c.decide()
	}
	assert.T(t, !c.has(sessionS) && !c.has(lease10))
}

func TestWaitingHandoverIsLimited(t *testing.T) {
	b := newCluster(t, "B").keepers["B"]
	b.handed = codec.Handover{Term: 7, Timers: make([]codec.Timer, maxHandedTimers)}
	b.takeHandover(codec.Handover{Term: 7, Timers: make([]codec.Timer, 1)})
	assert.Equal(t, maxHandedTimers, len(b.handed.Timers))
}

// With 100,000 leases, a successor was busy for so long that it was replaced in turn.
func TestSuccessorStartsManyTimersInSlices(t *testing.T) {
	const many = 2*maxTimersPerScan + 10
	c := newLoggedCluster(t)
	for k := range int64(many) {
		c.grant(100+k, 20)
		c.set(fmt.Sprint(store.SessionDir, "T", k), string(ctl.Session{TTL: 20 * time.Second}.Append(nil)))
	}
	handover := c.replaceLiveLeader()
	b := c.keepers["B"]
	b.Tick(b.now + 1)
	assert.Equal(t, []int{maxTimersPerScan, maxTimersPerScan}, []int{len(b.lessor.sessions), len(b.lessor.leases.heap)})
	assert.Equal(t, time.Duration(1), b.NextTick())

	last := int64(100 + many - 1)
	var granted time.Duration
	b.RenewLease(last, func(left time.Duration, _ error) { granted = left })
	c.mail = handover
	c.decide()
	assert.Equal(t, 20*time.Second, granted, "a lease without a timer is renewed")
	waiting := len(b.handed.Timers)
	b.Tick(b.now + 1)
	assert.Equal(t, waiting-maxTimersPerScan, len(b.handed.Timers))

	c.pass(time.Second, "B")
	assert.Equal(t, []int{many + 1, many + 1}, []int{len(b.lessor.sessions), len(b.lessor.leases.heap)})
	for _, e := range b.lessor.sessions {
		assert.T(t, b.now-e.renewed > 8*time.Second)
	}
	for _, timer := range b.lessor.leases.heap {
		assert.Equal(t, timer.ID == last, timer.end-b.now > 12*time.Second)
	}
}

func TestSuspensionOutlastsALeaseWithoutATimer(t *testing.T) {
	c := withLeases(t, 900)
	for id := range int64(maxTimersPerScan) {
		c.grant(1000+id, 900)
	}
	c.grant(100_000, 60)
	c.set(store.SuspendedPath, ctl.AfterShortSessions)
	c.pass(time.Second, "A")
	a := c.keepers["A"]
	a.lessor.leases.stop() // as when a tree is fetched
	a.Tick(a.now + Settled)
	c.decide()
	assert.T(t, c.has(store.SuspendedPath) && c.has(keyspace.LeasePath(100_000)))
}

// BenchmarkTakeover reports the longest turns of a leader with many timers, and of its successor.
func BenchmarkTakeover(b *testing.B) {
	for _, size := range []struct{ sessions, leases int }{{10_000, 0}, {60_000, 0}, {0, 100_000}} {
		b.Run(fmt.Sprintf("sessions=%d/leases=%d", size.sessions, size.leases), func(b *testing.B) {
			c := newLoggedCluster(new(testing.T))
			for range size.sessions {
				c.set(store.SessionDir+ctl.NewSessionID(), string(ctl.Session{TTL: time.Minute}.Append(nil)))
			}
			for k := range size.leases {
				c.grant(int64(100+k), 3600)
			}
			var former, successor time.Duration
			for turn := 1; b.Loop(); turn++ {
				c.pass(4*time.Second, voters...)
				next, begun := c.keepers[voters[turn%3]], time.Now()
				c.takeOver(next.config.ID)
				former = max(former, time.Since(begun))
				for c.decide(); next.NextTick() <= 1; c.decide() {
					begun = time.Now()
					next.Tick(next.now + 1)
					successor = max(successor, time.Since(begun))
				}
			}
			b.ReportMetric(former.Seconds()*1000, "ms-former")
			b.ReportMetric(successor.Seconds()*1000, "ms-successor")
		})
	}
}
