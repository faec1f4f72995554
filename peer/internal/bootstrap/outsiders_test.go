package bootstrap

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/link"
)

func journalOf(cluster string, rev int64) *codec.Journal {
	return &codec.Journal{Cluster: cluster, Rev: rev}
}

// withList returns the assembly of process A, whose host keeps a journal.
func withList(t *testing.T, list, left string, own *codec.Journal) *meeting {
	addrs := strings.Fields(list)
	a, err := NewAssembly(AssemblyConfig{ID: "A", Addr: "a:1", Addrs: addrs, Recover: true, Left: left, Logger: slog.New(slog.DiscardHandler)})
	assert.Equal(t, nil, err)
	a.SetJournal(*own)
	return &meeting{Assembly: a, t: t, addrs: addrs}
}

// greets passes a greeting of the process at addr, which has a list of its own.
func (m *meeting) greets(addr, list, left string, j *codec.Journal) {
	m.Take(codec.Note{Kind: codec.Assembling, From: strings.ToUpper(addr[:1]), To: "A", Assemble: &codec.Assemble{
		Kind: codec.AssembleGreet, Addr: addr, List: list, Left: left, Journal: j,
	}})
	m.Tick(m.raw + turnEvery)
}

// A survivor has missed the last changes. The voters that it knows went on without the newest journal, which another host had.
func TestSurvivorAddsHostWithNewestJournal(t *testing.T) {
	const voters, theirs = "a:1 b:1", "b:1 y:1 z:1"
	for _, row := range []struct {
		what    string
		journal *codec.Journal
		list    string
		waits   bool
	}{
		{"the newest journal", journalOf("LOST", 9), "a:1 b:1 z:1", false},
		{"a journal that is not read yet", nil, voters, true},
		{"a voter has as much", journalOf("LOST", 8), voters, false},
		{"no journal", &codec.Journal{}, voters, false},
		{"the journal of another cluster", journalOf("OTHER", 9), voters, false},
	} {
		m := withList(t, voters, "LOST", memoryOf("LOST", 7))
		m.greets("b:1", voters, "", nil)
		m.greets("z:1", theirs, "", row.journal)
		assert.Equal(t, voters, m.list(), row.what) // the voter may have as much
		m.greets("b:1", voters, "", journalOf("LOST", 8))
		assert.Equal(t, row.list, m.list(), row.what)
		assert.Equal(t, row.waits, m.isBlocked(), row.what)
	}
}

// A process that has taken over the list of a survivor still waits for the journals of its own list.
func TestHostOfFirstListIsAwaited(t *testing.T) {
	const voters = "a:1 b:1 z:1"
	m := withList(t, "a:1 b:1 c:1", "", journalOf("LOST", 6))
	m.Refused("c:1")
	m.greets("z:1", voters, "LOST", memoryOf("LOST", 7))
	m.greets("b:1", voters, "", journalOf("LOST", 6))
	assert.Equal(t, voters, m.list())
	assert.Equal(t, []string{"c:1"}, m.Missing())
	for m.now < m.config.Patience {
		assert.T(t, m.isBlocked())
		m.Tick(m.raw + ResendEvery)
	}
	assert.T(t, !m.isBlocked())
	assert.Equal(t, []string(nil), m.Missing())
}

// The status and the log advised to start a host on which a process ran with another secret.
func TestOnlyHostsWithoutProcessAreMissing(t *testing.T) {
	refuses := func(m *meeting, addr string) { m.RefusedBy(addr, link.Member, link.ErrSecret) }
	for _, row := range []struct {
		what, addr string
		dialled    func(m *meeting, addr string)
		missing    bool
	}{
		{"nobody listens", "e:1", (*meeting).Refused, true},
		{"out of reach", "e:1", func(m *meeting, addr string) { m.Failed(addr, nil) }, true},
		{"only the other process knows it", "e:1", func(*meeting, string) {}, false},
		{"another secret", "e:1", refuses, false},
		{"another secret, in the list", "c:1", refuses, false},
		{"started since", "e:1", func(m *meeting, addr string) { m.Refused(addr); m.Met(addr, "E", "") }, false},
	} {
		m := withList(t, "a:1 b:1 c:1", "", journalOf("LOST", 6))
		m.Take(codec.Note{Kind: codec.Assembling, From: "B", To: "A", Assemble: &codec.Assemble{
			Kind: codec.AssembleGreet, Addr: "b:1", List: m.list(), BlockedBy: row.addr,
		}})
		row.dialled(m, row.addr)
		assert.Equal(t, row.missing, slices.Contains(m.Missing(), row.addr), row.what)
	}
}

// Its journal may have followed another member. Then it shows that, and not its memory.
func TestListOfSurvivorWithNewerJournalCounts(t *testing.T) {
	m := withList(t, "a:1 b:1 c:1", "", journalOf("LOST", 6))
	m.greets("z:1", "a:1 z:1", "LOST", journalOf("LOST", 7))
	assert.Equal(t, "a:1 z:1", m.list())
}

// Most hosts of its own list are away, so it would not read its journal for a founding of its own.
func TestOutsiderReadsItsJournal(t *testing.T) {
	a, err := NewAssembly(AssemblyConfig{ID: "A", Addr: "a:1", Addrs: []string{"a:1", "b:1", "c:1"}, Recover: true, Logger: slog.New(slog.DiscardHandler)})
	assert.Equal(t, nil, err)
	assert.T(t, !a.NeedsJournal())
	(&meeting{Assembly: a}).greets("z:1", "y:1 z:1", "LOST", memoryOf("LOST", 7))
	assert.T(t, a.NeedsJournal())
}

// The only voter was on a host outside the list, and a survivor there needs nobody else for a majority.
func TestLoneSurvivorWaitsForOtherJournals(t *testing.T) {
	for what, row := range map[string]struct {
		others []string
		met    bool
	}{
		"a host that it was started with": {others: []string{"b:1"}},
		"a process that has answered":     {met: true},
	} {
		a, err := NewAssembly(AssemblyConfig{ID: "A", Addr: "a:1", Addrs: []string{"a:1"}, Others: row.others, Recover: true, Left: "LOST", Logger: slog.New(slog.DiscardHandler)})
		assert.Equal(t, nil, err)
		if a.SetJournal(*memoryOf("LOST", 7)); row.met {
			a.Met("b:1", "B", "")
		}
		m := &meeting{Assembly: a, t: t}
		for m.now < observeTime {
			m.Tick(m.raw + turnEvery)
		}
		assert.Equal(t, (*Outcome)(nil), m.Result(), what)
		m.greets("b:1", "b:1 c:1", "", journalOf("LOST", 7))
		for m.now < 2*observeTime {
			m.Tick(m.raw + turnEvery)
		}
		assert.T(t, m.Result() != nil, what)
	}
}

// Addresses to attach to need not be spelled as the hosts spell their own.
func TestOtherNamesOfHostsAreNotAwaited(t *testing.T) {
	const voters = "a:1 b:1"
	a, err := NewAssembly(AssemblyConfig{
		ID: "A", Addr: "a:1", Addrs: strings.Fields(voters), Others: []string{"a.example:1", "b.example:1"}, Recover: true, Left: "LOST", Logger: slog.New(slog.DiscardHandler),
	})
	assert.Equal(t, nil, err)
	a.SetJournal(*memoryOf("LOST", 7))
	a.DialledSelf("a.example:1")
	a.Met("b.example:1", "B", "")
	assert.T(t, a.isBlocked())
	(&meeting{Assembly: a}).greets("b:1", voters, "", journalOf("LOST", 9))
	assert.T(t, !a.isBlocked())
	assert.Equal(t, voters, a.list())
}
