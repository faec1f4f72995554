package sim

import (
	"math/rand/v2"
	"slices"
	"time"
)

// In a missed-writes drill, a host is cut off for a moment. Soon after that, all others are killed. So the host has missed writes that are in a
// journal, and its votes have acknowledged writes that no journal has. None of them may be lost, and none may happen twice.

func planMissedWrites(p *plan, r *rand.Rand) {
	planUnattended(p, r)
	p.voters, p.clients, p.keys, p.think = pick(r, 3, 3, 5), 4, 8, 20*time.Millisecond
}

// killOthersAfterCut lets that happen from time to time.
func (w *world) killOthersAfterCut() {
	d := w.comebacks
	var fail func()
	fail = func() {
		survivor := pick(d.r, w.hostList...)
		others := slices.DeleteFunc(slices.Clone(w.hostList), func(addr string) bool { return addr == survivor })
		var cut []link
		for _, addr := range others {
			cut = append(cut, link{survivor, addr}, link{addr, survivor})
		}
		w.trace("%s is cut off, and will survive", survivor)
		d.cut(cut, 1)
		w.after(between(d.r, 50*time.Millisecond, time.Second), func() {
			d.cut(cut, -1)
			w.after(between(d.r, 0, 100*time.Millisecond), func() {
				for _, addr := range others {
					d.kill(addr)
				}
			})
		})
		if w.now-w.foundedAt < comebackFaults-10*time.Second {
			w.after(between(d.r, 4*time.Second, 8*time.Second), fail)
		}
	}
	w.after(between(d.r, time.Second, 4*time.Second), fail)
	w.after(comebackFaults, d.end)
}
