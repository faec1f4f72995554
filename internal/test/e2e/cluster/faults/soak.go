package faults

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// soakFaults never restart host 1, so that its process shows what grows.
var soakFaults = []Fault{
	Killed(Host(2)),
	Frozen(Host(1)).Then(Wait(time.Second)),
	Restarted(Host(3)),
	CutOff(Host(1)).Then(Wait(12 * time.Second)).Named("host 1 is cut off until its sessions have ended"),
	Frozen(Host(3)).Then(awaitEviction).Named("host 3 is frozen until it is evicted"),
	blocked(Host(1), "hears nothing for a second", "deaf", everybody).Then(Wait(time.Second)),
	Separated(2, 3).Then(Wait(5 * time.Second)),
}

func awaitEviction(s *Site, _ []int) error {
	return s.do("a voter is evicted", func(ctx context.Context, cl *client.Client) error {
		return checkVoters(ctx, cl, s.Addrs(s.intact()...))
	})
}

// Linearizable runs a [cluster.Workload] during each round, and checks its history. gap gets its longest time without a write.
func Linearizable(gap *time.Duration) Workload {
	return func(ctx context.Context, s *Site) (Checks, error) {
		var w *cluster.Workload
		start := func() (err error) {
			if w, err = s.Cluster.StartWorkload(s.Size); err == nil {
				context.AfterFunc(ctx, w.Close)
			}
			return err
		}
		end := func() error {
			*gap = w.Gap()
			return w.End(s.Members()...)
		}
		return Checks{Round: func() error { return inTurn(end, start) }}, start()
	}
}

// SoakCommand runs three nodes under load for a long time, with a fault every 20 seconds. No lock may have two holders. At the end
// it compares the memory, heap, threads, descriptors and goroutines of each process early and late in its life.
func SoakCommand(flags *flag.FlagSet) func(e2e.Binaries, uint64) error {
	length := flags.Duration("for", 30*time.Minute, "how long; at least four minutes")
	return func(bins e2e.Binaries, seed uint64) error {
		const every = 20 * time.Second
		var (
			gap   time.Duration
			left  []Fault // until each has happened once more
			lives processes
			taken int
		)
		began := time.Now()
		sc := Scenario{Spec: Spec{Size: 3, Flags: []string{"-w", "true", "-timeout", "3", "-hist", "8000"}}, Workloads: []Workload{Linearizable(&gap), Holders}}
		sc.Next = func(s *Site, _ int) (Fault, bool) {
			if len(left) == 0 {
				left = Possible(s, soakFaults, "")
				s.Rand.Shuffle(len(left), func(a, b int) { left[a], left[b] = left[b], left[a] })
			}
			f, end := left[0], time.Now().Add(every)
			left = left[1:]
			f.Heal = Steps(f.Heal, func(s *Site, _ []int) error { s.Pause(time.Until(end)); return nil }) // the load goes on meanwhile
			return f, time.Since(began) < *length
		}
		sc.After = func(s *Site, r Round) error {
			now, err := sampleHosts(s.Cluster)
			if err != nil {
				return err
			}
			lives.add(now)
			before := taken
			taken = s.counted(locksTaken)
			fmt.Printf("| %v | %s | %v | %d |", time.Since(began).Round(time.Second), r.Name, gap.Round(time.Millisecond), taken-before)
			for _, f := range figures {
				fmt.Printf(" %.0f, %.0f, %.0f |", f.of(now[0]), f.of(now[1]), f.of(now[2]))
			}
			fmt.Printf(" %v |\n", now[0].Processor.Round(time.Millisecond))
			return nil
		}
		fmt.Println("| after | fault | longest time without a write | locks taken | memory in MB, of hosts 1, 2, 3 | heap | threads | descriptors | goroutines | processor, host 1 |\n|---|---|---|---|---|---|---|---|---|---|")
		r, err := sc.Run(bins, seed)
		fmt.Println(r)
		return errors.Join(err, lives.checkGrowth(os.Stdout))
	}
}
