package access_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/sync/errgroup"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

func keepFirstRule(u *access.User) { u.Rules = u.Rules[:1] }

func (c *cluster) watchKeys(ctx context.Context, keys ...string) pb.Watch_WatchClient {
	watch := must(pb.NewWatchClient(c.etcd).Watch(ctx))
	for _, key := range keys {
		watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte(key)}}})
		assert.Equal(c.t, false, must(watch.Recv()).Canceled)
	}
	return watch
}

func (c *cluster) request(token, method, url string) *http.Response {
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	c.t.Cleanup(cancel)
	r := must(http.NewRequestWithContext(ctx, method, c.web.URL+url, nil))
	r.Header.Set("Authorization", "Bearer "+token)
	resp := must(http.DefaultTransport.RoundTrip(r))
	c.t.Cleanup(func() { resp.Body.Close() })
	return resp
}

func TestRevokeEndsOnlyWhatHasLostItsRight(t *testing.T) {
	c := newCluster(t)
	token := c.grant("billing", writes("/billing"), reads("/legacy"))
	native := c.dial(token)
	native.send(&wire.Request{Verb: wire.Request_WAIT.Enum(), Tag: new(int32(1)), Path: new("/billing/**"), Rev: new(int64(1))})
	native.call(&wire.Request{Verb: wire.Request_WATCH.Enum(), Tag: new(int32(2)), Path: new("/*/a")})
	native.call(&wire.Request{Verb: wire.Request_WATCH.Enum(), Tag: new(int32(3)), Path: new("/legacy/**")})
	keys := c.watchKeys(c.signIn("any", token), "/billing/a", "/legacy/a")
	events := bufio.NewScanner(c.request(token, "GET", "/events").Body)

	c.edit("billing", keepFirstRule)
	c.set("/legacy/a", "", "")
	c.set("/billing/a", "", "")
	c.set("/etcd/kv/:billing:a", "", "")

	got := map[int32]string{}
	for range 3 {
		r := native.next()
		got[r.GetTag()] = r.GetPath() + r.GetErrDetail()
	}
	assert.Equal(t, map[int32]string{1: "/billing/a", 2: "/billing/a", 3: wire.DetailPermission}, got)
	ended := must(keys.Recv())
	assert.Equal(t, []any{int64(1), rpctypes.ErrGRPCPermissionDenied.Error()}, []any{ended.WatchId, ended.CancelReason})
	assert.Equal(t, "/billing/a", string(must(keys.Recv()).Events[0].Kv.Key))
	for events.Scan() && !strings.HasPrefix(events.Text(), "data:") {
	}
	assert.T(t, strings.Contains(events.Text(), "/billing/a"), events.Text())
}

// A revoke makes all writes of the user fail that are under way. Those that are still allowed must not notice.
func TestRevokeFailsNoWriteThatIsStillAllowed(t *testing.T) {
	c := newCluster(t)
	token := c.grant("billing", writes("/billing"))
	user, kv := c.signIn("any", token), pb.NewKVClient(c.etcd)
	native := func(request func(int) *wire.Request) func(int) error {
		conn := c.dial(token)
		return func(i int) error {
			if r := conn.call(request(i)); r.ErrCode != nil {
				return fmt.Errorf("%v: %v", request(i), r)
			}
			return nil
		}
	}
	change := &wire.Change{Op: wire.Change_SET.Enum(), Path: new("/billing/b"), Rev: new(store.Clobber)}
	writers, ctx := errgroup.WithContext(t.Context())
	ctx, stop := context.WithCancel(ctx)
	for _, write := range []func(int) error{
		native(func(int) *wire.Request {
			return &wire.Request{Verb: wire.Request_SET.Enum(), Path: new("/billing/a"), Rev: new(store.Clobber)}
		}),
		native(func(int) *wire.Request {
			return &wire.Request{Verb: wire.Request_TXN.Enum(), Changes: []*wire.Change{change}}
		}),
		native(func(i int) *wire.Request {
			verb := []wire.Request_Verb{wire.Request_OPEN, wire.Request_MARK, wire.Request_END}[i%3]
			return &wire.Request{Verb: &verb, Session: new(fmt.Sprint("S", i/3)), Ttl: new(int32(60000))}
		}),
		func(int) error {
			_, err := kv.Put(user, &pb.PutRequest{Key: []byte("/billing/a")})
			return err
		},
		func(int) error {
			if resp := c.request(token, "PUT", "/_/files/billing/c"); resp.StatusCode >= 300 {
				return fmt.Errorf("PUT: %s", resp.Status)
			}
			return nil
		},
	} {
		writers.Go(func() (err error) {
			for i := 0; err == nil && ctx.Err() == nil; i++ {
				err = write(i)
			}
			return err
		})
	}
	for range 100 {
		c.edit("billing", func(u *access.User) { u.Rules = append(u.Rules, reads("/legacy")) })
		c.edit("billing", keepFirstRule)
	}
	stop()
	assert.Equal(t, nil, writers.Wait())
}

func TestSamePasswordEndsNothing(t *testing.T) {
	c := newCluster(t)
	admin, auth := c.signIn("root", "rw"), pb.NewAuthClient(c.etcd)
	c.grant("app", reads("/config"))
	same := &pb.AuthUserChangePasswordRequest{Name: "app", Password: "chosen"}
	must(auth.UserChangePassword(admin, same))
	watch := c.watchKeys(c.signIn("app", "chosen"), "/config/a")
	must(auth.UserChangePassword(admin, same))
	c.set("/etcd/kv/:config:a", "", "")
	resp, err := watch.Recv()
	assert.Equal(t, []any{nil, 1}, []any{err, len(resp.GetEvents())})
}

func (c conn) onSession(verb wire.Request_Verb, id string) string {
	return c.call(&wire.Request{Verb: &verb, Session: &id, Ttl: new(int32(60000))}).GetErrDetail()
}

func (c *cluster) keepAlive(ctx context.Context, ids ...int64) (ttls []int64) {
	stream := must(pb.NewLeaseClient(c.etcd).LeaseKeepAlive(ctx))
	for _, id := range ids {
		stream.Send(&pb.LeaseKeepAliveRequest{ID: id})
		resp, err := stream.Recv()
		if err != nil {
			return append(ttls, -1)
		}
		ttls = append(ttls, resp.TTL)
	}
	return ttls
}

func TestNothingIsHeldOnARevokedPath(t *testing.T) {
	c := newCluster(t)
	token := c.grant("billing", writes("/billing"), writes("/jobs"))
	native, user, leases := c.dial(token), c.signIn("any", token), pb.NewLeaseClient(c.etcd)
	for id, dir := range []string{1: "billing", 2: "jobs"} {
		if dir == "" {
			continue
		}
		assert.Equal(t, "", native.onSession(wire.Request_OPEN, dir))
		c.set("/"+dir+"/lock", "", dir)
		must(leases.LeaseGrant(user, &pb.LeaseGrantRequest{ID: int64(id), TTL: 600}))
		for k := range 100 { // enough for the answer to be remembered
			must(pb.NewKVClient(c.etcd).Put(user, &pb.PutRequest{Key: fmt.Append(nil, "/", dir, "/", k), Lease: int64(id)}))
		}
	}
	c.edit("billing", keepFirstRule)
	assert.Equal(t, "", native.onSession(wire.Request_RENEW, "billing"))
	assert.Equal(t, wire.DetailPermission, native.onSession(wire.Request_RENEW, "jobs"))
	assert.Equal(t, wire.DetailPermission, native.onSession(wire.Request_END, "jobs"))
	assert.Equal(t, []int64{0, 600}, c.keepAlive(user, 2, 1))
	_, err := leases.LeaseRevoke(user, &pb.LeaseRevokeRequest{ID: 2})
	assert.Equal(t, rpctypes.ErrPermissionDenied, rpctypes.Error(err))
}

func TestNewUserOfAnOldNameInheritsNothing(t *testing.T) {
	c := newCluster(t)
	token := c.grant("billing", writes("/billing"))
	assert.Equal(t, "", c.dial(token).onSession(wire.Request_OPEN, "S"))
	must(pb.NewLeaseClient(c.etcd).LeaseGrant(c.signIn("any", token), &pb.LeaseGrantRequest{ID: 1, TTL: 600}))
	c.edit("billing", func(u *access.User) { u.ID = "" }) // as doozer 1.3.0 does
	assert.Equal(t, "", c.dial(token).onSession(wire.Request_RENEW, "S"))
	assert.Equal(t, []int64{600}, c.keepAlive(c.signIn("any", token), 1))

	c.revoke("billing")
	token = c.grant("billing", writes("/billing"))
	assert.Equal(t, wire.DetailPermission, c.dial(token).onSession(wire.Request_RENEW, "S"))
	assert.Equal(t, []int64{-1}, c.keepAlive(c.signIn("any", token), 1))
}

func TestLeaseOfAnotherUserHasItsTimeToLive(t *testing.T) {
	c := newCluster(t)
	id := c.lease("payer", "/billing/a")
	resp := must(pb.NewLeaseClient(c.etcd).LeaseTimeToLive(c.signIn("any", c.grant("other", reads("/other"))), &pb.LeaseTimeToLiveRequest{ID: id}))
	assert.T(t, resp.TTL > 0 && resp.GrantedTTL == 3600, resp)
}

func TestOldTokenIsValidUntilItsTime(t *testing.T) {
	c := newCluster(t)
	old := c.grant("billing", writes("/billing"))
	native, user := c.dial(old), c.signIn("any", old)
	native.call(&wire.Request{Verb: wire.Request_WATCH.Enum(), Path: new("/billing/**")})
	var fresh string
	c.edit("billing", func(u *access.User) { fresh = u.RotateToken(time.Now().Add(time.Hour)) })
	c.set("/billing/a", "", "")
	assert.Equal(t, "/billing/a", native.next().GetPath())
	must(pb.NewKVClient(c.etcd).Put(user, &pb.PutRequest{Key: []byte("/billing/a")}))
	assert.Equal(t, []string{"billing", "billing"}, []string{c.rights(old).User(), c.rights(fresh).User()})

	c.edit("billing", func(u *access.User) { u.OldUntil = time.Now().Add(100 * time.Millisecond) })
	last := native.next()
	for last.ErrCode == nil { // positions
		last = native.next()
	}
	assert.Equal(t, "the token or password of user billing was replaced or revoked", string(last.Value))
	assert.Equal(t, []string{"", "billing"}, []string{c.rights(old).User(), c.rights(fresh).User()})
	_, err := pb.NewKVClient(c.etcd).Put(user, &pb.PutRequest{Key: []byte("/billing/a")})
	assert.Equal(t, rpctypes.ErrInvalidAuthToken, rpctypes.Error(err))
}

func TestRefusalSaysWhy(t *testing.T) {
	c := newCluster(t)
	token := c.grant("a.team", writes("/a"), reads("/shared"))
	c.set("/billing/file", "", "")
	c.set("/etcd/kv/:billing:file", "", "")
	const wrongToken = "nobody-AAAAAAAAAAAAAAAAAAAAAAAAAA"
	for _, row := range []struct{ secret, method, path, want string }{
		{token, "GET", "/billing/file", "user a.team has no right to read this"},
		{token, "GET", "/billing/missing", "user a.team has no right to read this"},
		{token, "GET", "/etcd/kv/:billing:file", "user a.team has no right to read this"},
		{token, "PUT", "/shared/file", "user a.team has no right to write this"},
		{"ro", "PUT", "/shared/file", "the reading secret gives no right to write this"},
		{token, "GET", access.UserPath("a.team"), "user a.team has no right to read this"},
		{wrongToken, "ACCESS", "/a", "the token of user nobody is wrong, or was replaced or revoked"},
		{"half-of-a-secret", "ACCESS", "/a", "the secret is wrong"},
	} {
		verb := map[string]wire.Request_Verb{"GET": wire.Request_GET, "PUT": wire.Request_SET, "ACCESS": wire.Request_ACCESS}[row.method]
		r := &wire.Request{Verb: &verb, Path: &row.path, Value: []byte(row.secret), Rev: new(store.Clobber)}
		resp := c.dial(row.secret).call(r)
		assert.Equal(t, wire.DetailPermission, resp.GetErrDetail())
		if strings.Contains(row.want, "user") { // the answers to secrets are those of the first release
			assert.Equal(t, row.want, string(resp.Value))
		}
		body := must(io.ReadAll(c.request(row.secret, strings.Replace(row.method, "ACCESS", "GET", 1), "/_/files"+row.path).Body))
		assert.T(t, strings.HasSuffix(string(body), row.want+"\n"), string(body))
	}
}

// A view shares the nodes of the directory of keys. It must still have exactly the keys of the user.
func TestViewOfManyKeys(t *testing.T) {
	c := newCluster(t)
	keyRule := func(from, to string) access.Rule { return access.Rule{Key: []byte(from), End: []byte(to), Read: true} }
	prefixes := c.rights(c.grant("prefixes", reads("/b"), keyRule("/d/1", "/d/2"), keyRule("/d/13", "/d/14"), keyRule("/a/7", "")))
	others := c.rights(c.grant("others", reads("/c"), keyRule("/a/10", "/a/5"), keyRule("/d/9", "\x00")))
	everything := c.rights(c.grant("all", keyRule("\x00", "\x00")))
	s, cost := store.New(1), 0.0
	for count := range 3000 {
		for _, dir := range []string{"/a/", "/b/", "/b-", "/c/", "/d/"} {
			m := store.Mutation{Op: store.Set, Path: etcdfile.Dir + etcdfile.Name(fmt.Append(nil, dir, count)), Guard: store.Clobber}
			s.Apply(m.Append(nil))
		}
		if count != 0 && count != 100 && count != 2999 {
			continue
		}
		for _, rights := range []*access.Rights{prefixes, others, everything} {
			var want, got []string
			for e := range s.Snapshot().All(store.MustParseGlob("/etcd/**")) {
				if rights.SeesAll(e.Path) {
					want = append(want, e.Path)
				}
			}
			view := rights.View(s.Snapshot())
			for e := range view.All(store.MustParseGlob("/etcd/**")) {
				rev, _ := view.Stat(e.Path)
				assert.Equal(t, e.Rev, rev)
				got = append(got, e.Path)
			}
			_, listed := view.Stat("/etcd/kv")
			assert.T(t, slices.Equal(want, got) && listed == len(want), rights.User(), count)
		}
		cost = testing.AllocsPerRun(1, func() {
			s.Apply(store.Mutation{Op: store.Set, Path: "/x", Guard: store.Clobber}.Append(nil))
			prefixes.View(s.Snapshot())
		})
	}
	assert.T(t, cost < 1000, "allocations for a view of 4,000 keys:", cost)
}
