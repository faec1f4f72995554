package sim

import (
	"math/rand/v2"
	"time"
)

// In these drills, one fault lasts to the end. It leaves a majority without faults, so clients must get prompt answers
// all the time.

// expectPrompt plans such a drill, with the latencies that clients may see in a LAN, and the mean one in a WAN.
func (p *plan) expectPrompt(r *rand.Rand, inLAN promptness, meanInWAN time.Duration) {
	p.window, p.inFlight, p.closesLinks = pick(r, 64, 256, 1024), pick(r, 1, 2, 8), oneIn(r, 2)
	p.think, p.promptness = 100*time.Millisecond, inLAN
	if oneIn(r, 2) {
		p.latency, p.promptness = "wan", promptness{meanInWAN, clientTimeout}
	}
}

func (w *world) chooseVictim() *node {
	w.victim = w.randomNode()
	w.trace("the victim is %s", w.victim.id)
	return w.victim
}

func planSilentVoter(p *plan, r *rand.Rand) {
	p.expectPrompt(r, promptness{fill / 10, 6 * fill}, 3*wanTrip)
	p.closesLinks = false
}

// planClosedLinks lets the others know of a crash at once. But a voter that is behind promises the last instances
// only when it is asked again.
func planClosedLinks(p *plan, r *rand.Rand) {
	p.expectPrompt(r, promptness{fill / 10, 3 * fill / 2}, 3*wanTrip)
	p.closesLinks = true
}

func (w *world) crashVictim() { w.chooseVictim().crash() }

// planDeaf allows for runs with only one instance in flight, in which clients wait for each other.
func planDeaf(p *plan, r *rand.Rand) {
	p.expectPrompt(r, promptness{fill / 10, 6 * fill}, 4*wanTrip)
	p.observers = r.IntN(2) // an observer must not follow the victim for long
}

func (w *world) deafenVictim() { w.network.cut(w.ids(), []string{w.chooseVictim().id}, true) }

func planMute(p *plan, r *rand.Rand) {
	planSilentVoter(p, r)
	p.observers = r.IntN(2)
}

func (w *world) muteVictim() { w.network.cut([]string{w.chooseVictim().id}, w.ids(), true) }

func planLinkCut(p *plan, r *rand.Rand) {
	p.expectPrompt(r, promptness{4 * fill / 5, 15 * fill}, 8*fill)
	p.timeout, p.keepsSlots, p.keepsMembers = pick(r, 2*time.Second, time.Minute), true, true
}

// cutLinkForGood has no victim: the clients of both voters must still be served.
func (w *world) cutLinkForGood() {
	voters := idsOf(w.shuffled())
	w.trace("link cut %v %v", voters[0], voters[1])
	w.network.cutBoth(voters[:1], voters[1:2], true)
}

func planLossy(p *plan, r *rand.Rand) { p.expectPrompt(r, promptness{2 * fill, 15 * fill}, 5*wanTrip) }

func (w *world) loseMessages() { w.plan.loss = 0.2 }

func planStutter(p *plan, r *rand.Rand) {
	p.expectPrompt(r, promptness{2 * fill / 5, 12 * fill}, 3*wanTrip)
}

// stutterVictim lets a voter send Prepares, and then stop for a while.
func (w *world) stutterVictim() { w.stutter(w.chooseVictim()) }

// stutter pauses and resumes a node again and again.
func (w *world) stutter(n *node) {
	if n.paused {
		n.resume()
	} else {
		n.pause()
	}
	if w.now < w.loadEnd {
		w.after(between(w.rand, 50*time.Millisecond, 600*time.Millisecond), func() { w.stutter(n) })
	} else {
		n.resume()
	}
}

// maxSurge is the most that a surge adds to the time that a message takes.
const maxSurge = 600 * time.Millisecond

func planSurge(p *plan, r *rand.Rand) {
	p.expectPrompt(r, promptness{2 * maxSurge, clientTimeout}, 15*fill) // a write takes two messages
	p.voters, p.closesLinks = 7, false                                  // many voters can revoke the same instances
}

// crashAmidSurges crashes a voter while the others cannot tell how long to wait for an answer.
func (w *world) crashAmidSurges() {
	w.crashVictim()
	w.surge()
}

// surge makes the network slow and fast in turn, by far more than the round trips that the nodes have measured.
func (w *world) surge() {
	if w.network.surge > 0 || w.now > w.loadEnd {
		w.network.surge = 0
	} else {
		w.network.surge = between(w.rand, maxSurge/3, maxSurge)
	}
	w.trace("surge of %v", w.network.surge)
	if w.now <= w.loadEnd {
		w.after(between(w.rand, 300*time.Millisecond, 1500*time.Millisecond), w.surge)
	}
}
