package faults

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
)

// A Workload starts clients, which run until ctx ends.
type Workload func(ctx context.Context, s *Site) (Checks, error)

// Checks judge what the clients of a workload have seen. Each may be nil.
type Checks struct {
	During func() error        // while hosts have a fault, but a quorum works: see [CheckClients]
	Lost   func(Outcome) error // first, after a round whose outcome is not [Intact]
	Round  func() error        // after each round, when the cluster is healthy
	End    func() error        // after the last round. It may end the clients
	Lasts  Outcome             // after a worse outcome, the workload is ended and started again
}

type running struct {
	Checks
	start Workload
	stop  context.CancelFunc
}

// A Scenario is a site, its workloads, and a fault for each round.
type Scenario struct {
	Spec
	Workloads []Workload
	Next      func(s *Site, round int) (f Fault, ok bool) // rounds count from 0
	Hurried   bool                                        // checks and the next round wait neither for health nor for journals
	After     func(s *Site, r Round) error                // is called after the checks of each round, unless it is nil
}

// A Round has been played.
type Round struct {
	Fault
	Outcome Outcome
	Gap     time.Duration // the longest time without a write
	Back    time.Duration // from the beginning of Heal until the cluster was healthy
}

// A Summary says what a run has done.
type Summary struct {
	Rounds []Round // that have passed
	Counts map[string]int
}

func (r Summary) String() string {
	parts := []string{fmt.Sprint("rounds: ", len(r.Rounds))}
	for _, what := range slices.Sorted(maps.Keys(r.Counts)) {
		parts = append(parts, fmt.Sprint(what, ": ", r.Counts[what]))
	}
	return strings.Join(parts, "; ")
}

// ErrInterrupted is wrapped by the error of a run that a signal has ended.
var ErrInterrupted = errors.New("interrupted")

// Run plays the scenario at a new site. After a failure, the logs stay, and the error says where.
func (sc Scenario) Run(bins e2e.Binaries, seed uint64) (r Summary, err error) {
	s, err := NewSite(bins, sc.Spec)
	if err != nil {
		return r, err
	}
	if s.hasDisks() { // a process that waits for a frozen disk could never be ended
		signals, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		defer context.AfterFunc(signals, func() { s.Fail(ErrInterrupted) })()
	}
	r.Counts = s.counts
	err = sc.play(s, seed, &r)
	if s.ctx.Err() != nil {
		err = context.Cause(s.ctx)
	}
	if err = errors.Join(err, s.Cluster.Complaints()); err == nil {
		s.Close()
		return r, nil
	}
	s.Fail(err)
	s.noteStatus()
	s.shutDown()
	return r, fmt.Errorf("after %d rounds: %w\nThe timeline and the logs are in %s", len(r.Rounds), err, s.Dir)
}

func (sc Scenario) play(s *Site, seed uint64, r *Summary) error {
	s.Rand = rand.New(rand.NewPCG(seed, 0))
	s.Start(s.Members()...)
	if err := s.AwaitHealth(); err != nil {
		return err
	}
	for _, w := range sc.Workloads {
		s.running = append(s.running, &running{start: w})
	}
	if err := s.each(s.startWorkload); err != nil {
		return err
	}
	if err := sc.settle(s, Emptied); err != nil {
		return err
	}
	for s.ctx.Err() == nil {
		s.Rand = rand.New(rand.NewPCG(seed, uint64(len(r.Rounds)+1)))
		f, ok := sc.Next(s, len(r.Rounds))
		if !ok {
			return s.each(func(w *running) error { return inTurn(w.End) })
		}
		round, err := sc.playRound(s, f)
		if err != nil {
			return fmt.Errorf("%s: %w", f.Name, err)
		}
		r.Rounds = append(r.Rounds, round)
	}
	return nil
}

func (sc Scenario) playRound(s *Site, f Fault) (r Round, err error) {
	r.Fault = f
	order := s.Members()
	s.Rand.Shuffle(len(order), func(a, b int) { order[a], order[b] = order[b], order[a] })
	s.noteStep(fmt.Sprintf("=== %s; hosts in the order %v", f.Name, order))
	if err := f.Inject.Do(s, order); err != nil {
		return r, err
	}
	s.noteStep("healing")
	began := time.Now()
	if err := f.Heal.Do(s, order); err != nil {
		return r, err
	}
	if !sc.Hurried {
		if err := s.AwaitHealth(); err != nil {
			return r, err
		}
	}
	if r.Outcome, err = s.outcome(); err != nil {
		return r, err
	}
	r.Back = time.Since(began)
	s.noteStep(fmt.Sprint("checking after ", r.Outcome))
	if err := s.each(func(w *running) error { return s.checkWorkload(w, r.Outcome) }); err != nil {
		return r, err
	}
	s.mu.Lock()
	r.Gap = s.writes.longest
	s.writes.longest, s.writes.revs = 0, nil
	s.harm.reset()
	s.mu.Unlock()
	if err := sc.settle(s, r.Outcome); err != nil || sc.After == nil {
		return r, err
	}
	return r, sc.After(s, r)
}

func (s *Site) noteStep(text string) {
	if s.line != nil {
		text += fmt.Sprintf("; the slow link has carried %.1f MB to its host, and %.1f MB from it", float64(s.line.Received())/1e6, float64(s.line.Sent())/1e6)
	}
	s.Note("%s", text)
}

// settle prepares the next round.
func (sc Scenario) settle(s *Site, o Outcome) (err error) {
	if o == Emptied {
		s.sentinel, err = s.put(sentinelPath, "")
	}
	if err != nil || sc.Hurried {
		return err
	}
	return s.awaitCopies()
}

func (s *Site) each(do func(*running) error) error {
	for _, w := range s.running {
		if err := do(w); err != nil {
			return err
		}
	}
	return nil
}

func (s *Site) startWorkload(w *running) (err error) {
	var ctx context.Context
	ctx, w.stop = context.WithCancel(s.ctx)
	w.Checks, err = w.start(ctx, s)
	return err
}

func (s *Site) checkWorkload(w *running, o Outcome) error {
	if o > Intact && w.Lost != nil {
		if err := w.Lost(o); err != nil {
			return err
		}
	}
	if o > w.Lasts {
		w.stop()
		return s.startWorkload(w)
	}
	return inTurn(w.Round)
}

// CheckClients is a step for a fault that leaves a quorum: every client must work meanwhile.
func CheckClients(s *Site, _ []int) error {
	return s.each(func(w *running) error { return inTurn(w.During) })
}

// Possible returns the faults that can happen at a site, and whose names contain a text.
func Possible(s *Site, all []Fault, only string) []Fault {
	return slices.DeleteFunc(slices.Clone(all), func(f Fault) bool { return !f.IsPossible(s) || !strings.Contains(f.Name, only) })
}

// Impossible is what a scenario plays if no fault has the name that its user has asked for.
func Impossible(only string) Fault {
	return Fault{Name: "no fault", Inject: func(*Site, []int) error { return fmt.Errorf("none that is possible here has %q in its name", only) }}
}
