package session

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// A cluster has keepers of some members, which share one store. Proposals wait in a queue until decide is called.
type cluster struct {
	t       *testing.T
	store   *store.Store
	keepers map[string]*Keeper
	clock   time.Duration // of all members, also while they are stopped
	heard   []string      // voters that are heard
	limits  bool          // all members support the limit of ttls
	behind  bool          // a voter has not applied the last instances
	queue   []func()
	mail    []codec.Note
}

func newCluster(t *testing.T, ids ...string) *cluster {
	c := &cluster{t: t, store: store.New(1000), keepers: map[string]*Keeper{}, heard: ids, clock: time.Hour}
	for _, id := range ids {
		c.keepers[id] = New(Config{
			ID: id, Store: c.store, Logger: slog.New(slog.DiscardHandler),
			Clock:       func() time.Duration { return c.clock },
			Voters:      func() []string { return c.heard },
			LinkTo:      func(string) Link { return Link{} },
			PulseOf:     func(string) int64 { return 0 },
			HasSessions: func() bool { return true },

			Cluster:        func() string { return "CLUSTER" },
			NeedsLimit:     func() bool { return c.limits },
			Applied:        func() uint64 { return uint64(c.store.Snapshot().Rev()) },
			AllHaveApplied: func(uint64) bool { return !c.behind },
			Request:        func(m store.Mutation) { c.queue = append(c.queue, func() { c.apply(m.Append(nil)) }) },

			Propose: func(mutation []byte, done func(store.Event, error)) {
				c.queue = append(c.queue, func() { done(c.apply(mutation), nil) })
			},
			Barrier: func(done func(error)) { c.queue = append(c.queue, func() { done(nil) }) },
			Send: func(n codec.Note) {
				n.From = id
				c.mail = append(c.mail, n)
			},
		})
	}
	return c
}

// apply applies a mutation at all members.
func (c *cluster) apply(mutation []byte) store.Event {
	e := c.store.Apply(mutation)
	for _, k := range c.keepers {
		k.Changed(e)
	}
	return e
}

// decide decides all proposals and delivers all notes.
func (c *cluster) decide() {
	for len(c.queue)+len(c.mail) > 0 {
		for len(c.queue) > 0 {
			next := c.queue[0]
			c.queue = c.queue[1:]
			next()
		}
		for _, n := range c.mail {
			if k := c.keepers[n.To]; k != nil {
				assert.T(c.t, k.Take(&n))
			}
		}
		c.mail = nil
		for _, k := range c.keepers {
			k.Flush()
		}
	}
	for _, k := range c.keepers {
		if len(k.starts) > 0 { // the loop begins the next turn at once
			k.dateLastTurn()
			k.starts = nil
		}
	}
}

const step = 100 * time.Millisecond

// pass lets time pass for the members that run.
func (c *cluster) pass(d time.Duration, ids ...string) {
	for range d / step {
		c.clock += step
		for _, id := range ids {
			k := c.keepers[id]
			k.Tick(k.now + step)
		}
		c.decide()
	}
}

func (c *cluster) open(at, id string) {
	c.t.Helper()
	err := errors.New("no answer")
	c.keepers[at].Open(id, ctl.Session{TTL: 10 * time.Second}, func(_ int64, e error) { err = e })
	c.decide()
	assert.Equal(c.t, nil, err)
}

// renew returns the answer to a renewal, as text.
func (c *cluster) renew(at, id string) string {
	answer := "none"
	c.keepers[at].Renew(id, func(left time.Duration, err error) {
		answer = left.String()
		if err != nil {
			answer = err.Error()
		}
	})
	c.keepers[at].Flush()
	c.decide()
	return answer
}

func (c *cluster) has(path string) bool {
	rev, _ := c.store.Snapshot().Stat(path)
	return rev != store.Missing
}

func (c *cluster) bind(id, path string) {
	m := store.Mutation{Op: store.Set, Path: path, Guard: store.Missing, Session: id}
	assert.Equal(c.t, nil, c.apply(m.Append(nil)).Err)
}

// A session lives as long as it is renewed, at any member, and that writes nothing. Then it vanishes with its files.
func TestSessionLivesWhileRenewed(t *testing.T) {
	c := newCluster(t, "A", "B", "C")
	c.open("B", "S")
	c.bind("S", "/lock")
	c.pass(time.Second, "A", "B", "C")
	rev := c.store.Snapshot().Rev()
	for k := range 20 {
		c.pass(3*time.Second, "A", "B", "C")
		assert.Equal(t, "10s", c.renew([]string{"A", "B", "C"}[k%3], "S"))
	}
	assert.Equal(t, rev, c.store.Snapshot().Rev())
	c.pass(11900*time.Millisecond, "A", "B", "C")
	assert.T(t, c.has("/lock"))
	c.pass(time.Second, "A", "B", "C")
	assert.T(t, !c.has("/lock") && !c.has(store.SessionDir+"S"))
	assert.Equal(t, "no such session", c.renew("B", "S"))
}

// A recent pulse saves the barrier. The time that is granted counts from when the pulse was proposed.
func TestPulseIsContact(t *testing.T) {
	c := newCluster(t, "A", "B")
	c.open("A", "S")
	c.pass(5*time.Second, "A", "B")
	a := c.keepers["A"]
	a.Pulsed(c.clock - 300*time.Millisecond)
	assert.Equal(t, "9.7s", c.renew("A", "S"))
	c.pass(time.Second, "A", "B")
	a.Renew("S", func(time.Duration, error) { assert.Equal(t, 0, len(c.queue)) })
	assert.Equal(t, 1, len(c.queue)) // the barrier
	c.decide()
}

// Another voter may have become the session leader while the answer to the barrier was on its way.
func TestContactCountsFromWhenTheBarrierWasProposed(t *testing.T) {
	c := newCluster(t, "A", "B")
	c.open("A", "S")
	c.pass(5*time.Second, "A", "B")
	c.keepers["A"].Renew("S", func(time.Duration, error) {})
	assert.Equal(t, 1, len(c.queue)) // the barrier
	c.clock += 300 * time.Millisecond
	c.decide()
	assert.Equal(t, "9.7s", c.renew("A", "S"))
}

// Many idle sessions must not cost a message each.
func TestRenewalsShareNotes(t *testing.T) {
	c := newCluster(t, "A", "B")
	c.open("B", "S")
	c.pass(time.Second, "A", "B")
	b, renewed, notes := c.keepers["B"], 0, 0
	for range 100 {
		b.Renew("S", func(time.Duration, error) { renewed++ })
		b.Tick(b.now + time.Millisecond)
		b.Flush()
		notes += len(c.mail)
		c.decide()
	}
	c.pass(step, "A", "B")
	b.Flush()
	c.decide()
	assert.Equal(t, 100, renewed)
	assert.T(t, notes <= 2+int(100*time.Millisecond/sendInterval), notes)
}

// Another voter takes charge with one write, however many sessions there are, and gives each of them new time.
func TestSessionsSurviveKeeper(t *testing.T) {
	c := newCluster(t, "A", "B", "C")
	for k := range 100 {
		c.open("B", fmt.Sprint("S", k))
	}
	c.pass(9*time.Second, "A", "B", "C")
	body, _, _ := c.store.Snapshot().Get(store.KeeperPath)
	assert.Equal(t, "A", string(body))
	rev := c.store.Snapshot().Rev()
	c.heard = []string{"B", "C"}
	c.pass(11*time.Second, "B", "C")
	assert.Equal(t, rev+1, c.store.Snapshot().Rev())
	assert.Equal(t, "10s", c.renew("C", "S7"))
	c.pass(2*time.Second, "B", "C")
	assert.T(t, c.has(store.SessionDir+"S7") && !c.has(store.SessionDir+"S8"))
}

// Rule 1: a contact of some time ago allows only the rest of the time.
func TestGrantCountsFromContact(t *testing.T) {
	c := newCluster(t, "A")
	c.open("A", "S")
	c.pass(time.Second, "A")
	assert.Equal(t, "10s", c.renew("A", "S"))
	c.clock += 900 * time.Millisecond
	assert.Equal(t, "9.1s", c.renew("A", "S"))
	c.clock += 200 * time.Millisecond // the contact is too old: a new one is made
	assert.Equal(t, "10s", c.renew("A", "S"))
}

// Rule 2: the process was stopped, and its loop has not noticed yet. The contact from before proves nothing any more.
func TestGrantCountsStoppedTime(t *testing.T) {
	c := newCluster(t, "A")
	c.open("A", "S")
	c.pass(time.Second, "A")
	assert.Equal(t, "10s", c.renew("A", "S"))
	c.clock += 30 * time.Second
	answered := false
	c.keepers["A"].Renew("S", func(time.Duration, error) { answered = true })
	assert.Equal(t, []any{false, 1}, []any{answered, len(c.queue)}) // it waits for a barrier
	c.decide()
	assert.T(t, answered)
}

// Rule 3: clients could not renew while this voter was stopped, or heard no majority.
func TestKeeperGivesTimeAfterSilence(t *testing.T) {
	c := newCluster(t, "A")
	c.open("A", "S")
	c.pass(8*time.Second, "A")
	c.clock += time.Minute
	c.pass(3*time.Second, "A")
	assert.T(t, c.has(store.SessionDir+"S"))
	c.heard = nil
	c.pass(time.Minute, "A")
	c.heard = []string{"A"}
	c.pass(11*time.Second, "A")
	assert.T(t, c.has(store.SessionDir+"S"))
	c.pass(2*time.Second, "A")
	assert.T(t, !c.has(store.SessionDir+"S"))
}

// Rule 4: a former session leader wants to end a session that its successor has renewed.
func TestFormerKeeperEndsNothing(t *testing.T) {
	c := newCluster(t, "A", "B")
	c.open("A", "S")
	c.pass(time.Second, "A", "B")
	a := c.keepers["A"]
	a.Tick(a.now + 13*time.Second)
	assert.Equal(t, 1, len(c.queue)) // the end
	late := c.queue
	c.queue, c.heard = nil, []string{"B"}
	c.pass(2*time.Second, "B")
	assert.Equal(t, "10s", c.renew("B", "S"))
	c.queue = late
	c.decide()
	assert.T(t, c.has(store.SessionDir+"S"))
}

// Rule 5: the end of a session is proposed and not decided yet.
func TestEndingSessionIsNotRenewed(t *testing.T) {
	c := newCluster(t, "A")
	c.open("A", "S")
	c.pass(time.Second, "A")
	assert.Equal(t, "10s", c.renew("A", "S"))
	a := c.keepers["A"]
	a.Tick(a.now + 13*time.Second)
	end := c.queue
	c.queue = nil
	assert.Equal(t, "none", c.renew("A", "S"))
	c.heard = nil // a moment without a majority changes nothing
	c.pass(time.Second, "A")
	c.heard = []string{"A"}
	assert.Equal(t, "none", c.renew("A", "S"))
	c.queue = end
	c.decide()
	assert.Equal(t, "no such session", c.renew("A", "S"))
}

// Rule 6: a client of a lost majority may believe in its lock for the longest ttl.
func TestSessionsAreSuspendedAfterEscape(t *testing.T) {
	c := newCluster(t, "A")
	c.open("A", "S")
	c.apply(store.Mutation{Op: store.Set, Path: store.SuspendedPath, Guard: store.Missing}.Append(nil))
	c.pass(time.Second, "A")
	assert.Equal(t, "no such session", c.renew("A", "S"))
	refused := error(nil)
	c.keepers["A"].Open("T", ctl.Session{TTL: time.Minute}, func(_ int64, err error) { refused = err })
	assert.Equal(t, errSuspended(c.store.Snapshot()), refused)
	c.pass(patience(ctl.MaxTTL)-2*time.Second, "A")
	assert.T(t, c.has(store.SuspendedPath))
	c.pass(4*time.Second, "A")
	assert.T(t, !c.has(store.SuspendedPath) && !c.has(store.SessionDir+"S"))
	c.open("A", "T")
}

func TestMarkedSessionEnds(t *testing.T) {
	c := newCluster(t, "A", "B")
	c.open("A", "S")
	c.pass(time.Second, "A", "B")
	assert.Equal(t, "10s", c.renew("A", "S"))
	c.keepers["B"].Mark("S", func(err error) { assert.Equal(t, nil, err) })
	c.keepers["B"].Mark("T", func(err error) { assert.Equal(t, ErrNoSession, err) })
	c.decide()
	assert.Equal(t, "no such session", c.renew("A", "S"))
	c.pass(11*time.Second, "A", "B")
	assert.T(t, c.has(store.SessionDir+"S")) // its client may still believe in it
	c.pass(2*time.Second, "A", "B")
	assert.T(t, !c.has(store.SessionDir+"S"))
}

// A member takes the tree of another one, and with it a session of which no change has told it.
func TestSessionThatCameWithATreeEnds(t *testing.T) {
	c := newCluster(t, "A")
	c.open("A", "S")
	c.pass(time.Second, "A")
	body, _, err := c.store.Snapshot().Get(store.SessionDir + "S")
	assert.Equal(t, nil, err)
	c.store.Apply(store.Mutation{Op: store.Set, Path: store.SessionDir + "T", Body: body}.Append(nil))
	c.apply(store.Mutation{Op: store.Set, Path: "/x"}.Append(nil))
	c.pass(patience(10*time.Second)+2*scanInterval, "A")
	assert.T(t, !c.has(store.SessionDir+"T"))
}

// The session leader renews from its leases, and not from the tree. The tree may have changed since its last scan.
func TestSessionThatHasJustEndedIsNotRenewed(t *testing.T) {
	end := store.Mutation{Op: store.Del, Path: store.SessionDir + "S", Guard: store.Clobber}.Append(nil)
	for name, change := range map[string]func(*cluster){
		"by a change":              func(c *cluster) { c.apply(end) },
		"by a tree":                func(c *cluster) { c.store.Apply(end) },
		"by a tree, then a change": func(c *cluster) { c.store.Apply(end); c.apply(store.Mutation{Op: store.Set, Path: "/x"}.Append(nil)) },
	} {
		c := newCluster(t, "A")
		c.open("A", "S")
		c.pass(2*time.Second, "A")
		assert.Equal(t, "10s", c.renew("A", "S"), name)
		change(c)
		assert.Equal(t, "no such session", c.renew("A", "S"), name)
	}
}

// The session changes after a member has looked at it.
func TestSessionIsMarkedWhileItChanges(t *testing.T) {
	c := newCluster(t, "A")
	c.open("A", "S")
	var errs []error
	mark := func() { c.keepers["A"].Mark("S", func(err error) { errs = append(errs, err) }) }
	mark()
	mark()
	c.decide()
	c.keepers["A"].End("S", func(error) {})
	mark()
	c.decide()
	assert.Equal(t, []error{nil, nil, ErrNoSession}, errs)
}

// Many clients die at once, for example with their host. Their locks must not push all other events out of history.
func TestEndsArePaced(t *testing.T) {
	c := newCluster(t, "A")
	const sessions, files = 100, 9
	for k := range sessions {
		id := fmt.Sprint("S", k)
		c.open("A", id)
		for f := range files {
			c.bind(id, fmt.Sprintf("/%s/%d", id, f))
		}
	}
	c.pass(time.Second, "A")
	most := int64(0)
	for c.has(sessionsDir) {
		before := c.store.Snapshot().Rev()
		c.pass(scanInterval, "A")
		most = max(most, c.store.Snapshot().Rev()-before)
	}
	assert.Equal(t, int64(maxEndRevs), most)
}

// A waiting client gets the lock as soon as that is safe.
func TestSessionEndsWhenDue(t *testing.T) {
	c := newCluster(t, "A")
	c.open("A", "S")
	c.pass(3*time.Second+step, "A")
	assert.Equal(t, "10s", c.renew("A", "S"))
	c.pass(patience(10*time.Second)-step, "A")
	assert.T(t, c.has(store.SessionDir+"S"))
	c.pass(step, "A")
	assert.T(t, !c.has(store.SessionDir+"S"))
}

func TestOwnerEndsSessionAtOnce(t *testing.T) {
	c := newCluster(t, "A")
	c.open("A", "S")
	c.bind("S", "/lock")
	for range 2 {
		c.keepers["A"].End("S", func(err error) { assert.Equal(t, nil, err) })
		c.decide()
		assert.Equal(t, false, c.has("/lock"))
	}
}

// A client may use the id of a session that has ended again.
func TestSessionWithFormerIDIsNew(t *testing.T) {
	c := newCluster(t, "A")
	c.open("A", "S")
	c.pass(time.Second, "A")
	assert.Equal(t, "10s", c.renew("A", "S"))
	c.keepers["A"].End("S", func(err error) { assert.Equal(t, nil, err) })
	c.pass(time.Minute, "A")
	c.open("A", "S")
	c.pass(10*time.Second, "A")
	assert.T(t, c.has(store.SessionDir+"S"))
	c.pass(3*time.Second, "A")
	assert.T(t, !c.has(store.SessionDir+"S"))
}

// Without a session leader a request waits for a while, and then fails, so that the client tries another server.
func TestUnansweredRenewalFails(t *testing.T) {
	c := newCluster(t, "A", "B")
	c.open("A", "S")
	c.pass(time.Second, "A", "B")
	c.heard = nil
	answer := error(nil)
	c.keepers["B"].Renew("S", func(_ time.Duration, err error) { answer = err })
	c.keepers["A"].config.ID = "gone"
	c.pass(renewPatience-200*time.Millisecond, "B")
	assert.Equal(t, nil, answer)
	c.pass(time.Second, "B")
	assert.Equal(t, errNotRenewed, answer)
}

// A client that renews a session which has ended learns that, although the session leader has died and no session is left.
func TestEndedSessionIsKnownAfterKeeperDied(t *testing.T) {
	c := newCluster(t, "A", "B", "C")
	c.open("B", "S")
	c.pass(13*time.Second, "A", "B", "C")
	assert.T(t, !c.has(store.SessionDir+"S"))
	c.heard = []string{"B", "C"}
	delete(c.keepers, "A")
	c.pass(time.Second, "B", "C")
	assert.Equal(t, ErrNoSession.Error(), c.renew("C", "S"))
	rev := c.store.Snapshot().Rev()
	c.pass(time.Minute, "B", "C")
	assert.Equal(t, rev, c.store.Snapshot().Rev())
}
