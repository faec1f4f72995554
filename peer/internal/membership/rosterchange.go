package membership

import (
	"strings"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// A rosterChange describes the event that changed the roster, for the log.
type rosterChange struct {
	rev   int64
	slot  bool // it changed a slot
	words string
}

// rosterChangeOf describes e.
func rosterChangeOf(e store.Event) rosterChange {
	words := e.Path + " was set to " + ctl.Printable(string(e.Body))
	switch {
	case e.Op == store.Del:
		words = e.Path + " was deleted"
	case len(e.Body) == 0:
		words = e.Path + " was emptied"
	}
	return rosterChange{e.Rev, strings.HasPrefix(e.Path, calDir), words}
}

// noteChange marks the roster as stale if e may have changed it. Of several such events in a batch, the log
// names the first one. A change of a slot takes precedence over a registration, which seldom changes the voters.
func (c *Controller) noteChange(e store.Event) {
	if by := rosterChangeOf(e); !c.stale || by.slot && !c.lastChange.slot {
		c.lastChange = by
	}
	c.stale = true
}
