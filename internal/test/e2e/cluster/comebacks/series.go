package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

const (
	// roundLimit is how long a cluster may take to get healthy, from the moment when no host is silent or slow any more.
	roundLimit = time.Minute

	pollPause    = 100 * time.Millisecond
	longestEarly = 5 * time.Second // until the next round, if that does not wait for the cluster
)

// options of a series.
type options struct {
	hosts, rounds int
	journals      bool   // kept by doozer journal
	durable       bool   // each node has -journal and -durable
	only          string // see series.choose
}

// storages are the values of -journals.
var storages = []string{"no", "yes", "durable"}

func (o options) storage() string {
	switch {
	case o.durable:
		return "durable"
	case o.journals:
		return "yes"
	}
	return "no"
}

// A series is some rounds with one cluster.
type series struct {
	options
	c        *cluster.Cluster
	dir      string // of logs and journals
	all      []*host
	copies   *copies
	identity string // of the cluster, as of the first check
	round    int
	inRow    int        // rounds since the cluster was healthy
	failed   chan error // has the first failure

	ctx      context.Context // of clients, and of new processes
	cancel   context.CancelFunc
	group    sync.WaitGroup // of both
	underway sync.WaitGroup // of faults

	mu       sync.Mutex
	timeline *os.File // what comebacks has done
}

// run runs a series, and returns how many rounds it has begun. After a failure, the logs stay.
func run(bins e2e.Binaries, o options, r *rand.Rand, t *table) (rounds int, err error) {
	c, err := cluster.New(bins, cluster.Options{Hosts: o.hosts, Loopback: fmt.Sprint("127.32.", 1+r.IntN(250))})
	if err != nil {
		return o.rounds, err
	}
	defer c.Close()
	s := &series{options: o, c: c, copies: newCopies(o.hosts, o.durable), failed: make(chan error, 1)}
	if s.dir, err = os.MkdirTemp("", "doozer-comebacks-"); err != nil {
		return o.rounds, err
	}
	if s.timeline, err = os.Create(filepath.Join(s.dir, "timeline")); err != nil {
		return o.rounds, err
	}
	defer s.timeline.Close()
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.start(r)
	if err = s.awaitHealth(); err == nil {
		err = s.play(r, t)
	}
	if err != nil {
		s.note("%v", err)
		s.keepStatus()
	}
	s.end()
	if err = errors.Join(err, s.complaints()); err != nil {
		return max(s.round, 1), fmt.Errorf("%d hosts, journals: %s, round %d: %w\nlogs: %s", o.hosts, o.storage(), s.round, err, s.dir)
	}
	return s.round, os.RemoveAll(s.dir)
}

// start starts the processes and the clients.
func (s *series) start(r *rand.Rand) {
	keep := func(loop func() error) {
		s.group.Go(func() {
			if err := loop(); err != nil {
				s.fail(err)
			}
		})
	}
	for _, n := range cluster.UpTo(s.hosts) {
		h := &host{s: s, n: n, slow: cluster.NewLimit()}
		s.all = append(s.all, h)
		keep(h.keepNode)
		if s.journals {
			keep(h.keepJournal)
		}
		w := &worker{s: s, host: n, r: rand.New(rand.NewPCG(r.Uint64(), 1))}
		s.group.Go(w.work)
	}
	s.group.Go(s.runApplication)
}

// end ends all processes and clients.
func (s *series) end() {
	s.cancel()
	s.underway.Wait()
	for _, h := range s.all {
		h.kill(true)
	}
	s.group.Wait()
	for _, h := range s.all {
		if h.slow != nil {
			h.slow.Remove()
		}
	}
}

// fail ends the series.
func (s *series) fail(err error) {
	select {
	case s.failed <- err:
		s.note("FAILURE: %v", err)
	default: // there was one before
	}
}

// play plays all rounds. The next one begins as soon as the cluster is healthy, or earlier.
func (s *series) play(r *rand.Rand, t *table) error {
	for s.round = 1; ; s.round++ {
		p := s.choose(r)
		s.begin(r, p)
		s.inRow++
		if p.early && s.round < s.rounds {
			s.wait(time.Duration(r.Int64N(int64(longestEarly))))
			continue
		}
		s.underway.Wait()
		if err := s.awaitHealth(); err != nil {
			return err
		}
		if err := s.check(); err != nil {
			return err
		}
		gap := s.copies.takeGap()
		s.note("healthy; the longest time without a write was %v", gap)
		t.add(row{plan: p, inRow: s.inRow, journals: s.storage()}, gap)
		if s.inRow = 0; s.round == s.rounds {
			return nil
		}
	}
}

// note writes a line into the timeline.
func (s *series) note(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fmt.Fprintf(s.timeline, "%s %s\n", time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

// keepStatus writes down what each host says of itself.
func (s *series) keepStatus() {
	_ = s.onAll(func(ctx context.Context, cl *client.Client, n int) error {
		text, err := cl.Status(ctx)
		s.note("status of host %d: %s %v", n, text, err)
		return nil
	})
}

// complaints returns an error for each panic and data race in the logs.
func (s *series) complaints() error {
	var errs []error
	for _, h := range s.all {
		text, err := os.ReadFile(h.logFile())
		errs = append(errs, err, e2e.Complaints(string(text)))
	}
	return errors.Join(errs...)
}
