// Package survey measures the CPU time that three durable nodes spend on many kinds of work, through each of their interfaces.
// Three nodes of etcd, or of another commit, do the same work in turns. The package must not judge or print the results.
package survey

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ha/doozerd/internal/test/e2e"
)

// stepTimeout limits the start of a cluster, and one round of a job with its preparation.
const stepTimeout = 3 * time.Minute

// A Survey says what to measure.
type Survey struct {
	Ours     e2e.Binaries
	Baseline *e2e.Binaries // takes the place of etcd, whose programs must otherwise be in PATH
	Rounds   int
	Wants    func(name string) bool
}

// A Result has the microseconds that all nodes have spent on one operation, for each round.
type Result struct {
	Name         string
	Ours, Theirs []float64 // Theirs is empty if the other store cannot do the work
}

// A round does n operations. It is the measured part of a job.
type round func(n int) error

// A preparation runs before each round, and is not measured.
type preparation = func(c *cluster, n int) (round, error)

// A job is one kind of work.
type job struct {
	name     string
	n        int
	prepare  preparation
	onlyOurs bool // etcd cannot do this work
	isNew    bool // the last release cannot
}

// A group has jobs that share their clusters.
type group struct {
	secure bool // with TLS and a user
	jobs   []job
}

// Run reports the result of each job. A job that fails does not stop the others.
func (s Survey) Run(report func(Result)) (failed error) {
	for _, g := range groups() {
		g.jobs = slices.DeleteFunc(g.jobs, func(j job) bool { return !s.Wants(j.name) })
		if len(g.jobs) > 0 {
			failed = errors.Join(failed, s.runGroup(g, report))
		}
	}
	return failed
}

func (s Survey) runGroup(g group, report func(Result)) (failed error) {
	dir, err := os.MkdirTemp("", "doozer-survey-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	ours, theirs := &cluster{bins: s.Ours, port: ourPort}, &cluster{bins: s.Ours, port: theirPort, isEtcd: true}
	if s.Baseline != nil {
		theirs.bins, theirs.isEtcd = *s.Baseline, false
	}
	for _, c := range []*cluster{ours, theirs} {
		defer c.stop()
		if err := c.step(func() error { return c.start(dir, g.secure) }); err != nil {
			return err
		}
	}
	for _, j := range g.jobs {
		result, err := j.compare(ours, theirs, s.Rounds)
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", j.name, err))
			continue
		}
		report(result)
	}
	return failed
}

// step runs f with a new context, whose end also ends the watches and sessions of f.
func (c *cluster) step(f func() error) error {
	var cancel func()
	c.ctx, cancel = context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	return f()
}

// compare lets the clusters take turns, also in going first.
func (j job) compare(ours, theirs *cluster, rounds int) (Result, error) {
	turns := []*cluster{ours, theirs}
	if theirs.isEtcd && j.onlyOurs || !theirs.isEtcd && j.isNew {
		turns = turns[:1]
	}
	costs := map[*cluster][]float64{}
	for range rounds {
		for _, c := range turns {
			err := c.step(func() error {
				cost, err := j.measure(c)
				costs[c] = append(costs[c], cost)
				return err
			})
			if err != nil {
				return Result{}, fmt.Errorf("the cluster at port %d: %w", c.port, err)
			}
		}
		slices.Reverse(turns)
	}
	return Result{j.name, costs[ours], costs[theirs]}, nil
}

// measure returns the microseconds of one operation.
func (j job) measure(c *cluster) (float64, error) {
	work, err := j.prepare(c, j.n)
	if err != nil {
		return 0, err
	}
	before, err := c.cpuTime()
	if err != nil {
		return 0, err
	}
	if err := work(j.n); err != nil {
		return 0, err
	}
	after, err := c.cpuTime()
	return (after - before).Seconds() * 1e6 / float64(j.n), err
}

// parallel returns a round in which each of the workers does one operation after the other.
func parallel(workers int, op func(worker, i int) error) round {
	return func(n int) error {
		var next atomic.Int64
		var g errgroup.Group
		for w := range workers {
			g.Go(func() error {
				for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
					if err := op(w, i); err != nil {
						return err
					}
				}
				return nil
			})
		}
		return g.Wait()
	}
}

// errOf drops a result.
func errOf[T any](_ T, err error) error { return err }

func expect(what string, got, want int) error {
	if got != want {
		return fmt.Errorf("%s: got %d, want %d", what, got, want)
	}
	return nil
}
