package session

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/test/manual"
	"github.com/ha/doozerd/store"
)

// withLeases returns a cluster of A and B whose leader is A. The id of each lease is its ttl.
func withLeases(t *testing.T, ttls ...int64) *cluster {
	c := newCluster(t, "A", "B")
	c.apply(store.RaiseLevel().Append(nil))
	for _, ttl := range ttls {
		c.grant(ttl, ttl)
	}
	c.pass(time.Second, "A", "B")
	return c
}

func (c *cluster) grant(id, ttl int64) {
	assert.Equal(c.t, nil, c.apply(keyspace.Do(keyspace.Lease{ID: id, TTL: ttl}.Op(keyspace.Grant)).Append(nil)).Err)
}

// ask returns the answer of the leader as text. It waits for up to a second.
func (c *cluster) ask(request func(int64, func(time.Duration, error)), id int64) string {
	answer := "none"
	request(id, func(left time.Duration, err error) {
		if answer = left.Round(time.Second).String(); err != nil {
			answer = err.Error()
		}
	})
	for i := 0; i < 10 && answer == "none"; i++ {
		c.keepers["B"].Flush()
		c.pass(step, c.heard...)
	}
	return answer
}

func (c *cluster) renewLease(id int64) string { return c.ask(c.keepers["B"].RenewLease, id) }

// expiresIn checks that a lease lasts for d, give or take two seconds.
func (c *cluster) expiresIn(id int64, d time.Duration) {
	c.t.Helper()
	c.pass(d-2*time.Second, c.heard...)
	assert.T(c.t, c.has(keyspace.LeasePath(id)), "too early")
	c.pass(4*time.Second, c.heard...)
	assert.T(c.t, !c.has(keyspace.LeasePath(id)), "too late")
}

// withheld lets time pass at A until it proposes something, and returns the function that decides it.
func (c *cluster) withheld() func() {
	for k := c.keepers["A"]; len(c.queue) == 0; c.clock += step {
		k.Tick(k.now + step)
	}
	decide := c.queue[0]
	c.queue = c.queue[1:]
	return decide
}

func TestLeaseLivesWhileRenewedWithoutWrites(t *testing.T) {
	for ttl, lasts := range map[int64]time.Duration{30: 36 * time.Second, 3600: time.Hour + keyspace.MaxMargin} {
		c := withLeases(t, ttl)
		rev := c.store.Snapshot().Rev()
		for range 20 {
			assert.Equal(t, seconds(ttl).String(), c.renewLease(ttl))
			c.pass(20*time.Second, "A", "B")
			assert.Equal(t, seconds(ttl-20).String(), c.ask(c.keepers["B"].LeaseTimeLeft, ttl))
		}
		assert.Equal(t, rev, c.store.Snapshot().Rev())
		c.expiresIn(ttl, lasts-20*time.Second)
		assert.Equal(t, ErrNoSession.Error(), c.renewLease(ttl))
	}
}

func TestMarkedLeaseExpiresAfterItsTTL(t *testing.T) {
	c, err := withLeases(t, 10), ErrNoSession
	c.keepers["B"].Mark("000000000000000a", func(e error) { err = e })
	c.decide()
	assert.Equal(t, nil, err)
	assert.Equal(t, ErrNoSession.Error(), c.renewLease(10))
	c.expiresIn(10, 12*time.Second)
}

func TestLongestLeaseDoesNotOverflow(t *testing.T) {
	c := withLeases(t, keyspace.MaxTTL)
	c.pass(2*checkpointInterval, "A", "B")
	assert.Equal(t, seconds(keyspace.MaxTTL).String(), c.renewLease(keyspace.MaxTTL))
}

func TestNextLeaderContinuesFromTheCheckpoint(t *testing.T) {
	c := withLeases(t, 900)
	c.pass(11*time.Minute, "A", "B")
	c.heard = []string{"B"}
	c.expiresIn(900, 5*time.Minute+keyspace.MaxMargin)
}

func TestRenewalVoidsACheckpoint(t *testing.T) {
	c := withLeases(t, 900)
	c.pass(11*time.Minute, "A", "B")
	c.store.DeferCommits(true)
	assert.Equal(t, "none", c.renewLease(900)) // a power cut would bring the checkpoint back
	c.store.DeferCommits(false)
	assert.Equal(t, "15m0s", c.renewLease(900))
	c.heard = []string{"B"}
	c.expiresIn(900, 15*time.Minute+keyspace.MaxMargin)
}

func TestRenewalVoidsACheckpointThatIsDecidedLate(t *testing.T) {
	c := withLeases(t, 900)
	checkpoint := c.withheld()
	assert.Equal(t, "none", c.renewLease(900))
	c.pass(endRetry, "A", "B")
	assert.Equal(t, "15m0s", c.renewLease(900))
	checkpoint()
	c.heard = []string{"B"}
	c.expiresIn(900, 15*time.Minute+keyspace.MaxMargin)
}

func TestProposedEndOfALeaseStopsRenewalsAndFailsUnderAnotherLeader(t *testing.T) {
	c := withLeases(t, 10)
	end := c.withheld()
	assert.Equal(t, "none", c.renewLease(10))
	c.heard = []string{"B"}
	assert.Equal(t, "10s", c.renewLease(10))
	end()
	c.expiresIn(10, 12*time.Second)
}

func TestLeaderRemembersAProposedEndAfterItHasFetchedATree(t *testing.T) {
	c := withLeases(t, 10)
	c.withheld()
	b := store.NewBuilder(c.store.Snapshot().Rev() + 5)
	for e := range c.store.Snapshot().Files(0) {
		assert.Equal(t, nil, b.Add(e))
	}
	assert.Equal(t, nil, c.store.Install(b))
	assert.Equal(t, "none", c.renewLease(10))
	c.expiresIn(10, endRetry-time.Second)
}

func TestRenewalKnowsOfAnEarlierRevoke(t *testing.T) {
	c := withLeases(t, 900)
	assert.Equal(t, "15m0s", c.renewLease(900))
	c.clock++
	c.queue = append(c.queue, func() { c.apply(keyspace.Do(keyspace.Op{Kind: keyspace.Revoke, Lease: 900}).Append(nil)) })
	assert.Equal(t, ErrNoSession.Error(), c.ask(c.keepers["A"].RenewLease, 900))
}

func TestUncommittedEndIsNotReported(t *testing.T) {
	c := withLeases(t, 10)
	c.open("A", "S")
	c.store.DeferCommits(true)
	c.pass(15*time.Second, "A", "B")
	assert.Equal(t, "none, none", c.renew("A", "S")+", "+c.renewLease(10))
	c.store.DeferCommits(false)
	assert.Equal(t, "no such session, no such session", c.renew("A", "S")+", "+c.renewLease(10))
}

func TestLeasesStandStillWithoutAQuorum(t *testing.T) {
	c := withLeases(t, 30, 200)
	c.pass(20*time.Second, "A", "B")
	c.heard = nil
	c.pass(10*time.Minute, "A", "B")
	c.heard = []string{"A", "B"}
	c.expiresIn(30, 36*time.Second)
	c.expiresIn(200, (200-20-38)*time.Second+keyspace.MaxMargin)
}

func TestSuspensionEndsOnlyShortLeases(t *testing.T) {
	c := withLeases(t, 60, 61)
	c.apply(store.Mutation{Op: store.Set, Path: store.SuspendedPath, Body: []byte(ctl.AfterShortSessions)}.Append(nil))
	assert.Equal(t, "no such session, 1m1s", c.renewLease(60)+", "+c.renewLease(61))
	c.expiresIn(60, Settled)
	assert.T(t, !c.has(store.SuspendedPath) && c.has(keyspace.LeasePath(61)))
}

func TestShortLeaseAboveTheLimitGetsNoTimeUntilItIsLifted(t *testing.T) {
	c := withLeases(t, 900)
	c.limits, c.behind = true, true
	c.pass(2*limitPause, "A", "B")
	assert.Equal(t, "15m0s", c.renewLease(900))
	assert.T(t, c.keepers["A"].HasOnlyShort(c.store.Snapshot()))
	c.grant(30, 30)
	assert.T(t, !c.keepers["A"].HasOnlyShort(c.store.Snapshot()))
	assert.Equal(t, "none", c.renewLease(30))
	c.behind = false
	assert.Equal(t, "30s", c.renewLease(30))
	assert.T(t, !c.has(ctl.TTLLimitPath))
}

func TestManyCheckpointsDoNotDelayAnExpiry(t *testing.T) {
	c := withLeases(t, 289)
	for id := range int64(40 * maxLeaseWrites) {
		c.grant(1000+id, 900)
	}
	c.expiresIn(289, 289*time.Second+keyspace.MaxMargin)
	c.pass(2*seconds(checkpointSpread), "A", "B")
	for l := range c.store.Snapshot().Keys().Leases() {
		assert.T(t, l.Left > 0, l)
	}
}

func TestManualOnLeases(t *testing.T) {
	manual.Section(t, "etcd.md").States("expire", manual.Time(keyspace.MaxMargin), manual.Time(checkpointInterval))
}

// Each renewal failed after renewPatience, and the late answer was dropped. So a slow cluster ended every lease.
func TestRenewalOfLeaseWaitsForSlowLeader(t *testing.T) {
	lease := func(k *Keeper, done func(time.Duration, error)) { k.RenewLease(20, done) }
	session := func(k *Keeper, done func(time.Duration, error)) { k.Renew("S", done) }
	for name, row := range map[string]struct {
		renew func(*Keeper, func(time.Duration, error))
		heard []string
		delay time.Duration
		want  error
	}{
		"the leader is slow":          {lease, []string{"A", "B"}, 6 * time.Second, nil},
		"the leader is too slow":      {lease, []string{"A", "B"}, 8 * time.Second, errNotRenewed},
		"the node is cut off":         {lease, nil, 3 * time.Second, errNotRenewed},
		"a session asks another node": {session, []string{"A", "B"}, 3 * time.Second, errNotRenewed},
	} {
		t.Run(name, func(t *testing.T) {
			c := withLeases(t, 20)
			c.open("A", "S")
			c.heard = row.heard
			var answers []error
			b := c.keepers["B"]
			row.renew(b, func(_ time.Duration, err error) { answers = append(answers, err) })
			for range row.delay / step { // no note is delivered
				c.clock += step
				b.Tick(b.now + step)
				b.Flush()
			}
			c.heard = []string{"A", "B"}
			c.pass(time.Second, c.heard...)
			assert.Equal(t, []error{row.want}, answers)
		})
	}
}
