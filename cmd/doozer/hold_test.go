package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"sync"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer"
)

func TestHoldDeletesItsKeyAfterAPutOfAnEtcdClient(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	cl, path := c.dial(), keyPath("/dns/web")
	await := func(isWanted func(client.Event) bool) {
		for ev, err := range cl.WatchState(patiently(t), path) {
			assert.Equal(t, nil, err)
			if isWanted(ev) {
				return
			}
		}
		t.Fatal("the key has not changed")
	}
	hold := exec.CommandContext(t.Context(), "doozer", "hold", "-etcd", "-body", "first", "/dns/web", "cat")
	hold.Env = append(os.Environ(), fmt.Sprint(uriVariable, "=", c.addr), "GORACE="+e2e.RaceOptions())
	input, err := hold.StdinPipe()
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, hold.Start())
	await(client.Event.IsSet)

	c.putKey("/dns/web", "edited", 0)
	await(func(ev client.Event) bool { return ev.Session != "" && string(ev.Body) == "edited" })
	input.Close()
	assert.Equal(t, nil, hold.Wait())
	assert.Equal(t, "", c.state()[path])
}

// patiently returns a context that ends before the timeout of go test, which names no line.
func patiently(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), outputPatience)
	t.Cleanup(cancel)
	return ctx
}

// A verbCounter counts the requests that pass through it to a server.
type verbCounter struct {
	mu     sync.Mutex
	counts map[wire.Request_Verb]int
}

// serve returns an address that leads to a server.
func (v *verbCounter) serve(t *testing.T, addr string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	assert.Equal(t, nil, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for front, err := l.Accept(); err == nil; front, err = l.Accept() {
			go v.forward(front, addr)
		}
	}()
	return l.Addr().String()
}

func (v *verbCounter) forward(front net.Conn, addr string) {
	defer front.Close()
	back, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	defer back.Close()
	go func() { _, _ = io.Copy(front, back) }()
	in := wire.NewReader(io.TeeReader(front, back), 1<<20)
	for frame, err := in.Next(); err == nil; frame, err = in.Next() {
		var r wire.Request
		if wire.Decode(frame, &r) != nil {
			return
		}
		v.mu.Lock()
		v.counts[r.GetVerb()]++
		v.mu.Unlock()
	}
}

// Only a refused write makes hold look at the file that is in its way.
func TestHoldOnAFreePathMakesNoFurtherRequest(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	counter := verbCounter{counts: map[wire.Request_Verb]int{}}
	hold := exec.CommandContext(t.Context(), "doozer", "hold", "-ttl", "60", "/free", "true")
	hold.Env = append(os.Environ(), fmt.Sprint(uriVariable, "=", counter.serve(t, c.addr)), "GORACE="+e2e.RaceOptions())
	assert.Equal(t, nil, hold.Run())
	counter.mu.Lock()
	defer counter.mu.Unlock()
	released := map[wire.Request_Verb]int{ // of 1.15.0
		wire.Request_LATEST: 1, wire.Request_GET: 1, wire.Request_OPEN: 1, wire.Request_SET: 1,
		wire.Request_WATCH: 2, wire.Request_CANCEL: 1, wire.Request_END: 1,
	}
	assert.Equal(t, 1, counter.counts[wire.Request_SET])
	counter.counts[wire.Request_REV] = 0 // a client on a busy machine also asks whether its server is alive
	for verb, n := range counter.counts {
		assert.T(t, n <= released[verb], verb, n)
	}
}

func TestHoldLeavesTheKeyOfAnEtcdClient(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	c.putKey("/dns/web", "theirs", c.grantLease())
	c.paste("doozer hold -etcd -body mine /dns/web true")
	assert.Equal(t, "theirs", c.state()[keyPath("/dns/web")])
}
