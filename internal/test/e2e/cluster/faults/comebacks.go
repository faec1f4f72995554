package faults

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
)

// What happens to the hosts of a comeback. A node that has ended is started again at once.
const (
	killedAtOnce  = "killed"
	frozenAWhile  = "stopped for a while"
	askedToEnd    = "asked to end"
	eachOfThese   = "each of the three"    // chosen for each host
	askedInTurn   = "asked to end in turn" // all hosts: each one as soon as the one before was started again
	severalFaults = "several faults without a pause"
)

const (
	oneInSlow    = 6 // rounds have slow hosts
	oneInEarly   = 5 // faults are followed by another one before the cluster is healthy
	oneInLong    = 40
	slowFor      = 10 * time.Second
	longestEarly = 5 * time.Second
	longestStop  = 15 * time.Second
	longStop     = 70 * time.Second // more than the default of -timeout, so a voter is evicted
	killAfter    = 10 * time.Second // as service managers do after SIGTERM
)

// Comebacks kills, stops and ends any number of hosts at once. The cluster must come back by itself, with all data that a
// process or a journal has had. The name of each fault contains only.
func Comebacks(spec Spec, rounds int, only string) Scenario {
	spec.MayExit = true
	return Scenario{Spec: spec, Workloads: []Workload{Counters}, Next: func(s *Site, round int) (Fault, bool) {
		c := &comeback{s: s, busy: make([]sync.Mutex, len(s.hosts))}
		name, begin := c.plan(only)
		if begin == nil {
			return Impossible(only), true
		}
		steps := []Step{begin}
		for s.Rand.IntN(oneInEarly) == 0 {
			_, begin = c.plan(only)
			name, steps = fmt.Sprintf("%s, %d hosts", severalFaults, s.Size), append(steps, WaitUpTo(longestEarly), begin)
		}
		return Fault{Name: name, Inject: Steps(steps...), Heal: func(*Site, []int) error { c.underway.Wait(); return nil }}, round < rounds
	}}
}

// A comeback is one round, whose faults end by themselves.
type comeback struct {
	s        *Site
	underway sync.WaitGroup
	busy     []sync.Mutex // by host: a fault is under way
}

// plan draws a fault whose name contains a text. It returns no step if there seems to be none.
func (c *comeback) plan(only string) (name string, begin Step) {
	s := c.s
	for range 10_000 {
		kind := []string{killedAtOnce, killedAtOnce, frozenAWhile, askedToEnd, askedToEnd, eachOfThese, askedInTurn}[s.Rand.IntN(7)]
		hosts, slow := c.some(kind == askedInTurn), []int(nil)
		name = fmt.Sprintf("%d of %d hosts %s", len(hosts), s.Size, kind)
		if s.Rand.IntN(oneInSlow) == 0 && s.Throttle(100, 1) {
			name, slow = name+", slow hosts", c.some(false)
		}
		if strings.Contains(name, only) {
			return name, func(*Site, []int) error {
				s.Note("%s: %v; slow: %v", name, hosts, slow)
				c.begin(kind, hosts, slow)
				return nil
			}
		}
	}
	return "", nil
}

// some returns at least one host, in a random order.
func (c *comeback) some(all bool) (hosts []int) {
	for _, k := range c.s.Rand.Perm(c.s.Size) {
		hosts = append(hosts, k+1)
	}
	if all {
		return hosts
	}
	return hosts[:1+c.s.Rand.IntN(len(hosts))]
}

func (c *comeback) begin(kind string, hosts, slow []int) {
	s := c.s
	if !isDurable(s) {
		s.allow(Emptied) // the table has no row for these mixes, but Counters knows what must stay
	}
	if len(slow) > 0 {
		s.Throttle(2+s.Rand.IntN(4), slow...)
		c.underway.Go(func() {
			s.Pause(slowFor)
			s.Throttle(100, slow...)
		})
	}
	hosts = slices.DeleteFunc(slices.Clone(hosts), func(n int) bool { return !c.busy[n].TryLock() })
	s.suffer(crashed, hosts...)
	recorders := s.Rand.IntN(2) == 0
	var inTurn []func()
	for _, n := range hosts {
		fault := c.faultOf(n, kind, recorders)
		do := func() {
			defer c.busy[n].Unlock()
			fault()
		}
		if kind == askedInTurn {
			inTurn = append(inTurn, do)
		} else {
			c.underway.Go(do)
		}
	}
	c.underway.Go(func() {
		for _, do := range inTurn {
			do()
		}
	})
}

// faultOf returns a function that returns when the fault of one host is over.
func (c *comeback) faultOf(n int, kind string, recorder bool) func() {
	s, h := c.s, c.s.hosts[n]
	if kind == eachOfThese {
		kind = []string{killedAtOnce, frozenAWhile, askedToEnd}[s.Rand.IntN(3)]
	}
	pause, signal := s.UpTo(s.UpTo(longestStop)), []syscall.Signal{syscall.SIGTERM, syscall.SIGINT}[s.Rand.IntN(2)]
	if s.Rand.IntN(oneInLong) == 0 {
		pause = longStop
	}
	return func() {
		switch kind {
		case killedAtOnce:
			if recorder {
				h.recorder.signal(syscall.SIGKILL, true)
			}
			<-h.node.signal(syscall.SIGKILL, true)
		case frozenAWhile:
			s.Signal(syscall.SIGSTOP, n)
			s.Pause(pause)
			s.Signal(syscall.SIGCONT, n)
		default:
			select {
			case <-h.node.signal(signal, true):
			case <-time.After(killAfter):
				s.Note("host %d: SIGKILL %v after %v", n, killAfter, signal)
				<-h.node.signal(syscall.SIGKILL, true)
			}
		}
	}
}

// ComebacksCommand plays comebacks at one cluster after the other, and prints the times without a write.
func ComebacksCommand(flags *flag.FlagSet) func(e2e.Binaries, uint64) error {
	rounds := flags.Int("rounds", 1000, "how many")
	hosts := flags.Int("hosts", 0, "how many hosts each cluster has; 0: 2, 3 and 5 in turns")
	only := flags.String("only", "", "part of the description of a fault, as in the table")
	journals := flags.String("journals", "", "no, yes or durable: only such clusters")
	return func(bins e2e.Binaries, seed uint64) error {
		const roundsOfCluster = 20
		storages := map[string]Storage{"no": Memory, "yes": Journal, "durable": Durable}
		gaps := map[string][]time.Duration{}
		var errs []error
		for k, done := 0, 0; done < *rounds; k++ {
			journal := cmp.Or(*journals, []string{"no", "yes", "durable"}[k%3])
			if storages[journal] == "" {
				return fmt.Errorf("-journals %s: give no, yes or durable", journal)
			}
			spec := Spec{Size: cmp.Or(*hosts, []int{3, 5, 2}[(k+k/3)%3]), Storage: storages[journal], Recorders: journal == "yes", Patience: time.Minute}
			r, err := Comebacks(spec, min(roundsOfCluster, *rounds-done), *only).Run(bins, seed+uint64(k))
			for _, round := range r.Rounds {
				gaps[round.Name+" | "+journal] = append(gaps[round.Name+" | "+journal], round.Gap)
			}
			done += len(r.Rounds)
			if err != nil {
				done++
				errs = append(errs, fmt.Errorf("%d hosts, journals: %s, seed %d: %w", spec.Size, journal, seed+uint64(k), err))
				fmt.Println("FAILURE:", errs[len(errs)-1])
			}
			fmt.Printf("%d of %d rounds, %d failures\n", done, *rounds, len(errs))
		}
		fmt.Println("| fault | journals | times | longest time without a write | mean |\n|---|---|---|---|---|")
		for _, row := range slices.Sorted(maps.Keys(gaps)) {
			fmt.Printf("| %s | %d | %.1f s | %.1f s |\n", row, len(gaps[row]), slices.Max(gaps[row]).Seconds(), mean(gaps[row]).Seconds())
		}
		return errors.Join(errs...)
	}
}

func mean(times []time.Duration) (sum time.Duration) {
	for _, t := range times {
		sum += t
	}
	return sum / time.Duration(len(times))
}
