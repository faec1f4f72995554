package e2e

import (
	"context"
	"errors"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/cause"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/wire"
)

func clientWith(t *testing.T, n *Node, secret string) *client.Client {
	t.Helper()
	uri := "doozer:?ca=" + n.Addr
	if secret != "" {
		uri += "&sk=" + secret
	}
	c, err := client.DialURI(t.Context(), uri, "", client.Config{})
	assert.Equal(t, nil, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// lockAt takes a lock with a session of its own.
func lockAt(t *testing.T, c *client.Client, path string) (*client.Session, *client.Lock) {
	t.Helper()
	s, err := c.OpenSession(t.Context(), client.SessionConfig{TTL: time.Minute})
	assert.Equal(t, nil, err)
	l, err := s.Lock(t.Context(), path)
	assert.Equal(t, nil, err)
	return s, l
}

// causesAfter returns the causes that a client sees after a rev, by path. It checks that no address includes a cause.
func causesAfter(t *testing.T, c *client.Client, glob string, rev int64) map[string]string {
	t.Helper()
	causes := map[string]string{}
	for ev, err := range c.History(t.Context(), glob, rev+1) {
		assert.Equal(t, nil, err)
		assert.T(t, !strings.Contains(ev.Addr, "#"), ev.Addr)
		if ev.Cause.Kind != "" && !strings.HasPrefix(ev.Path, "/ctl/session/") {
			causes[ev.Path] = ev.Cause.String()
		}
	}
	return causes
}

func textAt(t *testing.T, url string) string {
	t.Helper()
	answer, err := http.Get(url)
	assert.Equal(t, nil, err)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	assert.Equal(t, nil, err)
	return string(text)
}

func TestCausesOfGoSessions(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	flags := []string{"-journal", filepath.Join(t.TempDir(), "journal"), "-durable", "-w", "127.0.0.1:0", "-l", alone}
	n, err := bins.Start(Options{Flags: flags})
	assert.Equal(t, nil, err)
	defer n.Kill() // unless it has been stopped
	c := clientWith(t, n, "")

	_, l := lockAt(t, c, "/lock/unlocked")
	assert.Equal(t, nil, l.Unlock(ctx))
	s, _ := lockAt(t, c, "/lock/closed")
	assert.Equal(t, nil, s.Close(ctx))
	s, _ = lockAt(t, c, "/lock/marked")
	assert.Equal(t, nil, c.MarkSession(ctx, s.ID()))
	assert.Equal(t, nil, s.Close(ctx))
	_, l = lockAt(t, c, "/lock/deleted")
	assert.Equal(t, nil, c.Del(ctx, l.Path(), l.Token()))

	got := causesAfter(t, c, "/lock/*", 0)
	assert.T(t, strings.HasPrefix(got["/lock/marked"], "broken by 127."), got)
	assert.Equal(t, map[string]string{"/lock/unlocked": "released", "/lock/closed": "released", "/lock/marked": got["/lock/marked"]}, got)
	const counted = `doozerd_lock_ends_total{cause="released",holder="session"} `
	assert.T(t, strings.Contains(textAt(t, n.Web+"metrics"), counted+"2\n"))

	// A client that does not ask for causes, as that of 1.17.0, gets the plain address.
	conn := dial(t, n.Addr)
	const watch = "WATCH tag=1 path=/lock/closed rev=1 #36:varint=1"
	assert.T(t, strings.Contains(call(t, conn, watch), "flags=4"))
	deletion, err := conn.RecvBytes()
	assert.Equal(t, nil, err)
	event, err := wire.DecodeResponse(deletion)
	assert.Equal(t, nil, err)
	assert.T(t, event.GetFlags() == wire.FlagDel && regexp.MustCompile(`^[\d.]+:\d+$`).MatchString(event.GetAddr()), event)

	// The journal keeps the causes. A restart does not count them again, which would raise an alert.
	c.Close()
	assert.Equal(t, nil, n.Stop())
	n = start(t, append(flags, "-l", n.Addr)...)
	log, err := doozer(t, n, "log", "-who", "/lock/closed").Output()
	assert.Equal(t, nil, err)
	assert.T(t, regexp.MustCompile(`deleted  -  [\d.]+:\d+  released\n$`).Match(log), string(log))
	assert.T(t, strings.Contains(textAt(t, n.Web+"metrics"), counted+"0\n"))
}

func TestUserSeesOnlyTheCausesOfItsFiles(t *testing.T) {
	t.Parallel()
	n := startWith(t, Options{Env: []string{"DOOZER_RWSECRET=w", "DOOZER_ROSECRET=r"}})
	token, err := doozer(t, n, "-a", n.Addr+"&sk=w", "grant", "shop", "-read", "/shop").Output()
	assert.Equal(t, nil, err)
	admin := clientWith(t, n, "w")
	for _, path := range []string{"/shop/lock", "/billing/lock"} {
		s, _ := lockAt(t, admin, path)
		assert.Equal(t, nil, admin.MarkSession(t.Context(), s.ID()))
		assert.Equal(t, nil, s.Close(t.Context()))
	}
	shop := clientWith(t, n, strings.TrimSpace(string(token)))
	assert.Equal(t, map[string]string{"/shop/lock": "broken by admin"}, causesAfter(t, shop, "/**", 0))
	assert.Equal(t, 2, len(causesAfter(t, admin, "/**", 0)))
}

// The client is an administrator, and tries each way to write a cause or a mark.
func TestNoClientBlamesAnother(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := clientWith(t, start(t), "")
	isRefused := func(_ int64, err error) bool { return errors.As(err, new(*client.Error)) }
	blaming := wire.WithClaim(ctx, cause.Cause{Kind: cause.Broken, Detail: "alice"})
	const mark = "\nmarked\nmarked-by alice\n"

	_, l := lockAt(t, c, "/del")
	assert.Equal(t, nil, c.Del(blaming, l.Path(), l.Token()))
	s, err := c.OpenSession(ctx, client.SessionConfig{TTL: time.Minute, Owner: mark})
	assert.Equal(t, nil, err)
	_, err = s.Lock(ctx, "/end")
	assert.Equal(t, nil, err)
	assert.T(t, isRefused(c.Set(ctx, "/ctl/session/"+s.ID(), client.Clobber, []byte(mark))))
	assert.Equal(t, nil, s.Close(blaming))

	restore := func(ctx context.Context, ops ...keyspace.Op) {
		assert.Equal(t, nil, c.RestoreKeys(ctx, &keyspace.Txn{Then: ops}, 0))
	}
	grant := keyspace.Lease{ID: 1, TTL: 3600, Marked: true, MarkedBy: "alice"}.Op(keyspace.Grant)
	restore(ctx, keyspace.Op{Kind: keyspace.Nested, Txn: keyspace.Do(grant)}, keyspace.Op{Kind: keyspace.Put, Range: keyspace.Range{Key: []byte("k")}, Lease: 1})
	assert.T(t, isRefused(c.Set(ctx, keyspace.LeasePath(1), client.Clobber, []byte(mark))))
	restore(ctx, keyspace.Op{Kind: keyspace.Revoke, Lease: 1})

	causes := causesAfter(t, c, "/**", 0)
	assert.Equal(t, []string{"", "", "broken"}, []string{causes["/del"], causes["/end"], causes["/etcd/kv/k"]})
}
