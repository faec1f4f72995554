package recovery

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

const ours = "OURS"

// A node is the view of member A. The host of a member is its id in lower case.
type node struct {
	*Machine
	now     time.Duration
	tree    *store.Snapshot
	voters  []string
	members []string
	peers   []consensus.Peer
	votes   []consensus.Message

	quorum, leaving, lacksDisks, promised bool
}

// newNode returns a member with a quorum. Each letter is a voter.
func newNode(voters string) *node {
	ids := strings.Split(voters, "")
	n := &node{now: time.Minute, tree: store.New(1).Snapshot(), voters: ids, members: ids, quorum: true}
	n.Machine = New(Config{ID: "A", Addr: "a"}, n)
	return n
}

func (n *node) Now() time.Duration                       { return n.now }
func (n *node) Cluster() string                          { return ours }
func (n *node) Tree() *store.Snapshot                    { return n.tree }
func (n *node) Engine() Engine                           { return n }
func (n *node) Members() Members                         { return n }
func (n *node) LacksDiskQuorum() bool                    { return n.lacksDisks }
func (n *node) DisksDecide() bool                        { return false }
func (n *node) PromisedLaterEpoch() bool                 { return n.promised }
func (n *node) Writable() bool                           { return slices.Contains(n.voters, "A") }
func (n *node) Voters() []string                         { return n.voters }
func (n *node) Deciding() iter.Seq[[]string]             { return slices.Values([][]string{n.voters}) }
func (n *node) Peers() iter.Seq[consensus.Peer]          { return slices.Values(n.peers) }
func (n *node) LastApplied() uint64                      { return 10 }
func (n *node) Votes(uint64) ([]consensus.Message, bool) { return n.votes, true }
func (n *node) Founding() *codec.Founding                { return nil }
func (n *node) Majority() bool                           { return n.quorum }
func (n *node) MajorityConnected() bool                  { return n.quorum }
func (n *node) IsLeaving() bool                          { return n.leaving }
func (n *node) SlotHosts() []string                      { return hostsOf(strings.Join(n.voters, "")) }

func (n *node) Hosts() (hosts []codec.Voter) {
	for _, id := range n.members {
		hosts = append(hosts, codec.Voter{ID: id, Addr: strings.ToLower(id)})
	}
	return hosts
}

func hostsOf(letters string) []string { return strings.Split(strings.ToLower(letters), "") }

// hear delivers a message of process id at addr. Without a kind, it is the answer to a greeting.
func (n *node) hear(id, addr string, a codec.Assemble) []Action {
	if a.Addr = addr; a.Kind == 0 {
		a.Kind = codec.AssembleGreeted
	}
	return n.Take(Classify(&codec.Note{From: id, Assemble: &a}))
}

func (n *node) loseQuorum() {
	n.quorum = false
	n.Tick()
}

// restart lets new processes answer on some hosts.
func (n *node) restart(hosts string) {
	for _, addr := range hostsOf(hosts) {
		n.hear("NEW", addr, codec.Assemble{List: "a b c"})
	}
}

func inMemory(rev int64) *codec.Journal { return &codec.Journal{Cluster: ours, Rev: rev, Memory: true} }

var (
	stranded  = codec.Assemble{NoMajority: true, Journal: inMemory(0)}
	laterData = &codec.Journal{Cluster: "NEXT", Origin: ours + " 5\n"}
	successor = codec.Assemble{Kind: codec.AssembleMember, Cluster: "NEXT", Journal: laterData}
	question  = &codec.Votes{Cluster: ours}
)

// summary names each action, and the receiver of each note.
func summary(actions []Action) string {
	var words []string
	for _, a := range actions {
		switch {
		case a.Kind != Send:
			words = append(words, [...]string{Abstain: "abstain", NoteJoiner: "joiner", LogSuperseded: "superseded", LogError: "error"}[a.Kind])
		case a.Note.Assemble != nil:
			words = append(words, fmt.Sprint(a.Note.Assemble.Kind, " ", a.Note.To))
		default:
			words = append(words, "votes "+a.Note.To)
		}
	}
	return strings.Join(words, ", ")
}

func TestPhasesOfALostCluster(t *testing.T) {
	n := newNode("ABCDE")
	step := func(phase Phase, actions string) {
		t.Helper()
		assert.Equal(t, actions, summary(n.Tick()))
		assert.Equal(t, phase, n.Phase())
		assert.Equal(t, phase != Serving, n.HoldsWrites())
	}
	step(Serving, "")
	n.quorum = false
	step(NoQuorum, "Greet B, Greet C, Greet D, Greet E")
	n.restart("cde")
	step(Lost, "") // B is unreachable
	n.hear("B", "b", stranded)
	step(Abstaining, "abstain, votes B")
	n.quorum = true
	step(Abstaining, "") // there is no way back
	n.TakeVotes("B", &codec.Votes{Cluster: ours, Messages: []byte{}})
	step(Done, "")
}

func TestQuorumReturns(t *testing.T) {
	n := newNode("ABC")
	n.loseQuorum()
	n.hear("B", "b", codec.Assemble{Left: ours, List: "a x", Journal: inMemory(0)})
	assert.Equal(t, hostsOf("ax"), n.Founders())
	n.quorum = true
	n.Tick()
	assert.Equal(t, Serving, n.Phase())
	assert.Equal(t, hostsOf("abc"), n.Founders())
}

// Each guard of abstaining counts. Without a change, B to E have exited, and other processes run in their places.
func TestGuardsOfAbstaining(t *testing.T) {
	vacate := func(n *node, hosts string) {
		for _, addr := range hostsOf(hosts) {
			n.Refused(addr)
		}
		n.now += endedAfter
	}
	for _, row := range []struct {
		what   string
		phase  Phase
		change func(n *node)
	}{
		{"all others have exited", Done, func(*node) {}},
		{"a quorum lives", NoQuorum, func(n *node) { n.hear("B", "b", stranded); n.hear("C", "c", stranded) }},
		{"two voters are unreachable", NoQuorum, func(n *node) { n.Met("b", "B"); n.Met("c", "C") }},
		{"this host is no founder", NoQuorum, func(n *node) { n.voters = n.voters[1:] }},
		{"a host of the list is unreachable", Lost, func(n *node) { n.config.Attach = hostsOf("x") }},
		{"a member that joined later has dialled", Lost, func(n *node) { n.Inbound("x", "LATER", ours) }},
		{"a process without a cluster has dialled", Done, func(n *node) { n.Inbound("x", "NEW", "") }},
		{"no quorum of the founders answers", Lost, func(n *node) { vacate(n, "bcd"); n.restart("e") }},
		{"a bare quorum of them answers", Done, func(n *node) { vacate(n, "bc"); n.restart("de") }},
		{"a member has a quorum", Lost, func(n *node) { n.hear("B", "b", codec.Assemble{Kind: codec.AssembleMember, Cluster: ours}) }},
		{"a member of another cluster was just met", Lost, func(n *node) { n.MetElsewhere("b", "B") }},
		{"that cluster is unrelated", Done, func(n *node) {
			n.MetElsewhere("b", "B")
			n.hear("B", "b", codec.Assemble{Kind: codec.AssembleMember, Cluster: "OTHER"})
		}},
		{"that member does not say more", Done, func(n *node) {
			n.MetElsewhere("b", "B")
			n.now += answerTimeout
			n.MetElsewhere("b", "B")
			n.restart("cde")
		}},
		{"an unregistered member has newer data", Lost, func(n *node) { n.hear("X", "b", codec.Assemble{NoMajority: true, Journal: inMemory(1)}) }},
		{"a survivor has newer data, and claims this host", Done, func(n *node) {
			n.hear("X", "b", codec.Assemble{Left: ours, List: "a b", Journal: inMemory(1)})
		}},
		{"a survivor has newer data, and claims other hosts", Lost, func(n *node) {
			n.hear("X", "b", codec.Assemble{Left: ours, List: "b c", Journal: inMemory(1)})
		}},
		{"a member has applied more", Lost, func(n *node) {
			n.hear("B", "b", stranded)
			n.peers = []consensus.Peer{{ID: "B", Applied: n.LastApplied() + 1}}
		}},
	} {
		n := newNode("ABCDE")
		n.loseQuorum()
		n.restart("bcde")
		row.change(n)
		n.Tick()
		assert.Equal(t, row.phase, n.Phase(), row.what)
	}
}

func TestQuestionForVotesMakesAVoterWithoutQuorumAbstain(t *testing.T) {
	n := newNode("ABC")
	n.Met("b", "B")
	assert.Equal(t, "", summary(n.TakeVotes("B", question)))
	n.quorum = false
	assert.Equal(t, "abstain, votes B", summary(n.TakeVotes("B", question)))
	assert.Equal(t, Asked, n.Phase())
	assert.Equal(t, "votes B", summary(n.TakeVotes("B", question)))
	n.Tick()
	assert.Equal(t, Abstaining, n.Phase())

	observer := newNode("BC")
	assert.Equal(t, "votes B", summary(observer.TakeVotes("B", question)))
	assert.Equal(t, Serving, observer.Phase())
}

// askerAndSurvivor returns A, which abstains, and B, whose votes take two parts.
func askerAndSurvivor(voters string) (a, b *node) {
	a, b = newNode("ABC"), newNode(voters)
	b.config.ID, b.quorum = "B", false
	for i := range uint64(MaxVotesInPart + 1) {
		b.votes = append(b.votes, consensus.Message{Kind: consensus.Decided, From: "B", Owner: "B", Range: consensus.Range{Lo: i + 1, Hi: i + 2}})
	}
	a.loseQuorum()
	a.hear("B", "b", stranded)
	a.abstain()
	return a, b
}

func TestVotesTravelInParts(t *testing.T) {
	a, b := askerAndSurvivor("ABC")
	parts := 0
	for asks := a.Tick(); asks != nil; parts++ {
		answers := b.TakeVotes("A", question)
		if parts > 0 {
			answers = b.TakeVotes("A", asks[0].Note.Votes)
		}
		asks = a.TakeVotes("B", answers[len(answers)-1].Note.Votes)
	}
	assert.Equal(t, 2, parts)
	assert.Equal(t, len(b.votes), len(a.Adopted()[0]))
}

// An observer keeps learning while it reports. When it applies decisions, many of its messages become one. An answer from that shorter
// list would never have the offset that the asker waits for.
func TestObserverThatCatchesUpFinishesItsReport(t *testing.T) {
	a, observer := askerAndSurvivor("CD")
	reported := len(observer.votes)
	a.Tick()
	asks := a.TakeVotes("B", observer.TakeVotes("A", question)[0].Note.Votes)
	observer.votes = observer.votes[:1]
	a.TakeVotes("B", observer.TakeVotes("A", asks[0].Note.Votes)[0].Note.Votes)
	a.Tick()
	assert.Equal(t, Done, a.Phase())
	assert.Equal(t, reported, len(a.Adopted()[0]))
}

// A survivor without which nothing can have been decided needs no votes of unreachable ones.
func TestVotesOfUnreachableSurvivors(t *testing.T) {
	for voters, phase := range map[string]Phase{"A": Done, "AB": Done, "ABC": Abstaining} {
		n := newNode(voters)
		n.Met("b", "B")
		n.loseQuorum()
		n.abstain()
		n.Tick()
		assert.Equal(t, phase, n.Phase(), voters)
	}
}

func TestSuccessor(t *testing.T) {
	starter := codec.Assemble{List: "b c", Journal: laterData}
	for _, row := range []struct {
		what          string
		voters, disks bool // have a quorum
		message       codec.Assemble
		phase         Phase
		joins         string
	}{
		{"a cluster with both quorums stays", true, true, successor, Serving, ""},
		{"no quorum of the voters", false, true, successor, Done, "X"},
		{"no quorum of the disks", true, false, successor, Superseded, "X"},
		{"no quorum of the disks, and a later journal", true, false, starter, Superseded, ""},
		{"no quorum of the voters, and a later journal", false, true, starter, NoQuorum, ""},
		{"an unrelated cluster", false, false, codec.Assemble{Kind: codec.AssembleMember, Cluster: "OTHER"}, NoQuorum, ""},
	} {
		n := newNode("ABC")
		n.quorum, n.lacksDisks = row.voters, !row.disks
		n.Tick()
		abstains := strings.Contains(summary(n.hear("X", "b", row.message)), "abstain")
		assert.Equal(t, []any{row.phase, row.joins, row.phase.Abstains()}, []any{n.Phase(), n.Successor().ID, abstains}, row.what)
	}
}

func TestClusterWithoutDisksSeeksALaterEpoch(t *testing.T) {
	n := newNode("ABC")
	n.lacksDisks = true
	n.MetElsewhere("b", "X")
	assert.Equal(t, "Greet X", summary(n.Tick()))
	n.promised = true
	assert.Equal(t, "superseded, abstain", summary(n.Tick()))
	assert.T(t, n.Phase().MayLeave())
}

// A voter has exited if nobody listens at its address for a while, and no process has dialled from there.
func TestVoterThatOnlyRefusesLives(t *testing.T) {
	n := newNode("AB")
	n.Refused("b")
	assert.T(t, n.Lives("B"))
	n.now += endedAfter
	assert.T(t, !n.Lives("B"))
	n.Inbound("b", "B", "")
	assert.T(t, n.Lives("B"))
	n.now += time.Hour // silence proves nothing
	assert.T(t, n.Lives("B"))
}

// A host that had no quorum some seconds ago may have one now.
func TestAnswersFromBeforeAreForgotten(t *testing.T) {
	n := newNode("AB")
	n.hear("B", "b", stranded)
	assert.Equal(t, 0, len(n.SilentHosts()))
	n.loseQuorum()
	assert.Equal(t, hostsOf("b"), n.SilentHosts())
}

func TestRoles(t *testing.T) {
	disk := &codec.Journal{Cluster: ours}
	for _, row := range []struct {
		role      Role
		hasQuorum bool
		answer    string
		message   codec.Assemble
	}{
		{Member, true, "", codec.Assemble{Kind: codec.AssembleMember, Cluster: ours, Journal: disk}},
		{Member, false, "", codec.Assemble{Kind: codec.AssembleMember, Cluster: "NEXT", Left: ours, Journal: inMemory(1)}},
		{Survivor, false, "Member B", codec.Assemble{Left: ours, List: "a b", Journal: inMemory(1)}},
		{Survivor, false, "joiner, Member B", codec.Assemble{Left: ours, List: "a b"}}, // it still prepares its data
		{StrandedMember, false, "Member B", codec.Assemble{NoMajority: true, List: "a b", Journal: inMemory(1)}},
		{LeavingMember, true, "Member B", codec.Assemble{Leaving: true, List: "a b", Journal: inMemory(1)}},
		{Starter, false, "joiner, Member B", codec.Assemble{List: "a b", Journal: disk}},
		{Joiner, false, "", codec.Assemble{Kind: codec.AssembleGreeted}},
	} {
		if row.message.Kind == 0 {
			row.message.Kind = codec.AssembleGreet
		}
		n := newNode("AB")
		assert.Equal(t, row.role, Classify(&codec.Note{Assemble: &row.message}).Role, row)
		assert.Equal(t, row.answer, summary(n.hear("B", "b", row.message)), row)
		assert.Equal(t, row.hasQuorum, n.contacts["b"].hasQuorum, row)
	}
	assert.Equal(t, "", summary(newNode("AB").Take(Classify(&codec.Note{}))))
}

// All members must find the same hosts, whatever list each was started with.
func TestFounders(t *testing.T) {
	for _, row := range []struct{ what, voters, list, founders string }{
		{"no list", "ABC", "", "abc"},
		{"only addresses to attach to", "ABC", "bx", "abc"},
		{"the list of all voters", "ABC", "cba", "abc"},
		{"a list from before a host was replaced", "ABC", "abx", "abc"},
		{"a list from before the cluster has grown", "ABC", "ax", "abc"},
		{"a host of the list has lost its slot", "AB", "abc", "abc"},
	} {
		n := newNode(row.voters)
		n.config.Attach = hostsOf(row.list)
		assert.Equal(t, hostsOf(row.founders), n.Founders(), row.what)
	}
}

// All hosts of the list may have been away for so long that nobody there knows this cluster.
func TestVotersDialForgottenHostsOfTheirList(t *testing.T) {
	for voters, wanted := range map[string][]codec.Voter{"AB": {{Addr: "x"}}, "B": nil} {
		n := newNode(voters)
		n.config.Attach = hostsOf("abx")
		assert.Equal(t, wanted, n.ToDial(), voters)
	}
}
