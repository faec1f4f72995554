package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/need"
)

// connect connects to host n, and to no other, until the test ends.
func (c *Cluster) connect(t *testing.T, n int) *client.Client {
	t.Helper()
	cl, err := c.Dial(t.Context(), n)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cl.Close() })
	return cl
}

// patient is a context of things that must happen.
func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), e2e.Patience)
	t.Cleanup(cancel)
	return ctx
}

func TestTwentyNodesAtOnce(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	c := newCluster(t, Options{Hosts: 20, Founders: 5, Flags: testFlags})
	c.sh(t, `
		launch $(seq 20)
		serving $(seq 20)
		voting 1 2 3 4 5
		for n in $(seq 20); do eventually member $n; done
		eventually voters 5`)
	w := c.work(t, 20)
	w.progress(t)
	w.end(t, UpTo(5)...)
}

// Two clusters of one name. A node of the one turns up at an address of the other: it is not let in, and neither learns
// anything of the other.
func TestCrossedClusters(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	c := newCluster(t, Options{Hosts: 6, Founders: 3, Flags: testFlags})
	c.sh(t, `
		start 1 2 3
		for n in 4 5 6; do run $n -a $(addr 4) -a $(addr 5) -a $(addr 6); done
		from 1 voting 1 2 3
		from 4 voting 4 5 6
		ask 1 set /who -1 <<<one
		ask 4 set /who -1 <<<other`)
	w := c.work(t, 3)
	c.sh(t, `
		kill -9 $(pid 3)
		ended 3
		run 3 -a $(addr 4)
		serving 3
		from 4 eventually member 3
		from 1 eventually voters 2
		! from 1 member 3
		[ "$(ask 1 get /who)" = one ]
		[ "$(ask 3 get /who)" = other ]`)
	assert.Equal(t, nil, w.compareNow(1, 2))
	c.sh(t, `
		kill $(pid 3)
		ended 3
		from 4 eventually voters 3
		run 3 -c strange -a $(addr 1)
		ended 3
		grep "a node of another cluster answers at $(addr 1)" $dir/log.3
		start 3
		from 1 eventually voter 3
		[ "$(ask 3 get /who)" = one ]
		[ "$(ask 4 get /who)" = other ]
		kill -9 $(pid 4) $(pid 5) $(pid 6)`)
	w.progress(t)
	w.end(t, 1, 2, 3)
}

// All voters die at once, and restart with their old host list. An observer that is not in the list has the data. The
// voters must find that out and go on with it, and not found an empty cluster. If nobody restarts them, the observer
// escapes, and other processes join it by its address.
func TestObserverKeepsDataOfDeadVoters(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	c := newCluster(t, Options{Hosts: 4, Founders: 3, Flags: testFlags})
	c.sh(t, `
		start 1 2 3
		voting 1 2 3
		run 4 -a $(addr 1) -a $(addr 2) -a $(addr 3)
		serving 4
		from 4 eventually member 4
		has() { [ "$(ask $1 get /kept)" = kept ]; }
		ask 1 set /kept -1 <<<kept
		from 4 eventually has 4
		kill -9 $(pid 1) $(pid 2) $(pid 3)
		ended 1 2 3
		start 1 2 3
		from 4 eventually voters 3
		for n in 1 2 3 4; do has $n; done
		kill -9 $(pid 1) $(pid 2) $(pid 3)
		ended 1 2 3
		eventually ask 4 escape $(id 4)
		for n in 1 2 3; do run $n -a $(addr 4); done
		serving 1 2 3
		from 4 eventually voters 3
		for n in 1 2 3 4; do has $n; done
		ask 4 set /kept -1 <<<still`)
}

// The survivor was behind when it escaped. A client comes to it with a rev of a file that the lost majority had decided.
// As a guard, that rev must not overwrite a newer file. A watch from that rev on must be told that it is in another
// history.
func TestSurvivorRejectsGuardsOfLostMajority(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	c := newCluster(t, Options{Hosts: 3, Flags: "-w false -hist 100000"})
	c.sh(t, `
		start 1 2 3
		voting 1 2 3
		has() { [ "$(ask $1 get /f)" = "$2" ]; }
		printf one | ask 1 set /f 0
		from 3 eventually has 3 one
		kill -STOP $(pid 3)`)
	filler := c.connect(t, 1)
	for range 1000 { // more than the sockets of host 3 hold; larger values would take another connection than the next write
		_, err := filler.Set(patient(t), "/filler", client.Clobber, make([]byte, 30_000))
		assert.Equal(t, nil, err)
	}
	c.sh(t, `
		has() { [ "$(ask $1 get /f)" = "$2" ]; }
		printf two | ask 1 set /f -1 >lost
		kill -9 $(pid 1) $(pid 2)
		ended 1 2
		kill -CONT $(pid 3)
		from 3 eventually ask 3 escape $(id 3) 2>said
		has 3 one
		printf acknowledged | ask 3 set /f -1 >kept
		! printf old | ask 3 set /f $(<lost) 2>said
		grep REV_MISMATCH said
		has 3 acknowledged
		printf new | ask 3 set /f $(<kept)
		has 3 new
		printf made | ask 3 set /only/there $(<lost)`)
	lost, err := strconv.ParseInt(strings.TrimSpace(c.sh(t, "cat lost")), 10, 64)
	assert.Equal(t, nil, err)
	cl := c.connect(t, 3)
	for _, err := range cl.Watch(patient(t), "/f", lost+1) {
		assert.T(t, errors.Is(err, client.ErrTooLate), err)
	}
}

// Load balancers must learn that no node is ready without a majority, even if an observer still hears a voter.
func TestNotReadyWithoutMajority(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	c := newCluster(t, Options{Hosts: 4, Founders: 3, Flags: testFlags + " -w true"})
	c.sh(t, `
		ready() {
			local code
			exec 9<>"/dev/tcp/$net.$1/8000"
			printf 'GET /readyz HTTP/1.0\r\n\r\n' >&9
			read -r _ code _ <&9
			[ "$code" = 200 ] || { [ "$code" = 503 ] && return 1; }
		}
		start 1 2 3
		run 4 -a $(addr 1) -a $(addr 2) -a $(addr 3)
		serving 4
		from 4 eventually member 4
		for n in 1 2 3 4; do from $n eventually ready $n; done
		kill -STOP $(pid 2) $(pid 3)
		for n in 1 4; do
			not() { ! ready $n; }
			from $n eventually not
		done
		kill -CONT $(pid 2) $(pid 3)
		from 1 eventually ready 1
		from 4 eventually ready 4`)
}

func TestValuesOfEverySizeThroughEveryNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Options{Hosts: 3, Flags: testFlags + " -hist 2000"})
	c.sh(t, "start 1 2 3; voting 1 2 3")
	w := c.work(t, 3)
	const limit = 1 << 20
	var all []*client.Client
	for n := 1; n <= 3; n++ {
		all = append(all, c.connect(t, n))
	}
	var group sync.WaitGroup
	for k, cl := range all {
		group.Go(func() {
			random := rand.NewChaCha8([32]byte{byte(k)})
			for _, size := range []int{0, 1, 127, 128, 2989, 2990, 1 << 16, limit - 1, limit} {
				body := make([]byte, size)
				random.Read(body)
				if err := everywhere(patient(t), all, cl, fmt.Sprintf("/values/%d/%d", k, size), body); err != nil {
					t.Errorf("%d bytes through host %d: %v", size, k+1, err)
				}
			}
			refused := &client.Error{Code: client.ReadOnly}
			for refused.Code == client.ReadOnly { // on a busy machine, the host may hear no majority for a moment
				_, err := cl.Set(patient(t), "/values/toolarge", client.Clobber, make([]byte, limit+1))
				if !errors.As(err, &refused) {
					t.Errorf("more than the limit, through host %d: %v", k+1, err)
					return
				}
			}
			if refused.Code != client.Other {
				t.Errorf("more than the limit, through host %d: %v", k+1, refused)
			}
		})
	}
	group.Wait()
	w.progress(t)
	w.end(t, 1, 2, 3)
}

// everywhere writes a file at one node and reads it at all of them.
func everywhere(ctx context.Context, all []*client.Client, through *client.Client, path string, body []byte) error {
	rev, err := through.Set(ctx, path, client.Missing, body)
	if err != nil {
		return err
	}
	for k, cl := range all {
		got, at, err := cl.Get(ctx, path, rev)
		if err != nil || at != rev || !bytes.Equal(got, body) {
			return fmt.Errorf("host %d has %d bytes of rev %d, not of %d (%w)", k+1, len(got), at, rev, err)
		}
	}
	return nil
}

func TestJoiningAHundredThousandFilesUnderLoad(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	const files = 100_000
	c := newCluster(t, Options{Hosts: 4, Founders: 3, Flags: "-w false -hist 20000"}) // no voter is to be evicted
	c.sh(t, "start 1 2 3; voting 1 2 3")
	assert.Equal(t, nil, c.Fill(patient(t), "/many", files))
	// The files are more than the history. A watch that began at the rev of a voter that lags would be too late.
	c.sh(t, "for n in 2 3; do ask $n -t 5m nop; done")
	w := c.work(t, 3)
	began := time.Now()
	c.sh(t, "run 4 -a $(addr 1); serving 4")
	t.Logf("joined %d files in %v", files, time.Since(began))
	c.sh(t, "doozer set /ctl/cal/3 0 </dev/null; from 4 eventually voter 4")
	for n := 1; n <= 4; n++ {
		_, entries, err := c.connect(t, n).Stat(patient(t), "/many", client.Now)
		assert.Equal(t, nil, err)
		assert.Equal(t, files, entries)
	}
	w.progress(t)
	w.end(t, 1, 2, 3, 4)
}
