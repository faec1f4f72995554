package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// faults lets nodes fail. All of them are members of the cluster again before the next fault begins.
type faults struct {
	c     *cluster.Cluster
	kinds []fault
	done  map[string]int
	ended atomic.Int64 // the sum of done
}

// A fault is a script that begins it, and one that ends it. Both get the numbers of the hosts in a random order.
type fault struct {
	name       string
	begin, end string
	wires      bool // it needs hosts with networks of their own
}

// quorumLosses are only for durable clusters. Others may lose their last writes.
var quorumLosses = []fault{
	{name: "two killed", begin: "kill -9 $(pid $1) $(pid $2); ended $1 $2", end: "serve $1 $2; voting $3"},
	{name: "all killed", begin: "kill -9 $(pid 1) $(pid 2) $(pid 3); ended 1 2 3", end: "serve 1 2 3"},
	{name: "all killed, one returns late", begin: "kill -9 $(pid 1) $(pid 2) $(pid 3); ended 1 2 3; serve $1 $2", end: "serve $3"},
	{name: "cut off, another killed", begin: "cut $1 $2; cut $1 $3; kill -9 $(pid $2); ended $2; launchDoozerd $2", end: "heal $1; serving $2; voting 1 2 3", wires: true},
}

var commonFaults = []fault{
	{name: "killed", begin: "kill -9 $(pid $1); ended $1", end: "serve $1"},
	{name: "stopped", begin: "kill -STOP $(pid $1)", end: "kill -CONT $(pid $1); voting $1"},
	{name: "two stopped", begin: "kill -STOP $(pid $1) $(pid $2)", end: "kill -CONT $(pid $1) $(pid $2); voting $1 $2"},
	{name: "cut off", begin: "cut $1 $2; cut $1 $3", end: "heal $1; voting $1", wires: true}, // clients still reach it
	{name: "deaf", begin: "deaf $1 $2; deaf $1 $3", end: "heal $1; voting $1", wires: true},
}

func faultsFor(durable bool) []fault {
	all := slices.Clone(commonFaults)
	if durable {
		all = slices.Concat(quorumLosses, all)
	}
	return slices.DeleteFunc(all, func(f fault) bool { return f.wires && !cluster.HaveHosts() })
}

// longest is how long a fault lasts at most. A voter is evicted after the 3 seconds of -timeout in doc/firedrill.sh.
const longest = 6 * time.Second

// A cluster is healthy for a while after a fault, and has load before the first one.
const healthyFor, loadedFor = 3 * time.Second, time.Second

// play lets one fault follow another until ctx ends. The first ones are each fault once.
func (f *faults) play(ctx context.Context, r *rand.Rand) error {
	for k := 0; ctx.Err() == nil; k++ {
		wait(ctx, loadedFor)
		next := f.kinds[r.IntN(len(f.kinds))]
		if k < len(f.kinds) {
			next = f.kinds[k]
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
		f.ended.Add(1)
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
