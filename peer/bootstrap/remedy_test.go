package bootstrap

import (
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/leaps"
	"github.com/ha/doozerd/peer/codec"
)

// The status promised a cluster after 2 minutes, also where the nodes wait for all hosts.
func TestRemedySuggestsOnlyWaitsThatEnd(t *testing.T) {
	synced := codec.Journal{Cluster: "FORMER", Rev: 7, Counts: true, Disks: "host0:1 host1:1 host2:1\n"}
	for name, c := range map[string]struct {
		journals        []codec.Journal
		isDurable, ends bool
	}{
		"a majority":              {journals: []codec.Journal{journalAt(7), {}}, ends: true},
		"a minority":              {journals: []codec.Journal{journalAt(7)}},
		"a minority of the disks": {journals: []codec.Journal{synced, {}}},
		"empty durable hosts":     {journals: []codec.Journal{{}, {}}, isDurable: true},
	} {
		h := newNetwork(t, 1, 3)
		for k, j := range c.journals {
			h.startWithJournal(h.addrs[k], j)
			h.at[h.addrs[k]].assembly.config.Durable = c.isDurable
		}
		h.until(listTime, h.settled)
		remedy := h.at[h.addrs[0]].assembly.Remedy(strings.Clone)
		assert.T(t, strings.Contains(remedy, "start doozerd on host2:1"), name, remedy)
		assert.Equal(t, c.ends, strings.Contains(remedy, "wait"), name, remedy)
		assert.Equal(t, c.ends, h.until(3*DefaultPatience, h.settled), name)
	}
}

// After salvages on two hosts, the status only suggested waiting.
func TestRemedyNamesTwoSalvages(t *testing.T) {
	const salvaged = leaps.Salvage<<32 + 1
	m := withJournals(t, codec.Journal{}, codec.Journal{Cluster: "ONE", Rev: salvaged, Origin: "FORMER 40\n"},
		codec.Journal{Cluster: "TWO", Rev: salvaged, Origin: "FORMER 50\n"}, codec.Journal{}, codec.Journal{})
	assert.T(t, m.proposed() == nil)
	const want = "journals were salvaged on two hosts, but only one can be used: " +
		"the data of c:1 ends at rev 50, and that of b:1 at rev 40. Keep the journal of c:1. On the other host"
	assert.T(t, strings.HasPrefix(m.Remedy(strings.Clone), want), m.Remedy(strings.Clone))
}
