package membership

import (
	"bytes"
	"maps"
	"slices"

	"github.com/ha/doozerd/store"
)

// LastMembers collects the members that the files of a journal name. The zero value has none.
type LastMembers struct {
	slots []string          // the ids in them
	addrs map[string]string // by id
}

// Add looks at a file.
func (m *LastMembers) Add(e store.Event) {
	if !ConcernsRoster(e.Path) {
		return
	}
	switch id := RegisteredBy(e.Path); {
	case slotGlob.Match(e.Path) && len(m.slots) < MaxSlots:
		m.slots = append(m.slots, string(bytes.TrimSpace(e.Body)))
	case id != "" && len(m.addrs) < MaxMembers:
		if m.addrs == nil {
			m.addrs = map[string]string{}
		}
		m.addrs[id] = string(e.Body)
	}
}

// Successors returns the addresses of the voters if no member is at addr, and otherwise nil.
func (m *LastMembers) Successors(addr string) (voters []string) {
	if slices.Contains(slices.Collect(maps.Values(m.addrs)), addr) {
		return nil
	}
	for _, id := range m.slots {
		if voter := m.addrs[id]; voter != "" {
			voters = append(voters, voter)
		}
	}
	return voters
}
