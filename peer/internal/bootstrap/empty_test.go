package bootstrap

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/peer/codec"
)

func (h *network) startDurable(addr string, j codec.Journal) {
	h.startWithJournal(addr, j)
	h.at[addr].assembly.config.Durable = true
}

// staysUnfounded lets each timeout pass.
func (h *network) staysUnfounded() {
	h.t.Helper()
	isFounded := h.until(3*DefaultPatience, func() bool { return len(h.members) > 0 })
	assert.T(h.t, !isFounded, h.members)
}

// founding waits until all processes are in one cluster, and returns how that cluster began.
func (h *network) founding() *codec.Founding {
	h.t.Helper()
	assert.T(h.t, h.until(time.Minute, h.settled))
	assert.Equal(h.t, 1, len(h.members))
	return h.at[h.addrs[0]].value
}

// Two empty hosts gave up on the host with the backup after 2 minutes, and served an empty tree.
func TestEmptyDurableClusterNeedsAllHosts(t *testing.T) {
	for name, absence := range map[string]func(h *network, late string){
		"not started": func(*network, string) {},
		"unreachable": func(h *network, late string) { h.unreachable[late] = true },
		"stopped to repair its journal": func(h *network, late string) {
			h.startDurable(late, codec.Journal{Damaged: true})
			h.staysUnfounded()
			delete(h.at, late)
		},
		"still reading its journal": func(h *network, late string) {
			h.startDurable(late, journalAt(7))
			h.at[late].readTime = time.Hour
		},
		"the proposer lacks the rule": func(h *network, _ string) { h.startWithJournal(h.addrs[0], codec.Journal{}) },
	} {
		t.Run(name, func(t *testing.T) {
			for _, journal := range []codec.Journal{journalAt(7), {}} {
				h := newNetwork(t, 1, 3)
				h.startDurable(h.addrs[0], codec.Journal{})
				h.startDurable(h.addrs[1], codec.Journal{})
				absence(h, h.addrs[2])
				h.staysUnfounded()

				clear(h.unreachable)
				h.startDurable(h.addrs[2], journal)
				assert.Equal(t, journal.HasData(), h.founding().Journal.HasData())
			}
		})
	}
}

func TestMissingHostIsGivenUpUnlessClusterIsEmptyAndDurable(t *testing.T) {
	for name, start := range map[string]func(h *network, addr string){
		"not durable": func(h *network, addr string) { h.startWithJournal(addr, codec.Journal{}) },
		"not empty":   func(h *network, addr string) { h.startDurable(addr, journalAt(7)) },
	} {
		h := newNetwork(t, 1, 3)
		start(h, h.addrs[0])
		start(h, h.addrs[1])
		assert.T(t, h.until(2*DefaultPatience, h.settled), name)
	}
}

func TestHostThatOnlyAttachesDoesNotDelayEmptyDurableCluster(t *testing.T) {
	h := newNetwork(t, 1, 3)
	h.startDurable(h.addrs[0], codec.Journal{})
	h.startDurable(h.addrs[1], codec.Journal{})
	h.start(h.addrs[2]).attachOnly = true
	assert.T(t, h.until(DefaultPatience/2, func() bool { return len(h.members) > 0 }))
}
