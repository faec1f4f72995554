package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/store"
)

const msec = time.Millisecond

// A slowCluster has slow links before its last hosts. A client writes small values at the first host.
type slowCluster struct {
	name         string
	hosts, slow  int
	link         slowLink
	atSlowHosts  int // bytes of each write at the slow hosts; 0 means that they are idle
	atSecondHost int // the same for a healthy host

	longest time.Duration // what a small write may take; 0 means any time
	large   time.Duration // the same for the other writes
}

var (
	far     = slowLink{delay: 75 * msec}
	lossy   = slowLink{delay: 75 * msec, loss: 0.03}
	thin    = slowLink{rate: 10 * megabit, queue: 20 * msec}
	bloated = slowLink{rate: 10 * megabit, queue: time.Second}
)

// A megabyte takes 0.8 s on a thin link. Its write may take 1.5 times as long as its copies on that link, unless a fast
// majority has the bytes.
var slowClusters = []slowCluster{
	{"far, idle", 5, 1, far, 0, 0, 50 * msec, 0},
	{"far, writes", 5, 1, far, 10, 0, 50 * msec, 400 * msec},
	{"far, writes, loss", 5, 1, lossy, 10, 0, 150 * msec, 2 * time.Second},
	{"two far, write", 5, 2, far, 10, 0, 250 * msec, time.Second}, // one timeout and one round trip
	{"very far, writes", 3, 1, slowLink{delay: 400 * msec}, 10, 0, 150 * msec, 4 * time.Second},
	{"thin, idle", 5, 1, thin, 0, megabyte, 150 * msec, 150 * msec},
	{"full queue, idle", 5, 1, bloated, 0, megabyte, 150 * msec, 150 * msec},
	{"thin, writes, 3 hosts", 3, 1, thin, megabyte, 0, 150 * msec, 2400 * msec},
	{"thin, writes", 5, 1, thin, megabyte, 0, 150 * msec, 4800 * msec},
	{"full queue, writes", 5, 1, bloated, megabyte, 0, 150 * msec, 4800 * msec},
	{"two thin, write", 5, 2, thin, megabyte, 0, 150 * msec, 9600 * msec}, // each must also get the other batch
	{"all thin, 3 hosts", 3, 3, thin, 0, megabyte, 0, 2400 * msec},
	{"all thin", 5, 5, thin, 0, megabyte, 0, 4800 * msec},
}

// A slow voter costs the other voters at most one revocation for each write, and its own writes succeed.
func TestSlowVoterCostsTheOthersLittle(t *testing.T) {
	need.Slow(t)
	for _, c := range slowClusters {
		t.Run(c.name, func(t *testing.T) {
			for seed, pause := range []time.Duration{20 * msec, 300 * msec} {
				small, other := c.run(t, uint64(seed), pause)
				longest := slices.Max(small)
				t.Logf("pauses of %v: %d small writes, p99 %v, longest %v; %d others, longest %v",
					pause, len(small), small[len(small)*99/100], longest, len(other), slices.Max(append(other, 0)))
				if c.longest > 0 && longest > c.longest {
					t.Errorf("a small write took %v", longest)
				}
				if c.large > 0 && slices.Max(other) > c.large {
					t.Errorf("another write took %v", slices.Max(other))
				}
			}
		})
	}
}

// A distant voter hears of a burst of writes only after half a round trip. What it has skipped ahead in the quiet time before
// must last until its answer arrives.
func TestBurstDoesNotWaitForADistantVoter(t *testing.T) {
	need.Slow(t)
	const writes, interval = 50, 10 * msec
	for distant := 1; distant <= 2; distant++ {
		w := steadyWorldWithPulse(5, peer.DefaultPulse)
		w.run(2*time.Second, w.failed) // there is a cluster by then
		for _, n := range w.nodes[5-distant:] {
			n.slowLink = new(far)
		}
		for quiet := 3 * time.Second; quiet < 4*time.Second; quiet += 130 * msec { // the bursts begin at any time between two pulses
			w.runFor(quiet)
			var took []time.Duration
			for range writes {
				began := w.now
				w.nodes[0].propose(store.Mutation{Op: store.Set, Path: "/burst", Guard: store.Clobber}, func(a answer) {
					assert.Equal(t, nil, a.err)
					took = append(took, w.now-began)
				})
				w.runFor(interval)
			}
			assert.Equal(t, nil, w.failure)
			assert.T(t, len(took) == writes && slices.Max(took) < interval, distant, quiet, took)
		}
	}
}

// run returns the sorted latencies of the small writes, between which the client pauses, and those of the other writes.
func (c slowCluster) run(t *testing.T, seed uint64, pause time.Duration) (small, other []time.Duration) {
	const span = 6 * time.Second
	w := steadyWorld(c.hosts)
	w.network.rand = rand.New(rand.NewPCG(seed, 1))
	w.run(2*time.Second, w.failed) // there is a cluster by then
	hosts := slices.Clone(w.nodes)
	w.network.rand.Shuffle(len(hosts), func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
	slow := hosts[c.hosts-c.slow:]
	for _, n := range slow {
		n.slowLink = new(c.link)
	}
	w.run(w.now+2*time.Second, w.failed) // the voters measure their round trips
	end := w.now + span
	var write func(n *node, size int, pause time.Duration, took *[]time.Duration)
	write = func(n *node, size int, pause time.Duration, took *[]time.Duration) {
		began := w.now
		m := store.Mutation{Op: store.Set, Path: fmt.Sprint("/slow/", n.id), Guard: store.Clobber, Body: make([]byte, size)}
		n.propose(m, func(a answer) {
			if a.err != nil {
				t.Errorf("a write of %d bytes: %v", size, a.err)
			}
			*took = append(*took, w.now-began)
			if w.now < end {
				w.after(between(w.network.rand, pause/2, 3*pause/2), func() { write(n, size, pause, took) })
			}
		})
	}
	write(hosts[0], 10, pause, &small)
	if c.atSecondHost > 0 {
		write(hosts[1], c.atSecondHost, 2*time.Second, &other)
	}
	for _, n := range slow {
		if c.atSlowHosts >= megabyte {
			write(n, c.atSlowHosts, time.Second, &other)
		} else if c.atSlowHosts > 0 {
			write(n, c.atSlowHosts, 50*msec, &other)
		}
	}
	w.run(end+w.plan.writeTimeout+3*time.Second, w.failed)
	assert.Equal(t, nil, w.failure)
	slices.Sort(small)
	return small, other
}
