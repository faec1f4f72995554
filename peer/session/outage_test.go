package session

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"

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

func TestOutageRestartsASuspension(t *testing.T) {
	c := withSession(t)
	c.set(store.SuspendedPath, "")
	c.pass(time.Minute, "A", "B")
	c.loseQuorum(time.Second)
	c.pass(time.Minute, "A", "B")
	assert.T(t, c.has(store.SuspendedPath))
}
