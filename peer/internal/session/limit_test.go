package session

import (
	"errors"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

const long = ctl.DefaultTTL + time.Second

// limited returns a cluster that has a limit.
func limited(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t, "A", "B", "C")
	c.limits = true
	c.pass(limitPause+scanInterval, "A", "B", "C")
	assert.Equal(t, "10s CLUSTER", c.body(ctl.TTLLimitPath))
	return c
}

func (c *cluster) body(path string) string {
	body, _, _ := c.store.Snapshot().Get(path)
	return string(body)
}

// begin begins to open a session. The result says how that ended, "" if it has not.
func (c *cluster) begin(at, id string, ttl time.Duration) *string {
	result := new(string)
	c.keepers[at].Open(id, ctl.Session{TTL: ttl}, func(_ int64, err error) {
		if *result = "open"; err != nil {
			*result = err.Error()
		}
	})
	return result
}

// A long session waits until no founder of a next cluster can rely on the limit.
func TestLongSessionLiftsLimit(t *testing.T) {
	c := limited(t)
	c.behind = true
	opened := c.begin("B", "S", long)
	c.pass(time.Second, "A", "B", "C")
	assert.Equal(t, "", *opened)
	assert.Equal(t, "1m0s CLUSTER", c.body(ctl.TTLLimitPath))
	renewed := false // the client may have lost its server, and ask another one
	c.keepers["C"].Renew("S", func(time.Duration, error) { renewed = true })
	c.pass(time.Second-step, "A", "B", "C")
	assert.T(t, !renewed)
	c.pass(2*retryInterval, "A", "B", "C")
	assert.Equal(t, errLimited.Error(), *opened)
	assert.T(t, !c.has(store.SessionDir+"S"))

	opened = c.begin("B", "T", long)
	c.behind = false
	c.pass(2*retryInterval, "A", "B", "C")
	assert.Equal(t, "open", *opened)
	assert.T(t, !c.has(ctl.TTLLimitPath))
	_, err := time.ParseDuration(c.renew("C", "T"))
	assert.Equal(t, nil, err)
}

// Another node may have told the client from its receipts that the session is open. So the client may hold a lock.
func TestRefusedOpeningWithATicketKeepsItsSession(t *testing.T) {
	c := limited(t)
	c.behind = true
	var refusal error
	by := &store.Envelope{Author: store.Author{Client: 1}, Ticket: store.Ticket{Seq: 1, Since: c.store.Snapshot().Rev()}}
	c.keepers["B"].OpenAs(by, "S", ctl.Session{TTL: long}, func(_ int64, err error) { refusal = err })
	c.pass(renewPatience+2*retryInterval, "A", "B", "C")
	assert.Equal(t, error(errLimited), refusal)
	assert.T(t, c.has(store.SessionDir+"S"))
}

// A voter that answers no more does not block long sessions.
func TestLiftedLimitEnds(t *testing.T) {
	c := limited(t)
	c.behind = true
	c.keepers["B"].LiftLimit()
	c.pass(Settled-step, "A", "B", "C")
	assert.T(t, c.has(ctl.TTLLimitPath))
	c.pass(2*retryInterval, "A", "B", "C")
	assert.T(t, !c.has(ctl.TTLLimitPath))
}

// A client that opens long sessions now and then waits for the first one only.
func TestLimitComesBackLate(t *testing.T) {
	c := limited(t)
	c.keepers["A"].LiftLimit()
	c.pass(longPause-step, "A", "B", "C")
	assert.Equal(t, "", c.body(ctl.TTLLimitPath))
	c.pass(limitPause+scanInterval, "A", "B", "C")
	assert.Equal(t, "10s CLUSTER", c.body(ctl.TTLLimitPath))
}

func TestUsualSessionLeavesLimit(t *testing.T) {
	c := limited(t)
	c.open("B", "S")
	c.pass(20*time.Second, "A", "B", "C")
	assert.Equal(t, "10s CLUSTER", c.body(ctl.TTLLimitPath))
}

func TestWhenThereIsALimit(t *testing.T) {
	for _, row := range []struct {
		what    string
		limited bool
		change  func(*cluster)
	}{
		{"nothing speaks against it", true, func(*cluster) {}},
		{"the limit is that of a lost cluster", true, func(c *cluster) { c.set(ctl.TTLLimitPath, "1m0s LOST") }},
		{"somebody has written nonsense", true, func(c *cluster) { c.set(ctl.TTLLimitPath, "10s") }},
		{"a session is long", false, func(c *cluster) { c.set(store.SessionDir+"S", "ttl 11s\n") }},
		{"a session is short", true, func(c *cluster) { c.set(store.SessionDir+"S", "ttl 10s\n") }},
		{"a member does not support it", false, func(c *cluster) { c.limits = false }},
		{"the node is alone", false, func(c *cluster) { c.heard = []string{"A"} }},
		{"no majority is heard", false, func(c *cluster) { c.heard = nil }},
	} {
		c := newCluster(t, "A", "B", "C")
		c.limits = true
		row.change(c)
		c.pass(limitPause+scanInterval, "A", "B", "C")
		assert.Equal(t, row.limited, c.body(ctl.TTLLimitPath) == "10s CLUSTER", row.what)
	}
}

func (c *cluster) set(path, body string) {
	m := store.Mutation{Op: store.Set, Path: path, Guard: store.Clobber, Body: []byte(body)}
	assert.Equal(c.t, nil, c.apply(m.Append(nil)).Err)
}

// After most recoveries, all clients have lost their sessions soon.
func TestSuspensionAfterShortSessions(t *testing.T) {
	for body, want := range map[string]time.Duration{
		ctl.AfterShortSessions: 12 * time.Second, ctl.AfterRecovery: 72 * time.Second, ctl.AfterEscape: 72 * time.Second, "": 72 * time.Second,
	} {
		c := newCluster(t, "A")
		c.set(store.SuspendedPath, body)
		c.pass(want-scanInterval, "A")
		assert.T(t, c.has(store.SuspendedPath), body)
		c.pass(3*scanInterval, "A")
		assert.T(t, !c.has(store.SuspendedPath), body)
	}
}

// A member may end while a client waits.
func TestAbandonAnswersOpenings(t *testing.T) {
	c := limited(t)
	c.behind = true
	opened := c.begin("B", "S", long)
	c.decide()
	c.keepers["B"].Abandon(errors.New("closed"))
	assert.Equal(t, "closed", *opened)
}
