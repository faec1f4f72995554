package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/journal/segments"
	"github.com/ha/doozerd/internal/past"
	"github.com/ha/doozerd/internal/test/need"
)

// untilHealthy returns as soon as all of some nodes report at the same time that they are healthy.
func untilHealthy(t *testing.T, nodes []*client.Client) {
	t.Helper()
	ctx := patient(t)
	for errs := make([]error, len(nodes)); ; {
		var group sync.WaitGroup
		for k, cl := range nodes {
			group.Go(func() { errs[k] = CheckHealth(ctx, cl) })
		}
		group.Wait()
		switch err := errors.Join(errs...); {
		case err == nil:
			return
		case ctx.Err() != nil:
			t.Fatalf("the cluster does not get healthy: %v", err)
		}
	}
}

// A cluster of three survives one crash. Once all nodes report that it is healthy again, it must survive the next one.
func TestCrashRightAfterRecovery(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	for name, busy := range map[string]bool{"idle": false, "busy": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, Options{Hosts: 3, Flags: testFlags})
			c.sh(t, "start 1 2 3; voting 1 2 3")
			var w *Workload
			if busy {
				w = c.work(t, 3)
			}
			c.sh(t, "kill -9 $(pid 1); ended 1; start 1")
			for _, next := range []int{2, 3, 1} {
				c.dieWhenHealthy(t, next)
				c.sh(t, fmt.Sprintf(`
					for n in 1 2 3; do [ $n = %d ] || ask $n nop; done
					ended %[1]d
					start %[1]d`, next))
			}
			if busy {
				c.sh(t, "voting 1 2 3")
				w.end(t, 1, 2, 3)
			}
		})
	}
}

// dieWhenHealthy kills host n as soon as all hosts report that the cluster is healthy.
func (c *Cluster) dieWhenHealthy(t *testing.T, n int) {
	t.Helper()
	var nodes []*client.Client
	for k := 1; k <= c.Hosts; k++ {
		cl, err := c.Dial(patient(t), k)
		assert.Equal(t, nil, err)
		defer cl.Close()
		nodes = append(nodes, cl)
	}
	victim, err := os.FindProcess(c.PID(n))
	assert.Equal(t, nil, err)
	untilHealthy(t, nodes)
	assert.Equal(t, nil, victim.Kill())
}

// A journal is given only the address of the server beside it. It must have every change although that server is restarted.
func TestJournalOutlivesItsServer(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Options{Hosts: 3, Flags: testFlags})
	c.sh(t, "start 1 2 3; voting 1 2 3")
	file := filepath.Join(t.TempDir(), "journal")
	journal := c.JournalCommand(1, file)
	assert.Equal(t, nil, journal.Start())
	defer func() {
		KillGroup(journal)
		_ = journal.Wait() // it was killed
	}()
	out := c.sh(t, fmt.Sprintf(`
		file=%s
		until [ -s $file ]; do sleep 0.01; done
		# Not through host 1: a request that arrives while it closes its port has an unknown outcome.
		(for k in $(seq 40); do ask 2 put /n $k; done) >/dev/null & writer=$!
		restart 1
		wait $writer
		doozer put /last 1 >/dev/null
		until doozer log -journal $file /last | grep -q /last; do sleep 0.01; done
		doozer log -journal $file /n | wc -l`, file))
	assert.Equal(t, "40", strings.TrimSpace(out))
}

// A node that keeps its journal itself has no history after a restart. It must get what it has missed from the others.
func TestJournalHasWhatARestartedNodeMissed(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Options{Hosts: 3, Flags: "-w false"})
	file := func(n int) string { return filepath.Join(c.dir, fmt.Sprint("journal", n)) }
	start := func(n int) (stop func()) {
		assert.Equal(t, nil, c.Launch(n, "-journal "+file(n)))
		return func() {
			_, err := c.Sh(fmt.Sprintf("kill $(pid %d); ended %[1]d; [ $(status %[1]d) = 0 ]", n))
			assert.Equal(t, nil, err)
		}
	}
	stop := start(1)
	start(2)
	start(3)
	ctx := patient(t)
	cl, err := c.Dial(ctx, 2)
	for err != nil && ctx.Err() == nil { // until it serves
		cl, err = c.Dial(ctx, 2)
	}
	assert.Equal(t, nil, err)
	defer cl.Close()
	var want []int64
	set := func() {
		rev, err := cl.Set(ctx, "/n", client.Clobber, nil)
		assert.Equal(t, nil, err)
		want = append(want, rev)
	}
	revs := func() (revs []int64) {
		r := past.New(past.Config{Journal: file(1), Segments: segments.List})
		_ = r.Changes(ctx, past.Selection{Path: "/n"}, past.Span{}, func(e past.Entry) error { // there may be no file yet
			if e.Edge == nil {
				revs = append(revs, e.Rev)
			}
			return nil
		})
		return revs
	}
	for len(revs()) == 0 { // until the journal has begun
		set()
	}
	want = want[slices.Index(want, revs()[0]):]
	stop()
	for range 20 {
		set()
	}
	start(1)
	for got := revs(); !slices.Contains(got, want[len(want)-1]); got = revs() {
		assert.Equal(t, nil, ctx.Err())
	}
	got := revs()
	assert.Equal(t, want, got[len(got)-len(want):])
}
