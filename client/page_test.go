package client_test

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/test/testnode"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/server"
)

// collected returns the results of a listing, and its error as text.
func collected[T any](listing iter.Seq2[T, error]) (all []T, failure string) {
	for entry, err := range listing {
		if err != nil {
			return all, err.Error()
		}
		all = append(all, entry)
	}
	return all, ""
}

// oneByOne is a listing with one request for each offset.
func oneByOne[T any](at func(offset int) (T, error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for offset := 0; ; offset++ {
			entry, err := at(offset)
			if answer, ok := err.(*client.Error); ok && answer.Code == client.Range || !yield(entry, err) {
				return
			}
		}
	}
}

func TestPagesEqualSingleEntries(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { comparePages(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

func comparePages(t *testing.T, random *rand.Rand) {
	ctx := t.Context()
	pick := func(words string) string { all := strings.Fields(words); return all[random.IntN(len(all))] }
	l, err := net.Listen("tcp", "127.0.0.1:0")
	assert.Equal(t, nil, err)
	_, stop, err := testnode.Serve(l, peer.Config{History: 10_000, RecordLevel: true}, func(n *peer.Node) server.Config {
		return server.Config{Node: n, Desk: peer.Desk{Node: n}, RWSecret: "rw", ROSecret: "ro"}
	})
	assert.Equal(t, nil, err)
	defer stop()
	connect := func(secret string) *client.Client {
		c, err := client.DialConfig(ctx, client.Config{Addrs: []string{l.Addr().String()}, Secret: &secret})
		assert.Equal(t, nil, err)
		t.Cleanup(func() { c.Close() })
		return c
	}
	admin := connect("rw")
	user := access.User{Name: "team", Rules: []access.Rule{{Path: pick("/a /a/b"), Read: true}, {Path: pick("/a-b /c"), Read: true}}}
	token := user.NewToken()
	_, err = admin.Set(ctx, wire.UsersPath, client.Missing, user.Marshal())
	assert.Equal(t, nil, err)

	var revs []int64
	size := []int{3, 600, 6000}[random.IntN(3)]
	for range 12 {
		txn := admin.Txn()
		for _, n := range random.Perm(3000)[:200] {
			path := fmt.Sprintf("%s/%d", pick("/a /a /a /a /a/b /a/b/c /a-b /c"), n)
			if random.IntN(8) == 0 {
				txn.Del(path, client.Clobber)
			} else {
				txn.Set(path, client.Clobber, slices.Repeat([]byte{byte(n)}, random.IntN(size)))
			}
		}
		_, err := txn.Commit(ctx)
		assert.Equal(t, nil, err)
		large := []int{0, 0, 0, 100 << 10, 300 << 10}[random.IntN(5)] // the last one fits no page
		rev, err := admin.Set(ctx, fmt.Sprint("/a/", random.IntN(3000)), client.Clobber, make([]byte, large))
		assert.Equal(t, nil, err)
		revs = append(revs, rev)
	}

	for _, c := range []*client.Client{admin, connect(token)} {
		for _, rev := range []int64{revs[random.IntN(len(revs))], revs[len(revs)-1]} {
			glob := pick("/** /a/** /a/* /a*/1* /**/*7 /a/?? /c/* /none/**")
			want, failure := collected(oneByOne(func(n int) (client.Event, error) { return c.WalkAt(ctx, glob, n, rev) }))
			got, gotFailure := collected(c.Walk(ctx, glob, rev))
			paths, _ := collected(c.Paths(ctx, glob, rev))
			assert.Equal(t, []any{failure, len(want), len(want)}, []any{gotFailure, len(got), len(paths)}, glob)
			for i, file := range got {
				assert.T(t, !file.Time.IsZero(), file.Path)
				file.Time, file.Key = time.Time{}, nil // WalkAt does not ask for these
				assert.Equal(t, want[i], file)
				assert.Equal(t, file.Path, paths[i])
			}

			dir := pick("/ /a /a /a/b /c /none")
			names, failure := collected(oneByOne(func(n int) (string, error) { return c.GetdirAt(ctx, dir, n, rev) }))
			entries, gotFailure := collected(c.Entries(ctx, dir, rev))
			assert.Equal(t, []any{failure, len(names)}, []any{gotFailure, len(entries)}, dir)
			for i, name := range names {
				entry := client.Entry{Name: name}
				entry.Rev, entry.Len, err = c.Stat(ctx, strings.TrimSuffix(dir, "/")+"/"+name, rev)
				assert.Equal(t, nil, err)
				assert.Equal(t, entry, entries[i])
			}
		}
	}
}

// servePages answers listings of so many entries with full pages. The result returns the time of each request.
func servePages(n *network, entries int) (requests func() []time.Time) {
	var asked []time.Time
	n.serve("a:1", func(p *remote) {
		p.handshake(10)
		for r := p.next(); r != nil; r = p.next() {
			asked = append(asked, time.Now())
			end, flags := int(r.GetOffset()+r.GetLimit()), wire.FlagPage|wire.FlagMore
			if end >= entries {
				end, flags = entries, wire.FlagPage
			}
			var frames []byte
			for i := int(r.GetOffset()); i < end; i++ {
				frames = wire.AppendEvent(frames, &wire.Event{Path: fmt.Sprint(i)})
			}
			p.send(r, &wire.Response{Flags: &flags, Value: frames})
		}
	})
	return func() []time.Time {
		synctest.Wait() // requests for pages beyond the end may still be on their way
		return asked
	}
}

func TestSmallListingTakesOneRequest(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		requests := servePages(n, 1000)
		names, failure := collected(n.client("a:1").Getdir(t.Context(), "/", 10))
		assert.Equal(t, []any{1000, "", 1}, []any{len(names), failure, len(requests())})
	})
}

// A server keeps the rev of a listing only while requests come.
func TestSlowProgramKeepsRequesting(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		requests := servePages(n, 3000)
		count := 0
		for name, err := range n.client("a:1").Getdir(t.Context(), "/", 10) {
			assert.Equal(t, []any{fmt.Sprint(count), nil}, []any{name, err})
			count++
			time.Sleep(20 * time.Millisecond) // the program's work, on the fake clock
		}
		assert.Equal(t, 3000, count)
		asked := requests()
		for i := 1; i < len(asked); i++ {
			assert.T(t, asked[i].Sub(asked[i-1]) < time.Second, i)
		}
	})
}

func TestPagesGrowAgainAfterAPause(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		requests := servePages(n, 30000)
		count := 0
		for name, err := range n.client("a:1").Getdir(t.Context(), "/", 10) {
			assert.Equal(t, []any{fmt.Sprint(count), nil}, []any{name, err})
			if count++; count == 1 {
				time.Sleep(time.Second) // on the fake clock
			}
		}
		assert.T(t, count == 30000 && len(requests()) < 2000, count, len(requests()))
	})
}

func TestMalformedPageEndsTheListing(t *testing.T) {
	for _, frames := range []string{"", "\x00", "\x00\x00\x00\x09ab", "\x00\x00\x00\x01\xff"} {
		onNetwork(t, func(t *testing.T, n *network) {
			n.serve("a:1", answering(wire.Request_WALK, &wire.Response{Flags: new(wire.FlagPage | wire.FlagMore), Value: []byte(frames)}))
			files, failure := collected(n.client("a:1").Walk(t.Context(), "/**", 5))
			assert.T(t, len(files) == 0 && strings.Contains(failure, "malformed page"), failure)
		})
	}
}
