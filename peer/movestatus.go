package peer

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/internal/disks"
)

// This file tells the operator which list of -a lets disks count at their new addresses.

// describeMoves describes the disks of a record that answer at other addresses, which are given by id. Both results are
// empty if the disks have only changed places, which needs no operator.
func describeMoves(record ctl.Quorum, moves map[string]string) (cause, remedy string) {
	var places, vacated []string
	taken := slices.Collect(maps.Values(moves))
	for _, d := range record.All() {
		addr := moves[d.ID]
		if addr == "" {
			continue
		}
		places = append(places, fmt.Sprintf("that of %s is at %s", ctl.Printable(d.Addr), ctl.Printable(addr)))
		if !slices.Contains(taken, d.Addr) {
			vacated = append(vacated, d.Addr)
		}
	}
	if len(vacated) == 0 {
		return "", ""
	}
	cause = "a disk does not count at another address: " + strings.Join(places, ", ")
	hosts := record.Moved(moves).Hosts().All()
	if slices.Equal(hosts, record.Hosts().All()) {
		return cause, "bring back " + printableList(vacated, ",") + ", which may still have the original. " +
			"If that is impossible, and the disk is not a copy, move it to an address that the cluster has not used"
	}
	return cause, fmt.Sprintf("after a move, restart doozerd with -a %s on each of these hosts that has another list, "+
		"and start those that are down. Never list a copy: stop its node, and bring back %s instead",
		printableList(hosts, ","), printableList(vacated, ", "))
}

func printableList(items []string, separator string) string {
	var shown []string
	for _, item := range items {
		shown = append(shown, ctl.Printable(item))
	}
	return strings.Join(shown, separator)
}

// addMoves reports the moves that need the operator.
func (s *running) addMoves(status *clusterstatus.Status) {
	record, moves := s.core.Disks().Record(), s.core.Disks().BlockedMoves()
	if s.epochs.machine.Asks() {
		record, moves = s.epochs.machine.BlockedMoves()
	}
	cause, remedy := describeMoves(record, moves)
	if cause == "" {
		return
	}
	steps := []clusterstatus.Step{{Text: remedy}}
	if outage := status.WriteProblem(); outage != nil {
		// The move explains why hosts and disks are missing. So its remedy replaces theirs, and comes before the last resort.
		for i := range status.Problems {
			p := &status.Problems[i]
			p.Steps = slices.DeleteFunc(p.Steps, func(step clusterstatus.Step) bool { return !disks.IsLastResort(step) })
		}
		outage.Steps = slices.Concat(steps, outage.Steps)
	}
	status.Add(clusterstatus.Problem{Text: cause, Steps: steps})
}

// describeMoves is addMoves between two epochs.
func (s *seeking) describeMoves() (cause, remedy string) {
	cause, remedy = describeMoves(s.epochs.machine.BlockedMoves())
	if cause != "" && s.epochs.machine.IsApart() {
		cause += "; -a names none of the former hosts, so they are not asked"
		remedy = "if all disks were moved or copied, start the other hosts of -a. Otherwise, " + remedy
	}
	return cause, remedy
}
