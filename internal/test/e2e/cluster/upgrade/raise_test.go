package upgrade

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// atLevel3 returns a cluster of the last release at level 3, and a function that runs scripts in which $old and $new are programs.
func atLevel3(t *testing.T, isDurable bool) (c *cluster.Cluster, run func(script string)) {
	env := []string{"bridge=" + filepath.Dir(bridge.Doozerd), "old=" + filepath.Dir(last.Doozerd), "new=" + filepath.Dir(present.Doozerd)}
	c, err := cluster.New(present, cluster.Options{Hosts: hosts, Env: env})
	assert.Equal(t, nil, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.Logs())
		}
		c.Close()
	})
	run = func(script string) {
		t.Helper()
		sh(t, c, diskWords+script)
	}
	if isDurable {
		run("disks 1 2 3")
		writeDisksOfLevel3(t, c)
		run(`PATH="$old:$PATH" start 1 2 3`)
	} else {
		run(`PATH="$bridge:$PATH" start 1 2 3; voting 1 2 3; PATH="$bridge:$PATH" ask 1 backup $dir/saved; power_cut
			flags="$flags -recover $dir/saved" PATH="$old:$PATH" start 1 2 3`)
	}
	run("voting 1 2 3; is_at 1 3" + untilNext(t, c.Addr(1))) // a recovery suspends locks
	return c, run
}

// Under writes, the cluster stays at level 3 while a host runs the last release, or is stopped. Hosts go back at both levels.
func TestClusterRaisesItselfAndKeepsTheWayBack(t *testing.T) {
	for name, isDurable := range map[string]bool{"in memory": false, "durable": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, run := atLevel3(t, isDurable)
			w, err := c.StartWorkload(hosts)
			assert.Equal(t, nil, err)
			t.Cleanup(w.Close)
			move := func(programs string, moved ...int) {
				t.Helper()
				for _, n := range moved {
					run(fmt.Sprint("move ", n, " ", programs, untilNext(t, c.Addr(n)), "through"))
					assert.Equal(t, nil, w.Progress(10))
				}
			}

			move("$new", 1, 2)
			move("$old", 2, 1)
			run("for n in 1 2 3; do is_at $n 3; done")
			move("$new", 1, 2)
			run(`eventually awaits 1 3
				down 3
				eventually awaits 1 3
				[[ $(ask 1 status) != *'doozer upgrade'* ]]`)
			assert.Equal(t, nil, w.Progress(10))
			run("is_at 1 3; launch 3" + untilNext(t, c.Addr(3)) + "for n in 1 2 3; do eventually is_at $n 4; fails awaits $n 3; done")
			move("$old", 1, 2, 3)
			run("for n in 1 2 3; do is_at $n 4; done")
			assert.Equal(t, nil, w.End(1, 2, 3))
			assert.Equal(t, nil, c.Complaints())
		})
	}
}

func TestCommandRaisesWhileAHostIsDown(t *testing.T) {
	t.Parallel()
	c, run := atLevel3(t, true)
	run("move 1 $new" + untilNext(t, c.Addr(1)) + "move 2 $new" + untilNext(t, c.Addr(2)) + `
		down 3
		[ "$(ask 1 upgrade)" = 'the cluster is at level 4' ]
		PATH="$old:$PATH" launch 3` + untilNext(t, c.Addr(3)) + "is_at 3 4; through")
	assert.Equal(t, nil, c.Complaints())
}
