package epoch

import (
	"time"

	"github.com/ha/doozerd/peer/codec"
)

// This file lets package explorer copy a machine, to try different events on each copy. A node does not use it.

// Fork returns a copy of m that has forgotten all other hosts. If isDue is set, its waits for the lead and for a slow
// epoch have ended at the time now. Otherwise the waits do not end.
func (m *Machine) Fork(now time.Duration, isDue bool) *Machine {
	c := New(m.self.ID, m.self.Addr)
	*c.self, c.local = *m.self, m.local
	if !isDue {
		c.idleAt, c.worksAt = 2*now, now
	}
	return c
}

// State returns what m tells the other hosts.
func (m *Machine) State() (id, addr string, s codec.EpochState) {
	return m.self.ID, m.self.Addr, m.self.EpochState
}
