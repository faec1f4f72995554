package peer

import (
	"errors"
	"fmt"

	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// WriteProblem returns why writes cannot succeed, or nil. Health checks need it beside a barrier, which passes without
// a disk.
func (n *Node) WriteProblem() error {
	if p := n.Status().WriteProblem(); p != nil {
		return errors.New(p.Text)
	}
	return nil
}

// addSuspension reports that nobody can get a lock.
func addSuspension(s *clusterstatus.Status, tree *store.Snapshot) {
	body, rev, _ := tree.Get(store.SuspendedPath)
	if s.Suspended = rev > store.Missing; !s.Suspended {
		return
	}
	seconds := (ctl.LongestBefore(body) * 6 / 5).Seconds()
	remedy := fmt.Sprintf("wait: locks are available again after %.0f seconds without a further failure", seconds)
	if s.WriteProblem() != nil { // the end of the suspension is a write
		remedy = fmt.Sprintf("locks are available again about %.0f seconds after writes have resumed", seconds)
	}
	s.Add(clusterstatus.Problem{Text: "locks are suspended: clients of the lost cluster may still hold some", Steps: []clusterstatus.Step{{Text: remedy}}})
}
