package session

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/cause"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/store"
)

var (
	crashed       = cause.Numbered(cause.Exited, 3)
	brokenByAlice = cause.Cause{Kind: cause.Broken, Detail: "alice"}
	lostInEscape  = cause.Cause{Kind: cause.Recovery}
)

func sentBy(user string) *store.Envelope {
	return &store.Envelope{Author: store.Author{User: user, Addr: "10.0.0.7:47742"}}
}

// endOf returns the author that the deletion of a file will have.
func (c *cluster) endOf(path string) *store.Author {
	author := &store.Author{User: "not deleted"}
	c.store.Watch(store.MustParseGlob(path), 0, func(events []store.Event, _ error) {
		for _, e := range events {
			if e.Op == store.Del {
				*author = store.Author{}
			}
			if e.Op == store.Del && e.Author != nil {
				*author = *e.Author
			}
		}
	})
	return author
}

// withLock returns a cluster whose session S has the file /lock, and the rev of that file.
func withLock(t *testing.T) (*cluster, int64) {
	c := withSession(t)
	e := c.apply(store.Transaction{{Op: store.Set, Path: "/lock", Session: "S"}}.Append(nil))
	assert.Equal(t, nil, e.Err)
	return c, e.Rev
}

func (c *cluster) succeeds(err error) { assert.Equal(c.t, nil, err) }

// A doozer of 1.17.0 sends such an END however its program has ended.
func TestEndWithoutAClaimHasNoCause(t *testing.T) {
	c, _ := withLock(t)
	author := c.endOf("/lock")
	c.keepers["B"].EndAs(sentBy("bob"), "S", c.succeeds)
	c.decide()
	assert.Equal(t, "bob", author.User)
	assert.Equal(t, cause.Cause{}, author.Cause)
	assert.Equal(t, 0, len(c.store.Ends()))
}

func TestCausesOfSessions(t *testing.T) {
	end := func(c *cluster) { c.keepers["B"].EndAs(sentBy("bob").WithCause(crashed), "S", c.succeeds) }
	markAs := func(c *cluster, user string) {
		c.keepers["B"].MarkAs(sentBy(user), "S", c.succeeds)
		c.decide()
	}
	for name, test := range map[string]struct {
		do   func(*cluster)
		want cause.Cause
	}{
		"expiry":      {func(*cluster) {}, cause.Cause{Kind: cause.Expired, Detail: "12s"}},
		"claimed end": {end, crashed},
		"mark":        {func(c *cluster) { markAs(c, "alice") }, brokenByAlice},
		"anonymous":   {func(c *cluster) { markAs(c, "") }, cause.Cause{Kind: cause.Broken, Detail: "10.0.0.7"}},
		"two marks":   {func(c *cluster) { markAs(c, "alice"); markAs(c, "carol") }, brokenByAlice},
		"end overtaken by a mark": {func(c *cluster) {
			c.keepers["A"].MarkAs(sentBy("alice"), "S", c.succeeds)
			end(c)
		}, brokenByAlice},
		"mark, end without a claim":       {func(c *cluster) { markAs(c, "alice"); c.keepers["B"].End("S", c.succeeds) }, brokenByAlice},
		"suspension, end without a claim": {func(c *cluster) { c.set(store.SuspendedPath, ""); c.keepers["B"].End("S", c.succeeds) }, lostInEscape},
		"suspension":                      {func(c *cluster) { c.set(store.SuspendedPath, "") }, lostInEscape},
		"end in a suspension":             {func(c *cluster) { c.set(store.SuspendedPath, ""); end(c) }, lostInEscape},
	} {
		t.Run(name, func(t *testing.T) {
			c, _ := withLock(t)
			author := c.endOf("/lock")
			test.do(c)
			c.pass(80*time.Second, "A", "B")
			assert.Equal(t, test.want, author.Cause)
			assert.Equal(t, map[store.EndClass]uint64{{Kind: test.want.Kind}: 1}, c.store.Ends())
		})
	}
}

func TestCausesOfLeases(t *testing.T) {
	const id = 10
	revoke := func(c *cluster) {
		txn := keyspace.Do(keyspace.Op{Kind: keyspace.Revoke, Lease: id})
		c.apply(txn.Append(ExplainKeys(c.store.Snapshot(), sentBy("bob"), txn).Append(nil)))
	}
	mark := func(c *cluster) {
		c.keepers["B"].MarkAs(sentBy("alice"), "000000000000000a", c.succeeds)
		c.decide()
	}
	for name, test := range map[string]struct {
		do   func(*cluster)
		want cause.Cause
	}{
		"expiry":          {func(*cluster) {}, cause.Cause{Kind: cause.Expired, Detail: "12s"}},
		"revoke":          {revoke, released},
		"mark":            {mark, brokenByAlice},
		"mark and revoke": {func(c *cluster) { mark(c); revoke(c) }, brokenByAlice},
		"suspension":      {func(c *cluster) { c.set(store.SuspendedPath, "") }, lostInEscape},
	} {
		t.Run(name, func(t *testing.T) {
			c := withLeases(t, id)
			c.apply(keyspace.Do(keyspace.Op{Kind: keyspace.Put, Range: keyspace.Range{Key: []byte("k")}, Lease: id}).Append(nil))
			author := c.endOf("/etcd/kv/k")
			test.do(c)
			c.pass(80*time.Second, "A", "B")
			assert.Equal(t, test.want, author.Cause)
			assert.Equal(t, map[store.EndClass]uint64{{Kind: test.want.Kind, IsLease: true}: 1}, c.store.Ends())
		})
	}
}

func TestLongLeaseIsNotLostInARecovery(t *testing.T) {
	c := withLeases(t)
	c.set(store.SuspendedPath, "")
	assert.Equal(t, released, leaseCause(c.store.Snapshot(), keyspace.Lease{TTL: keyspace.ShortTTL + 1}, released))
}

func TestClaimHoldsOnlyForTheOwnFile(t *testing.T) {
	c, rev := withLock(t)
	c.set("/plain", "")
	claim := func(by *store.Envelope, path string, guard int64) cause.Cause {
		return ExplainMutation(c.store.Snapshot(), by.WithCause(crashed), store.Mutation{Op: store.Del, Path: path, Guard: guard}).Cause()
	}
	stranger := sentBy("mallory")
	stranger.Permit = store.Permit{Path: "/ctl/access/user/mallory"}
	assert.Equal(t, crashed, claim(sentBy(""), "/lock", rev))
	assert.Equal(t, cause.Cause{}, claim(stranger, "/lock", rev))
	assert.Equal(t, cause.Cause{}, claim(sentBy(""), "/lock", store.Clobber))
	assert.Equal(t, cause.Cause{}, claim(sentBy(""), "/plain", rev+1))

	c.keepers["B"].MarkAs(sentBy("alice"), "S", c.succeeds)
	c.decide()
	assert.Equal(t, brokenByAlice, claim(sentBy(""), "/lock", rev))
}

func TestNoCauseBesideAnEarlierRelease(t *testing.T) {
	for version, want := range map[string]cause.Cause{"1.9.0": {}, "1.17.0": {}, "1.18.0": crashed, "2.0.0": crashed} {
		c, _ := withLock(t)
		c.set("/ctl/node/C/version", version)
		author := c.endOf("/lock")
		c.keepers["B"].EndAs(sentBy("bob").WithCause(crashed), "S", c.succeeds)
		c.decide()
		assert.Equal(t, store.Author{User: "bob", Addr: "10.0.0.7:47742", Cause: want}, *author, version)
	}
}
