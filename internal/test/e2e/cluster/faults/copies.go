package faults

import (
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// copies records where the data is, as far as clients can tell. Each file has one writer, which writes ascending numbers. The cluster
// must not lose a number while one of these has it:
//
//   - a process that has acknowledged it, or from which a client has read it
//   - a journal
//   - a majority of the voters, if it was acknowledged and at most half of the hosts have had a fault since the last check
//   - the successors of a process that has ended by itself after SIGTERM
//
// A durable cluster must not lose any number that a client has seen.
type copies struct {
	s *Site

	mu        sync.Mutex
	processes []contents // by host
	journals  contents
	handed    contents
	acked     contents
	faults    map[int]bool // hosts that have had a fault since the last check
	changes   int          // how often a host has had one
	lives     []int        // how many processes have ended on each host

	newest int64   // the newest rev that a client has seen
	served []int64 // the newest rev that the process on each host has shown
	losses int     // how often all data may have been lost

	ackedAt  []time.Time // the last acknowledgement of each host
	identity string      // of a durable cluster
}

// contents are the number in each file, and the newest rev.
type contents struct {
	rev   int64
	files map[string]int64
}

func (c *contents) add(path string, number, rev int64) {
	if c.files == nil {
		c.files = map[string]int64{}
	}
	c.rev = max(c.rev, rev)
	if path != "" {
		c.files[path] = max(c.files[path], number)
	}
}

func (c *contents) merge(other contents) {
	c.add("", 0, other.rev)
	for path, number := range other.files {
		c.add(path, number, 0)
	}
}

func newCopies(s *Site) *copies {
	n := len(s.hosts)
	return &copies{s: s, processes: make([]contents, n), ackedAt: make([]time.Time, n), lives: make([]int, n), served: make([]int64, n), faults: map[int]bool{}}
}

// An answer is what a client got from a host.
type answer struct {
	host         int
	life         int // of the process
	path         string
	number       int64
	rev          int64 // at least this one is at the host
	write        bool
	numberBefore int64 // of path, on the same connection
	newestBefore int64 // the newest rev that any client had seen before the request
	lossesBefore int
}

// life returns the number of the process on a host.
func (c *copies) life(host int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lives[host]
}

// begin returns an answer that its request will complete.
func (c *copies) begin(host, life int) answer {
	c.mu.Lock()
	defer c.mu.Unlock()
	return answer{host: host, life: life, newestBefore: c.newest, lossesBefore: c.losses}
}

// errEnded says that an answer came from a process that has ended.
var errEnded = errors.New("the process has ended")

// take records an answer, and checks that nothing goes back.
func (c *copies) take(a answer) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if isDurable(c.s) && a.lossesBefore == c.losses {
		c.journals.add(a.path, a.number, a.rev)
	}
	if a.write && c.mostAreWell() && a.lossesBefore == c.losses {
		c.acked.add(a.path, a.number, a.rev)
	}
	p := &c.processes[a.host]
	switch {
	case a.life != c.lives[a.host]:
		return errEnded
	case a.write && a.lossesBefore == c.losses && a.rev <= a.newestBefore:
		return Violation("host %d has written %s at rev %d, and a client had seen rev %d before", a.host, a.path, a.rev, a.newestBefore)
	case a.rev < c.served[a.host]:
		return Violation("host %d was at rev %d, and now it is at rev %d", a.host, c.served[a.host], a.rev)
	case !a.write && a.number < a.numberBefore:
		return Violation("a read at host %d went back: %s is %d, and was %d", a.host, a.path, a.number, a.numberBefore)
	}
	p.add(a.path, a.number, a.rev)
	c.newest, c.served[a.host] = max(c.newest, a.rev), a.rev
	if a.write {
		c.ackedAt[a.host] = time.Now()
		c.s.NoteWrite(a.rev)
	}
	return nil
}

// disturbed records that a host may lose its vote.
func (c *copies) disturbed(host int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.noteFault(host)
}

func (c *copies) noteFault(host int) {
	c.changes++
	c.faults[host] = true
	if !c.mostAreWell() {
		c.acked = contents{}
	}
}

// mostAreWell reports whether each majority of the voters since the last check has a host without a fault.
func (c *copies) mostAreWell() bool { return 2*len(c.faults) <= c.s.Size }

// ended records that the process on a host has ended: by itself with status 0, or killed.
func (c *copies) ended(host int, byItself, killed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.noteFault(host)
	switch {
	case byItself:
		c.handed.merge(c.processes[host])
	case killed:
		c.handed = contents{}
	}
	c.lives[host]++
	c.served[host] = 0 // the next one may be behind for a moment
	c.processes[host] = contents{}
}

// starting notes what the journal of a host has: its next process can go on with that. Revs may begin again if nothing has the data.
func (c *copies) starting(host int) {
	if c.s.Storage == Journal { // a durable one may end with changes that were not committed
		c.addJournal(host)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.must().rev == 0 {
		c.losses++
		c.newest = 0
	}
}

func (c *copies) addJournal(host int) {
	state, err := cluster.ReadJournal(c.s.journal(host))
	c.s.Note("host %d: the journal is at rev %d of %s; %v", host, state.Rev, state.Cluster, err)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.journals.add("", 0, state.Rev)
	for path, body := range state.Files {
		if strings.HasPrefix(path, countersDir) {
			c.journals.add(path, numberOf([]byte(body)), 0)
		}
	}
}

// givenUp records that the operator has given up all data but that in the journal of one host. No node runs.
func (c *copies) givenUp(host int) {
	c.mu.Lock()
	c.journals, c.handed, c.acked = contents{}, contents{}, contents{}
	c.losses++
	c.newest, c.identity = 0, ""
	c.mu.Unlock()
	c.addJournal(host)
}

// must returns what the cluster must have.
func (c *copies) must() (m contents) {
	for _, p := range c.processes {
		m.merge(p)
	}
	m.merge(c.journals)
	m.merge(c.handed)
	m.merge(c.acked)
	return m
}

// expected returns what the cluster must have, and a number that changes with each fault.
func (c *copies) expected() (m contents, changes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.must(), c.changes
}

// checked records that all hosts have had all of this. It returns false if there was a fault meanwhile: then the hosts must be asked
// again.
func (c *copies) checked(all contents, changes int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if changes != c.changes {
		return false
	}
	clear(c.faults)
	for _, n := range c.s.Members() {
		c.processes[n].merge(all)
	}
	c.acked.merge(all)
	return true
}

// silentSince returns the hosts that have acknowledged no write since then.
func (c *copies) silentSince(t time.Time) (hosts []int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.s.Members() {
		if !c.ackedAt[n].After(t) {
			hosts = append(hosts, n)
		}
	}
	return hosts
}

// lossCount returns how often all data may have been lost.
func (c *copies) lossCount() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.losses
}
