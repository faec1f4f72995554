package sim

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/store"
)

// healTime is how long TCP takes at most to send again after a partition. It differs between the two directions of a
// link.
const healTime = 400 * time.Millisecond

// steadyWorld returns a cluster in which each message takes half a millisecond.
func steadyWorld(voters int) *world { return steadyWorldWithPulse(voters, time.Hour) }

func steadyWorldWithPulse(voters int, pulse time.Duration) *world {
	w := emptyWorld(1, nil)
	w.plan = plan{
		voters: voters, window: consensus.DefaultWindow, retain: consensus.DefaultRetain, inFlight: 8,
		history: 100, pulse: pulse, timeout: peer.DefaultTimeout, writeTimeout: peer.DefaultWriteTimeout,
	}
	w.network.clean, w.network.fixed = true, time.Millisecond/2
	w.startFounded()
	return w
}

// cutAll cuts all links for a while.
func cutAll(w *world, lasts time.Duration) {
	ids := w.ids()
	w.network.cut(ids, ids, true)
	for _, from := range ids {
		for _, to := range ids {
			w.after(lasts+between(w.rand, 0, healTime), func() { w.network.deliverKept(from, to) })
		}
	}
	w.run(w.now+lasts+healTime+2*fill, w.failed)
}

// keepWriting lets a client write at n again and again, and calls answered after each write.
func keepWriting(w *world, n *node, answered func()) {
	o := w.check.newOp(store.Set, keyDir+"0", store.Clobber)
	n.propose(store.Mutation{Op: o.kind, Path: o.path, Guard: o.guard, Body: []byte(o.mark)}, func(a answer) {
		if a.err == nil {
			answered()
		}
		w.after(10*time.Millisecond, func() { keepWriting(w, n, answered) })
	})
}

// pauseAfter cuts a minority off right after some partitions. It returns the longest time in which no voter of the
// majority could write.
func pauseAfter(partitions int, lasts time.Duration, voters int) (pause time.Duration) {
	w := steadyWorld(voters)
	w.rand = rand.New(rand.NewPCG(1, 1))
	w.network.clean, w.network.keepsCut = false, true
	w.run(6*time.Second, w.failed) // there is a cluster by then
	ids, majority := w.ids(), voters/2+1
	last := w.now
	for _, n := range w.nodes[:majority] {
		keepWriting(w, n, func() { pause, last = max(pause, w.now-last), w.now })
	}
	for _, n := range w.nodes[majority:] {
		keepWriting(w, n, func() {})
	}
	w.run(10*time.Second, w.failed)
	for range partitions {
		cutAll(w, lasts)
	}
	w.network.cutBoth(ids[:majority], ids[majority:], true)
	last, pause = w.now, 0
	w.run(w.now+2*time.Second, w.failed)
	return max(pause, w.now-last)
}

// The messages that a partition has held back arrive seconds late. They must not count as round trips, because then
// voters would wait that long before they revoke.
func TestHealedPartitionDoesNotDelayRevocation(t *testing.T) {
	need.Slow(t)
	for _, voters := range []int{3, 5} {
		for _, lasts := range []time.Duration{time.Second, 3 * time.Second} {
			for _, partitions := range []int{1, 3} {
				pause := pauseAfter(partitions, lasts, voters)
				assert.T(t, pause < 250*time.Millisecond, fmt.Sprintf("%d voters, %d partitions of %v: no write for %v", voters, partitions, lasts, pause))
			}
		}
	}
}
