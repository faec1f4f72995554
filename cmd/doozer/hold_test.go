package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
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
