package main

import (
	"fmt"

	"github.com/ha/doozerd/internal/test/e2e/report"
)

// shareStep is the step of the search for a node's least share, in percent of a processor.
const shareStep = 5

var sizingFaults = []struct {
	name   string
	inject func(*fleetSite) error
}{{"a kill", killOne}, {"a stall", stallAll}}

func sizingRows(spec fleetSpec) (rows []fleetRow) {
	for _, spec.clients = range []int{100, 500, 1000} {
		rows = append(rows, fleetRow{fmt.Sprintf("least share of a processor for %d clients", spec.clients), spec.leastShare})
	}
	return rows
}

// leastShare raises the share of the nodes until no round of any fault ends a session.
func (spec fleetSpec) leastShare(what string) (report.Figure, error) {
	below := "no lower share is tried"
	for spec.percent = max(shareStep, spec.clients/100); spec.percent <= 100; spec.percent += shareStep {
		share := float64(spec.percent) / 100
		loss, err := spec.firstLoss()
		if err != nil {
			return report.Figure{}, err
		}
		if loss == "" {
			return report.Plain(what, "%g (%s)", share, below), nil
		}
		below = fmt.Sprintf("with %g, %s", share, loss)
	}
	return report.Plain(what, "more than 1 (%s)", below), nil
}

// firstLoss describes the first round that ends sessions, or returns "".
func (spec fleetSpec) firstLoss() (string, error) {
	for range fleetRounds() {
		for _, fault := range sizingFaults {
			lost, err := spec.lostAfter(fault.inject)()
			if err != nil {
				return "", err
			}
			if lost > 0 {
				return fmt.Sprintf("%s ended %s", fault.name, counted(int(lost), "session")), nil
			}
		}
	}
	return "", nil
}
