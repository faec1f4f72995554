package main

import (
	"errors"
	"fmt"
	"strconv"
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
	durable bool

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

	ackedAt []time.Time // the last acknowledgement of each host
	lastAck time.Time
	gap     time.Duration // the longest time between two acknowledgements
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

func newCopies(hosts int, durable bool) *copies {
	return &copies{
		processes: make([]contents, hosts+1), ackedAt: make([]time.Time, hosts+1), lives: make([]int, hosts+1),
		served:  make([]int64, hosts+1),
		durable: durable, faults: map[int]bool{}, lastAck: time.Now(),
	}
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
	if c.durable {
		c.journals.add(a.path, a.number, a.rev)
	}
	if a.write && c.mostAreWell() {
		c.acked.add(a.path, a.number, a.rev)
	}
	p := &c.processes[a.host]
	switch {
	case a.life != c.lives[a.host]:
		return errEnded
	case a.write && a.lossesBefore == c.losses && a.rev <= a.newestBefore:
		return failure{fmt.Errorf("host %d has written %s at rev %d, and a client had seen rev %d before", a.host, a.path, a.rev, a.newestBefore)}
	case a.rev < c.served[a.host]:
		return failure{fmt.Errorf("host %d was at rev %d, and now it is at rev %d", a.host, c.served[a.host], a.rev)}
	case !a.write && a.number < a.numberBefore:
		return failure{fmt.Errorf("a read at host %d went back: %s is %d, and was %d", a.host, a.path, a.number, a.numberBefore)}
	}
	p.add(a.path, a.number, a.rev)
	c.newest, c.served[a.host] = max(c.newest, a.rev), a.rev
	if a.write {
		now := time.Now()
		c.gap = max(c.gap, now.Sub(c.lastAck))
		c.lastAck, c.ackedAt[a.host] = now, now
	}
	return nil
}

// fault records that a host may lose its vote.
func (c *copies) fault(host int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.noteFault(host)
}

func (c *copies) noteFault(host int) {
	c.changes++
	if c.faults[host] = true; !c.mostAreWell() {
		c.acked = contents{}
	}
}

// mostAreWell reports whether each majority of the voters since the last check has a host without a fault.
func (c *copies) mostAreWell() bool { return 2*len(c.faults) <= len(c.processes)-1 }

// lose records that the process on a host has ended: by itself with status 0, or killed.
func (c *copies) lose(host int, byItself, killed bool) {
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

// noteLoss lets revs begin again if all data may be lost.
func (c *copies) noteLoss() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.must().rev == 0 {
		c.losses, c.newest = c.losses+1, 0
	}
}

func (c *copies) addJournal(s cluster.JournalState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.journals.add("", 0, s.Rev)
	for path, body := range s.Files {
		if number, err := strconv.ParseInt(body, 10, 64); err == nil {
			c.journals.add(path, number, 0)
		}
	}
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
	for n := range c.processes[1:] {
		c.processes[n+1].merge(all)
	}
	c.acked.merge(all)
	return true
}

// silentSince returns the hosts that have acknowledged no write since then.
func (c *copies) silentSince(t time.Time) (hosts []int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for n, at := range c.ackedAt {
		if n > 0 && !at.After(t) {
			hosts = append(hosts, n)
		}
	}
	return hosts
}

// takeGap returns the longest time without a write since the last call.
func (c *copies) takeGap() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	gap := max(c.gap, time.Since(c.lastAck))
	c.gap = 0
	return gap
}

// lossCount returns how often all data may have been lost.
func (c *copies) lossCount() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.losses
}
