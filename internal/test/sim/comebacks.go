package sim

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// In a comeback drill there is no operator. Any number of hosts, even all, are killed, paused, cut off or asked to end, while the
// cluster may still recover from earlier faults. A process that has ended is started again at once, at the same address and with the
// same list. When the faults stop, all hosts must soon be in one cluster. No acknowledged write may be missing there that a surviving
// process or a journal had.

const (
	comebackFaults = 25 * time.Second
	comebackLoad   = comebackFaults + 2*time.Second
	longestSilence = 5 * time.Second
	longestAbsence = 12 * time.Second // until another process takes the place of one that has ended
	killAfter      = 10 * time.Second // what a supervisor does to a process that was asked to end
)

// planUnattended plans what all drills without an operator share.
func planUnattended(p *plan, r *rand.Rand) {
	p.load, p.faultTime, p.recoversWithin = comebackLoad, comebackFaults, recoveryTime/2
	p.patience = 2 * comebackFaults // no host is silent for as long
	p.voters, p.window, p.timeout = pick(r, 2, 3, 3, 5), pick(r, 16, 1024), pick(r, shortTimeout, time.Minute)
	p.clients, p.think, p.retries = 1+r.IntN(4), 100*time.Millisecond, true
	p.latency, p.closesLinks = pick(r, "lan", "lan", "wan"), !oneIn(r, 4)
}

func planComeback(p *plan, r *rand.Rand) {
	planUnattended(p, r)
	p.mayRaise = true
	p.loss, p.absences, p.killsSources = pick(r, 0, 0, 0.05), oneIn(r, 3), oneIn(r, 3)
	if oneIn(r, 8) {
		p.grow(r)
	} else if oneIn(r, 2) {
		p.addSpares(r)
	}
}

// planHarshComeback has more faults, absences and observers, and less load. So it finds the bugs of a regrouping sooner.
func planHarshComeback(p *plan, r *rand.Rand) {
	planComeback(p, r)
	p.absences, p.latency = !oneIn(r, 3), pick(r, "wan", "wan", "lan")
	p.clients, p.think, p.moreStrikes = 1, 300*time.Millisecond, 3
	if p.grownTo == 0 && oneIn(r, 2) {
		p.addSpares(r)
	}
}

// addSpares adds observers, which may take the slots of others. These hosts are not in the list. So if all of the list
// are started again at once, they must hear of an observer that has the data: it is never silent.
func (p *plan) addSpares(r *rand.Rand) { p.spares, p.closesLinks = 1+r.IntN(2), true }

// comebacks is the state of such a drill.
type comebacks struct {
	w        *world
	r        *rand.Rand
	hosts    []string     // the hosts of the list, and those of observers
	absences bool         // a host that has ended may stay away for a while
	cuts     map[link]int // how many faults cut the way from one host to another, by address
	over     bool
	hurried  bool                      // a process had to end before it had handed over its duties
	places   map[string][]place        // where each write was suggested, by its mark
	accepted map[place]map[string]bool // the processes that have accepted what its owner suggested
}

// A place is an instance of a cluster.
type place struct {
	cluster  string
	owner    string // a vote for a range is only for the instances of one owner
	instance uint64
}

func (w *world) startComebacks() {
	d := &comebacks{w: w, r: w.rand, cuts: map[link]int{}, places: map[string][]place{}, accepted: map[place]map[string]bool{}}
	w.comebacks = d
	if d.r.IntN(2) == 0 {
		w.disks = newDisks(w, d.r)
	}
	for range max(w.plan.voters, w.plan.grownTo) {
		w.hostList = append(w.hostList, w.newAddr())
	}
	for _, addr := range w.hostList {
		w.after(between(d.r, 0, 500*time.Millisecond), func() { w.startFirst(addr) })
		if w.disks != nil && d.r.IntN(4) > 0 {
			w.disks.keepJournal(addr)
		}
	}
}

// endAnyHosts plans the faults.
func (w *world) endAnyHosts() {
	d := w.comebacks
	d.hosts, d.absences = slices.Clone(w.hostList), w.plan.absences
	for range w.plan.spares {
		addr := w.newAddr()
		d.hosts = append(d.hosts, addr)
		w.startListed(addr)
	}
	for range 1 + w.plan.moreStrikes + d.r.IntN(6) {
		w.after(between(d.r, 0, comebackFaults-time.Second), d.strike)
	}
	w.after(comebackFaults, d.end)
}

// strike lets something happen to any hosts.
func (d *comebacks) strike() {
	faults := []func(string){d.kill, d.kill, d.kill, d.stop, d.stop, d.pause, d.cutOff}
	same, spread := faults[d.r.IntN(len(faults))], pick(d.r, 0, 0, 200*time.Millisecond, 3*time.Second)
	if d.r.IntN(2) == 0 {
		same = nil
	}
	hosts := slices.Clone(d.hosts)
	d.r.Shuffle(len(hosts), func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
	d.w.lastFault = d.w.now
	for _, addr := range hosts[:1+d.r.IntN(len(hosts))] {
		fault := same
		if fault == nil {
			fault = faults[d.r.IntN(len(faults))]
		}
		if !slices.Contains(d.w.hostList, addr) {
			fault = pick(d.r, d.kill, d.stop)
		}
		d.w.after(between(d.r, 0, spread), func() {
			if !d.over {
				fault(addr)
			}
		})
	}
}

// kill ends the process at addr, and starts another one.
func (d *comebacks) kill(addr string) {
	if n := d.w.at[addr]; !n.dead {
		n.kill()
		d.startAgain(n, func() {})
	}
}

// startAgain starts another process in the place of n, and calls then.
func (d *comebacks) startAgain(n *node, then func()) {
	absence := between(d.r, 0, 100*time.Millisecond)
	if d.w.plan.atOnce {
		absence = between(d.r, 0, pick(d.r, 10*time.Millisecond, time.Second))
	}
	if d.absences && d.r.IntN(2) == 0 {
		absence = min(between(d.r, 0, longestAbsence), d.timeLeft())
	}
	d.w.after(absence, func() {
		if d.w.at[n.addr] == n {
			d.w.startListed(n.addr)
			d.applyCuts()
			then()
		}
	})
}

func (d *comebacks) stop(addr string) { d.restart(addr, func() {}) }

// restart asks the process at addr to end, and kills it if that takes too long. When it has started another one, it calls then.
func (d *comebacks) restart(addr string, then func()) {
	n := d.w.at[addr]
	if n.dead || n.leaving {
		return
	}
	exit := func() {
		if !n.dead {
			d.w.trace("%s exits", n.id)
			d.hurried = d.hurried || n.core != nil && !n.core.Left()
			n.crash()
			d.startAgain(n, then)
		}
	}
	d.askToLeave(n, exit)
	d.w.after(d.w.plan.gracePeriod(), exit)
}

// askToLeave asks n to end, and calls exit when it may.
func (d *comebacks) askToLeave(n *node, exit func()) {
	d.w.trace("%s is asked to leave", n.id)
	n.turn(func() { // perhaps after a pause
		n.mayTakeSlot = !n.joined()
		n.stepper.Leave(func() { d.w.after(0, exit) })
		d.w.after(0, func() { n.leaving = true }) // this turn may still send what was due before
	})
}

func (d *comebacks) pause(addr string) {
	if n := d.w.at[addr]; !n.dead && !n.paused {
		n.pauseFor(d.faultLength())
	}
}

// faultLength returns how long a fault that begins now lasts. None outlasts the time of all faults.
func (d *comebacks) faultLength() time.Duration {
	return min(between(d.r, longestSilence/50, longestSilence), d.timeLeft())
}

// timeLeft returns how long it is until all faults stop.
func (d *comebacks) timeLeft() time.Duration { return max(0, comebackFaults-(d.w.now-d.w.foundedAt)) }

// cutOff cuts the links between a host and some others, in one direction or both.
func (d *comebacks) cutOff(addr string) {
	in, out := d.r.IntN(3) > 0, d.r.IntN(3) > 0
	var cut []link
	for _, other := range d.w.hostList {
		if other == addr || d.r.IntN(4) == 0 {
			continue
		}
		if in || !out {
			cut = append(cut, link{other, addr})
		}
		if out {
			cut = append(cut, link{addr, other})
		}
	}
	d.w.trace("hosts are cut off: %v", cut)
	d.cut(cut, 1)
	d.w.after(d.faultLength(), func() {
		d.w.trace("no longer cut off: %v", cut)
		d.cut(cut, -1)
	})
}

func (d *comebacks) cut(links []link, change int) {
	for _, l := range links {
		d.cuts[l] += change
	}
	d.applyCuts()
}

// applyCuts lets the cuts between hosts concern the processes that run there now.
func (d *comebacks) applyCuts() {
	d.w.lastFault = d.w.now
	alive := d.w.alive()
	for _, from := range alive {
		for _, to := range alive {
			d.w.network.cut([]string{from.id}, []string{to.id}, d.cuts[link{from.addr, to.addr}] > 0)
		}
	}
}

func (d *comebacks) end() {
	d.over = true
	d.w.trace("the faults stop")
	clear(d.cuts)
	d.applyCuts()
	for _, n := range d.w.alive() {
		n.resume()
	}
}

// noteVote notes who has accepted which writes.
func (d *comebacks) noteVote(n *node, m *consensus.Message) {
	if d == nil || m.Ballot > 0 || m.Kind != consensus.Suggest && m.Kind != consensus.Accepted {
		return
	}
	cluster := n.stepper.FrameCluster()
	for _, b := range m.Batch.Mutations {
		p := place{cluster, m.Owner, m.Range.Lo}
		if w, err := store.DecodeMutation(b); err == nil && strings.HasPrefix(w.Path, keyDir) && w.Op == store.Set && !slices.Contains(d.places[markOf(w.Body)], p) {
			d.places[markOf(w.Body)] = append(d.places[markOf(w.Body)], p)
		}
	}
	for i := m.Range.Lo; i < m.Range.Hi; i++ {
		p := place{cluster, m.Owner, i}
		if d.accepted[p] == nil {
			d.accepted[p] = map[string]bool{}
		}
		d.accepted[p][n.id] = true
	}
}

// beginsWithoutData notes that an empty cluster takes the place of a former one, so that clients start again. Then checkLost fails if a
// host still had the data.
func (d *comebacks) beginsWithoutData(n *node, f *codec.Founding) {
	if d == nil || f.Source != "" || d.w.check.current == nil {
		return
	}
	w := d.w
	h := w.check.historyOf(f.Cluster)
	if h == w.check.current || h.madeAt > 0 {
		return
	}
	d.noteMade(h)
	w.check.current = h
	w.trace("%s begins without data", f.Cluster)
	for _, c := range w.clients {
		c.known, c.newestRev, c.floor = nil, 0, 0
	}
}

// killSource may kill the process from which the founders of a cluster fetch the data, before all have it.
func (d *comebacks) killSource(f *codec.Founding) {
	if d == nil || !d.w.plan.killsSources || d.r.IntN(2) == 0 {
		return
	}
	source := d.w.byID[f.Source]
	d.w.after(between(d.r, 0, 20*time.Millisecond), func() {
		if !d.over && !source.dead {
			d.kill(source.addr)
		}
	})
}

// noteMade notes when a cluster began, and what the journals had then.
func (d *comebacks) noteMade(h *history) {
	if d == nil {
		return
	}
	h.madeAt = d.w.now
	if d.w.disks != nil {
		for _, addr := range slices.Sorted(maps.Keys(d.w.disks.journals)) {
			h.journals = append(h.journals, *d.w.disks.journals[addr])
		}
	}
}

// checkLost checks that a write which was acknowledged and is missing was known to nobody when the next cluster began.
func (d *comebacks) checkLost(r *record) {
	next := d.w.check.current
	for next.parent != nil && !r.history.comesFrom(next.parent) {
		next = next.parent
	}
	if r.op.kind == store.Set && next.start[r.op.path].body == r.op.mark { // by a vote of the last members
		return
	}
	for _, n := range d.w.nodes {
		if n.dead && n.diedAt <= next.madeAt {
			continue
		}
		if had := n.had[r.history]; had >= r.outcome.rev || n.history == r.history && n.applied >= r.outcome.rev {
			d.w.fail("%+v was acknowledged at rev %d of %s, and is gone in %s, though %s had it", r.op, r.outcome.rev, r.history.cluster, next.cluster, n.id)
			return
		}
		if d.hasAccepted(n, r) && next.parent != nil && next.unchanged(r.op.path) {
			d.w.fail("%+v was acknowledged at rev %d of %s, and is gone in %s, though %s had accepted it", r.op, r.outcome.rev, r.history.cluster, next.cluster, n.id)
			return
		}
	}
	for _, j := range next.journals {
		changed := next.parent != nil && !next.unchanged(r.op.path) // by a vote after it
		if j.cluster == r.history.cluster && j.tree.Rev() >= r.outcome.rev && !changed {
			d.w.fail("%+v was acknowledged at rev %d of %s, and is gone in %s, though a journal had it", r.op, r.outcome.rev, r.history.cluster, next.cluster)
			return
		}
	}
}

// comesFrom reports whether h is a history, or goes on from it.
func (h *history) comesFrom(other *history) bool {
	for ; h != nil; h = h.parent {
		if h == other {
			return true
		}
	}
	return false
}

// hasAccepted reports whether n has accepted the write of r, which has no guard and was suggested only once.
func (d *comebacks) hasAccepted(n *node, r *record) bool {
	places := d.places[r.op.mark]
	return r.op.kind == store.Set && r.op.guard == store.Clobber && len(places) == 1 && d.accepted[places[0]][n.id]
}

// unchanged reports whether h began with the file that the cluster before had last, so no vote has changed it.
func (h *history) unchanged(path string) bool {
	before, ok := h.parent.files(h.fork)[path]
	return ok && h.start[path].body == before.body
}
