package bootstrap

import (
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/peer/codec"
)

// A network simulates the processes of an assembly. Some addresses have a process. Messages between them may be
// lost or late.
type network struct {
	firstRelease map[string]bool // by address; see withoutJournals
	t            *testing.T
	rand         *rand.Rand
	now          time.Duration
	addrs        []string
	at           map[string]*process // by address
	loss         float64
	hasty        float64                    // the probability, in each step, that a process begins a ballot out of turn
	slow         time.Duration              // the longest delay of a message
	unreachable  map[string]bool            // addresses that are out of reach
	cuts         map[string]bool            // pairs "from to" of addresses: messages in this direction are lost in the first minute
	mail         map[time.Duration][]letter // by the turn in which they arrive
	born         int
	members      map[string][]string // ids of the processes that learned the founding, by cluster
	accepted     map[string]bool     // by process id and cluster
	log          *slog.Logger
}

type process struct {
	id, addr   string
	assembly   *Assembly
	cluster    string // set when it has joined
	value      *codec.Founding
	attachOnly bool // it only attaches to the list
	journal    codec.Journal
	readTime   time.Duration // for which it still reads the journal
}

type letter struct {
	addr string
	note codec.Note
}

const turnEvery = 20 * time.Millisecond

func newNetwork(t *testing.T, seed uint64, n int) *network {
	h := &network{
		t: t, rand: rand.New(rand.NewPCG(seed, 7)), at: map[string]*process{}, mail: map[time.Duration][]letter{}, unreachable: map[string]bool{},
		slow: 200 * time.Millisecond, cuts: map[string]bool{}, members: map[string][]string{}, accepted: map[string]bool{}, log: slog.New(slog.NewTextHandler(io.Discard, nil)),
	}
	for k := range n {
		h.addrs = append(h.addrs, fmt.Sprintf("host%d:1", k))
	}
	return h
}

// start starts a process at addr, in place of the one that was there.
func (h *network) start(addr string) *process { return h.startWith(addr, h.addrs) }

// startWith starts a process with its own list.
func (h *network) startWith(addr string, list []string) *process {
	h.born++
	p := &process{id: fmt.Sprintf("P%d", h.born), addr: addr}
	a, err := NewAssembly(AssemblyConfig{
		ID: p.id, Addr: addr, Addrs: list, Logger: h.log,
		NewCluster: func() string { return fmt.Sprint("cluster-", p.id, "-", h.rand.Uint32()) },
	})
	assert.Equal(h.t, nil, err)
	p.assembly = a
	h.at[addr] = p
	return p
}

func (h *network) turn() {
	h.now += turnEvery
	due := h.mail[h.now]
	delete(h.mail, h.now)
	for _, l := range due {
		switch p := h.at[l.addr]; {
		case p == nil || h.unreachable[l.addr]:
		case p.attachOnly:
			h.post(p.addr, l.note.Assemble.Addr, codec.Note{Kind: codec.Assembling, From: p.id, To: l.note.From, Assemble: &codec.Assemble{Kind: codec.AssembleGreeted, Addr: p.addr}})
		case p.cluster == "":
			p.assembly.Take(l.note)
			if v := p.assembly.accepted.value; v != nil {
				h.accepted[p.id+v.Cluster] = true
			}
		case l.note.To == p.id && l.note.Assemble.Kind != codec.AssembleMember:
			h.post(p.addr, l.note.Assemble.Addr, codec.Note{Kind: codec.Assembling, From: p.id, To: l.note.From, Assemble: &codec.Assemble{Kind: codec.AssembleMember, Addr: p.addr, Cluster: p.cluster}})
		}
	}
	for _, addr := range h.addrs {
		if p := h.at[addr]; p != nil && !p.attachOnly && p.cluster == "" {
			h.act(p)
		}
	}
}

func (h *network) act(p *process) {
	for _, addr := range h.addrs {
		switch other := h.at[addr]; {
		case other == p || h.rand.IntN(10) > 0 || h.now > time.Second && (h.cut(addr, p.addr) || h.cut(p.addr, addr)):
		case h.unreachable[addr] || h.unreachable[p.addr]:
			p.assembly.Failed(addr, nil)
		case other == nil:
			p.assembly.Refused(addr)
		case other.cluster != "" && h.rand.IntN(50) > 0: // the other side learns it only by a new connection
		default:
			p.assembly.Met(addr, other.id, other.cluster)
		}
	}
	if p.assembly.ballot == 0 && h.now < time.Minute && h.rand.Float64() < h.hasty {
		p.assembly.retryAt = 0
	}
	if p.assembly.NeedsJournal() {
		if p.readTime -= turnEvery; p.readTime <= 0 {
			p.assembly.SetJournal(p.journal)
		}
	}
	p.assembly.Tick(h.now)
	for _, n := range p.assembly.Ready() {
		for addr, to := range h.at {
			if to.id == n.To && !h.unreachable[p.addr] {
				h.post(p.addr, addr, n)
			}
		}
	}
	if o := p.assembly.Result(); o != nil {
		p.cluster = o.Cluster
		if p.value = o.Found; p.value != nil {
			p.cluster = o.Found.Cluster
			h.checkLearned(p)
			h.members[p.cluster] = append(h.members[p.cluster], p.id)
		}
	}
}

// checkLearned checks that all voters of the founding that p learned have accepted it, and that there is no
// other founding, unless a voter of that one is gone.
func (h *network) checkLearned(p *process) {
	for _, v := range p.value.Voters {
		assert.T(h.t, v.ID == p.id || h.accepted[v.ID+p.cluster], p.id, " learned what was not accepted by ", v.ID)
	}
	for _, q := range h.at {
		if q.value == nil || q.cluster == p.cluster {
			continue
		}
		gone := false
		for _, v := range append(slices.Clone(p.value.Voters), q.value.Voters...) {
			gone = gone || h.at[v.Addr].id != v.ID
		}
		assert.T(h.t, gone, p.id, " learned ", p.cluster, ", ", q.id, " learned ", q.cluster)
	}
}

func (h *network) post(from, addr string, n codec.Note) {
	if !h.cut(from, addr) && h.rand.Float64() >= h.loss {
		turns := 1 + h.rand.Int64N(int64(h.slow/turnEvery))
		at := h.now + time.Duration(turns)*turnEvery
		h.mail[at] = append(h.mail[at], letter{addr, h.withoutJournals(from, addr, n)})
	}
}

func (h *network) cut(from, to string) bool { return h.now < time.Minute && h.cuts[from+" "+to] }

// cutSome cuts the network between some addresses, in one direction each.
func (h *network) cutSome() {
	for range h.rand.IntN(4) {
		h.cuts[h.addrs[h.rand.IntN(len(h.addrs))]+" "+h.addrs[h.rand.IntN(len(h.addrs))]] = true
	}
}

func (h *network) settled() bool {
	for _, p := range h.at {
		if p.cluster == "" {
			return false
		}
	}
	return true
}

func (h *network) until(limit time.Duration, ok func() bool) bool {
	for end := h.now + limit; !ok(); h.turn() {
		if h.now > end {
			return false
		}
	}
	return true
}

// seeds returns the number of runs. Each test asks package need itself, so that make test-slow finds the test.
func seeds(n uint64, wantsAll bool) uint64 {
	if !wantsAll {
		return n / 6
	}
	return n
}

// delays are the longest delays of a message. With the longer ones several processes propose at a time, or a
// ballot ends before the answers arrive.
var delays = []time.Duration{200 * time.Millisecond, 2 * time.Second, 5 * time.Second}

// haste are the probabilities that make processes compete.
var haste = []float64{0, 0.01, 0.05}

func TestAllProcessesFoundOneCluster(t *testing.T) {
	for seed := range seeds(162, need.SlowTestsRun()) {
		n := 1 + int(seed%codec.MaxAssembly)
		h := newNetwork(t, seed, n)
		h.loss = []float64{0, 0.1, 0.3}[seed%3]
		h.slow = delays[seed/9%3]
		h.hasty = haste[seed/27%3]
		h.cutSome()
		for _, addr := range h.addrs {
			h.start(addr)
		}
		assert.T(t, h.until(10*time.Minute, h.settled), seed)
		assert.Equal(t, 1, len(h.members), seed, h.members)
		for _, p := range h.at {
			if p.value != nil {
				assert.Equal(t, n, p.value.Slots)
				assert.T(t, p.value.Has(p.id))
				assert.T(t, len(p.value.Voters) > n/2)
			}
		}
	}
}

func TestMinorityDoesNotFound(t *testing.T) {
	h := newNetwork(t, 1, 3)
	h.start(h.addrs[0])
	assert.T(t, !h.until(10*time.Minute, h.settled))
	h.start(h.addrs[2])
	assert.T(t, h.until(10*time.Second, h.settled))
	assert.Equal(t, 1, len(h.members))
}

func TestUnreachableAddressDelaysFounding(t *testing.T) {
	h := newNetwork(t, 1, 3)
	h.unreachable[h.addrs[2]] = true
	h.start(h.addrs[0])
	h.start(h.addrs[1])
	assert.T(t, !h.until(DefaultPatience-time.Second, h.settled))
	assert.T(t, h.until(20*time.Second, h.settled))
}

func TestExistingClusterIsJoined(t *testing.T) {
	h := newNetwork(t, 1, 3)
	for _, addr := range h.addrs {
		h.start(addr)
	}
	assert.T(t, h.until(time.Minute, h.settled))
	old := h.at[h.addrs[0]].cluster
	h.start(h.addrs[1])
	h.start(h.addrs[2])
	assert.T(t, h.until(time.Minute, h.settled))
	assert.Equal(t, old, h.at[h.addrs[1]].cluster)
	assert.Equal(t, old, h.at[h.addrs[2]].cluster)
	assert.Equal(t, 1, len(h.members))
}

// A process that has met one with another list does not found a cluster. The lists have five addresses.
func TestDifferentListsPreventFounding(t *testing.T) {
	few, more, crossing, elsewhere := []int{0, 1, 2}, []int{0, 1, 2, 3, 4}, []int{2, 3, 4}, []int{1, 7}
	for _, c := range []struct {
		name     string
		lists    [][]int // by address
		clusters int
	}{
		{"one has another", [][]int{few, elsewhere}, 0},
		{"two and one", [][]int{few, few, {0, 2, 3}}, 0},
		{"grown", [][]int{few, few, more, more, more}, 0},
		{"grown, and all of the old ones are there", [][]int{few, few, few, more, more}, 1}, // the processes of the new list do not know them
		{"crossing", [][]int{few, few, crossing, crossing, crossing}, 1},
	} {
		for seed := range seeds(24, need.SlowTestsRun()) {
			h := newNetwork(t, seed, 5)
			h.loss = []float64{0, 0.1, 0.2}[seed%3]
			h.hasty = haste[seed/3%3]
			for k, list := range c.lists {
				var addrs []string
				for _, l := range list {
					addrs = append(addrs, fmt.Sprintf("host%d:1", l))
				}
				h.startWith(h.addrs[k], addrs)
			}
			h.until(2*time.Minute, func() bool { return false })
			assert.Equal(t, c.clusters, len(h.members), c.name, seed, h.members)
		}
	}
}

// A process at a listed address that only attaches has no list, and the others soon stop waiting for it.
func TestAttachingProcessDoesNotDelayFounding(t *testing.T) {
	h := newNetwork(t, 1, 3)
	h.start(h.addrs[0])
	h.start(h.addrs[1])
	h.start(h.addrs[2]).attachOnly = true
	assert.T(t, h.until(20*time.Second, func() bool { return h.at[h.addrs[0]].cluster != "" && h.at[h.addrs[1]].cluster != "" }))
}

func TestConfigValidate(t *testing.T) {
	many := []string{"a"}
	for k := range codec.MaxAssembly {
		many = append(many, fmt.Sprint(k))
	}
	for _, addrs := range [][]string{nil, {"b"}, many} {
		_, err := NewAssembly(AssemblyConfig{ID: "P", Addr: "a", Addrs: addrs})
		assert.T(t, err != nil)
	}
}

// Processes are restarted at random during the assembly. If a majority of the voters has learned a founding and
// is alive, no other cluster may be founded. In the end all live processes are in one cluster.
func TestAssembliesWithRestarts(t *testing.T) {
	for seed := range seeds(96, need.SlowTestsRun()) {
		h := newNetwork(t, seed, 3+2*int(seed%2))
		h.loss = []float64{0, 0.2}[seed/2%2]
		h.slow = delays[seed/4%3]
		h.hasty = haste[seed/12%3]
		h.cutSome()
		for _, addr := range h.addrs {
			h.start(addr)
		}
		for range 1 + h.rand.IntN(3) {
			h.until(time.Duration(h.rand.IntN(4000))*time.Millisecond, func() bool { return false })
			addr := h.addrs[h.rand.IntN(len(h.addrs))]
			if h.at[addr].cluster == "" { // other tests cover members that lose the data
				h.start(addr)
			}
		}
		h.until(10*time.Minute, h.settled)
		h.checkOneInUse(seed)
	}
}

// checkOneInUse checks that a majority of the voters runs in no more than one cluster.
func (h *network) checkOneInUse(seed uint64) {
	var used []string
	for cluster := range h.members {
		running, voters := 0, 0
		for _, p := range h.at {
			if p.cluster == cluster && p.value != nil && p.value.Has(p.id) {
				running++
				voters = len(p.value.Voters)
			}
		}
		if voters > 0 && running > voters/2 {
			used = append(used, cluster)
		}
	}
	if len(used) > 1 {
		slices.Sort(used)
		h.t.Errorf("seed %d: two clusters: %v", seed, used)
	}
	assert.T(h.t, h.settled(), "not all have come to a cluster: ", seed)
}

// A meeting is the assembly of process A with four others, whose messages the test writes.
type meeting struct {
	*Assembly
	t     *testing.T
	addrs []string
	drawn int
}

func newMeeting(t *testing.T) *meeting {
	m := &meeting{t: t, addrs: []string{"a:1", "b:1", "c:1", "d:1", "e:1"}}
	a, err := NewAssembly(AssemblyConfig{
		ID: "A", Addr: "a:1", Addrs: m.addrs, Patience: time.Minute, Logger: slog.New(slog.DiscardHandler),
		NewCluster: func() string { m.drawn++; return fmt.Sprint("drawn", m.drawn) },
	})
	assert.Equal(t, nil, err)
	m.Assembly = a
	for _, addr := range m.addrs[1:] {
		m.says(addr, codec.Assemble{Kind: codec.AssembleGreeted})
	}
	return m
}

// says passes a note from the process at addr to A. B is at b:1, C at c:1, and so on.
func (m *meeting) says(addr string, s codec.Assemble) {
	s.Addr, s.List = addr, m.list()
	m.Take(codec.Note{Kind: codec.Assembling, From: strings.ToUpper(addr[:1]), To: "A", Assemble: &s})
}

// promise lets the processes at some addresses promise a ballot. They have accepted a founding before, unless it is nil.
func (m *meeting) promise(ballot uint64, accepted *codec.Founding, addrs ...string) {
	said := codec.Assemble{Kind: codec.AssemblePromise, Ballot: ballot, Value: accepted}
	if accepted != nil {
		said.Accepted = 3
	}
	for _, addr := range addrs {
		m.says(addr, said)
	}
}

// foundingBy returns a founding of the processes at some addresses.
func foundingBy(addrs ...string) *codec.Founding {
	return &codec.Founding{Cluster: "theirs", Slots: 5, Voters: votersAt(addrs...)}
}

func votersAt(addrs ...string) (voters []codec.Voter) {
	for _, addr := range addrs {
		voters = append(voters, codec.Voter{ID: strings.ToUpper(addr[:1]), Addr: addr})
	}
	return voters
}

// until advances the time until A sends a note of this kind, and returns it, or nil after a while.
func (m *meeting) until(kind codec.AssembleKind) *codec.Assemble {
	for range 1000 {
		for _, n := range m.Ready() {
			if n.Assemble.Kind == kind {
				return n.Assemble
			}
		}
		m.Tick(m.raw + turnEvery)
	}
	return nil
}

// The first voters must be a majority of the list. A process that went out of reach after its promise does not
// count, because it may found another cluster with the rest.
func TestUnreachableProcessIsNoFirstVoter(t *testing.T) {
	m := newMeeting(t)
	ballot := m.until(codec.AssemblePrepare).Ballot
	m.promise(ballot, nil, "b:1")
	m.Failed("b:1", nil)
	m.Failed("c:1", nil)
	m.promise(ballot, nil, "c:1")
	m.Failed("c:1", nil)
	assert.Equal(t, (*codec.Assemble)(nil), m.until(codec.AssembleAccept))
	assert.Equal(t, (*Outcome)(nil), m.Result())
}

// A process that is present but does not answer may have learned a founding that restarted processes have
// forgotten.
func TestMissingPromiseDelaysFounding(t *testing.T) {
	m := newMeeting(t)
	for _, patient := range []bool{true, false} {
		m.promise(m.until(codec.AssemblePrepare).Ballot, nil, "b:1", "c:1")
		put := m.until(codec.AssembleAccept)
		assert.Equal(t, patient, put == nil)
		if !patient {
			assert.Equal(t, votersAt("a:1", "b:1", "c:1"), put.Value.Voters)
		}
		m.now += 2 * time.Minute // longer than the patience
	}
}

// A process that sends messages but does not answer ours may not receive them. It delays the founding as long
// as a silent one, and no longer.
func TestProcessThatCannotHearUsDelaysFoundingForPatience(t *testing.T) {
	m := newMeeting(t)
	for n := 0; m.raw < 2*time.Minute; n++ {
		m.Tick(m.raw + turnEvery)
		m.says("e:1", codec.Assemble{Kind: codec.AssembleGreet})
		if n%100 == 0 {
			m.Failed("e:1", io.ErrUnexpectedEOF)
		}
		for _, note := range m.Ready() {
			switch {
			case note.To == "E":
			case note.Assemble.Kind == codec.AssemblePrepare:
				m.promise(note.Assemble.Ballot, nil, strings.ToLower(note.To)+":1")
			case note.Assemble.Kind == codec.AssembleAccept:
				assert.T(t, m.raw > m.config.Patience, m.raw)
				return
			}
		}
	}
	t.Fatal("nothing is founded")
}

// A process that was met and then froze has not sent its list, and may have learned a founding.
func TestFrozenProcessDelaysFounding(t *testing.T) {
	m := newMeeting(t)
	m.Met("b:1", "NEW", "")
	m.promise(m.until(codec.AssemblePrepare).Ballot, nil, "c:1", "d:1", "e:1")
	assert.Equal(t, (*codec.Assemble)(nil), m.until(codec.AssembleAccept))
	assert.T(t, m.raw < m.config.Patience && m.raw > 2*listTime, m.raw)
}

// Voters that are out of reach may have learned an accepted founding, however long they stay away. It is
// obsolete only when nobody listens at their addresses any more.
func TestAcceptedFoundingOutlivesUnreachableVoters(t *testing.T) {
	m, theirs := newMeeting(t), foundingBy("c:1", "d:1", "e:1")
	m.Failed("d:1", nil)
	m.Failed("e:1", nil)
	for range 2 {
		m.now += 2 * time.Minute // longer than the patience
		ballot := m.until(codec.AssemblePrepare).Ballot
		m.promise(ballot, nil, "b:1")
		m.promise(ballot, theirs, "c:1")
		assert.Equal(t, (*codec.Assemble)(nil), m.until(codec.AssembleAccept))
	}
	m.Refused("d:1")
	for _, there := range []bool{false, true} {
		ballot := m.until(codec.AssemblePrepare).Ballot
		m.promise(ballot, nil, "b:1")
		m.promise(ballot, theirs, "c:1")
		if there { // and has not learned the founding
			m.promise(ballot, nil, "e:1")
		}
		put := m.until(codec.AssembleAccept)
		assert.Equal(t, there, put != nil)
		if there {
			assert.Equal(t, votersAt("a:1", "b:1", "c:1", "e:1"), put.Value.Voters)
		}
	}
}

// One voter of a founding has ended, and another has just gone out of reach. The second may have learned the
// founding, so it is not obsolete.
func TestAcceptedFoundingOutlivesOneEndedVoter(t *testing.T) {
	m := newMeeting(t)
	ballot := m.until(codec.AssemblePrepare).Ballot
	m.Failed("d:1", nil)
	m.Refused("e:1")
	m.promise(ballot, nil, "b:1")
	m.promise(ballot, foundingBy("c:1", "d:1", "e:1"), "c:1")
	assert.Equal(t, (*codec.Assemble)(nil), m.until(codec.AssembleAccept))
}

// One voter of a founding has ended, but told the others before that all have accepted. They have promised a
// new ballot and may still receive that message. Nothing is founded without them.
func TestLateDecisionStopsNewFounding(t *testing.T) {
	for _, far := range []bool{false, true} {
		m, theirs := newMeeting(t), foundingBy("b:1", "c:1", "d:1")
		theirs.Voters[2].ID = "OLD"
		ballot := m.until(codec.AssemblePrepare).Ballot
		m.promise(ballot, theirs, "b:1")
		if far {
			m.Failed("b:1", nil)
		}
		m.promise(ballot, theirs, "c:1")
		m.promise(ballot, nil, "d:1", "e:1")
		put := m.until(codec.AssembleAccept)
		assert.Equal(t, far, put == nil)
		if !far {
			assert.Equal(t, votersAt(m.addrs...), put.Value.Voters)
		}
	}
}

// A founding that no process of this list would propose is neither accepted nor adopted.
func TestInvalidFoundingIsRefused(t *testing.T) {
	for name, spoil := range map[string]func(*codec.Founding){
		"a minority":      func(f *codec.Founding) { f.Voters = f.Voters[:2] },
		"not in the list": func(f *codec.Founding) { f.Voters[2] = codec.Voter{ID: "X", Addr: "x:1"} },
		"one address":     func(f *codec.Founding) { f.Voters[2].Addr = "b:1" },
		"one process":     func(f *codec.Founding) { f.Voters[2].ID = "B" },
		"other slots":     func(f *codec.Founding) { f.Slots = 4 },
	} {
		m, f := newMeeting(t), foundingBy("a:1", "b:1", "c:1")
		spoil(f)
		m.says("b:1", codec.Assemble{Kind: codec.AssembleAccept, Ballot: 1001, Value: f})
		assert.Equal(t, (*codec.Assemble)(nil), m.until(codec.AssembleAccepted), name)
		m.says("b:1", codec.Assemble{Kind: codec.AssemblePromise, Ballot: m.ballot, Accepted: 1, Value: f})
		assert.Equal(t, !strings.HasPrefix(name, "one "), len(m.promises) > 1, name) // b may have accepted it with another list
		m.says("b:1", codec.Assemble{Kind: codec.AssembleAccept, Ballot: 1001, Value: foundingBy("a:1", "b:1", "c:1")})
		assert.T(t, m.until(codec.AssembleAccepted) != nil, name)
	}
}

// A member that is not in the list dials this process, because others of its cluster were at this address. It
// may be the last one that has their data.
func TestUnlistedMemberThatDialsIsJoined(t *testing.T) {
	m := newMeeting(t)
	m.Inbound("b:1", "OTHER", "theirs") // listed, so A dials it anyway
	assert.Equal(t, (*Outcome)(nil), m.Result())
	m.Inbound("f:1", "F", "theirs")
	m.answers("f:1", false, codec.Journal{Cluster: "theirs", Rev: 7})
	m.Tick(turnEvery)
	assert.Equal(t, &Outcome{Cluster: "theirs", Via: "F"}, m.Result())
}

// answers lets the member at addr, which is not in the list, say what it has.
func (m *meeting) answers(addr string, noMajority bool, j codec.Journal) {
	j.Memory = true
	said := codec.Assemble{Kind: codec.AssembleGreeted, Addr: addr, List: addr, NoMajority: noMajority, Journal: &j}
	if !noMajority {
		said.Kind, said.Cluster = codec.AssembleMember, j.Cluster
	}
	m.Take(codec.Note{Kind: codec.Assembling, From: strings.ToUpper(addr[:1]), To: "A", Assemble: &said})
}

// The last member of the newest cluster, and one that has missed it, dial this process. Neither has a majority.
func TestNewestUnlistedMemberIsJoined(t *testing.T) {
	newest, older := codec.Journal{Cluster: "NEXT", Rev: 9, Origin: "LOST 7\n"}, codec.Journal{Cluster: "LOST", Rev: 7}
	journals := []codec.Journal{{}, newest, {Cluster: "LATER", Rev: 11, Origin: "NEXT 9\nLOST 7\n"}}
	for _, journal := range slices.Repeat(journals, 20) { // maps have the members in a random order
		m := newMeeting(t)
		m.SetJournal(journal)
		for addr, j := range map[string]codec.Journal{"f:1": newest, "g:1": older} {
			m.Inbound(addr, strings.ToUpper(addr[:1]), j.Cluster)
			m.answers(addr, true, j)
		}
		m.Tick(turnEvery)
		assert.Equal(t, (*Outcome)(nil), m.Result()) // others may dial, too
		for range settleTime / turnEvery {
			m.Tick(m.raw + turnEvery)
		}
		if journal.Cluster == "LATER" {
			assert.Equal(t, (*Outcome)(nil), m.Result())
		} else {
			assert.Equal(t, &Outcome{Cluster: "NEXT", Via: "F"}, m.Result())
		}
	}
}

// This host was a member of another cluster before, and a member of that one dials it first. The process still joins
// the cluster of its list.
func TestListedMemberComesBeforeUnlistedOne(t *testing.T) {
	m := newMeeting(t)
	m.Resume()
	m.Inbound("f:1", "F", "former")
	for _, addr := range []string{"c:1", "d:1", "e:1"} {
		m.Refused(addr)
	}
	m.Tick(turnEvery)
	assert.Equal(t, (*Outcome)(nil), m.Result())
	m.Met("b:1", "B", "ours")
	m.Tick(m.raw + turnEvery)
	assert.Equal(t, (*Outcome)(nil), m.Result())
	m.says("b:1", codec.Assemble{Kind: codec.AssembleMember, Cluster: "ours"})
	assert.Equal(t, &Outcome{Cluster: "ours", Via: "B"}, m.Result())
}

// The processes that have learned a founding need those that have accepted it.
func TestAcceptedFoundingIgnoresUnlistedMember(t *testing.T) {
	m := newMeeting(t)
	m.says("b:1", codec.Assemble{Kind: codec.AssembleAccept, Ballot: 1001, Value: foundingBy("a:1", "b:1", "c:1")})
	m.Inbound("f:1", "F", "former")
	m.answers("f:1", true, codec.Journal{Cluster: "former", Rev: 7})
	for range 2 * settleTime / turnEvery {
		m.Tick(m.raw + turnEvery)
	}
	assert.Equal(t, (*Outcome)(nil), m.Result())
	m.Refused("b:1") // nobody can have learned it any more
	m.Refused("c:1")
	m.Tick(m.raw + turnEvery)
	assert.Equal(t, &Outcome{Cluster: "former", Via: "F"}, m.Result())
}

// While the loop of this process did not run, nobody could answer it.
func TestPatienceExcludesLoopPauses(t *testing.T) {
	m := newMeeting(t)
	m.Failed("e:1", nil)
	m.Tick(m.raw + time.Hour)
	assert.Equal(t, (*codec.Assemble)(nil), m.until(codec.AssemblePrepare))
}

func TestPromiseExcludesLowerBallots(t *testing.T) {
	m, f := newMeeting(t), foundingBy("a:1", "b:1", "c:1")
	m.says("b:1", codec.Assemble{Kind: codec.AssemblePrepare, Ballot: 11})
	assert.Equal(t, uint64(11), m.until(codec.AssemblePromise).Ballot)
	m.says("c:1", codec.Assemble{Kind: codec.AssembleAccept, Ballot: 7, Value: f})
	assert.Equal(t, (*codec.Assemble)(nil), m.until(codec.AssembleAccepted))
	m.says("b:1", codec.Assemble{Kind: codec.AssembleAccept, Ballot: 1001, Value: f})
	assert.Equal(t, uint64(1001), m.until(codec.AssembleAccepted).Ballot)
}

// The source of a founding has accepted it. A founder that learns the decision earlier has no data yet, so it cannot show that
// the cluster goes on with the data of the source.
func TestSourceTakesPartInItsFounding(t *testing.T) {
	m := newMeeting(t)
	m.config.Left = "lost"
	f := foundingBy("a:1", "b:1", "c:1")
	m.says("b:1", codec.Assemble{Kind: codec.AssembleAccept, Ballot: 9, Value: f})
	m.says("b:1", codec.Assemble{Kind: codec.AssembleMember, Cluster: f.Cluster})
	assert.T(t, m.Result() != nil, "it does not take part")
	assert.Equal(t, f, m.Result().Found)
}

// The process that has learned a founding ends its assembly, and its last note may be lost.
func TestAcceptedFoundingIsAskedFor(t *testing.T) {
	m := newMeeting(t)
	m.says("b:1", codec.Assemble{Kind: codec.AssembleAccept, Ballot: 1001, Value: foundingBy("a:1", "b:1", "c:1")})
	assert.T(t, m.until(codec.AssembleGreet) != nil)
}

// A voter that has learned the founding has no majority before the others take part.
func TestFounderWithoutMajorityIsJoined(t *testing.T) {
	m, f := newMeeting(t), foundingBy("a:1", "b:1", "c:1")
	m.says("b:1", codec.Assemble{Kind: codec.AssembleAccept, Ballot: 1001, Value: f})
	m.says("b:1", codec.Assemble{Kind: codec.AssembleGreeted, NoMajority: true, Journal: &codec.Journal{Cluster: f.Cluster, Memory: true}})
	assert.Equal(t, &Outcome{Found: f, Via: "B"}, m.Result())
}

// A member says in each note that it has left its cluster. It has no data to send before the next one is founded.
func TestMemberThatHasLeftIsNotJoined(t *testing.T) {
	m := newMeeting(t)
	m.Met("b:1", "B", "lost")
	m.says("b:1", codec.Assemble{Kind: codec.AssembleGreet, List: m.list(), Left: "lost"})
	assert.Equal(t, "", m.at("b:1").cluster)
}

// A survivor that comes back later joins the cluster that has gone on with the data of its own, and no other.
func TestSurvivorJoinsOnlySuccessor(t *testing.T) {
	for before, joins := range map[string]bool{"lost": true, "another": false} {
		m := newMeeting(t)
		m.config.Left = "lost"
		origin := string(ctl.ParseOrigin(nil).With(before, 5).Append(nil))
		m.says("b:1", codec.Assemble{Kind: codec.AssembleMember, Cluster: "next", Journal: &codec.Journal{Cluster: "next", Origin: origin}})
		assert.Equal(t, joins, m.Result() != nil, before)
	}
}
