package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/internal/test/need"
)

// A process with this ulimit -d has 128 MiB of usable memory. The kernel ends it if it needs more.
const (
	smallCap   = 224 << 20
	smallQuota = 24 << 20
)

// largeCap leaves 320 MiB.
const largeCap = 384 << 20

var largeValue = bytes.Repeat([]byte("v"), 500_000)

// cappedBins returns programs whose doozerd cannot allocate more than limit bytes.
func cappedBins(t *testing.T, limit int) Binaries {
	plain := bins
	if isRaced() { // the race detector alone needs more than the limit
		var err error
		plain, err = Build(t.TempDir())
		assert.Equal(t, nil, err)
	}
	capped := Binaries{Doozerd: filepath.Join(t.TempDir(), "doozerd"), Doozer: plain.Doozer}
	script := fmt.Sprintf("#!/bin/sh\nulimit -c 0\nulimit -d %d\nexec '%s' \"$@\"\n", limit>>10, plain.Doozerd)
	syscall.ForkLock.RLock() // a child of another test must not inherit the open file: then it could not be executed
	defer syscall.ForkLock.RUnlock()
	assert.Equal(t, nil, os.WriteFile(capped.Doozerd, []byte(script), 0o755))
	return capped
}

// A cappedCluster has three voters with journals. The first one has more memory than the others.
type cappedCluster struct {
	t     *testing.T
	bins  [3]Binaries
	flags [3][]string
	nodes [3]*Node
	etcd  string // address at the first node
}

func newCappedCluster(t *testing.T) *cappedCluster {
	c := &cappedCluster{t: t, bins: [3]Binaries{cappedBins(t, largeCap), cappedBins(t, smallCap), cappedBins(t, smallCap)}}
	addrs := reservePorts(t, 4)
	c.etcd = addrs[3]
	for i := range c.flags {
		c.flags[i] = []string{"-l", addrs[i], "-a", strings.Join(addrs[:3], ","), "-pulse", "1", "-journal", filepath.Join(t.TempDir(), "journal")}
	}
	c.flags[0] = append(c.flags[0], "-etcd", c.etcd, "-w", alone, "-web-edit")
	t.Cleanup(c.kill)
	c.start()
	return c
}

func reservePorts(t *testing.T, n int) (addrs []string) {
	for range n {
		l, err := net.Listen("tcp", alone)
		assert.Equal(t, nil, err)
		defer l.Close()
		addrs = append(addrs, l.Addr().String())
	}
	return addrs
}

func (c *cappedCluster) start() {
	var all errgroup.Group
	for i := range c.nodes {
		all.Go(func() (err error) {
			c.nodes[i], err = c.bins[i].Start(Options{Flags: c.flags[i]})
			return err
		})
	}
	assert.Equal(c.t, nil, all.Wait())
}

// kill kills all nodes. None may have exited before.
func (c *cappedCluster) kill() {
	for i, n := range c.nodes {
		if c.nodes[i] = nil; n != nil {
			select {
			case <-n.exited:
				c.t.Errorf("node %d has died: %.300s", i, n.Stderr())
			default:
				_ = n.Kill()
			}
		}
	}
}

func (c *cappedCluster) dial(i int) *client.Client {
	cl, err := client.DialConfig(c.t.Context(), client.Config{Addrs: []string{c.nodes[i].Addr}})
	assert.Equal(c.t, nil, err)
	c.t.Cleanup(func() { cl.Close() })
	return cl
}

// awaitStatus waits until the status of a node fulfils a condition.
func awaitStatus(t *testing.T, cl *client.Client, what string, ok func(*clusterstatus.Status) bool) {
	t.Helper()
	poll := time.NewTicker(20 * time.Millisecond)
	defer poll.Stop()
	for begin := time.Now(); ; <-poll.C {
		var s clusterstatus.Status
		text, err := cl.Status(t.Context())
		assert.Equal(t, nil, errors.Join(err, json.Unmarshal(text, &s)))
		if ok(&s) {
			return
		}
		assert.T(t, time.Since(begin) < Patience, "no status with "+what, string(text))
	}
}

// flood calls write with ever new numbers on some goroutines, until each has been refused for lack of space.
func flood(t *testing.T, writers int, write func(writer, i int) error) {
	t.Helper()
	var all sync.WaitGroup
	for writer := range writers {
		all.Go(func() {
			for i := writer; ; i += writers {
				err := write(writer, i)
				if err == nil || errors.Is(err, client.ErrUnknownOutcome) { // on a busy machine
					continue
				}
				if !errors.Is(err, client.ErrNoSpace) && rpctypes.Error(err) != rpctypes.ErrNoSpace {
					t.Error("not refused for lack of space:", err)
				}
				return
			}
		})
	}
	all.Wait()
	if t.Failed() {
		t.FailNow()
	}
}

func httpCall(t *testing.T, method, url, body string) (status int, answer string) {
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	assert.Equal(t, nil, err)
	r.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(r)
	assert.Equal(t, nil, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	assert.Equal(t, nil, err)
	return resp.StatusCode, string(text)
}

// Clients write without end through each interface, at nodes whose memory the kernel limits. No node dies, a lock
// stays, writes resume after a delete, and the full cluster comes back after all nodes were killed.
func TestMemoryCap(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	c, ctx := newCappedCluster(t), t.Context()
	clients := []*client.Client{c.dial(0), c.dial(1), c.dial(2)}
	first, web := clients[0], strings.TrimSuffix(c.nodes[0].Web, "/")
	for _, cl := range clients {
		awaitStatus(t, cl, "the lowest quota", func(s *clusterstatus.Status) bool { return s.Writable && s.Quota == smallQuota })
	}
	conn, err := grpc.NewClient(c.etcd, grpc.WithTransportCredentials(insecure.NewCredentials()))
	assert.Equal(t, nil, err)
	defer conn.Close()
	kv, leases, maintenance := pb.NewKVClient(conn), pb.NewLeaseClient(conn), pb.NewMaintenanceClient(conn)
	session, err := c.dial(1).OpenSession(ctx, client.SessionConfig{TTL: time.Minute})
	assert.Equal(t, nil, err)
	lock, err := session.Lock(ctx, "/lock")
	assert.Equal(t, nil, err)
	set := func(cl *client.Client, path string, value []byte) error {
		_, err := cl.Set(ctx, path, client.Clobber, value)
		return err
	}
	var large []string              // paths of the large files
	makeRoom := func(bytes int64) { // until the data is so far below the quota
		awaitStatus(t, first, "room", func(s *clusterstatus.Status) bool {
			for missing := s.Size + bytes - s.Quota; missing > 0; missing -= int64(len(largeValue)) {
				assert.Equal(t, nil, first.Del(ctx, large[0], client.Clobber))
				large = large[1:]
			}
			return s.Size+bytes <= s.Quota
		})
	}

	// Large values, at all nodes at once.
	flood(t, 12, func(writer, i int) error { return set(clients[writer%3], fmt.Sprint("/large/", i), largeValue) })
	assert.Equal(t, nil, first.Nop(ctx))
	for e, err := range first.WatchState(ctx, "/large/*") {
		if assert.Equal(t, nil, err); e.IsStateEnd() {
			break
		}
		large = append(large, e.Path)
	}

	// Waits and watches, until the full nodes refuse them.
	floodWaits(t, c.nodes[1])
	floodEtcdWatches(t, conn)

	// Rewrites of twice the usable memory, while slow readers are at ever new versions of the files.
	for i := range 400 {
		if i%len(large) == 0 {
			assert.Equal(t, nil, dial(t, c.nodes[2].Addr).Send("tag=1 WATCH path=/large/*"))
			rev, err := clients[2].Rev(ctx)
			assert.Equal(t, nil, err)
			_, err = clients[2].WalkAt(ctx, "/**", 0, rev)
			assert.Equal(t, nil, err)
		}
		assert.Equal(t, nil, set(first, large[i%len(large)], largeValue))
	}

	// Each other kind of write gets some room, and fills it.
	for name, write := range map[string]func(_, i int) error{
		"tiny files": func(_, i int) error { return set(first, fmt.Sprint("/tiny/", i), nil) },
		"deep paths": func(_, i int) error { return set(first, fmt.Sprint("/deep/", i, strings.Repeat("/d", 100)), nil) },
		"keys of etcd": func(_, i int) error {
			_, err := kv.Put(ctx, &pb.PutRequest{Key: fmt.Append(nil, i), Value: largeValue[:10_000]})
			return err
		},
		"leases": func(int, int) error {
			_, err := leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 60})
			return err
		},
	} {
		t.Log(name)
		makeRoom(100_000)
		flood(t, 16, write)
	}
	makeRoom(100_000)
	lease, err := leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 60})
	assert.Equal(t, nil, err)
	flood(t, 1, func(_, i int) error {
		status, answer := httpCall(t, "POST", web+"/_/edit", fmt.Sprintf(`{"op":"set","path":"/web/%d","value":"%s"}`, i, largeValue[:50_000]))
		switch {
		case status == http.StatusOK:
			return nil
		case status == http.StatusInsufficientStorage && strings.Contains(answer, "the quota is 24 MiB: delete files"):
			return client.ErrNoSpace
		}
		return errors.New(answer)
	})

	// The cluster is full, and says so everywhere.
	assert.Equal(t, nil, clients[2].Nop(ctx))
	assert.T(t, strings.Contains(call(t, dial(t, c.nodes[2].Addr), "SET path=/more rev=0 value=%s", strings.Repeat("x", 5000)), "the quota is 24 MiB: delete files"))
	flood(t, 1, func(int, int) error { // the reserve ends, too
		_, err := first.OpenSession(ctx, client.SessionConfig{})
		return err
	})
	alarms, err := maintenance.Alarm(ctx, &pb.AlarmRequest{})
	assert.T(t, err == nil && len(alarms.Alarms) == 1 && alarms.Alarms[0].Alarm == pb.AlarmType_NOSPACE, alarms, err)
	_, metrics := httpCall(t, "GET", web+"/metrics", "")
	assert.T(t, strings.Contains(metrics, fmt.Sprintf("\ndoozerd_quota_bytes %g\n", float64(smallQuota))))

	// What adds no data of clients continues.
	assert.Equal(t, nil, set(first, "/ctl/cal/7", nil))
	_, err = kv.Compact(ctx, &pb.CompactionRequest{Revision: alarms.Header.Revision})
	assert.Equal(t, nil, err)
	renewals, err := leases.LeaseKeepAlive(ctx)
	assert.Equal(t, nil, errors.Join(err, renewals.Send(&pb.LeaseKeepAliveRequest{ID: lease.ID})))
	renewed, err := renewals.Recv()
	assert.T(t, renewed.GetTTL() > 0, err)
	_, rev, err := first.Get(ctx, "/lock", client.Now)
	assert.Equal(t, []any{lock.Token(), nil, nil}, []any{rev, err, lock.Context().Err()})
	out, err := doozer(t, c.nodes[2], "backup", filepath.Join(t.TempDir(), "backup")).CombinedOutput()
	assert.Equal(t, nil, err, string(out))

	// Writes resume after a delete.
	makeRoom(100_000)
	assert.Equal(t, nil, set(first, "/after", nil))
	alarms, err = maintenance.Alarm(ctx, &pb.AlarmRequest{})
	assert.T(t, err == nil && len(alarms.Alarms) == 0, alarms, err)
	_, page := httpCall(t, "GET", web+"/_/status", "")
	assert.T(t, strings.Contains(page, "of the quota of 24 MiB") || strings.Contains(page, "has reached the quota"), page)

	// The data loads in the same memory, although it is far above a lower quota.
	rev, err = first.Rev(ctx)
	assert.Equal(t, nil, errors.Join(err, first.Sync(ctx, rev)))
	c.kill()
	c.flags[2] = append(c.flags[2], "-quota", "1MiB")
	c.start()
	for i := range c.nodes {
		cl := c.dial(i)
		awaitStatus(t, cl, "all data", func(s *clusterstatus.Status) bool { return s.Writable && s.Quota == 1<<20 && s.Size > smallQuota*9/10 })
		assert.T(t, errors.Is(set(cl, "/more", largeValue[:5000]), client.ErrNoSpace))
		assert.Equal(t, nil, cl.Del(ctx, "/after", client.Clobber))
	}
}

// floodWaits leaves as many waits and watches at a node as it takes. Other clients must still be able to wait.
func floodWaits(t *testing.T, n *Node) {
	c := dial(t, n.Addr)
	for i := 0; ; {
		var requests []string
		for range 100 {
			i++
			requests = append(requests, fmt.Sprintf("tag=%d %s path=/never/%d/* rev=99999999", i, []string{"WAIT", "WATCH"}[i%2], i))
		}
		assert.Equal(t, nil, c.Send(append(requests, "tag=0 REV")...))
		if answer := receive(t, c); !strings.HasPrefix(answer, "tag=0 ") {
			assert.T(t, strings.Contains(answer, "4 MiB of memory for all clients"), answer)
			break
		}
	}
	other := dial(t, n.Addr)
	assert.Equal(t, nil, other.Send("tag=1 WAIT path=/never rev=99999999", "tag=0 REV"))
	assert.T(t, strings.HasPrefix(receive(t, other), "tag=0 "))
}

// floodEtcdWatches creates watches until the node refuses one. Their room must be free when their stream has ended.
func floodEtcdWatches(t *testing.T, conn *grpc.ClientConn) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	first := fillWatchStream(ctx, t, conn)
	assert.T(t, first > 0, "the first stream has no room")
	cancel()
	for begin := time.Now(); ; {
		ctx, cancel := context.WithCancel(t.Context())
		again := fillWatchStream(ctx, t, conn)
		cancel()
		if again >= first {
			return
		}
		assert.T(t, time.Since(begin) < Patience, "the watches of an ended stream still count", again, first)
	}
}

// fillWatchStream returns how many watches the node takes on a new stream. That needs memory, too, so it may be refused itself.
func fillWatchStream(ctx context.Context, t *testing.T, conn *grpc.ClientConn) (watches int) {
	const refusal = "10 MiB of memory"
	stream, err := pb.NewWatchClient(conn).Watch(ctx)
	assert.Equal(t, nil, err)
	request := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: bytes.Repeat([]byte("k"), 4000)}}
	for ; ; watches++ {
		_ = stream.Send(&pb.WatchRequest{RequestUnion: request}) // Recv returns the cause
		answer, err := stream.Recv()
		if watches == 0 && status.Code(err) == codes.ResourceExhausted {
			assert.T(t, strings.Contains(err.Error(), refusal), err)
			return 0
		}
		assert.Equal(t, nil, err)
		if answer.Canceled {
			assert.T(t, strings.Contains(answer.CancelReason, refusal), answer.CancelReason)
			return watches
		}
	}
}

// The data fits, but the requests and answers of all clients together would not.
func TestManyLargeMessagesAtOnce(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	ctx := t.Context()
	c := &cappedCluster{t: t, etcd: reservePorts(t, 1)[0]}
	t.Cleanup(c.kill)
	var err error
	c.nodes[0], err = cappedBins(t, largeCap).Start(Options{Flags: []string{"-etcd", c.etcd}})
	assert.Equal(t, nil, err)
	dialEtcd := func() pb.KVClient {
		conn, err := grpc.NewClient(c.etcd, grpc.WithTransportCredentials(insecure.NewCredentials()))
		assert.Equal(t, nil, err)
		t.Cleanup(func() { conn.Close() })
		return pb.NewKVClient(conn)
	}
	kv := dialEtcd()
	const keys = 40
	for i := range keys {
		_, err := kv.Put(ctx, &pb.PutRequest{Key: fmt.Append(nil, "k", i), Value: largeValue}, grpc.WaitForReady(true))
		assert.Equal(t, nil, err)
	}

	var readers errgroup.Group
	for range 20 {
		kv := dialEtcd()
		readers.Go(func() error {
			r, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}, grpc.MaxCallRecvMsgSize(2*keys*len(largeValue)))
			if err == nil && len(r.Kvs) != keys {
				err = fmt.Errorf("a range has %d keys", len(r.Kvs))
			}
			return err
		})
	}
	assert.Equal(t, nil, readers.Wait())

	clients, value := make([]*client.Client, 300), make([]byte, 1_000_000)
	for i := range clients {
		clients[i] = c.dial(0)
	}
	var writers errgroup.Group
	for _, cl := range clients {
		writers.Go(func() error {
			if _, err := cl.Set(ctx, "/large", client.Clobber, value); !errors.Is(err, client.ErrUnknownOutcome) { // on a busy machine
				return err
			}
			return nil
		})
	}
	assert.Equal(t, nil, writers.Wait())
	assert.Equal(t, nil, c.dial(0).Nop(ctx))
}
