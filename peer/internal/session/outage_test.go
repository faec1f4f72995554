package session

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/store"
)

// loseQuorum lets time pass while no member hears a majority.
func (c *cluster) loseQuorum(d time.Duration) {
	voters := c.heard
	c.heard = nil
	c.pass(d, voters...)
	c.heard = voters
}

// withSessionAndLease returns a cluster with a session and a lease of 10 seconds, whose timers have just started.
func withSessionAndLease(t *testing.T) *cluster {
	c := withLeases(t, 10)
	c.open("A", "S")
	assert.Equal(t, "10s, 10s", c.renewLease(10)+", "+c.renew("A", "S"))
	return c
}

func (c *cluster) assertBothExist(want bool) {
	c.t.Helper()
	assert.Equal(c.t, []bool{want, want}, []bool{c.has(store.SessionDir + "S"), c.has(keyspace.LeasePath(10))})
}

func TestTimersRunBackToZeroWithoutAQuorum(t *testing.T) {
	const before = 8 * time.Second // so 4 seconds are left
	for outage, left := range map[time.Duration]time.Duration{
		2 * time.Second: 6 * time.Second,
		5 * time.Second: 9 * time.Second,
		before:          12 * time.Second,
		time.Minute:     12 * time.Second,
	} {
		t.Run(outage.String(), func(t *testing.T) {
			c := withSessionAndLease(t)
			c.pass(before, "A", "B")
			c.loseQuorum(outage)
			c.pass(left-scanInterval-step, "A", "B")
			c.assertBothExist(true)
			c.pass(2*scanInterval, "A", "B")
			c.assertBothExist(false)
		})
	}
}

// Each outage restarted the timers, so no standby replaced a dead master.
func TestRepeatedOutagesDoNotPreventExpiry(t *testing.T) {
	c := withSessionAndLease(t)
	for range 3 {
		c.assertBothExist(true)
		c.loseQuorum(2 * time.Second)
		c.pass(6*time.Second, "A", "B")
	}
	c.assertBothExist(false)
}

// The session cannot be renewed any more, but the leader waited for its timer again, and scanned without a pause meanwhile.
func TestLostEndOfASessionIsRepeatedAfterAnOutage(t *testing.T) {
	c := withSession(t)
	c.withheld()
	c.loseQuorum(endRetry)
	c.pass(time.Second, "A", "B")
	assert.T(t, !c.has(store.SessionDir+"S"))
}

// suspendedForAMinute returns a cluster whose suspension has 12 seconds left.
func suspendedForAMinute(t *testing.T) *cluster {
	c := withSession(t)
	c.set(store.SuspendedPath, ctl.AfterEscape)
	c.pass(time.Minute, "A", "B")
	return c
}

func (c *cluster) assertSuspendedFor(d time.Duration) {
	c.t.Helper()
	c.pass(d-time.Second, "A", "B")
	assert.T(c.t, c.has(store.SuspendedPath), "too early")
	c.pass(2*time.Second, "A", "B")
	assert.T(c.t, !c.has(store.SuspendedPath), "too late")
}

// Each outage restarted the suspension, so hosts that pause once a minute never granted a lock again.
func TestTimerOfASuspensionRunsBack(t *testing.T) {
	c := suspendedForAMinute(t)
	c.loseQuorum(3 * time.Second)
	c.assertSuspendedFor(15 * time.Second)
}

// The lost voters may have ended the first suspension, and granted locks.
func TestSecondEscapeRestartsTheSuspension(t *testing.T) {
	c := suspendedForAMinute(t)
	c.loseQuorum(3 * time.Second)
	c.store.Jump(nil)
	c.assertSuspendedFor(patience(ctl.MaxTTL))
}
