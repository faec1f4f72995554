// Command soak runs three nodes under load for a long time, with a fault every 20 seconds. It checks that no lock has two
// holders at once, and that the nodes do not use more and more resources.
//
//	go run ./internal/test/e2e/cluster/soak               for 30 minutes
//	go run ./internal/test/e2e/cluster/soak -for 5m       shorter
//
// On each host, processes take locks and write to a storage, which refuses lower fencing tokens than it has seen. Some of these
// processes are killed, or stopped for up to 30 seconds.
//
// After each fault soak checks the answers to clients, the events of watches, and who had which lock. At the end it compares the
// memory, heap, threads, descriptors and goroutines of each process early and late in its life. The process on host 1 is never
// restarted. If a check fails, soak exits with status 1.
package main

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

const every = 20 * time.Second

// faults happen in rounds, each in a random order. After each fault there are three voters.
var faults = []struct {
	name, script string
	wires        bool
}{
	{"host 2 dies and is started again", "kill -9 $(pid 2); ended 2; start 2; from 1 eventually voter 2", false},
	{"host 1 is paused for a second", "kill -STOP $(pid 1); sleep 1; kill -CONT $(pid 1)", false},
	{"host 3 is restarted", "kill $(pid 3); ended 3; start 3; from 1 eventually voter 3", false},
	{"host 1 is cut off until its sessions have ended", "cut 1; sleep 12; heal 1; from 2 eventually voter 1", true},
	{"host 3 is paused for longer than the timeout", "kill -STOP $(pid 3); from 1 eventually voters 2; kill -CONT $(pid 3); from 1 eventually voter 3", false},
	{"host 1 hears nothing for a second", "deaf 1; sleep 1; heal 1; from 2 eventually voter 1", true},
	{"hosts 2 and 3 do not hear each other", "cut 2 3; sleep 5; heal 2; from 1 eventually voters 3", true},
}

func main() {
	if len(os.Args) > 1 && os.Args[1] == holderCommand {
		fmt.Fprintln(os.Stderr, runHolder(os.Args[2:]))
		os.Exit(1)
	}
	length := flag.Duration("for", 30*time.Minute, "how long; at least three minutes")
	flag.Parse()
	cluster.Main("soak", func(bins e2e.Binaries) error { return run(bins, *length) })
}

func run(bins e2e.Binaries, length time.Duration) error {
	c, err := cluster.New(bins, cluster.Options{Hosts: 3, Flags: "-w true -timeout 3 -hist 8000"})
	if err != nil {
		return err
	}
	defer c.Close()
	if err := soak(c, length); err != nil {
		return fmt.Errorf("%w\n%s", err, c.Logs())
	}
	return c.Complaints()
}

func soak(c *cluster.Cluster, length time.Duration) error {
	if _, err := c.Sh("start 1 2 3"); err != nil {
		return err
	}
	fmt.Println("| after | fault | longest time without a write | locks taken | memory in MB, of hosts 1, 2, 3 | heap | threads | descriptors | goroutines | processor, host 1 |\n|---|---|---|---|---|---|---|---|---|---|")
	locks := startLocks(c)
	defer locks.close()
	var lives processes
	began := time.Now()
	var order []int
	for time.Since(began) < length {
		if len(order) == 0 {
			order = rand.Perm(len(faults))
		}
		f := faults[order[0]]
		order = order[1:]
		if f.wires && !cluster.HaveHosts() {
			continue
		}
		before := locks.taken()
		gap, err := runFault(c, f.script)
		if err = errors.Join(err, locks.check()); err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
		now, err := sampleHosts(c)
		if err != nil {
			return err
		}
		lives.add(now)
		fmt.Printf("| %v | %s | %v | %d |", time.Since(began).Round(time.Second), f.name, gap.Round(time.Millisecond), locks.taken()-before)
		for _, f := range figures {
			fmt.Printf(" %.0f, %.0f, %.0f |", f.of(now[0]), f.of(now[1]), f.of(now[2]))
		}
		fmt.Printf(" %v |\n", now[0].Processor.Round(time.Millisecond))
	}
	return errors.Join(locks.end(), lives.checkGrowth())
}

// runFault runs one fault under a workload, and checks that.
func runFault(c *cluster.Cluster, script string) (gap time.Duration, err error) {
	over := time.After(every)
	w, err := c.StartWorkload(3)
	if err != nil {
		return 0, err
	}
	defer w.Close()
	if _, err := c.Sh(script); err != nil {
		return 0, err
	}
	<-over // the load goes on meanwhile
	gap = w.Gap()
	return gap, w.End(1, 2, 3)
}

// A sample has the resources that a process used at one time.
type sample struct {
	host, pid int
	cluster.Usage
	cluster.Runtime
}

func sampleHosts(c *cluster.Cluster) (all []sample, err error) {
	for n := 1; n <= 3; n++ {
		t := sample{host: n, pid: c.PID(n)}
		if t.Usage, err = c.Usage(n); err != nil {
			return nil, err
		}
		if t.Runtime, err = c.Runtime(n); err != nil {
			return nil, err
		}
		all = append(all, t)
	}
	return all, nil
}

// processes has the samples of each process, the oldest process first.
type processes [][]sample

func (l *processes) add(now []sample) {
	for _, t := range now {
		k := slices.IndexFunc(*l, func(life []sample) bool { return life[0].pid == t.pid })
		if k < 0 {
			*l, k = append(*l, nil), len(*l)
		}
		(*l)[k] = append((*l)[k], t)
	}
}

const (
	maxGrowth  = 1.25 // of the largest sample in the last third of a life to that in the first. Memory varies with the garbage collector
	warmUp     = 3    // the first samples of a process do not count, because its history is not full yet
	minSamples = 6    // a process with fewer samples after that is not checked
)

// figures must not grow by more than maxGrowth and their slack.
var figures = []struct {
	what  string
	of    func(sample) float64
	slack float64
}{
	{"memory in MB", func(t sample) float64 { return float64(t.Resident) / (1 << 20) }, 8},
	{"heap in MB", func(t sample) float64 { return float64(t.Heap) / (1 << 20) }, 4},
	{"threads", func(t sample) float64 { return float64(t.Threads) }, 4},
	{"descriptors", func(t sample) float64 { return float64(t.Files) }, 8},
	{"goroutines", func(t sample) float64 { return float64(t.Goroutines) }, 8},
}

// checkGrowth compares the largest figures in the last third of each process's life with those in the first.
func (l processes) checkGrowth() error {
	var errs []error
	judged := 0
	for _, life := range l {
		if len(life) < warmUp+minSamples {
			continue
		}
		life = life[warmUp:]
		judged++
		third := len(life) / 3
		fmt.Printf("host %d, process %d, at most in the first third of %d faults and in the last:", life[0].host, life[0].pid, len(life))
		for _, f := range figures {
			before, after := largest(life[:third], f.of), largest(life[len(life)-third:], f.of)
			fmt.Printf(" %s %.1f, %.1f;", f.what, before, after)
			if after > before*maxGrowth+f.slack {
				errs = append(errs, fmt.Errorf("%s of host %d grew from %.1f to %.1f", f.what, life[0].host, before, after))
			}
		}
		fmt.Println()
	}
	if judged == 0 {
		return errors.New("too short to say whether anything grows")
	}
	return errors.Join(errs...)
}

func largest(all []sample, figure func(sample) float64) float64 {
	var figures []float64
	for _, t := range all {
		figures = append(figures, figure(t))
	}
	return slices.Max(figures)
}
