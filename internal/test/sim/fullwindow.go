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
	byteScale  = 256
	burstPause = 400 * time.Millisecond
)

func planFullWindow(p *plan, r *rand.Rand) {
	total := memory.Total(pick[int64](r, 64, 128, 256, 512) << 20 / byteScale)
	p.windowBytes, p.burstBytes = int(total.Window()), int(total.Proposals())
	p.voters, p.batchBytes, p.faultTime = pick(r, 5, 7, 9), consensus.DefaultBatchBytes/byteScale, loadTime
	p.latency, p.closesLinks = pick(r, "lan", "lan", "wan", "uneven"), oneIn(r, 2)
	p.lightenLoad(100 * time.Millisecond)
}

// lightenLoad is for drills that write many bytes themselves. Encoding their frames would take most of the time.
func (p *plan) lightenLoad(think time.Duration) {
	p.clients, p.keys, p.watchers, p.think, p.retries = 2, 2, 1, think, true
	p.history, p.damaged, p.etcdKeys, p.level3 = 50, 0, false, true
}

// startBursts may also crash a voter. The others can then apply nothing until they have revoked its instances.
func (w *world) startBursts() {
	w.burst(pick(w.rand, w.plan.batchBytes, w.plan.batchBytes/2))
	if w.rand.IntN(2) == 0 {
		w.after(between(w.rand, 0, loadTime/2), func() {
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
					w.after(between(w.rand, 0, burstPause), func() { w.burst(size) })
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
