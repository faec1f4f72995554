package cluster

import (
	"testing"

	"github.com/ha/doozerd/internal/test/need"
)

// A node that boots by a DzNS waits while that looks for its own cluster, is an observer, or has no majority.
func TestBootWaitsForTheDzNS(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	c := newCluster(t, Options{Hosts: 6, Founders: 3, Flags: testFlags})
	c.sh(t, `
		boot() { run $1 -c $2 -b "doozer:?ca=$(addr $3)"; }
		waits() { logs $1 "waiting for the DzNS"; }
		launch 1
		logs 1 "looking for the cluster"
		boot 4 app 1
		waits 4
		start 2
		serving 4
		[ "$(ask 1 get /ctl/boot/app)" = "$(id 4)" ]

		start 3
		from 1 eventually voter 3 # a node that claims the slot just then would make it again
		ask 1 del /ctl/cal/2 -1
		observer() { ! ask 3 -timeout 5s nop 2>/dev/null && ask 3 rev; }
		from 1 eventually observer
		boot 5 other 3
		waits 5
		ask 1 set /ctl/cal/2 -1 </dev/null
		serving 5

		from 1 eventually voter 3
		kill -STOP $(pid 2) $(pid 3)
		boot 6 third 1
		kill -CONT $(pid 2) $(pid 3)
		serving 6`)
}

// No second cluster is founded if the DzNS of the first one has lost its data, nor while other hosts are about to found
// one.
func TestBootFoundsNoSecondCluster(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	c := newCluster(t, Options{Hosts: 6, Founders: 2, Flags: testFlags})
	c.sh(t, `
		run 3 -c ns
		serving 3
		boot() { run $1 -b "doozer:?ca=$(addr 3)" "${@:2}"; }
		boot 4
		serving 4
		ask 4 set /kept -1 <<<kept
		[ "$(ask 3 get /ctl/boot/local)" = "$(id 4)" ]
		kill -9 $(pid 3)
		ended 3
		run 3 -c ns -a $(addr 3) -a $(addr 6) # it has nobody to found a cluster with yet
		logs 3 "looking for the cluster"
		boot 5
		logs 5 "waiting for the DzNS"
		run 6 -c ns -a $(addr 3) -a $(addr 6)
		serving 3 6 5
		[ "$(ask 5 get /kept)" = kept ]
		told() { [ "$(ask 3 get /ctl/boot/local)" = "$(id 4)" ]; }
		from 3 eventually told

		kill -9 $(pid 4) $(pid 5)
		ended 4 5
		launch 1
		logs 1 "looking for the cluster"
		boot 4 -a $(addr 1)
		logs 4 "looking for the cluster"
		start 2
		serving 1 4
		from 1 eventually member 4`)
}

// An operator need not wait for a cluster to form. As soon as a host listens, commands wait until it has joined.
func TestCommandWaitsForJoiningServer(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Options{Hosts: 3, Flags: testFlags})
	c.sh(t, `
		launch 1 2 3
		until ask 1 rev 2>said; do grep "connection refused" said; done`)
}
