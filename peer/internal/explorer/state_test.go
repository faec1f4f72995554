package explorer

import (
	"hash/maphash"
	"strings"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/epoch"
	"github.com/ha/doozerd/store"
)

const (
	maxHosts   = 6
	maxEpochs  = 8
	maxChanges = 32 // in one epoch
)

// A state is the whole cluster. It has no padding, so that it is hashed and compared at once.
type state struct {
	hosts      [maxHosts]id
	logs       [maxEpochs]id
	late       [maxHosts][2]id // the last messages of each host in ballots that it has left
	left       budget
	begunTwice bool
	stepsTaken uint32
}

// A host is a disk, and the process that uses it.
type host struct {
	journal id // the last entry on the disk
	memory  id // the last entry that the process has applied
	machine id // the message with its present state

	disk    byte // the identity, or 0
	promise int8 // on the disk
	shown   int8 // see epoch.Local

	list        letters // of -a; 0 if no process runs
	life        uint8   // counts the processes
	isMember    bool
	hasReported bool // so the memory stands for the journal
	isDetached  bool // the disk takes no writes of this process
}

func (h *host) runs() bool { return h.list != 0 }

// data returns the entry that h shows in a ballot.
func (h *host) data() id {
	if h.isMember || h.hasReported || h.disk == 0 {
		return h.memory
	}
	return h.journal
}

// A log stands for the consensus of an epoch. A member applies it at any pace, and may always extend it.
type log struct {
	first, last, committed id // entries; last is 0 when no member is left
	reports                [maxHosts]report
}

// A report says what the disk at a host has stored.
type report struct {
	disk   byte
	stored id
}

// letters is a set of hosts and other names.
type letters uint8

const everybody letters = 1<<maxHosts - 1

func lettersOf(word string) (l letters) {
	for _, name := range word {
		l |= 1 << index(name)
	}
	return l
}

func (l letters) has(k int) bool { return l&(1<<k) != 0 }

func (l letters) addrs() (addrs []string) {
	for k := 0; l>>k != 0; k++ {
		if l.has(k) {
			addrs = append(addrs, addrOf(k))
		}
	}
	return addrs
}

func index(name rune) int     { return int(name - 'a') }
func letter(k int) rune       { return rune('a' + k) }
func addrOf(k int) string     { return string(letter(k)) + ":1" }
func nameOf(disk byte) string { return strings.Trim(string(rune(disk)), "\x00") }

// disksOf returns the disks that some hosts have at the start.
func disksOf(hosts string) (disks []ctl.Disk) {
	for _, name := range hosts {
		disks = append(disks, ctl.Disk{ID: strings.ToUpper(string(name)), Addr: addrOf(index(name))})
	}
	return disks
}

// A world has the values of all states of a scenario, and remembers what the real code has done with them.
type world struct {
	scenario
	seed maphash.Seed

	entries  table[entry]
	logs     table[log]
	hosts    table[host]
	messages table[message]

	machines  map[id]*epoch.Machine // by message
	ticks     map[tick]outcome
	records   map[id]ctl.Quorum // by entry
	trees     map[id]*store.Snapshot
	commits   map[log]id
	proposals map[roster]proposals
	confirms  map[roster]bool
	answers   map[question][]codec.Note
	healings  map[healing]string
}

func newWorld(sc scenario) *world {
	return &world{
		scenario: sc, seed: maphash.MakeSeed(),
		entries: newTable[entry](), logs: newTable[log](), hosts: newTable[host](), messages: newTable[message](),
		machines: map[id]*epoch.Machine{}, ticks: map[tick]outcome{}, records: map[id]ctl.Quorum{},
		trees: map[id]*store.Snapshot{}, commits: map[log]id{}, proposals: map[roster]proposals{},
		confirms: map[roster]bool{}, answers: map[question][]codec.Note{}, healings: map[healing]string{},
	}
}

func (w *world) host(s *state, k int) host { return w.hosts.all[s.hosts[k]] }
func (w *world) log(s *state, e int8) log  { return w.logs.all[s.logs[e]] }

// firstState returns a healthy cluster in epoch 0.
func (w *world) firstState() state {
	started := ctl.JoinHosts(lettersOf(w.listed).addrs())
	record := ctl.Quorum{Mode: ctl.QuorumOn, Identity: "E0", Since: 1, Started: started, Current: disksOf(w.listed)}
	w.entries.id(entry{EpochData: codec.EpochData{Cluster: "E0", Rev: 2, Quorum: record.String()}, recordRev: 2})
	s, l := state{left: w.budget}, log{first: root, last: root, committed: root}
	for _, name := range w.listed + w.spare {
		k, list := index(name), w.listed
		if strings.ContainsRune(w.spare, name) {
			list = w.endsWith
		}
		h := w.boot(k, host{journal: root, disk: byte('A' + k)}, lettersOf(list))
		h.isMember, h.hasReported, h.memory = true, true, root
		l.reports[k] = report{h.disk, root}
		s = w.settle(s, k, h)
	}
	s.logs[0] = w.logs.id(l)
	return s
}

// isPastRestarts reports whether no further process will start, and read a journal.
func (w *world) isPastRestarts(s *state) bool { return s.left.crashes == 0 && w.isDone(s) }

// tidy forgets what cannot matter any more, so that fewer states differ.
func (w *world) tidy(s state) state {
	var members [maxEpochs]letters
	for k := range maxHosts {
		switch h := w.host(&s, k); {
		case h.isMember:
			members[w.epochOf(h.memory)] |= 1 << k
		case h.hasReported && h.journal != root && w.isPastRestarts(&s):
			h.journal = root
			s.hosts[k] = w.hosts.id(h)
		}
		w.dropLateMessages(&s, k)
	}
	for e, l := range s.logs {
		if l != 0 {
			s.logs[e] = w.tidyLog(l, members[e])
		}
	}
	return s
}

// tidyLog forgets the reports that can commit nothing more.
func (w *world) tidyLog(before id, members letters) id {
	l := w.logs.all[before]
	for k, r := range l.reports {
		if !members.has(k) && w.rev(r.stored) <= w.rev(l.committed) {
			l.reports[k] = report{}
		}
	}
	if members == 0 {
		l = log{first: l.first, committed: l.committed}
	}
	if l == w.logs.all[before] {
		return before
	}
	return w.logs.id(l)
}
