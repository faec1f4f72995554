package service

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/need"
)

// patience is how long the test waits for what must happen.
const patience = time.Minute

// TestBusyServices runs services through broken connections, late requests, pauses and restarts, and checks the promises of
// writes, locks and watches. SERVICE_SEEDS=N runs the seeds 1 to N, as many at a time as -parallel allows, and SERVICE_SEED=N runs one.
// A seed fixes the faults and the random numbers, but not which goroutine draws which number.
func TestBusyServices(t *testing.T) {
	need.Long(t)
	first := number(t, "SERVICE_SEED", 1)
	t.Run("seed", func(t *testing.T) {
		for seed := first; seed < first+number(t, "SERVICE_SEEDS", 1); seed++ {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				t.Parallel()
				runSeed(t, seed)
			})
		}
	})
	await(t, "the goroutines of closed clients to end", func() bool {
		stacks := make([]byte, 16<<20)
		stacks = stacks[:runtime.Stack(stacks, true)]
		return !strings.Contains(string(stacks), "doozerd/client.")
	})
}

func number(t *testing.T, variable string, fallback uint64) uint64 {
	text := os.Getenv(variable)
	if text == "" {
		return fallback
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", variable, err)
	}
	return n
}

// await polls, because most of these conditions have no event.
func await(t *testing.T, what string, isDone func() bool) {
	t.Helper()
	poll := time.NewTicker(20 * time.Millisecond)
	defer poll.Stop()
	for end := time.Now().Add(patience); !isDone(); <-poll.C {
		if time.Now().After(end) {
			t.Fatalf("waited in vain for %s", what)
		}
	}
}

// dice are random numbers for any goroutine.
type dice struct {
	mu   sync.Mutex
	rand *rand.Rand
}

func newDice(seed, stream uint64) *dice { return &dice{rand: rand.New(rand.NewPCG(seed, stream))} }

func (d *dice) intN(n int) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.rand.IntN(n)
}

func (d *dice) oneIn(n int) bool { return d.intN(n) == 0 }
func (d *dice) float() float64   { return float64(d.intN(1000)) / 1000 }

func (d *dice) duration(limit time.Duration) time.Duration {
	return time.Duration(d.float() * float64(limit))
}

// A run is the test of one seed.
type run struct {
	t       *testing.T
	ctx     context.Context // ends when the services stop writing and locking
	dice    *dice
	network *network
	ledger  *ledger

	roundStart atomic.Pointer[time.Time]
	roundEnd   atomic.Pointer[chan struct{}] // closed when the services have recovered from the next fault

	// Only the goroutine of the test uses these.
	services  []*service
	cluster   *cluster
	next      *cluster         // is founded ahead, to save time
	histories [][]client.Event // of the earlier clusters
}

// lastPath is written after all faults. A watch that never yields it has gone silent.
const lastPath = "/data/last"

func runSeed(t *testing.T, seed uint64) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	r := &run{t: t, ctx: ctx, dice: newDice(seed, 1), ledger: &ledger{forbidden: map[string]bool{}}}
	r.cluster, r.next = foundCluster(t), foundCluster(t)
	r.cluster.serve()
	r.network = &network{dice: newDice(seed, 2), targets: r.cluster.targets(), open: map[net.Conn]bool{}}
	r.beginRound()

	var workers, watchers sync.WaitGroup
	var watching atomic.Int64
	closeClients := func() {
		for _, s := range r.services {
			s.client.Close()
		}
		workers.Wait()
		watchers.Wait()
		r.network.relays.Wait()
	}
	t.Cleanup(closeClients)
	for range 3 {
		s := &service{run: r, client: r.dial()}
		r.services = append(r.services, s)
		defer s.reportLastError()
		for _, step := range []func([]byte){s.write, s.elect, s.elect, s.elect, s.elect, s.tryTogether} {
			workers.Go(func() {
				for buffer := make([]byte, 32); ctx.Err() == nil; {
					step(buffer)
				}
			})
		}
		for name := range watchKinds {
			watching.Add(1)
			watchers.Go(func() {
				defer watching.Add(-1)
				s.watch(name)
			})
		}
	}

	r.injectFaults(newDice(seed, 3))
	r.network.heal()
	stop()
	r.beginRound()
	workers.Wait()
	await(t, "the last file of a lock to go, while the sessions live", func() bool { return !r.cluster.hasFiles("/lock/**") })
	await(t, "each watch to yield the last change", func() bool {
		r.beginRound() // no watcher rests
		r.cluster.set(lastPath, "")
		return watching.Load() == 0
	})
	closeClients()
	r.ledger.check(t, append(r.histories, r.cluster.history()))
	await(t, "the watches of closed clients to end", r.cluster.hasNoWatches)
	t.Logf("%d locks, %d calls without a connection, %d loops, %d cuts, %d late requests",
		r.ledger.taken(), len(r.ledger.forbidden), len(r.ledger.loops), r.network.cuts.Load(), r.network.delayed.Load())
}

func (r *run) dial() (c *client.Client) {
	config := client.Config{Addrs: addrs, DialFunc: r.network.dial, Rand: r.dice.float, MaxBackoff: 100 * time.Millisecond}
	await(r.t, "a connection", func() bool {
		c, _ = client.DialConfig(r.ctx, config)
		return c != nil
	})
	return c
}

// injectFaults injects each fault twice. After each, the services must take locks again.
func (r *run) injectFaults(d *dice) {
	faults := []func(){
		r.inOutage(func() { time.Sleep(200*time.Millisecond + d.duration(400*time.Millisecond)) }),
		r.inOutage(func() { r.cluster.restartNode() }),
		r.inOutage(r.restartEmpty),
		// A client leaves a silent node after 1 s, and waits 3 s for the answers to its writes.
		func() { r.pauseNodes(1500*time.Millisecond + d.duration(time.Second)) },
		func() { r.pauseNodes(3500 * time.Millisecond) },
	}
	for range 2 {
		for _, i := range d.rand.Perm(len(faults)) {
			time.Sleep(400*time.Millisecond + d.duration(400*time.Millisecond))
			faults[i]()
			r.awaitLocks()
			r.beginRound()
		}
	}
}

// inOutage returns a fault during which the clients have no connection.
func (r *run) inOutage(fault func()) func() {
	return func() {
		r.network.fail()
		fault()
		r.network.resume(r.cluster.targets())
	}
}

// pauseNodes silences the node of each service, which has a write in progress throughout the pause.
func (r *run) pauseNodes(length time.Duration) {
	r.network.isCalm.Store(true) // a cut would end the wait for the answers
	resume := r.network.pause()
	ctx, cancel := context.WithTimeout(r.ctx, patience) // the usual deadlines end before the client could send a write again
	defer cancel()
	var writes sync.WaitGroup
	for _, s := range r.services {
		writes.Go(func() { s.set(ctx, nil) })
	}
	time.Sleep(length)
	resume()
	writes.Wait()
}

// awaitLocks returns when the services have taken further locks. On a slow machine, their retries alone can use up the
// bytes of each connection, so the cuts pause after a second.
func (r *run) awaitLocks() {
	enough, begun := r.ledger.taken()+10, time.Now()
	defer r.network.isCalm.Store(false)
	await(r.t, "the services to take locks again", func() bool {
		r.network.isCalm.Store(time.Since(begun) > time.Second)
		return r.ledger.taken() >= enough
	})
}

// beginRound wakes the goroutines that have been busy throughout the last fault.
func (r *run) beginRound() {
	r.roundStart.Store(new(time.Now()))
	last := r.roundEnd.Swap(new(make(chan struct{})))
	if last != nil {
		close(*last)
	}
}

// slowness is the time since the present round has begun. A round ends only after some progress.
func (r *run) slowness() time.Duration { return time.Since(*r.roundStart.Load()) }

// outlastRound returns when the services have recovered from the next fault, or when the faults are over.
func (r *run) outlastRound() {
	select {
	case <-*r.roundEnd.Load():
	case <-r.ctx.Done():
	}
}

func (r *run) restartEmpty() {
	r.histories = append(r.histories, r.cluster.history())
	r.cluster.stop()
	r.cluster, r.next = r.next, foundCluster(r.t)
	r.cluster.serve()
}
