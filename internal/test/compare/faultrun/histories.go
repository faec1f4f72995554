package main

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster/faults"
)

// histories checks what clients of etcd see while nodes are killed, stopped and cut off. The clients read, write and delete two
// keys at a time, alone and in transactions, with and without leases. Some know all nodes, and some only one, also while that is
// cut off. Every answer must fit into one order of all operations, and a watch must see each write.
type histories struct {
	operations int // how many must be answered
	rounds     int // at least
	durable    bool
	answered   atomic.Int64
}

// kinds returns the faults. Only a durable cluster loses its quorum, because others may lose their last writes then.
func (h *histories) kinds() (all []faults.Fault) {
	if h.durable {
		late := faults.Killed(faults.All).Then(faults.Start(faults.Quorum)).Named("all are killed, one returns late")
		both := faults.Partitioned(faults.One).Then(faults.Killed(faults.Another).Inject, faults.Start(faults.Another))
		all = []faults.Fault{faults.Killed(faults.Quorum), faults.Killed(faults.All), late, both.Named("one is partitioned, another is killed")}
	}
	return append(all, faults.Killed(faults.One), faults.Frozen(faults.One), faults.Frozen(faults.Quorum), faults.Partitioned(faults.One), faults.Deaf(faults.One))
}

// run plays each fault once, and then random ones, until enough operations are answered or ctx ends.
func (h *histories) run(ctx context.Context, bins e2e.Binaries, seed uint64) (faults.Summary, error) {
	const longest = 6 * time.Second // twice the time after which a voter is evicted
	sc := faults.Scenario{Spec: faults.Spec{Size: 3, Flags: []string{"-timeout", "3", "-hist", "100000"}}, Workloads: []faults.Workload{h.start}}
	if h.durable {
		sc.Storage = faults.Durable
	}
	sc.Next = func(s *faults.Site, round int) (faults.Fault, bool) {
		possible := faults.Possible(s, h.kinds(), "")
		f := possible[s.Rand.IntN(len(possible))]
		if round < len(possible) {
			f = possible[round]
		}
		s.Pause(3 * time.Second) // with load, and without a fault
		return f.Then(faults.WaitUpTo(longest)), ctx.Err() == nil && (round < h.rounds || !h.hasEnough())
	}
	sc.After = func(s *faults.Site, r faults.Round) error {
		s.Count(r.Name)
		return nil
	}
	return sc.Run(bins, seed)
}

func (h *histories) hasEnough() bool { return h.answered.Load() >= int64(h.operations) }

func (h *histories) start(ctx context.Context, s *faults.Site) (c faults.Checks, err error) {
	everywhere, err := connect(ctx, s, s.Members()...)
	if err != nil {
		return c, err
	}
	watched, err := startWatch(everywhere)
	if err != nil {
		return c, err
	}
	all := make([]*worker, workers)
	for k := range all {
		known := s.Members()
		if k%2 == 0 {
			known = known[k/2%len(known):][:1]
		}
		all[k] = &worker{id: k, random: rand.New(rand.NewPCG(s.Rand.Uint64(), 1)), answered: &h.answered}
		if all[k].client, err = connect(ctx, s, known...); err != nil {
			return c, err
		}
	}
	var group sync.WaitGroup
	var ending atomic.Bool
	for _, w := range all {
		group.Go(func() {
			for ctx.Err() == nil && !ending.Load() {
				if h.hasEnough() {
					faults.Pause(ctx, retryPause) // more operations would only make the check longer
				}
				w.step()
			}
		})
	}
	c.End = func() error {
		ending.Store(true)
		group.Wait()
		var history []*operation
		for _, w := range all {
			history = slices.Concat(history, w.history)
		}
		events, err := watched.end(everywhere)
		fmt.Printf("%d of %d operations were answered; the watch saw %d changes\n", h.answered.Load(), len(history), len(events))
		if err != nil {
			return err
		}
		return check(history, events)
	}
	return c, nil
}

// historiesCommand checks what was answered until then if it is interrupted.
func historiesCommand(flags *flag.FlagSet) func(e2e.Binaries, uint64) error {
	h := new(histories)
	flags.IntVar(&h.operations, "operations", 100_000, "how many must be answered")
	flags.BoolVar(&h.durable, "durable", false, "run the nodes with -durable, and also kill a quorum")
	return func(bins e2e.Binaries, seed uint64) error {
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
		defer stop()
		h.rounds = len(h.kinds())
		r, err := h.run(ctx, bins, seed)
		fmt.Println(r)
		return err
	}
}
