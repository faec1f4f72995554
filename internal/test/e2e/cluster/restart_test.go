package cluster

import (
	"strconv"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// restarts are what operators and their tools do to running hosts. No script waits for the cluster, because operators
// and supervisors do not.
var restarts = []struct {
	name     string
	hosts    int
	founders int
	script   string
}{
	{"again and again", 3, 3, `
		for round in 1 2; do
			for n in 1 2 3; do restart $n; done
			restart 1 2 3
			restart 2 3
			restart 1
		done`},
	{"with observers", 5, 3, `
		for n in 4 1 5 2 3; do restart $n; done
		restart 1 2 3`},
	{"all members at once, by supervisors", 5, 3, `
		for n in 1 2 3 4 5; do : >"$dir/again.$n"; done
		kill $(for n in 1 2 3 4 5; do pid $n; done)
		for n in 1 2 3 4 5; do until [ -s "$dir/again.$n" ]; do sleep 0.01; done; done`},
}

func TestRestarts(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	for _, r := range restarts {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, Options{Hosts: r.hosts, Founders: r.founders, Flags: testFlags})
			t.Cleanup(func() { c.sh(t, `rm -f "$dir"/again.*`) }) // supervisors let their nodes end
			c.sh(t, `
				start $(seq $founders)
				voting $(seq $founders)`)
			if r.hosts > r.founders {
				c.sh(t, "start 4 5; for n in 4 5; do eventually member $n; done")
			}
			c.sh(t, "doozer set /kept -1 <<<'from before'")
			w := c.work(t, r.hosts)
			w.progress(t)
			c.sh(t, r.script)
			w.progress(t)
			c.sh(t, `
				eventually voters $founders
				[ "$(doozer get /kept)" = "from before" ]`)
			t.Logf("longest time without a write: %v", w.Gap())
			w.end(t, c.voters(t)...)
		})
	}
}

// voters returns the hosts whose nodes take writes.
func (c *Cluster) voters(t *testing.T) (hosts []int) {
	t.Helper()
	out := c.sh(t, "for n in $(seq "+strconv.Itoa(c.Hosts)+"); do ! voter $n || echo $n; done")
	for _, n := range strings.Fields(out) {
		host, err := strconv.Atoi(n)
		assert.Equal(t, nil, err)
		hosts = append(hosts, host)
	}
	return hosts
}

// A single node has no other node that keeps its data. After a restart it founds an empty cluster.
func TestSingleNodeRestartsEmpty(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Options{Hosts: 1, Flags: testFlags})
	c.sh(t, `
		start 1
		doozer set /kept -1 <<<"from before"
		restart 1
		serving 1
		[ -z "$(doozer get /kept)" ]
		doozer set /kept 0 <<<"afterwards"`)
}

// The only voter has died. All other nodes restart, at once or in turn. The data must stay, and writes must go on.
func TestRestartsWithoutAVoter(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	c := newCluster(t, Options{Hosts: 3, Flags: testFlags})
	c.sh(t, `
		run 1 -a $(addr 1)
		serving 1
		start 2 3
		doozer set /kept -1 <<<"from before"
		for n in 2 3; do eventually member $n; done
		kill -9 $(pid 1)
		ended 1
		restart 2 3
		restart 2
		restart 3
		serving 2 3
		for n in 2 3; do [ "$(ask $n get /kept)" = "from before" ]; done
		doozer set /kept -1 <<<"afterwards"`)
}

// The cluster has grown from doozerd -l A, so it has one slot. Each host is started again by the command that it had.
func TestRestartsOfGrownCluster(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	needHosts(t) // at a loopback address, a process without -a creates a cluster at once
	for name, script := range map[string]string{
		"in turn": "for n in 1 2 3 3 2 1; do restart $n; done",
		"at once": "restart 1 2 3",
		"the first host is killed": `
			kill -9 $(pid 1)
			ended 1
			run 1
			voting 1 # at first, it serves the data of the others as an observer`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, Options{Hosts: 3, Flags: testFlags})
			c.sh(t, `
				run 1
				serving 1
				doozer set /kept -1 <<<"from before"
				for n in 2 3; do run $n -a $(addr 1); done
				serving 2 3`)
			c.sh(t, script)
			c.sh(t, `
				serving 1 2 3
				doozer set /after -1 <<<"written"
				has() { [ "$(ask $1 get /kept), $(ask $1 get /after)" = "from before, written" ]; }
				for n in 1 2 3; do eventually has $n; done`)
		})
	}
}
