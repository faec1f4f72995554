package faults

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
)

// Chaos is a cluster at which faults and the actions of an operator mix.
type Chaos struct {
	Spec
	Megabytes, Files int
	TTL              time.Duration // of the election
	Rounds           int
	Only             []string // if not empty, the rounds take turns with these parts of the names of faults
	Out              io.Writer

	// More, if not nil, returns another workload, and what the operator does with its data.
	More func() (Workload, []Fault)
}

// DrawChaos returns the cluster of a seed.
func DrawChaos(seed uint64) Chaos {
	r := rand.New(rand.NewPCG(seed, math.MaxUint64))
	c := Chaos{Megabytes: int(math.Round(math.Pow(50, r.Float64()))), Files: []int{100, 1000, 10_000}[r.IntN(3)]}
	c.Size = []int{3, 5, 7}[r.IntN(3)]
	c.Storage = []Storage{Memory, Journal, Durable}[r.IntN(3)]
	c.TLS = r.IntN(2) == 0
	c.Secrets = r.IntN(2) == 0
	if r.IntN(4) == 0 {
		c.Rate, c.Latency = 20e6, 40*time.Millisecond
	}
	if r.IntN(3) == 0 {
		c.Flags = []string{"-timeout", "8"} // so that some faults outlast it
	}
	c.TTL = []time.Duration{10 * time.Second, 20 * time.Second}[r.IntN(2)] // the default shortens the suspension after a jump
	c.Delays = r.IntN(2) == 0
	c.Balancer = r.IntN(3) == 0
	return c
}

func (c Chaos) String() string {
	parts := []string{fmt.Sprintf("%d hosts, %s, %d MB in %d files, ttl %v", c.Size, c.Storage, c.Megabytes, c.Files, c.TTL)}
	if c.TLS {
		parts = append(parts, "TLS")
	}
	if c.Secrets {
		parts = append(parts, "users")
	}
	if c.Balancer {
		parts = append(parts, "a load balancer")
	}
	if c.SlowDisks {
		parts = append(parts, slowVolumes)
	}
	if c.Rate > 0 {
		parts = append(parts, fmt.Sprintf("a link of %.0f Mbit/s and %v", c.Rate/1e6, c.Latency))
	}
	if len(c.Flags) > 0 {
		parts = append(parts, strings.Join(c.Flags, " "))
	}
	return strings.Join(parts, ", ")
}

// Run plays the rounds of a seed.
func (c Chaos) Run(bins e2e.Binaries, seed uint64) (Summary, error) {
	model, election := &Model{Bytes: c.Megabytes * 1e6, Files: c.Files}, &Election{TTL: c.TTL}
	sc := Scenario{Spec: c.Spec, Workloads: []Workload{model.Start, Counters, Watches, Render, election.Start, Expiry}}
	watchers := &bystanders{model: model}
	sc.Workloads = append(sc.Workloads, Scripts, Workers, watchers.start)
	sc.Delays = c.Delays || slices.ContainsFunc(c.Only, func(only string) bool { return strings.Contains(only, "delayed") })
	quota := int64(model.Bytes+300*model.Files)*3/2 + 4<<20 // from 80 % on, the cluster is not healthy
	sc.Spares = 2
	if c.SlowDisks {
		quota += segmentWrites * segmentValue * 3 / 2
		sc.Flags = slices.Concat(sc.Flags, []string{"-journal-maxsize", slowJournalSize})
	}
	sc.Flags = slices.Concat(sc.Flags, []string{"-quota", fmt.Sprint(quota), "-hist", fmt.Sprint(chaosHistory)})
	if c.Storage != Memory {
		sc.DiskSize = 64<<20 + 10*quota
	}
	actions := append(model.Actions(), watchers.missedImports())
	if c.More != nil {
		workload, more := c.More()
		sc.Workloads, actions = append(sc.Workloads, workload), append(actions, more...)
	}
	sc.Next = func(s *Site, round int) (Fault, bool) {
		all := chaosFaults(model, election, draw(s, Possible(s, actions, "")))
		if len(c.Only) > 0 {
			only := c.Only[round%len(c.Only)]
			if all = Possible(s, slices.Concat(all, actions), only); len(all) == 0 {
				return Impossible(only), true
			}
		}
		f := draw(s, Possible(s, all, ""))
		f.Inject = Steps(WaitUpTo(time.Second), f.Inject)
		return f, round < c.Rounds
	}
	sc.After = func(_ *Site, r Round) error {
		_, err := fmt.Fprintf(c.Out, "  %s: %v, %.1f s without a write\n", r.Name, r.Outcome, r.Gap.Seconds())
		return err
	}
	fmt.Fprintf(c.Out, "%s seed %d: %v\n", time.Now().Format(time.TimeOnly), seed, c)
	return sc.Run(bins, seed)
}

func draw(s *Site, faults []Fault) Fault { return faults[s.Rand.IntN(len(faults))] }

// chaosFaults returns what may happen in a round. While a minority has a fault, all clients must work, and the operator acts.
func chaosFaults(m *Model, e *Election, action Fault) (all []Fault) {
	for _, fault := range []func(Target) Fault{Killed, Stopped, Frozen, CutOff, Partitioned, Deaf, Mute, PowerCut, VolumeLost, DiskStalls, DiskFails} {
		all = append(all, fault(Minority).Then(CheckClients).And(action).Then(lasting))
	}
	silently := func(f Fault) Fault { return CutOff(All).And(f).Named(f.Name + " without closing a connection") }
	all = append(all,
		Delayed(One).Then(CheckClients, Wait(5*time.Second)).And(action),
		amid(m.action("an import", m.importFiles), Killed(One)),
		amid(m.action("a restore", m.restore), Killed(One)),
		InTurn("all hosts are restarted in turn", Restarted, nil),
		InTurn("all volumes are emptied in turn", VolumeLost, Healthy),
		Replaced(false).And(action), Replaced(true).And(action), m.FullQuota(e), m.FullQuota(e).And(Killed(One)),
		Restarted(All), m.Rebuilt(), Salvaged(),
		FirewallForgets(e.TTL), RolloutWithCachedNames(), CertificateRenewed(), m.NewSegments(),
	)
	all = append(all, LargeWrites()...)
	for _, f := range []Fault{
		Frozen(Quorum), Killed(Quorum), Killed(All), PowerCut(Quorum), PowerCut(All), silently(PowerCut(All)),
		Stopped(All).If(hasJournals), DiskStalls(Quorum),
		VolumeLost(Quorum).If(func(s *Site) bool { return !isDurable(s) }),
		Partitioned(Minority).Then(WaitUpTo(time.Second)).And(Killed(Quorum)).If(isDurable),
	} {
		all = append(all, f.Then(WaitUpTo(3*time.Second)))
	}
	return all
}

// lasting lets a fault go on: mostly for a moment, and sometimes for longer than a short -timeout.
func lasting(s *Site, order []int) error {
	if s.Rand.IntN(6) == 0 {
		return Wait(13*time.Second)(s, order)
	}
	return WaitUpTo(time.Second)(s, order)
}

// amid injects a fault while an action runs, which the operator then repeats.
func amid(action, f Fault) Fault {
	inject := func(s *Site, order []int) error {
		delay, injected := s.UpTo(300*time.Millisecond), make(chan error)
		go func() { injected <- Steps(Wait(delay), f.Inject)(s, order) }()
		return errors.Join(action.Inject(s, order), <-injected)
	}
	return Fault{Name: f.Name + " during " + action.Name, Inject: inject, Heal: f.Heal}
}

// ChaosCommand plays one seed after the other. It goes on after a failure.
func ChaosCommand(more func() (Workload, []Fault)) Command {
	return func(flags *flag.FlagSet) func(e2e.Binaries, uint64) error {
		length := flags.Duration("for", 0, "begin further runs, with the next seeds, until this time is over")
		rounds := flags.Int("rounds", 10, "of each run")
		only := flags.String("only", "", "parts of the names of faults, with semicolons between them: the rounds take turns with these")
		patience := flags.Duration("patience", e2e.Patience, "for all that must happen")
		return func(bins e2e.Binaries, first uint64) error {
			var failed []uint64
			began, seed := time.Now(), first
			for ; seed == first || time.Since(began) < *length; seed++ {
				c := DrawChaos(seed)
				c.Rounds, c.Patience = *rounds, *patience
				c.Out, c.More = os.Stdout, more
				c.Only = strings.FieldsFunc(*only, func(r rune) bool { return r == ';' })
				c, err := c.chooseVolumes(seed)
				if err != nil {
					return err
				}
				summary, err := c.Run(bins, seed)
				fmt.Println(" ", summary)
				if errors.Is(err, ErrInterrupted) {
					return err
				}
				if err != nil {
					failed = append(failed, seed)
					fmt.Printf("FAILURE of seed %d (%v) %v\nTo repeat it: make chaos SEED=%[1]d%[4]s\n", seed, c, err, otherOptions(flags))
				}
			}
			if len(failed) > 0 {
				return fmt.Errorf("%d of %d runs have failed, with the seeds %v", len(failed), seed-first, failed)
			}
			fmt.Printf("%d runs have passed in %v\n", seed-first, time.Since(began).Round(time.Second))
			return nil
		}
	}
}

// otherOptions returns the variables for make that repeat the options of this run, apart from its seed and its length.
func otherOptions(flags *flag.FlagSet) string {
	var options []string
	flags.Visit(func(f *flag.Flag) {
		if f.Name != "seed" && f.Name != "for" {
			options = append(options, fmt.Sprintf("-%s=%q", f.Name, f.Value))
		}
	})
	if len(options) == 0 {
		return ""
	}
	return fmt.Sprintf(" OPTIONS='%s'", strings.Join(options, " "))
}
