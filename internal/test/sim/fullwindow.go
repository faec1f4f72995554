package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/store"
)

// In the drill "full-window", all voters propose as many bytes at the same moment as a node admits, again and again. The
// window has the share of the memory that it has in production. All sizes are divided by byteScale.

const (
	fullWindowTopic = 115 // of the random source
	fullWindowShare = 64  // one seed in fullWindowShare may become such a drill
	byteScale       = 256
	burstPause      = 400 * time.Millisecond
)

func (p *plan) planFullWindow(r *rand.Rand) {
	if r.IntN(fullWindowShare) > 0 || p.drill == "epochs" {
		return
	}
	total := memory.Total(pick[int64](r, 64, 128, 256, 512) << 20 / byteScale)
	*p = plan{
		drill: "full-window", level3: true, voters: pick(r, 5, 7, 9), faultTime: loadTime,
		window: 1024, retain: 4096, inFlight: consensus.DefaultMaxInFlight, fillDelay: fill, history: 50,
		windowBytes: int(total.Window()), batchBytes: consensus.DefaultBatchBytes / byteScale, burstBytes: int(total.Proposals()),
		pulse: 3 * time.Second, timeout: time.Minute, writeTimeout: 5 * time.Second,
		clients: 2, keys: 2, watchers: 1, think: 100 * time.Millisecond, retries: true,
		latency: pick(r, "lan", "lan", "wan", "uneven"), closesLinks: r.IntN(2) == 0,
	}
	p.slots = p.voters
}

// startBursts may also crash a voter. The others can then apply nothing until they have revoked its instances.
func (w *world) startBursts() {
	w.burst(pick(w.nodesRand, w.plan.batchBytes, w.plan.batchBytes/2))
	if w.nodesRand.IntN(2) == 0 {
		w.after(between(w.nodesRand, 0, loadTime/2), func() {
			w.victim = w.randomNode()
			w.victim.kill()
		})
	}
}

// burst fills the queue of each voter with writes of a size. The next burst follows when all are answered.
func (w *world) burst(size int) {
	if w.now > w.loadEnd {
		return
	}
	begun, waiting := w.now, 0
	for _, n := range w.healthy() {
		m := store.Mutation{Op: store.Set, Path: fmt.Sprint("/burst/", n.id), Guard: store.Clobber}
		m.Body = make([]byte, size-len(m.Append(nil))-8) // its length is encoded, too
		for range w.plan.burstBytes / size {
			waiting++
			n.propose(m, func(a answer) {
				if a.err != nil && !n.dead {
					w.fail("a write of a burst at %s ends with %v", n.id, a.err)
				}
				if waiting--; waiting == 0 {
					w.bursts = append(w.bursts, w.now-begun)
					w.after(between(w.nodesRand, 0, burstPause), func() { w.burst(size) })
				}
			})
		}
	}
}

// checkBursts checks that most bursts in a LAN wait for no timeout.
func (c *checker) checkBursts() {
	bursts := slices.Sorted(slices.Values(c.w.bursts))
	if len(bursts) > 0 && c.w.plan.latency == "lan" && bursts[len(bursts)/2] > fill/4 {
		c.w.fail("half of the bursts took %v or longer", bursts[len(bursts)/2])
	}
}
