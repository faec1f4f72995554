package sim

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	peerlink "github.com/ha/doozerd/peer/link"
	"github.com/ha/doozerd/store"
)

// Operators upgrade hosts from the first release to the present one, or go back. The code of the present release
// simulates both. This file has what the first release does differently while it is a member, and when it refuses a
// process.

// mixReleases gives some hosts the first release. In most runs, transactions raise the level amid the restarts.
func (p *plan) mixReleases(r *rand.Rand) {
	p.releases, p.level3, p.etcdKeys, p.transactors = true, false, false, r.IntN(4)
}

func planUpgrade(p *plan, r *rand.Rand) {
	planRestarts(p, r)
	p.mixReleases(r)
	p.keepsMajority = true
}

// membership is what n tells a process that it refuses. The first release tells nothing.
func (n *node) membership() peerlink.Membership {
	switch {
	case n.firstRelease:
		return peerlink.MembershipUnknown
	case n.joined():
		return peerlink.Member
	}
	return peerlink.NoMember
}

// firstLeaveLimit is how long a process of the first release stays after it was asked to leave.
const firstLeaveLimit = 5 * time.Second

// askToLeave does what SIGTERM does.
func (n *node) askToLeave() {
	n.w.trace("%s is asked to leave", n.id)
	n.turn(func() {
		n.stepper.Leave(func() { n.mayEnd, n.left = true, n.joined() && n.core.Left() })
	})
	n.leaving = true
	if n.firstRelease {
		n.w.after(firstLeaveLimit, func() { n.mayEnd = true })
		n.leaveAsFirstRelease()
	}
}

// leaveAsFirstRelease empties n's slot, if n is a voter, and does not wait for hosts that are missing. If the other
// voters have no majority, n ends at once.
func (n *node) leaveAsFirstRelease() {
	if n.dead || n.abandoned {
		return
	}
	voters := lastEra(n.core.Position())
	turn := int(n.w.now/fill) % len(voters) // if two voters left at once, no majority might remain
	switch {
	case n.paused || !slices.Contains(voters, n.id):
	case !n.w.majorityLives(without(voters, n.id), nil):
		n.abandoned, n.mayEnd = true, true
	case voters[turn] == n.id:
		for e := range n.tree().All(slotGlob) {
			if string(e.Body) == n.id {
				n.propose(store.Mutation{Op: store.Set, Path: e.Path, Guard: e.Rev}, func(answer) {})
			}
		}
	}
	n.w.after(fill, n.leaveAsFirstRelease)
}

// reportsTrouble reports whether n's status tells an operator to wait. The first release does not report that the voters
// are changing.
func (n *node) reportsTrouble() bool {
	return slices.ContainsFunc(n.core.Status().Trouble, func(s string) bool {
		return !n.firstRelease || !strings.HasPrefix(s, "the voters are changing")
	})
}

// changeRelease gives the next process at addr the other release.
func (w *world) changeRelease(addr string) {
	w.firstRelease[addr] = !w.firstRelease[addr]
	w.trace("%s gets another release, the first one: %v", addr, w.firstRelease[addr])
}

// whenUpgraded calls then as soon as the manual lets an operator continue with the next host: the process at addr takes
// writes and reports no trouble.
func (w *world) whenUpgraded(addr string, then func()) {
	again := func() { w.after(time.Second, func() { w.whenUpgraded(addr, then) }) }
	n := w.at[addr]
	if n.dead {
		again()
		return
	}
	n.barrier(func(a answer) {
		if a.err != nil || n.reportsTrouble() {
			again()
			return
		}
		then()
	})
}

// upgradeInTurn gives each host the other release, as the manual says.
func (w *world) upgradeInTurn() {
	inTurn(w.hostsToRestart(), func(n *node, next func()) {
		w.changeRelease(n.addr)
		w.stop(n, func() { w.whenUpgraded(n.addr, next) })
	})
}
