package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// faults lets nodes fail. All of them are members of the cluster again before the next fault begins.
type faults struct {
	c    *cluster.Cluster
	done map[string]int
}

func (f *faults) startAll() error {
	f.done = map[string]int{}
	_, err := f.c.Sh(cluster.EtcdFunctions + "serve 1 2 3")
	return err
}

// A fault is a script that begins it, and one that ends it. Both get the numbers of the hosts in a random order.
type fault struct {
	name       string
	begin, end string
	wires      bool // it needs hosts with networks of their own
}

// Only one node is killed at a time. The last write may be lost with two.
var all = []fault{
	{name: "killed", begin: "kill -9 $(pid $1); ended $1", end: "serve $1"},
	{name: "stopped", begin: "kill -STOP $(pid $1)", end: "kill -CONT $(pid $1); voting $1"},
	{name: "two stopped", begin: "kill -STOP $(pid $1) $(pid $2)", end: "kill -CONT $(pid $1) $(pid $2); voting $1 $2"},
	{name: "cut off", begin: "cut $1 $2; cut $1 $3", end: "heal $1; voting $1", wires: true}, // clients still reach it
	{name: "deaf", begin: "deaf $1 $2; deaf $1 $3", end: "heal $1; voting $1", wires: true},
}

// longest is how long a fault lasts at most. A voter is evicted after the 3 seconds of -timeout in doc/firedrill.sh.
const longest = 6 * time.Second

const healthyFor = 5 * time.Second

// play lets one fault follow another until ctx ends. The first ones are each fault once.
func (f *faults) play(ctx context.Context, r *rand.Rand) error {
	for k := 0; ctx.Err() == nil; k++ {
		next := all[r.IntN(len(all))]
		if k < len(all) {
			next = all[k]
		}
		if next.wires && !cluster.HaveHosts() {
			continue
		}
		order := r.Perm(hosts)
		set := fmt.Sprintf("%sset %d %d %d\n", cluster.EtcdFunctions, order[0]+1, order[1]+1, order[2]+1)
		if _, err := f.c.Sh(set + next.begin); err != nil {
			return err
		}
		wait(ctx, time.Duration(r.Int64N(int64(longest))))
		if _, err := f.c.Sh(set + next.end); err != nil {
			return err
		}
		f.done[next.name]++
		wait(ctx, healthyFor)
	}
	return nil
}

// wait returns after a time, or when ctx ends.
func wait(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
