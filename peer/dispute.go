package peer

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/internal/epoch"
	"github.com/ha/doozerd/peer/internal/membership"
	"github.com/ha/doozerd/peer/internal/transfer"
	"github.com/ha/doozerd/store"
)

// If the data of a host differs from that of the member that it joins, one of the two is wrong. The host then ignores
// that member. So it joins another one, or begins the next epoch with the hosts that ignore the member, too. It gives up
// its data only for a quorum of the disks that agree with each other. Until then it stays out, and keeps its journal.

// A dispute finds out whether the members that differ from this host agree with each other. Their digests cannot be
// compared, because they are taken at different revs. So the host fetches a snapshot from one member, replays each
// other member's changes on that snapshot, and checks that member's digest.
type dispute struct {
	candidate *store.Store  // holds the fetched snapshot; nil until it has arrived
	agreeing  []*epoch.Host // the members that agree with the candidate, beginning with its sender
	asked     []string      // the ids of the members that were asked in this round
	round     int           // selects the member that sends the candidate
	beginsAt  time.Duration // when this round may begin
}

// noteDifferent makes this host ignore a member that has other data.
func (s *seeking) noteDifferent(member *epoch.Host, _ *transfer.Outcome) {
	v := &s.epochs
	v.machine.NoteMismatch(member)
	if v.differing == nil || len(v.differing) >= membership.MaxMembers {
		v.differing = map[string]string{}
	}
	v.differing[member.ID] = member.Addr
}

// consultOutvoters returns the stage that takes the next step of a dispute, or nil.
func (s *seeking) consultOutvoters() (stage, error) {
	d, members := &s.dispute, s.epochs.machine.Outvoters()
	if len(members) == 0 || s.now < d.beginsAt {
		return nil, nil
	}
	via, own := members[d.round%len(members)], transfer.Plan{Purpose: transfer.ToProbe}
	if len(d.asked) > 0 {
		next := slices.IndexFunc(members, func(h *epoch.Host) bool { return !slices.Contains(d.asked, h.ID) })
		if next < 0 || d.candidate == nil || members[next].Cluster != d.agreeing[0].Cluster {
			*d = dispute{round: d.round + 1, beginsAt: s.now + disputeInterval}
			return nil, nil
		}
		via = members[next]
		rev := d.candidate.Snapshot().Rev()
		if via.Rev < rev { // the member is still behind the candidate, so no comparison is possible
			return nil, nil
		}
		own.Base = transfer.Base{Tree: s.replayOf(d.candidate), After: rev}
	}
	if epoch.AreQuorum(append(slices.Clone(d.agreeing), via)) {
		own.Purpose = transfer.ToReplace
	}
	d.asked = append(d.asked, via.ID)
	return s.fetchFrom(via, own, s.noteProbe)
}

// noteProbe counts a member that has sent the candidate, or agrees with it.
func (s *seeking) noteProbe(member *epoch.Host, o *transfer.Outcome) {
	d := &s.dispute
	if o.Mismatch != nil {
		return
	}
	if d.candidate == nil {
		candidate := s.config.newStore()
		if err := candidate.Install(o.Tree); err != nil {
			s.log.Error("a member sent an invalid snapshot", "from", member.ID, "err", err)
			return
		}
		d.candidate = candidate
	}
	d.agreeing = append(d.agreeing, member)
}

const mismatchText = "the data of this host was corrupt, and differed from that of the cluster"

// noteReplaced is called when the data of a quorum has replaced that of this host.
func (e *nodeState) noteReplaced() {
	e.log.Error(mismatchText + ": it has fetched a snapshot on which a quorum of the disks agrees")
	e.mismatches.Add(1)
	e.epochs.machine.ForgetMismatches()
	e.epochs.differing = nil
}

// Mismatches returns how often the data of this node has had another digest than that of its cluster.
func (e *nodeState) Mismatches() int64 { return e.mismatches.Load() }

// addMismatches adds a problem to the status for each process that has had wrong data. The problem stays until that
// process exits.
func (s *running) addMismatches(status *clusterstatus.Status) {
	if s.mismatches.Load() > 0 {
		status.Add(clusterstatus.Problem{Text: mismatchText, Steps: []clusterstatus.Step{
			{Text: "the node has replaced its data by a snapshot: check the disk and the memory of this host"},
			{Text: fmt.Sprintf("keep %s.corrupt-REV for a bug report, and restart doozerd here to clear this problem", s.config.Journal)},
		}})
	}
	if cause, remedy := s.describeDispute(); cause != "" && status.WriteProblem() != nil {
		status.Add(clusterstatus.Problem{Text: cause, Urgent: true, Steps: []clusterstatus.Step{{Text: cause + ": " + remedy}}})
	}
	for _, id := range slices.Sorted(maps.Keys(s.epochs.differing)) {
		if !membership.IsRegistered(s.store.Snapshot(), id) {
			continue
		}
		host := ctl.Printable(s.epochs.differing[id])
		status.Add(clusterstatus.Problem{Text: "the data of " + host + " has differed from that of this host", Steps: []clusterstatus.Step{
			{Text: "check the disk and the memory of " + host + ", and restart doozerd there: it then compares its data with a quorum"},
		}})
	}
}

// describeDispute says why this host has no quorum, or returns "" if its data differs from nobody's.
func (e *nodeState) describeDispute() (cause, remedy string) {
	hosts := e.epochs.machine.Disputants()
	if len(hosts) == 0 {
		return "", ""
	}
	cause = fmt.Sprintf("the data of %s differs from that of %s, and no quorum of the disks agrees on either",
		e.config.Addr, ctl.Printable(strings.Join(hosts, ", ")))
	if silent := e.epochs.machine.Shortage().Silent; len(silent) > 0 {
		return cause, "bring back " + ctl.Printable(strings.Join(silent, ", ")) +
			", so that a quorum can determine which copy is correct. Only if that is impossible, see Symptoms in repair.md"
	}
	return cause, "if that lasts, stop all hosts, compare their journals with 'doozer inspect', run 'doozer salvage' on " +
		"the right one, move the others away, and start the hosts again"
}
