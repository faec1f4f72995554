package sim

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/consensus"
)

// plan is what a seed decides before the run begins.
type plan struct {
	drill     string // "" if there are random faults; see drills
	faultTime time.Duration

	// The cluster.
	voters, slots     int
	observers         int // that join later
	window, retain    int
	retainBytes       int
	windowBytes       int
	othersWindowBytes int // of all processes but the first one; 0 means windowBytes
	batchBytes        int
	inFlight          int // batches of a voter at a time
	fillDelay         time.Duration
	history           int
	pulse             time.Duration
	timeout           time.Duration // after which silent members are evicted
	writeTimeout      time.Duration
	ns                bool
	assembles         bool // its first members found it, and know nothing but a host list
	releases          bool // some hosts run the first release, and each restart changes that
	durable           bool // an answer needs a quorum of the disk hosts
	isJournaled       bool // see journaledDrills
	level3            bool // it is founded at that level
	mixesLimits       bool // some processes do not support the limit of ttls

	// Clients.
	clients, keys, watchers int
	think                   time.Duration // the longest pause between two operations
	large                   int           // bytes of large values, or 0
	burstBytes              int           // that each voter proposes at once in the drill "full-window"
	retries                 bool          // clients repeat operations if that is harmless
	transactors             int           // other clients, whose transactions change several files
	etcdKeys                bool          // another client writes keys of etcd
	lockers                 int           // other clients, which take a lock in turn
	loseLocks               bool          // the survivor of a lost majority does not know all of their locks

	// The network.
	latency     string
	loss        float64
	duplication float64
	tail        float64 // share of the messages that take far longer than the others
	damaged     float64 // share of the frames of which another copy arrives damaged, or at the wrong node
	closesLinks bool    // when a process ends, its host closes its links
	slowHosts   float64 // share of the processes that are behind a slow link
	slowLink    slowLink

	// What happens, and how often.
	faults            int
	closedLinks       int // of living processes
	membershipChanges int
	losesMajority     bool
	restarts          int  // of all hosts
	hostsReturn       bool // each process that has ended is replaced at its address, so no operator has to let anybody escape
	wrongSecrets      int
	atOnce            bool // all hosts are restarted at once, and not in turn
	absences          bool // a host whose process has ended may stay away for a while
	spares            int  // hosts beside those of the list
	grownTo           int  // if not 0, one host has founded the cluster with one slot, and it has this many hosts now
	listsOthers       bool // each process is started with the addresses of the other hosts only
	listsFirst        bool // each process is started with the address of the first host only
	harsh             bool // see harshSeeds
	moreStrikes       int  // than a comeback drill usually has
	killsSources      bool // a process that has the data for the next cluster may end as soon as that begins
}

const (
	loadTime     = 8 * time.Second
	recoveryTime = 60 * time.Second // after the load
	damageShare  = 8                // one seed in damageShare has damaged frames
)

func newPlan(r *rand.Rand) plan {
	p := plan{
		voters:    pick(r, 1, 2, 3, 3, 3, 4, 5, 5, 7, 9),
		window:    pick(r, 4, 8, 16, 32, 64, 256, 1024),
		retain:    pick(r, 2, 16, 64, 4096),
		inFlight:  pick(r, 1, 2, 8),
		fillDelay: fill,
		clients:   2 + r.IntN(7),
		keys:      1 + r.IntN(4),
		think:     time.Duration(pick(r, 5, 30, 100, 400)) * time.Millisecond,
		faults:    pick(r, 0, 3, 8, 16, 30),
		faultTime: loadTime * 3 / 4,
	}
	if r.IntN(3) > 0 {
		p.loss = pick(r, 0.01, 0.05, 0.15, 0.3)
	}
	if r.IntN(2) > 0 {
		p.duplication = pick(r, 0.02, 0.1, 0.3)
	}
	if r.IntN(2) > 0 {
		p.tail = pick(r, 0.01, 0.1)
	}
	p.latency = pick(r, "lan", "lan", "wan", "uneven")
	if r.IntN(4) == 0 {
		p.becomeLastingFault(r)
	}
	return p
}

func (p *plan) planFrames(r *rand.Rand) {
	if r.IntN(damageShare) == 0 {
		p.damaged = pick(r, 0.001, 0.01, 0.05, 0.2)
	}
}

func (p *plan) planLinks(r *rand.Rand) {
	p.closesLinks = r.IntN(2) == 0 && p.drill != "surge"
	if p.drill == "dead" && p.closesLinks {
		p.drill = "dead-closed" // the others know at once
	}
	if p.drill == "" {
		p.closedLinks = pick(r, 0, 0, 3, 30)
	}
}

func (p *plan) planNodes(r *rand.Rand) {
	p.slots, p.ns = p.voters, r.IntN(2) == 0
	p.history = pick(r, 10, 50, 2000)
	p.pulse = pick(r, 500*time.Millisecond, time.Second, 3*time.Second)
	p.timeout = pick(r, shortTimeout, 2500*time.Millisecond, 4*time.Second)
	p.writeTimeout = pick(r, 700*time.Millisecond, 1500*time.Millisecond, 5*time.Second)
	p.watchers = 1 + r.IntN(3)
	if p.drill == "" {
		p.slots = min(consensus.MaxVoters, p.voters+pick(r, 0, 0, 1, 2))
		p.observers = pick(r, 0, 0, 1, 2)
		p.membershipChanges = pick(r, 0, 0, 3, 6, 12)
		p.assembles = p.voters > 1 && r.IntN(8) == 0
		p.losesMajority = p.voters > 1 && r.IntN(10) == 0
		if r.IntN(12) == 0 {
			p.large, p.retainBytes = 150<<10, 400<<10
		}
		if r.IntN(5) == 0 {
			p.becomeMemberDrill(r)
		}
		return
	}
	p.timeout, p.pulse, p.writeTimeout = time.Minute, 3*time.Second, 5*time.Second
	if p.drill == "link-cut" && r.IntN(2) == 0 {
		p.timeout = 2 * time.Second
	}
}

func (p *plan) planClients(r *rand.Rand) { p.retries = r.IntN(4) > 0 }

// planSize gives some clusters an even number of voters.
func (p *plan) planSize(r *rand.Rand) {
	if n := r.IntN(64); (n == 6 || n == 8) && p.drill == "" {
		p.voters, p.slots = n, min(consensus.MaxVoters, n+p.slots-p.voters)
	}
}

func (p *plan) membersOnly() bool { return slices.Contains(memberDrills, p.drill) }

// undisturbed reports whether the run is a drill in which no member may lose its slot or its registration.
func (p *plan) undisturbed() bool {
	return slices.Contains([]string{"suspended", "calm", "link-cut", "imposter", "blackout"}, p.drill)
}

// becomeLastingFault turns p into a drill with one fault that lasts to the end. It leaves a majority without faults, so
// clients must get prompt answers all the time.
func (p *plan) becomeLastingFault(r *rand.Rand) {
	p.drill = pick(r, "dead", "deaf", "mute", "link-cut", "lossy", "stutter", "surge")
	p.voters = pick(r, 3, 5)
	if p.drill == "surge" {
		p.voters = 7 // more voters can revoke the same instances
	}
	p.window = pick(r, 64, 256, 1024)
	p.retain = 4096
	p.faults, p.loss, p.duplication, p.tail = 0, 0, 0, 0
	p.latency = pick(r, "lan", "wan")
	p.think = 100 * time.Millisecond
	p.faultTime = loadTime + recoveryTime
}

// kind returns the latency, and the drill if there is one.
func (p *plan) kind() string { return strings.TrimSpace(p.latency + " " + p.drill) }

// label returns the kind, and "mixed" if the level may rise in a cluster with several releases, "locks" if clients take a
// lock, "keys" if they write keys of etcd,
// "slow-links" if some hosts are behind them,
// "founding" if the first members know nothing but a host list, "grown" if the cluster began with one host, and "level-1" if
// it began at that level.
func (p *plan) label() string {
	label := p.kind()
	if p.mixed() {
		label += " mixed"
	}
	if p.lockers > 0 {
		label += " locks"
	}
	if p.etcdKeys {
		label += " keys"
	}
	if p.slowHosts > 0 {
		label += " slow-links"
	}
	if p.assembles {
		label += " founding"
	}
	if p.grownTo > 0 {
		label += " grown"
	}
	if !p.level3 {
		label += " level-1"
	}
	return label
}

// catchUpTime is how long a node takes at most that needs all decisions which the others retain. Each round trip brings
// one window.
func (p *plan) catchUpTime() time.Duration {
	const roundTrip = 250 * time.Millisecond
	return time.Duration(p.retain/p.window) * roundTrip
}

// delays returns the usual range of delays on a new link.
func (p *plan) delays(r *rand.Rand) (shortest, longest time.Duration) {
	ms := time.Millisecond
	switch p.latency {
	case "wan":
		shortest = time.Duration(20+r.IntN(80)) * ms
		return shortest, shortest + 10*ms
	case "uneven":
		shortest = time.Duration(r.IntN(60)) * ms
		return shortest, shortest + time.Duration(1+r.IntN(60))*ms
	}
	return ms / 10, ms
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func chance(r *rand.Rand, p float64) bool { return p > 0 && r.Float64() < p }

func between(r *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(r.Int64N(int64(most-least)+1))
}
