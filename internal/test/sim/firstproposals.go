package sim

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// In the drill "first-proposals", one of the first voters of a cluster is cut off at one of its first proposals in /ctl, or just
// after it. The others grant a long session, and crash. So the survivor has voted for a change that may never have been decided, and
// knows nothing of the lock. Each of these changes happens once in the life of a cluster, so random faults miss them.

const (
	firstProposalsLoad = 45 * time.Second

	cutAtLimit    = "%s is cut off as it proposes the limit of ttls"
	cutAtProposal = "%s is cut off as it proposes %s"
)

func planFirstProposals(p *plan, r *rand.Rand) {
	planLostLocks(p, r)
	p.load, p.faultTime, p.recoversWithin = firstProposalsLoad, firstProposalsLoad-10*time.Second, recoveryTime
	p.voters, p.lockers = pick(r, 3, 3, 5), 1
}

func firstProposalStages(w *world) []func() {
	start := func() {
		w.startComebacks()
		w.comebacks.ambushFirstProposal()
	}
	return w.usualStages(start, func(w *world) { w.after(w.plan.faultTime, w.comebacks.end) })
}

// ambushFirstProposal aims at the proposal of the limit of ttls, or at one of the earlier proposals of a random host.
func (d *comebacks) ambushFirstProposal() {
	w := d.w
	victim, spared := pick(d.r, w.hostList...), d.r.IntN(2)
	if oneIn(d.r, 2) {
		victim = ""
	}
	w.interceptMessage = func(m *consensus.Message, post func()) {
		n, path := w.byID[m.From], proposedInCtl(m)
		if path != "" && n.addr == victim {
			spared--
		}
		switch {
		case path == ctl.TTLLimitPath:
			w.trace(cutAtLimit, n.id)
		case spared < 0:
			w.trace(cutAtProposal, n.id, path)
		default:
			post()
			return
		}
		w.interceptMessage = nil
		if oneIn(d.r, 4) { // one other voter gets the proposal
			post()
		}
		d.outliveOthers(n.addr)
	}
}

// proposedInCtl returns the first file in /ctl that a message suggests to change, or "". Pulses do not count.
func proposedInCtl(m *consensus.Message) string {
	for _, b := range m.Batch.Mutations {
		change, err := store.DecodeMutation(b)
		isOfMembers := err == nil && ctlFiles.Match(change.Path) && !strings.HasPrefix(change.Path, store.SessionDir)
		isPulse := strings.HasSuffix(change.Path, "/applied")
		if m.Kind == consensus.Suggest && isOfMembers && !isPulse {
			return change.Path
		}
	}
	return ""
}

var ctlFiles = store.MustParseGlob("/ctl/**")

// outliveOthers cuts a host off, lets clients with long sessions compete for the lock, and soon kills the other hosts.
func (d *comebacks) outliveOthers(survivor string) {
	others := slices.DeleteFunc(slices.Clone(d.w.hostList), func(addr string) bool { return addr == survivor })
	cut := linksBetween(survivor, others)
	d.cut(cut, 1)
	for range 3 {
		d.w.startLocker(longTTL)
	}
	d.w.after(between(d.r, 2*time.Second, 6*time.Second), func() {
		for _, addr := range others {
			d.kill(addr)
		}
		d.cut(cut, -1)
		if bodyOf(d.w.at[survivor].tree(), ctl.NamePath) == "" {
			d.w.forgetLocks()
		}
	})
}

// forgetLocks ends all clients of the lock, and starts a new one. The survivor has not even applied the first files of the cluster, so
// the next cluster may be an empty one, as after the loss of all nodes. The manual promises nothing for the locks of the former.
func (w *world) forgetLocks() {
	for _, l := range w.lockers {
		l.dead = true
	}
	w.startLocker(lockTTL)
}
