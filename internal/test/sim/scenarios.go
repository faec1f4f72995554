package sim

import (
	"math/rand/v2"
	"slices"
	"time"
)

// A scenario is a kind of run. Most scenarios are drills, in which one thing happens and nothing else. Random faults can
// hide a broken rule for a long time, because other rules make up for it.
type scenario struct {
	name   string
	weight int                     // how many of totalWeight seeds draw the scenario
	plan   func(*plan, *rand.Rand) // changes what newPlan has drawn
	stages stages
}

const totalWeight = 1000

var scenarios = []scenario{
	// Durable clusters, as the manual recommends them.
	{"epochs", 353, planEpochs, journaled(epochStages)},
	{"slow-marks", 10, planSlowMarks, journaled(epochStages)},
	{"long-join", 3, planLongJoin, journaled(longJoinStages)},
	{"interrupted-change", 5, planSecondFault, journaled(interruptedChangeStages)},
	{"second-fault", 10, planSecondFault, journaled(secondFaultStages)},
	{"quorum-pauses-durable", 3, planDurableQuorumPauses, journaled(durableQuorumPauseStages)},
	{"late-messages", 3, planLateMessages, starved(func(*epochs) {})},
	{"late-messages-crash", 3, planLateMessages, starved((*epochs).crashOne)},
	{"wrong-value", 55, planWrongValue, journaled(wrongValueStages)},
	{"salvage", 24, planSalvage, journaled(salvageStages)},
	{"slow-operator-escape", 4, planSlowOperator, slowly((*slowOperator).repairByEscape)},
	{"slow-operator-salvage", 4, planSlowOperator, slowly((*slowOperator).repairBySalvage)},
	{"slow-operator-backup", 4, planSlowOperator, slowly((*slowOperator).repairFromBackup)},
	{"slow-operator-emptied", 4, planSlowOperator, slowly((*slowOperator).repairEmptiedDisks)},
	{"partial-durable", 15, planPartialDurable, journaled(partialDurableStages)},
	// Random faults.
	{"random", 141, planRandomFaults, randomStages},
	{"quorum-pauses", 3, planQuorumPauses, quorumPauseStages},
	{"partial", 10, planPartial, partialStages},
	// One fault that lasts.
	{"dead", 5, planSilentVoter, founded((*world).crashVictim)},
	{"dead-closed", 5, planClosedLinks, founded((*world).crashVictim)},
	{"deaf", 6, planDeaf, founded((*world).deafenVictim)},
	{"mute", 6, planMute, founded((*world).muteVictim)},
	{"link-cut", 6, planLinkCut, founded((*world).cutLinkForGood)},
	{"lossy", 5, planLossy, founded((*world).loseMessages)},
	{"stutter", 5, planStutter, founded((*world).stutterVictim)},
	{"surge", 5, planSurge, founded((*world).crashAmidSurges)},
	// Rules of consensus, and large writes.
	{"suggest-lost", 4, planLostSuggests, founded((*world).loseSuggests)},
	{"overruled", 4, planOverruled, founded((*world).overrule)},
	{"full-window", 5, planFullWindow, founded((*world).startBursts)},
	{"large-writes", 6, planLargeWrites, founded((*world).startLargeWrites)},
	{"thin-links", 6, planThinLinks, founded((*world).startThinLinks)},
	{"lagging-quorum", 10, planLaggingQuorum, founded((*world).startLaggingQuorum)},
	{"promised-batch", 4, planPromisedBatch, founded((*world).losePromisedBatch)},
	// Membership.
	{"calm", 2, planUndisturbed, settled(func(*world) {})},
	{"suspended", 4, planUndisturbed, settled((*world).suspendAll)},
	{"imposter", 4, planImposter, settled((*world).startImposter)},
	{"majority-lost", 5, planLostMajority, settled((*world).loseAllButOne)},
	{"slots-wiped", 4, planMembers, settled((*world).wipeSlots)},
	{"list-split", 4, planSplitList, settled((*world).splitHostList)},
	{"handover", 5, planHandover, settled((*world).handOver)},
	{"all-leave", 4, planAllLeave, founded((*world).leaveAll)},
	{"observers-promoted", 4, planPromotions, founded((*world).promoteObservers)},
	{"blackout", 4, planBlackout, founded((*world).blackOut)},
	{"unregistered", 4, planUnregistered, founded((*world).unregisterVoters)},
	{"slot-doubled", 4, planDoubledSlot, founded((*world).doubleSlot)},
	// Founding.
	{"half-cut", 4, planFounders(2, 3, 4, 5), founding((*foundingDrill).cutHalf)},
	{"proposer-silent", 4, planFounders(3, 5), founding((*foundingDrill).silenceProposer)},
	{"flapping", 8, planFounders(3, 5), founding((*foundingDrill).flap)},
	{"founder-uninformed", 3, planFounders(5, 7), founding((*foundingDrill).cutUninformedFounder)},
	{"founder-restarted", 3, planFounders(5, 7), founding((*foundingDrill).restartFounder)},
	{"cut-after-promise", 3, planFounders(5, 7), founding((*foundingDrill).cutAfterPromise)},
	{"cut-before-meeting", 3, planFounders(5, 7), founding((*foundingDrill).cutBeforeMeeting)},
	{"late-proposal", 3, planFounders(5), founding((*foundingDrill).delayProposal)},
	{"other-secret", 4, planOtherSecret, founding((*foundingDrill).restartWithOtherSecret)},
	// Restarts of all hosts.
	{"restart-in-turn", 4, planRestarts, founded((*world).restartInTurn)},
	{"restart-together", 4, planRestarts, founded((*world).restartTogether)},
	{"crash-in-turn", 4, planCrashes, founded((*world).crashInTurn)},
	{"upgrade", 5, planUpgrade, founded((*world).upgradeInTurn)},
	{"rolling-restart", 12, planRollingRestart, unattended((*world).restartWithoutPauses)},
	{"clean-stop", 20, planCleanStop, journaled(cleanStopStages)},
	{"power-cut", 10, planPowerCuts, founded((*world).cutPower)},
	// Recovery from a lost majority.
	{"comeback", 41, planComeback, unattended((*world).endAnyHosts)},
	{"comeback-harsh", 15, planHarshComeback, unattended((*world).endAnyHosts)},
	{"first-proposals", 4, planFirstProposals, firstProposalStages},
	{"lost-locks", 10, planLostLocks, unattended((*world).killAllButOne)},
	{"missed-writes", 8, planMissedWrites, unattended((*world).killOthersAfterCut)},
	{"shrunk", 3, planSurvivors(3), unattended((*world).shrinkUnseen)},
	{"unknown-change", 3, planSurvivors(2), unattended((*world).shrinkUndecided)},
	{"split-votes", 3, planSplitVotes, unattended((*world).splitVotes)},
	{"last-copy", 3, planSurvivors(3), unattended((*world).stopAllForLong)},
	{"unheard", 3, planSurvivors(3), unattended((*world).loseConsensusMessages)},
	{"replaced", 3, planSurvivors(3), unattended((*world).replaceHost)},
	// Writes that wait for disks, without epochs.
	{"synced", 8, planSyncs, syncing((*world).startSyncs)},
	{"synced-lost-disk", 3, planSyncs, syncing((*world).loseDisk)},
	{"synced-old-member", 3, planSyncs, syncing((*world).wakeOldMember)},
	{"synced-reset-clocks", 3, planSyncs, syncing((*world).resetClocks)},
	{"synced-durable", 3, planDurableSyncs, syncing((*world).startSyncs)},
	{"synced-two-sites", 3, planDurableSyncs, syncing((*world).splitSites)},
	{"synced-stale-survivor", 3, planDurableSyncs, syncing((*world).outliveDisk)},
}

func drawScenario(r *rand.Rand) scenario {
	rest := r.IntN(totalWeight)
	for _, s := range scenarios {
		if rest < s.weight {
			return s
		}
		rest -= s.weight
	}
	panic("the weights of the scenarios are less than their total")
}

// stages returns the steps of a run. The first failure ends the run.
type stages func(*world) []func()

// usualStages starts the hosts, lets a drill begin beside the clients, and checks that the cluster recovers.
func (w *world) usualStages(startHosts func(), drill func(*world)) []func() {
	work := func() {
		w.after(between(w.rand, 0, w.plan.faultTime/20), func() { drill(w) })
		w.run(w.loadEnd, w.failed)
	}
	return []func(){startHosts, w.awaitCluster, w.startLoad, work, w.awaitRecovery, w.check.checkRun}
}

// founded runs a drill on voters that have agreed on their cluster already.
func founded(drill func(*world)) stages {
	return func(w *world) []func() { return w.usualStages(w.startFounded, drill) }
}

// settled is like founded, but lets the observers join first.
func settled(drill func(*world)) stages {
	return founded(func(w *world) { w.after(between(w.rand, time.Second, 3*time.Second), func() { drill(w) }) })
}

// founding runs a drill before there is a cluster: see foundings.go.
func founding(drill func(*foundingDrill)) stages {
	return func(w *world) []func() { return w.usualStages(func() { w.startFoundingDrill(drill) }, func(*world) {}) }
}

// unattended runs a drill in which no operator helps: see comebacks.go.
func unattended(drill func(*world)) stages {
	return func(w *world) []func() { return w.usualStages(w.startComebacks, drill) }
}

// syncing runs a drill on hosts with a simple model of a disk: see synced.go.
func syncing(drill func(*world)) stages {
	return func(w *world) []func() { return w.usualStages(w.startWithDisks, drill) }
}

// journaled runs stages on hosts whose journals have the real format, with a ledger as their checker: see epochs.go.
func journaled(own func(*epochs) []func()) stages {
	return func(w *world) []func() {
		w.epochs = newEpochs(w)
		return slices.Concat([]func(){w.epochs.found}, own(w.epochs), []func(){w.epochs.checkRun})
	}
}
