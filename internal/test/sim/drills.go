package sim

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/store"
)

// These drills are each aimed at one rule of membership or of consensus.

// shortTimeout is the shortest eviction timeout of any run.
const shortTimeout = 1500 * time.Millisecond

// planMembers plans a cluster with an observer, which evicts silent members soon.
func planMembers(p *plan, r *rand.Rand) {
	p.window, p.inFlight, p.closesLinks = pick(r, 16, 64, 1024), pick(r, 1, 2, 8), oneIn(r, 2)
	p.observers, p.timeout, p.faultTime = 1, shortTimeout, loadTime*3/4
	p.drawShortTimes(r)
}

func planUndisturbed(p *plan, r *rand.Rand) {
	planMembers(p, r)
	p.keepsSlots, p.keepsMembers = true, true
}

// suspendAll pauses all nodes for longer than the eviction timeout, as when their hosts are suspended.
func (w *world) suspendAll() {
	for _, n := range w.alive() {
		n.pause()
	}
	w.after(2*w.plan.timeout, func() {
		for _, n := range w.alive() {
			n.resume()
		}
	})
}

func planImposter(p *plan, r *rand.Rand) {
	planMembers(p, r)
	p.keepsSlots = true
}

// startImposter starts a process that claims the address of a member.
func (w *world) startImposter() {
	victim := pick(w.rand, w.alive()...)
	id := w.newID()
	w.trace("%s starts, and says it is at %s, where %s is", id, victim.addr, victim.id)
	other := pick(w.rand, slices.DeleteFunc(w.alive(), func(n *node) bool { return n == victim })...)
	n := w.start(id, victim.addr, []string{other.addr}, clusterSecret, nil)
	w.at[victim.addr] = victim
	w.after(500*time.Millisecond, func() {
		w.trace("%s is paused for a moment", victim.id)
		victim.pause()
		w.after(w.plan.timeout/3, victim.resume)
	})
	w.after(3*time.Second, func() {
		w.trace("%s is stopped", id)
		n.crash()
	})
}

// wipeSlots empties all slots, or writes nonsense into them.
func (w *world) wipeSlots() {
	for _, path := range slices.Sorted(maps.Keys(w.check.current.slots)) {
		body := pick(w.rand, "", "nobody")
		w.after(between(w.rand, 0, 20*time.Millisecond), func() { w.write(setting(path, body)) })
	}
	w.after(5*time.Second, w.repairSlots)
}

func planSplitList(p *plan, r *rand.Rand) {
	planMembers(p, r)
	p.observers = 0
}

// splitHostList restarts a minority of the voters behind a partition, together with new hosts. These processes are a
// majority of their host list, and must not found a second cluster.
func (w *world) splitHostList() {
	voters := w.alive()
	restarted, others := voters[:w.plan.voters/2], voters[w.plan.voters/2:]
	var there, here []string
	for _, n := range others {
		there = append(there, n.id)
	}
	for _, n := range restarted {
		n.kill()
	}
	for _, n := range voters {
		w.hostList = append(w.hostList, n.addr)
	}
	for range len(others) - len(restarted) + 1 {
		w.hostList = append(w.hostList, w.newAddr())
	}
	for _, addr := range w.hostList {
		if n := w.at[addr]; n == nil || n.dead {
			w.startListed(addr)
			here = append(here, w.at[addr].id)
		}
	}
	w.trace("partition %v | %v", here, there)
	w.network.cutBoth(here, there, true)
	w.after(assemblyPatience/2, func() {
		w.trace("partition ends")
		w.network.cutBoth(here, there, false)
	})
}

func planHandover(p *plan, r *rand.Rand) {
	planMembers(p, r)
	p.voters, p.observers, p.latency = 3, 0, pick(r, "lan", "wan", "wan", "wan")
}

// handOver lets a voter leave just after another one was replaced. Then only the leaving voter and the remaining one
// know what the voters before the replacement have decided.
func (w *world) handOver() {
	voters := votersOf(w.alive())
	replaced, leaves := voters[0], voters[1]
	replaced.kill()
	w.after(50*time.Millisecond, func() { w.restart(replaced) })
	successorVotes := func() bool {
		next := w.at[replaced.addr]
		return next != replaced && slices.Contains(slices.Collect(maps.Values(w.check.current.slots)), next.id)
	}
	w.when(tickEvery/4, successorVotes, func() {
		if w.rand.IntN(4) > 0 {
			w.removeMember(leaves)
		}
		w.leave(leaves)
	})
}

// removeMember lets the operator empty a member's slot and delete its registration.
func (w *world) removeMember(n *node) {
	if slot := w.someSlot(func(id string) bool { return id == n.id }); slot != "" {
		w.write(setting(slot, ""))
		w.write(deleting(addrFile(n.id)))
	}
}

func planLostSuggests(p *plan, _ *rand.Rand) {
	p.think, p.promptness = 30*time.Millisecond, promptness{2 * fill, 3 * fill}
}

// loseSuggests loses each Suggest the first time that it is sent.
func (w *world) loseSuggests() {
	sent := map[[4]any]bool{}
	w.interceptMessage = func(m *consensus.Message, post func()) {
		if key := [4]any{m.From, m.To, m.Range.Lo, m.Ballot}; m.Kind == consensus.Suggest && !sent[key] {
			sent[key] = true
			return
		}
		post()
	}
}

func planAllLeave(p *plan, _ *rand.Rand) { p.voters, p.keepsLastVoter = 3, true }

// leaveAll asks one voter after the other to leave. The last one has no successor.
func (w *world) leaveAll() {
	for k, n := range w.alive() {
		w.after(time.Duration(k)*2*time.Second, func() { w.leave(n) })
	}
}

// promoteAfter is long enough for observers to have joined, and for any earlier silence to be forgotten.
const promoteAfter = 4 * shortTimeout

func planPromotions(p *plan, _ *rand.Rand) { p.voters, p.observers, p.timeout = 3, 6, shortTimeout }

// promoteObservers gives all observers slots at once, so that they are the majority of the voters. Each has followed a
// single voter until then, so it must not report the other voters as silent. Status messages are slow from then on, so
// that the new voters do not hear the others at once.
func (w *world) promoteObservers() {
	voter, delay := w.shuffled()[0], time.Duration(0)
	w.interceptMessage = func(m *consensus.Message, post func()) {
		if m.Kind == consensus.Status {
			w.after(delay, post)
			return
		}
		post()
	}
	w.after(promoteAfter, func() {
		delay = shortTimeout / 6 // a round trip must take far less than an eviction
		for k, n := range w.alive() {
			if !n.writable() {
				w.writeAt(voter, store.Mutation{Op: store.Set, Path: fmt.Sprint(calDir, k), Guard: store.Missing, Body: []byte(n.id)})
			}
		}
	})
}

func planBlackout(p *plan, _ *rand.Rand) {
	p.timeout, p.keepsSlots, p.keepsMembers = shortTimeout, true, true
}

// blackOut cuts all links for longer than the eviction timeout, but for those to one voter, which hears all others and
// is not heard. All report all others as silent, and that voter hears the reports. Then the voters come back one after
// the other.
func (w *world) blackOut() {
	all, listener := w.ids(), w.shuffled()[0].id
	w.trace("nobody hears anybody, but %s all others", listener)
	w.network.cut(all, all, true)
	w.network.cut(all, []string{listener}, false)
	var back []string
	for k, n := range w.shuffled() {
		const interval = shortTimeout / 8 // far less than an eviction takes
		w.after(2*w.plan.timeout+time.Duration(k)*interval, func() {
			w.trace("%s is back", n.id)
			w.network.cutBoth([]string{n.id}, back, false)
			back = append(back, n.id)
		})
	}
}

// restoredWithin is how long it takes at most until the living voters are back in their slots.
const restoredWithin = 2 * time.Second

func planUnregistered(p *plan, _ *rand.Rand) { p.inFlight = 1 }

// unregisterVoters lets the operator swap the slots of two voters. Then the operator empties the slot of one of them,
// and deletes the registrations of all others, in one batch. The others are still named in their slots and only have to
// register again. The one without a slot must not take one of theirs.
func (w *world) unregisterVoters() {
	slots := maps.Clone(w.check.current.slots)
	paths := slices.Sorted(maps.Keys(slots))
	w.rand.Shuffle(len(paths), func(i, j int) { paths[i], paths[j] = paths[j], paths[i] })
	first, second := paths[0], paths[1]
	slots[first], slots[second] = slots[second], slots[first]
	voter := w.shuffled()[0]
	w.writeBatch(voter, setting(first, slots[first]), setting(second, slots[second]))
	w.after(500*time.Millisecond, func() {
		changes := []store.Mutation{setting(first, "")}
		for _, path := range paths[1:] {
			changes = append(changes, deleting(addrFile(slots[path])))
		}
		w.writeBatch(voter, changes...)
		w.after(restoredWithin, func() {
			for _, path := range paths {
				if now := w.check.current.slots[path]; now != slots[path] {
					w.fail("%s was alive, and its slot %s names %q", slots[path], path, now)
				}
			}
		})
	})
}

// writeBatch lets the operator make several changes in one batch. The plan allows a voter one undecided batch, so the
// changes wait together until the first write is decided.
func (w *world) writeBatch(n *node, changes ...store.Mutation) {
	n.propose(setting("/operator", ""), func(answer) {})
	for _, m := range changes {
		w.writeAt(n, m)
	}
}

func planDoubledSlot(p *plan, _ *rand.Rand) { p.observers = 1 }

// doubleSlot lets the operator open a slot for an observer, and write a voter into it that has one already.
func (w *world) doubleSlot() {
	w.after(time.Second, func() { // the observer has joined
		observer, voter := w.alive()[w.plan.voters], w.shuffled()[0]
		w.write(setting(fmt.Sprint(calDir, w.plan.slots()), voter.id))
		w.after(restoredWithin, func() {
			if !observer.writable() {
				w.fail("%s waits for a slot, and %s has two", observer.id, voter.id)
			}
		})
	})
}

// overruleDrill is the state of the drill that overrule starts.
type overruleDrill struct {
	w               *world
	owner, acceptor string
	before          uint64          // the last instance that the owner suggested before; 0 until there is one
	instance        uint64          // the next one
	revoker         string          // the voter that sent the last Accept
	accepted        map[string]bool // the voters whose Accepted the revoker has received
	done            bool
}

// planOverruled leaves a majority when two voters are cut off, and gives each voter something to suggest.
func planOverruled(p *plan, _ *rand.Rand) { p.voters, p.clients, p.think = 5, 12, 30*time.Millisecond }

// overrule lets a minority accept one batch and a majority another one at a higher ballot. Then the voters that know the
// decision are cut off, and the others must find it out.
//
// Only one voter, the acceptor, receives what the owner suggests. Both are cut off. A third voter revokes the instance,
// and it alone learns that the no-op was chosen. It is cut off in turn, and the acceptor comes back.
func (w *world) overrule() {
	voters := w.shuffled()
	d := &overruleDrill{w: w, owner: voters[0].id, acceptor: voters[1].id}
	w.interceptMessage = d.intercept
	w.after(loadTime, func() { // the drill never ends by itself if it has chosen a repeated suggestion, which others had accepted before
		if !d.done {
			w.interceptMessage = func(_ *consensus.Message, post func()) { post() }
			w.network.mendAll()
		}
	})
}

func (d *overruleDrill) intercept(m *consensus.Message, post func()) {
	switch {
	case d.instance > 0 || m.Kind != consensus.Suggest || m.From != d.owner:
	case d.before == 0 || m.Range.Lo <= d.before: // others may have accepted this one already
		d.before = max(d.before, m.Range.Lo)
	default:
		d.instance = m.Range.Lo
		d.w.trace("only %s hears of instance %d of %s", d.acceptor, d.instance, d.owner)
		d.w.after(0, func() {
			d.w.isolate(d.owner, true)
			d.w.isolate(d.acceptor, true)
		})
	}
	if d.done || m.Owner != d.owner || d.instance < m.Range.Lo || d.instance >= m.Range.Hi {
		post()
		return
	}
	switch m.Kind {
	case consensus.Suggest:
		if m.To == d.acceptor {
			post()
		}
	case consensus.Accept:
		if d.revoker != m.From {
			d.revoker, d.accepted = m.From, map[string]bool{m.From: true}
		}
		post()
	case consensus.Accepted:
		if m.To == d.revoker {
			post()
			d.countVote(m.From)
		}
	case consensus.Decided: // only the revoker may know
	default:
		post()
	}
}

// countVote cuts the revoker off as soon as it has the votes of a majority.
func (d *overruleDrill) countVote(voter string) {
	d.accepted[voter] = true
	if len(d.accepted) <= d.w.plan.voters/2 {
		return
	}
	d.done = true
	d.w.after(2*time.Millisecond, func() {
		d.w.isolate(d.acceptor, false)
		d.w.isolate(d.owner, true)
		d.w.isolate(d.revoker, true)
		d.w.after(2*time.Second, func() {
			d.w.isolate(d.owner, false)
			d.w.isolate(d.revoker, false)
		})
	})
}

// isolate cuts a node off from all others, or ends that.
func (w *world) isolate(id string, cut bool) {
	w.trace("%s is cut off: %v", id, cut)
	w.network.cutBoth([]string{id}, w.ids(), cut)
}

// shuffled returns the voters in random order.
func (w *world) shuffled() []*node {
	nodes := votersOf(w.alive())
	w.rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes
}

// when calls then as soon as ready says so. It asks at once and then at each interval.
func (w *world) when(interval time.Duration, ready func() bool, then func()) {
	if ready() {
		then()
		return
	}
	w.after(interval, func() { w.when(interval, ready, then) })
}
