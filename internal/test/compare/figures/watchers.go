package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster/faults"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// maxFailover is the longest time from a fault until a watcher has the next change, in seconds.
const maxFailover = 5

// measureWatchers measures that time for a doozer watch at the faulty host, in a durable cluster and in one without journals in turn.
func measureWatchers(r *report.Run) error {
	for _, f := range faults.ServerFaults {
		if !f.IsPossible(nil) || !r.Wants(f.Name) {
			continue
		}
		var seconds []float64
		for k := range rounds {
			took, err := timeOfFailover(r.Bins, f, []faults.Storage{faults.Durable, faults.Memory}[k%2])
			if err != nil {
				return fmt.Errorf("%s: %w", f.Name, err)
			}
			seconds = append(seconds, took.Seconds())
		}
		r.Add(report.Plain("next change of a watcher whose server is "+f.Name, "%s", report.Spread(seconds, "s")).EachAtMost(maxFailover, "s", seconds))
	}
	return nil
}

// timeOfFailover counts from the moment when the fault is complete. Then another host gets the change.
func timeOfFailover(bins e2e.Binaries, f faults.Fault, storage faults.Storage) (time.Duration, error) {
	s, err := faults.ServerSite(bins, storage)
	if err != nil {
		return 0, err
	}
	defer s.Close()
	c := s.Cluster
	ctx, cancel := context.WithTimeout(context.Background(), outageTimeout)
	defer cancel()
	if _, err := s.Doozer("-a", c.Addr(1), "put", "/master", "old"); err != nil {
		return 0, err
	}
	watch := exec.CommandContext(ctx, bins.Doozer, "-a", c.Addr(1), "watch", "-state", "-json", "/master")
	watch.Env = e2e.Environ()
	out, err := watch.StdoutPipe()
	if err := errors.Join(err, watch.Start()); err != nil {
		return 0, err
	}
	defer func() {
		cancel()
		_ = watch.Wait() // it was killed
	}()
	events := bufio.NewReader(out)
	if _, err := events.ReadString('\n'); err != nil {
		return 0, err
	}
	time.Sleep(time.Second + rand.N(time.Second)) // the fault may come at any time between two probes
	if err := f.Inject(s, s.Members()); err != nil {
		return 0, err
	}
	began := time.Now()
	writer, err := c.Dial(ctx, s.Members()[1])
	if err != nil {
		return 0, err
	}
	defer writer.Close()
	if _, err := writer.Set(ctx, "/master", client.Clobber, []byte("new")); err != nil {
		return 0, err
	}
	_, err = events.ReadString('\n')
	return time.Since(began), err
}
