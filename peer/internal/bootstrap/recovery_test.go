package bootstrap

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/peer/codec"
)

func journalAt(rev int64) codec.Journal { return codec.Journal{Cluster: "FORMER", Rev: rev} }

// startWithJournal starts a process at addr that has a journal. Reading it takes up to three seconds.
func (h *network) startWithJournal(addr string, j codec.Journal) {
	p := h.start(addr)
	var err error
	p.assembly, err = NewAssembly(AssemblyConfig{
		ID: p.id, Addr: addr, Addrs: h.addrs, Logger: h.log, Recover: true,
		NewCluster: func() string { return fmt.Sprint("cluster-", p.id, "-", h.rand.Uint32()) },
	})
	assert.Equal(h.t, nil, err)
	p.journal, p.readTime = j, time.Duration(h.rand.IntN(3000))*time.Millisecond
}

// After a power cut, hosts come back within a minute, in any order, and some of them twice. The newest journal is taken.
func TestNewestJournalIsTaken(t *testing.T) {
	for seed := range seeds(96, need.SlowTestsRun()) {
		h := newNetwork(t, seed, 3+2*int(seed%2))
		h.loss = []float64{0, 0.2}[seed/2%2]
		h.slow = delays[seed/4%3]
		h.cutSome()
		journals, newest := map[string]codec.Journal{}, int64(0)
		for _, addr := range h.addrs {
			if h.rand.IntN(4) > 0 {
				journals[addr] = journalAt(1 + h.rand.Int64N(1000))
				newest = max(newest, journals[addr].Rev)
			}
		}
		order := slices.Clone(h.addrs)
		h.rand.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
		for _, addr := range order {
			h.until(time.Duration(h.rand.IntN(12_000))*time.Millisecond, func() bool { return false })
			h.startWithJournal(addr, journals[addr])
		}
		if again := h.addrs[h.rand.IntN(len(h.addrs))]; h.at[again].cluster == "" {
			h.startWithJournal(again, journals[again])
		}
		h.until(10*time.Minute, h.settled)
		h.checkOneInUse(seed)
		for _, p := range h.at {
			if p.value == nil {
				continue
			}
			rev := int64(0)
			if p.value.Journal != nil {
				rev = p.value.Journal.Rev
			}
			assert.Equal(t, newest, rev, fmt.Sprint("seed ", seed))
		}
	}
}

// withJournals returns a meeting of processes that have these journals. The zero value stands for none.
func withJournals(t *testing.T, own codec.Journal, others ...codec.Journal) *meeting {
	m := newMeeting(t)
	m.config.Recover = true
	m.own().journal = nil
	assert.T(t, m.NeedsJournal())
	for k, addr := range m.addrs[1:] {
		m.says(addr, codec.Assemble{Kind: codec.AssembleGreeted, Journal: &others[k]})
	}
	m.SetJournal(own)
	return m
}

// proposed returns what A proposes when all others promise, or nil.
func (m *meeting) proposed() *codec.Founding {
	prepare := m.until(codec.AssemblePrepare)
	if prepare == nil {
		return nil
	}
	m.promise(prepare.Ballot, nil, m.addrs[1:]...)
	if accept := m.until(codec.AssembleAccept); accept != nil {
		return accept.Value
	}
	return nil
}

func TestJournalOfDescendantIsNewer(t *testing.T) {
	descendant := codec.Journal{Cluster: "LATER", Rev: 1<<32 + 1, Origin: "FORMER 40\n"}
	f := withJournals(t, journalAt(50), journalAt(40), descendant, codec.Journal{}, codec.Journal{Damaged: true}).proposed()
	assert.Equal(t, "C", f.Source)
	assert.Equal(t, &descendant, f.Journal)
}

// Three of five voters have ended, and no host has a disk. The survivor that is behind may lack decided changes beyond
// its window, so the next cluster must begin with the data of the other one, wherever the two are in the list.
func TestSurvivorWithMoreDataIsTaken(t *testing.T) {
	survivor := func(known, rev, time int64) codec.Journal {
		return codec.Journal{Cluster: "FORMER", Memory: true, Known: known, Rev: rev, Time: time}
	}
	for name, pair := range map[string]struct{ more, less codec.Journal }{
		"more decisions":              {survivor(900, 900, 2000), survivor(50, 114, 1000)},
		"more decisions, fewer votes": {survivor(60, 60, 2000), survivor(50, 114, 1000)},
		"only more votes":             {survivor(50, 51, 2000), survivor(50, 50, 1000)},
	} {
		for ahead := range 5 {
			for distance := 1; distance < 5; distance++ {
				hosts := make([]codec.Journal, 5)
				hosts[ahead] = pair.more
				hosts[(ahead+distance)%5] = pair.less
				f := withJournals(t, hosts[0], hosts[1:]...).proposed()
				assert.Equal(t, string(rune('A'+ahead)), f.Source, name, ahead, distance)
				assert.Equal(t, pair.more.Rev, f.Journal.Rev, name, ahead, distance)
			}
		}
	}
}

// C has fetched the data from B after the majority had ended.
func TestWitnessOfLastChangeIsBetterThanItsCopy(t *testing.T) {
	at := func(time int64) codec.Journal {
		return codec.Journal{Cluster: "FORMER", Rev: 50, Memory: true, Time: time}
	}
	assert.Equal(t, "B", withJournals(t, codec.Journal{}, at(1000), at(3000), codec.Journal{}, codec.Journal{}).proposed().Source)
	assert.Equal(t, "C", withJournals(t, codec.Journal{}, at(3000), at(1000), codec.Journal{}, codec.Journal{}).proposed().Source)
}

// The log names both, and the cluster is founded when one of the hosts is started without its journal.
func TestJournalsOfTwoClustersPreventFounding(t *testing.T) {
	m := withJournals(t, journalAt(50), codec.Journal{Cluster: "FOREIGN", Rev: 1 << 40}, journalAt(40), codec.Journal{}, codec.Journal{})
	var log strings.Builder
	m.config.Logger = slog.New(slog.NewTextHandler(&log, nil))
	assert.Equal(t, (*codec.Founding)(nil), m.proposed())
	assert.T(t, strings.Contains(log.String(), "FOREIGN") && strings.Contains(log.String(), "FORMER") && strings.Contains(log.String(), "b:1"), log.String())
	m.says("b:1", codec.Assemble{Kind: codec.AssembleGreeted, Journal: &codec.Journal{}})
	assert.Equal(t, "A", m.proposed().Source)
}

func TestDamagedJournalIsNoEmptyOne(t *testing.T) {
	none := codec.Journal{}
	m := withJournals(t, none, none, codec.Journal{Damaged: true}, none, none)
	assert.Equal(t, (*codec.Founding)(nil), m.proposed())
	m.says("c:1", codec.Assemble{Kind: codec.AssembleGreeted, Journal: &none})
	assert.Equal(t, "", m.proposed().Source)
}

// Each of these journals may have all data.
func TestLogDoesNotDenyUnreadableJournals(t *testing.T) {
	unread := codec.Journal{Damaged: true}
	m := withJournals(t, unread, unread, unread, unread, unread)
	var log strings.Builder
	m.config.Logger = slog.New(slog.NewTextHandler(&log, nil))
	assert.Equal(t, (*codec.Founding)(nil), m.proposed())
	assert.T(t, strings.Contains(log.String(), "may have data") && !strings.Contains(log.String(), "no other host"), log.String())
}

// A host that refuses connections may need longer to start, and have the newest journal.
func TestRefusingHostIsAwaitedForItsJournal(t *testing.T) {
	m := withJournals(t, journalAt(50), journalAt(40), journalAt(40), journalAt(40), journalAt(60))
	m.Refused("e:1")
	assert.T(t, !m.founds(m.config.Patience-time.Second))
	m.Refused("e:1")
	assert.T(t, m.founds(soon))
}

// A process that is present needs time to read its journal.
func TestJournalThatIsNotShownIsAwaited(t *testing.T) {
	m := withJournals(t, journalAt(50), journalAt(40), journalAt(40), journalAt(40), journalAt(60))
	m.at("e:1").journal = nil
	assert.T(t, !m.founds(m.config.Patience-time.Second))
	assert.T(t, m.founds(soon))
}

func TestProcessThatReadsItsJournalDoesNotPromise(t *testing.T) {
	m := newMeeting(t)
	m.own().journal = nil
	m.Ready()
	m.says("b:1", codec.Assemble{Kind: codec.AssemblePrepare, Ballot: 1001})
	assert.Equal(t, codec.AssembleGreeted, m.Ready()[0].Assemble.Kind)
}

// The others may have accepted a founding that has older data.
func TestProcessThatReadsItsJournalProposesNothing(t *testing.T) {
	m := newMeeting(t)
	prepare := m.until(codec.AssemblePrepare)
	m.own().journal = nil
	m.promise(prepare.Ballot, foundingBy("a:1", "b:1", "c:1"), m.addrs[1:]...)
	m.Tick(m.raw + turnEvery)
	for _, n := range m.Ready() {
		assert.NotEqual(t, codec.AssembleAccept, n.Assemble.Kind)
	}
}

// A process of a release that knows no journals may propose. It must not get a majority for an empty cluster.
func TestOlderFoundingIsNotAccepted(t *testing.T) {
	m := newMeeting(t)
	m.SetJournal(journalAt(50))
	m.Ready()
	older, same := journalAt(49), journalAt(50)
	for _, f := range []*codec.Founding{{}, {Source: "B", Journal: &older}} {
		f.Cluster, f.Slots, f.Voters = "theirs", 5, votersAt("a:1", "b:1", "c:1")
		m.says("b:1", codec.Assemble{Kind: codec.AssembleAccept, Ballot: 1001, Value: f})
		assert.Equal(t, codec.AssembleGreeted, m.Ready()[0].Assemble.Kind)
	}
	f := foundingBy("a:1", "b:1", "c:1")
	f.Source, f.Journal = "B", &same
	m.says("b:1", codec.Assemble{Kind: codec.AssembleAccept, Ballot: 1001, Value: f})
	assert.Equal(t, codec.AssembleAccepted, m.Ready()[0].Assemble.Kind)
}

// Such a process could not take part.
func TestVotersOfRecoveryKnowJournals(t *testing.T) {
	m := withJournals(t, journalAt(50), journalAt(40), codec.Journal{}, codec.Journal{}, codec.Journal{})
	m.at("e:1").journal = nil
	assert.T(t, !m.founds(m.config.Patience-time.Second))
	f := m.proposed()
	assert.Equal(t, "A", f.Source)
	assert.Equal(t, votersAt("a:1", "b:1", "c:1", "d:1"), f.Voters)
}

// withoutJournals returns what a process of the first release sends, or reads.
func (h *network) withoutJournals(from, to string, n codec.Note) codec.Note {
	if !h.firstRelease[from] && !h.firstRelease[to] {
		return n
	}
	m := *n.Assemble
	m.Journal = nil
	if m.Value != nil {
		f := *m.Value
		f.Source, f.Journal = "", nil
		m.Value = &f
	}
	n.Assemble = &m
	return n
}

// A process of the first release proposes and accepts an empty cluster. The others must still go on from their journals.
func TestRecoveryBesideFirstRelease(t *testing.T) {
	for seed := range seeds(60, need.SlowTestsRun()) {
		h := newNetwork(t, seed, 3)
		old := h.addrs[seed%3]
		h.firstRelease = map[string]bool{old: true}
		h.start(old)
		journals := [][]codec.Journal{{journalAt(50), {}}, {{}, journalAt(50)}, {journalAt(50), journalAt(40)}}[seed/3%3]
		for k, addr := range slices.DeleteFunc(slices.Clone(h.addrs), func(addr string) bool { return addr == old }) {
			h.startWithJournal(addr, journals[k])
		}
		assert.T(t, h.until(20*time.Minute, h.settled), seed)
		for _, p := range h.at {
			if p.value != nil && p.addr != old {
				assert.T(t, p.value.Journal.HasData(), seed)
				assert.Equal(t, 2, len(p.value.Voters))
			}
		}
	}
}
