package bootstrap

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/jumps"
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

// A firewall at b rejects connections, but b still sends. Each of its notes made the status forget b, and between two
// notes the status suggested a wait that the next note began again.
func TestRemedyNamesHostBehindFirewall(t *testing.T) {
	a := startedWith(t, "a", "a:1", "b:1", "c:1")
	greet := func(id string) {
		said := codec.Assemble{Kind: codec.AssembleGreet, Addr: id + ":1", List: a.list()}
		a.Take(codec.Note{Kind: codec.Assembling, From: id, To: "a", Assemble: &said})
	}
	a.Met("c:1", "c", "")
	greet("c")
	a.Failed("b:1", syscall.EHOSTUNREACH)
	const want = "b:1 is unreachable: check that host, its doozerd, and the network and firewalls in between"
	greet("b")
	assert.Equal(t, want, a.Remedy(strings.Clone))
	a.Failed("b:1", syscall.EHOSTUNREACH)
	assert.Equal(t, want, a.Remedy(strings.Clone))
	a.Met("b:1", "b", "")
	assert.Equal(t, "", a.Remedy(strings.Clone))
}

// The host behind the firewall reaches the others, whose responses cannot reach it. Its status said that no host is missing.
func TestRemedyAtHostBehindFirewall(t *testing.T) {
	b := startedWith(t, "b", "a:1", "b:1")
	b.Met("a:1", "a", "")
	assert.Equal(t, "", b.Remedy(strings.Clone))
	for now := time.Duration(0); now <= 2*listTime; now += ResendEvery {
		b.Tick(now)
	}
	const want = "a:1 runs, but does not answer: run doozer status there. Check that it can connect to b:1 (firewall"
	assert.T(t, strings.HasPrefix(b.Remedy(strings.Clone), want), b.Remedy(strings.Clone))
}

// After salvages on two hosts, the status only suggested waiting.
func TestRemedyNamesTwoSalvages(t *testing.T) {
	const salvaged = jumps.Salvage<<32 + 1
	m := withJournals(t, codec.Journal{}, codec.Journal{Cluster: "ONE", Rev: salvaged, Origin: "FORMER 40\n"},
		codec.Journal{Cluster: "TWO", Rev: salvaged, Origin: "FORMER 50\n"}, codec.Journal{}, codec.Journal{})
	assert.T(t, m.proposed() == nil)
	const want = "journals were salvaged on two hosts, but only one can be used: " +
		"the data of c:1 ends at rev 50, and that of b:1 at rev 40. Keep the journal of c:1. On the other host"
	assert.T(t, strings.HasPrefix(m.Remedy(strings.Clone), want), m.Remedy(strings.Clone))
}
