package bootstrap

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/peer/codec"
)

// memoryOf is what a member has in memory.
func memoryOf(cluster string, rev int64) *codec.Journal {
	return &codec.Journal{Cluster: cluster, Rev: rev, Memory: true, Slots: 5}
}

// withoutMajority lets the process at addr say that it is a member of a cluster without a majority.
func (m *meeting) withoutMajority(addr, cluster string, rev int64) {
	m.Met(addr, strings.ToUpper(addr[:1]), cluster)
	m.says(addr, codec.Assemble{Kind: codec.AssembleGreeted, NoMajority: true, Journal: memoryOf(cluster, rev)})
}

// While it lives, its data may be the only copy. When it has left its cluster, the next one goes on from there.
func TestMemberWithoutMajorityIsWaitedFor(t *testing.T) {
	m := newMeeting(t)
	m.withoutMajority("b:1", "LOST", 7)
	assert.T(t, !m.founds(observeTime/2))
	m.Met("b:1", "B", "")
	m.says("b:1", codec.Assemble{Kind: codec.AssembleGreeted, Journal: memoryOf("LOST", 8)})
	for _, addr := range m.addrs[2:] {
		m.says(addr, codec.Assemble{Kind: codec.AssembleGreeted, Journal: &codec.Journal{}})
	}
	f := m.proposed()
	assert.T(t, f != nil)
	assert.Equal(t, "B", f.Source)
	assert.Equal(t, int64(8), f.Journal.Rev)
}

// So clients can read here until the missing hosts answer.
func TestProcessJoinsClusterThatStaysWithoutMajority(t *testing.T) {
	m := newMeeting(t)
	m.withoutMajority("b:1", "LOST", 7)
	for end := m.now + 2*observeTime; m.now < end && m.Result() == nil; {
		m.Tick(m.raw + turnEvery)
	}
	assert.Equal(t, &Outcome{Cluster: "LOST", Via: "B"}, m.Result())
}

// The member would pass on less than the journal has.
func TestProcessWithNewerJournalWaits(t *testing.T) {
	m := withJournals(t, codec.Journal{Cluster: "LOST", Rev: 9}, codec.Journal{}, codec.Journal{}, codec.Journal{}, codec.Journal{})
	m.withoutMajority("b:1", "LOST", 7)
	for end := m.now + 3*observeTime; m.now < end; {
		m.Tick(m.raw + turnEvery)
	}
	assert.Equal(t, (*Outcome)(nil), m.Result())
}

// A process that has left a lost cluster has data, so it joins only a cluster that goes on with that.
func TestDataIsNotGivenUpForAnotherCluster(t *testing.T) {
	for origin, joins := range map[string]bool{"": false, "OTHER 5\n": false, "OTHER 9\nLOST 5\n": true} {
		m := newMeeting(t)
		m.config.Left = "LOST"
		m.says("b:1", codec.Assemble{Kind: codec.AssembleMember, Cluster: "NEXT", Journal: &codec.Journal{Cluster: "NEXT", Origin: origin}})
		assert.Equal(t, joins, m.Result() != nil, origin)
	}
}

// That member has missed the cluster that this process has left.
func TestClusterWithoutTheDataIsNotJoinedLater(t *testing.T) {
	m := newMeeting(t)
	m.config.Left = "LATER"
	m.Met("b:1", "B", "EARLIER")
	m.says("b:1", codec.Assemble{Kind: codec.AssembleMember, Cluster: "EARLIER", Journal: &codec.Journal{Cluster: "EARLIER"}})
	for end := m.now + 2*observeTime; m.now < end; {
		m.Tick(m.raw + turnEvery)
	}
	assert.Equal(t, (*Outcome)(nil), m.Result())
}

// A member that was cut off may leave a cluster that goes on without it.
func TestClusterThatWasLeftGoesOn(t *testing.T) {
	for _, row := range []struct {
		what  string
		found bool
		rev   int64
		last  codec.Assemble // what the member says before its last report
	}{
		{"newer data, and a majority for a while", true, 8, codec.Assemble{Kind: codec.AssembleMember, Cluster: "LEFT", Journal: memoryOf("LEFT", 8)}},
		{"no newer data", false, 7, codec.Assemble{Kind: codec.AssembleMember, Cluster: "LEFT", Journal: memoryOf("LEFT", 7)}},
		{"no majority meanwhile", false, 8, codec.Assemble{Kind: codec.AssembleGreeted, NoMajority: true, Journal: memoryOf("LEFT", 8)}},
	} {
		m := newMeeting(t)
		m.config.Left = "LEFT"
		m.SetJournal(*memoryOf("LEFT", 7))
		m.Met("b:1", "B", "LEFT")
		report := codec.Assemble{Kind: codec.AssembleMember, Cluster: "LEFT", Journal: memoryOf("LEFT", row.rev)}
		m.says("b:1", report)
		assert.Equal(t, (*Outcome)(nil), m.Result(), row.what)
		for end := m.now + observeTime; m.now <= end; {
			m.Tick(m.raw + turnEvery)
		}
		m.says("b:1", row.last)
		m.says("b:1", report)
		assert.Equal(t, row.found, m.Result() != nil, row.what)
	}
}

// Hosts may have been replaced since this process got its own list.
func TestListOfProcessWithDataCounts(t *testing.T) {
	m := newMeeting(t)
	m.Take(codec.Note{Kind: codec.Assembling, From: "B", To: "A", Assemble: &codec.Assemble{
		Kind: codec.AssembleGreeted, Addr: "b:1", List: "a:1 b:1 z:1", Journal: memoryOf("LOST", 7),
	}})
	assert.Equal(t, []string{"a:1", "b:1", "z:1"}, m.Addrs())
	m.says("b:1", codec.Assemble{Kind: codec.AssembleGreeted, Journal: memoryOf("LOST", 7)})
	assert.Equal(t, []string{"a:1", "b:1", "z:1"}, m.Addrs())
}

// Members that leave a lost cluster at the same time may have different lists. One of each two takes over the other's.
func TestFormerMembersAgreeOnList(t *testing.T) {
	const own = "a:1 b:1 c:1"
	for _, row := range []struct{ what, left, theirs, ours string }{
		{"a process that has left a later cluster", "LATER", "a:1 z:1", "a:1 z:1"},
		{"a longer list", "LOST", "a:1 b:1 c:1 d:1", "a:1 b:1 c:1 d:1"},
		{"a shorter list", "LOST", "a:1 b:1", own},
		{"a shorter list, and the other host is not in ours", "LOST", "a:1 z:1", own},
		{"a later list", "LOST", "a:1 b:1 z:1", "a:1 b:1 z:1"},
		{"an earlier list", "LOST", "a:1 b:1 b:2", own},
		{"a list without this host", "LOST", "b:1 c:1 d:1 e:1", own},
		{"a process that has left another cluster", "OTHER", "a:1 b:1 c:1 d:1", own},
	} {
		a, err := NewAssembly(AssemblyConfig{ID: "A", Addr: "a:1", Addrs: strings.Fields(own), Left: "LOST"})
		assert.Equal(t, nil, err)
		a.SetJournal(*memoryOf("LOST", 7))
		addrs, data := strings.Fields(row.theirs), memoryOf(row.left, 7)
		if row.left == "LATER" {
			data.Origin = "LOST 5\n"
		}
		a.Take(codec.Note{Kind: codec.Assembling, From: "B", To: "A", Assemble: &codec.Assemble{
			Kind: codec.AssembleGreeted, Addr: addrs[1], List: row.theirs, Left: row.left, Journal: data,
		}})
		assert.Equal(t, row.ours, a.list(), row.what)
	}
}

// This process has accepted a founding when it hears of a better list. It waits for the process with that list, so the
// founding is never finished.
func TestFoundingIsGivenUpWhenItsBallotIsOver(t *testing.T) {
	const own, better, ballot = "a:1 b:1", "a:1 y:1 z:1", 3
	for _, row := range []struct {
		what string
		said codec.Assemble // by the proposer
		list string
	}{
		{"the ballot is under way", codec.Assemble{Kind: codec.AssembleGreeted, Ballot: ballot - 1}, own},
		{"the proposer asks again", codec.Assemble{Kind: codec.AssemblePrepare, Ballot: ballot}, own},
		{"the ballot is over", codec.Assemble{Kind: codec.AssembleGreeted, Ballot: ballot}, better},
	} {
		a, err := NewAssembly(AssemblyConfig{ID: "A", Addr: "a:1", Addrs: strings.Fields(own), Left: "LOST", Logger: slog.New(slog.DiscardHandler)})
		assert.Equal(t, nil, err)
		data := &codec.Journal{Cluster: "LOST", Rev: 7, Memory: true}
		a.SetJournal(*data)
		says := func(id, addr, list string, m codec.Assemble) {
			m.Addr, m.List, m.Left, m.Journal = addr, list, "LOST", data
			a.Take(codec.Note{Kind: codec.Assembling, From: id, To: "A", Assemble: &m})
		}
		f := &codec.Founding{Cluster: "NEXT", Slots: 2, Voters: votersAt("a:1", "b:1"), Source: "B", Journal: data}
		says("B", "b:1", own, codec.Assemble{Kind: codec.AssembleAccept, Ballot: ballot, Value: f})
		assert.Equal(t, f, a.accepted.value)
		says("B", "b:1", own, row.said)
		says("Z", "z:1", better, codec.Assemble{Kind: codec.AssembleGreet})
		assert.Equal(t, row.list, a.list(), row.what)
		assert.T(t, !a.othersMayFound() || row.list == own, row.what)
	}
}

func TestGreetingNamesBallotsThatAreOver(t *testing.T) {
	m := newMeeting(t)
	over := func() uint64 {
		m.Ready()
		m.says("b:1", codec.Assemble{Kind: codec.AssembleGreet})
		return m.until(codec.AssembleGreeted).Ballot
	}
	ballot := m.until(codec.AssemblePrepare).Ballot
	assert.Equal(t, ballot-1, over())
	m.says("c:1", codec.Assemble{Kind: codec.AssemblePrepare, Ballot: ballot + 2})
	assert.Equal(t, ballot+2, over())
}

// Two processes have left the same cluster with different lists, and neither host is in the list of the other. Each waited for
// the other one to found the next cluster.
func TestOneOfTwoListsCounts(t *testing.T) {
	for _, row := range []struct {
		theirs string
		waits  bool
	}{
		{"b:1 z:1", false},
		{"b:1 c:1 d:1 e:1 z:1", true},
		{"b:1 b:2 b:3 b:4 b:5 z:1", true},
	} {
		m := newMeeting(t)
		m.config.Left = "LOST"
		m.SetJournal(*memoryOf("LOST", 7))
		offer := codec.Assemble{Kind: codec.AssembleGreet, Addr: "z:1", List: row.theirs, Left: "LOST", Journal: memoryOf("LOST", 7)}
		m.Take(codec.Note{Kind: codec.Assembling, From: "Z", To: "A", Assemble: &offer})
		assert.Equal(t, row.waits, m.mustWait(offeredData), row.theirs)
	}
}

// All hosts of the list were started again. The last member with their data is not in the list, and has dialled this process before the
// assembly began.
func TestUnlistedMemberThatGreetsIsJoined(t *testing.T) {
	m := newMeeting(t)
	greets := codec.Assemble{Kind: codec.AssembleGreet, Addr: "f:1", List: "f:1 g:1", NoMajority: true, Journal: memoryOf("LOST", 7)}
	m.Take(codec.Note{Kind: codec.Assembling, From: "F", To: "A", Assemble: &greets})
	for range settleTime / turnEvery {
		m.Tick(m.raw + turnEvery)
	}
	m.Tick(m.raw + turnEvery)
	assert.Equal(t, &Outcome{Cluster: "LOST", Via: "F"}, m.Result())
}

// The member stays in its lost cluster while a host is silent. This process does not join it, because its journal is newer.
func TestUnlistedMemberIsAnswered(t *testing.T) {
	m := newMeeting(t)
	m.SetJournal(codec.Journal{Cluster: "LOST", Rev: 9})
	greets := codec.Assemble{Kind: codec.AssembleGreet, Addr: "f:1", List: "f:1", NoMajority: true, Journal: memoryOf("LOST", 7)}
	m.Take(codec.Note{Kind: codec.Assembling, From: "F", To: "A", Assemble: &greets})
	assert.T(t, slices.ContainsFunc(m.Ready(), func(n codec.Note) bool { return n.To == "F" }))
}

// The hosts of the list have newer journals than the last voter, which is not in the list. Its votes may have more.
func TestVotesOfUnlistedMemberAreAwaited(t *testing.T) {
	for _, row := range []struct {
		what, hosts, cluster string
		waits                bool
	}{
		{"a voter", "a:1 f:1", "LOST", true},
		{"an observer, which leaves its cluster only after the others", "a:1 g:1", "LOST", false},
		{"a voter of an earlier cluster", "a:1 f:1", "EARLIER", false},
	} {
		m := newMeeting(t)
		m.SetJournal(codec.Journal{Cluster: "LOST", Rev: 9, Origin: "EARLIER 8\n"})
		greets := codec.Assemble{Kind: codec.AssembleGreet, Addr: "f:1", List: row.hosts, NoMajority: true, Journal: memoryOf(row.cluster, 7)}
		for range 2 * answerTime / turnEvery {
			m.Take(codec.Note{Kind: codec.Assembling, From: "F", To: "A", Assemble: &greets})
			m.Tick(m.raw + turnEvery)
		}
		assert.Equal(t, row.waits, m.isBlocked(), row.what)
		for range offerTime / turnEvery {
			m.Tick(m.raw + turnEvery)
		}
		assert.T(t, !m.isBlocked(), row.what) // it has ended
	}
}

// An observer that has missed the last cluster dials this process, which has its data.
func TestDataIsNotGivenUpForUnlistedMember(t *testing.T) {
	m := newMeeting(t)
	m.config.Left = "LOST"
	m.Inbound("f:1", "F", "FORMER")
	assert.T(t, m.until(codec.AssembleGreet) != nil)
	m.Met("f:1", "F", "NEXT") // it may have dialled before the assembly began
	assert.T(t, m.until(codec.AssembleGreet) != nil)
	m.Tick(m.raw + turnEvery)
	assert.Equal(t, (*Outcome)(nil), m.Result())
	goesOn := codec.Assemble{Kind: codec.AssembleMember, Addr: "f:1", Cluster: "NEXT", Journal: &codec.Journal{Cluster: "NEXT", Origin: "LOST 5\n"}}
	m.Take(codec.Note{Kind: codec.Assembling, From: "F", To: "A", Assemble: &goesOn})
	assert.Equal(t, &Outcome{Cluster: "NEXT", Via: "F"}, m.Result())
}

// All hosts of the list were started again. The last process with their data is not in the list, and has left its cluster.
func TestOfferOfMissingDataDelaysFounding(t *testing.T) {
	for _, row := range []struct {
		what   string
		data   codec.Journal // of a process in the list
		founds bool
	}{
		{"nobody has data", codec.Journal{}, false},
		{"older data", *memoryOf("LOST", 6), false},
		{"the same data", *memoryOf("LOST", 7), true},
		{"data of a cluster that has gone on with it", codec.Journal{Cluster: "NEXT", Rev: 3, Origin: "LOST 7\n"}, true},
	} {
		m := newMeeting(t)
		m.says("b:1", codec.Assemble{Kind: codec.AssembleGreeted, Journal: &row.data})
		for _, addr := range m.addrs[2:] {
			m.says(addr, codec.Assemble{Kind: codec.AssembleGreeted, Journal: &codec.Journal{}})
		}
		offer := codec.Assemble{Kind: codec.AssembleGreet, Addr: "f:1", Left: "LOST", Journal: memoryOf("LOST", 7)}
		m.Take(codec.Note{Kind: codec.Assembling, From: "F", To: "A", Assemble: &offer})
		assert.Equal(t, row.founds, m.founds(offerTime-time.Second), row.what)
		if !row.founds { // the other process has ended
			assert.T(t, m.founds(time.Minute), row.what)
		}
	}
}

// The last member of a cluster hung after it had said that it has all data. The others went on without it, and without data.
func TestHangingProcessWithAllDataIsWaitedFor(t *testing.T) {
	m := newMeeting(t)
	data := memoryOf("LOST", 7)
	data.Complete = true
	m.says("b:1", codec.Assemble{Kind: codec.AssembleGreeted, Left: "LOST", Journal: data})
	for _, addr := range m.addrs[2:] {
		m.says(addr, codec.Assemble{Kind: codec.AssembleGreeted, Journal: &codec.Journal{}})
	}
	founds := func(d time.Duration, promising ...string) *codec.Founding {
		for end := m.now + d; m.now < end; m.Tick(m.raw + turnEvery) {
			for _, n := range m.Ready() {
				switch addr := strings.ToLower(n.To) + ":1"; {
				case n.Assemble.Kind == codec.AssembleAccept:
					return n.Assemble.Value
				case n.Assemble.Kind == codec.AssemblePrepare && slices.Contains(promising, addr):
					m.promise(n.Assemble.Ballot, nil, addr)
				}
			}
		}
		return nil
	}
	assert.Equal(t, (*codec.Founding)(nil), founds(m.config.Patience/2, m.addrs[2:]...))
	f := founds(m.config.Patience/2, m.addrs[1:]...)
	assert.T(t, f != nil)
	assert.Equal(t, "B", f.Source)
}

// A process has promised, and is then out of reach. It has the newest journal.
func TestPromiseOfAProcessOutOfReachDoesNotCount(t *testing.T) {
	m := newMeeting(t)
	m.says("b:1", codec.Assemble{Kind: codec.AssembleGreeted, Journal: &codec.Journal{Cluster: "LOST", Rev: 7}})
	for _, addr := range m.addrs[2:] {
		m.says(addr, codec.Assemble{Kind: codec.AssembleGreeted, Journal: &codec.Journal{}})
	}
	prepare := m.until(codec.AssemblePrepare)
	m.promise(prepare.Ballot, nil, "b:1")
	m.Failed("b:1", nil)
	m.promise(prepare.Ballot, nil, m.addrs[2:]...)
	assert.T(t, !m.founds(m.config.Patience/2))
	assert.T(t, m.founds(m.config.Patience))
}

// A member left its lost cluster while this process was joining it. It has the only copy of the newest data.
func TestMemberThatCouldNotBeJoinedIsAskedAgain(t *testing.T) {
	for _, offers := range []bool{false, true} {
		m := newMeeting(t)
		m.Inbound("f:1", "F", "LOST")
		for m.Result() == nil {
			m.Tick(m.raw + turnEvery)
		}
		assert.Equal(t, &Outcome{Cluster: "LOST", Via: "F"}, m.Result())
		m.Resume()
		for _, addr := range m.addrs[1:] {
			m.says(addr, codec.Assemble{Kind: codec.AssembleGreeted, Journal: &codec.Journal{}})
		}
		m.Tick(m.raw + turnEvery)
		assert.T(t, slices.ContainsFunc(m.Ready(), func(n codec.Note) bool { return n.To == "F" && n.Assemble.Kind == codec.AssembleGreet }))
		assert.T(t, !m.founds(answerTime-ResendEvery))
		if offers {
			said := codec.Assemble{Kind: codec.AssembleGreeted, Addr: "f:1", List: "f:1", Left: "LOST", Journal: memoryOf("LOST", 7)}
			m.Take(codec.Note{Kind: codec.Assembling, From: "F", To: "A", Assemble: &said})
		}
		assert.Equal(t, !offers, m.founds(offerTime-ResendEvery))
	}
}

// Processes that were started since have never heard of the list.
func TestListIsGivenUpWithoutItsData(t *testing.T) {
	m := newMeeting(t)
	own, theirs := m.list(), "a:1 b:1 z:1"
	m.Take(codec.Note{Kind: codec.Assembling, From: "B", To: "A", Assemble: &codec.Assemble{
		Kind: codec.AssembleGreeted, Addr: "b:1", List: theirs, Left: "LOST", Journal: memoryOf("LOST", 7),
	}})
	m.Tick(turnEvery)
	assert.Equal(t, theirs, m.list())
	m.Failed("b:1", nil) // it may come back
	m.Tick(2 * turnEvery)
	assert.Equal(t, theirs, m.list())
	m.Refused("b:1")
	m.Tick(3 * turnEvery)
	assert.Equal(t, theirs, m.list()) // the data may be at z:1, too
	m.Refused("z:1")
	m.Tick(4 * turnEvery)
	assert.Equal(t, own, m.list())
}

// A member cannot answer a restarted process before it has dialled it. The first question of the process often comes earlier.
func TestMemberIsAskedAgainWhenItHasDialled(t *testing.T) {
	m := newMeeting(t)
	asks := func() bool {
		m.Tick(m.raw + time.Millisecond)
		return slices.ContainsFunc(m.Ready(), func(n codec.Note) bool { return n.To == "B" && n.Assemble.Kind == codec.AssembleGreet })
	}
	m.Met("b:1", "B", "CLUSTER")
	assert.T(t, asks())
	assert.T(t, !asks())
	m.Inbound("b:1", "B", "CLUSTER")
	assert.T(t, asks())
}

// Another cluster has taken an address of the list, and its member answers first.
func TestClusterOfMostListedHostsIsJoined(t *testing.T) {
	m := newMeeting(t)
	answer := func(addr, cluster, hosts string) {
		m.Take(codec.Note{Kind: codec.Assembling, From: strings.ToUpper(addr[:1]), To: m.config.ID, Assemble: &codec.Assemble{
			Kind: codec.AssembleMember, Addr: addr, Cluster: cluster, List: hosts,
		}})
	}
	m.Met("c:1", "C", "OURS")
	answer("b:1", "OTHER", "b:1")
	assert.Equal(t, (*Outcome)(nil), m.Result())
	answer("c:1", "OURS", "a:1 c:1")
	assert.Equal(t, &Outcome{Cluster: "OURS", Via: "C"}, m.Result())
}
