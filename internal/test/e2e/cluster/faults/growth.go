package faults

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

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

// checkGrowth compares the largest figures in the last third of each process's life with those in the first. It writes them to w.
func (l processes) checkGrowth(w io.Writer) error {
	var errs []error
	judged := 0
	for _, life := range l {
		if len(life) < warmUp+minSamples {
			continue
		}
		life = life[warmUp:]
		judged++
		third := len(life) / 3
		fmt.Fprintf(w, "host %d, process %d, at most in the first third of %d faults and in the last:", life[0].host, life[0].pid, len(life))
		for _, f := range figures {
			before, after := largest(life[:third], f.of), largest(life[len(life)-third:], f.of)
			fmt.Fprintf(w, " %s %.1f, %.1f;", f.what, before, after)
			if after > before*maxGrowth+f.slack {
				errs = append(errs, fmt.Errorf("%s of host %d grew from %.1f to %.1f", f.what, life[0].host, before, after))
			}
		}
		fmt.Fprintln(w)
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
