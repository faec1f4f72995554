package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// onAll does something with a new connection to each host at the same time.
func (s *series) onAll(do func(context.Context, *client.Client, int) error) error {
	ctx, cancel := context.WithTimeout(s.ctx, operationTimeout)
	defer cancel()
	errs := make([]error, s.hosts)
	var group sync.WaitGroup
	for k := range errs {
		group.Go(func() {
			cl, err := s.dialOnce(ctx, k+1)
			if err == nil {
				defer cl.Close()
				err = do(ctx, cl, k+1)
			}
			if err != nil {
				errs[k] = fmt.Errorf("host %d: %w", k+1, err)
			}
		})
	}
	group.Wait()
	return errors.Join(errs...)
}

// awaitHealth waits until all hosts have taken writes and report no trouble.
func (s *series) awaitHealth() error {
	begin := time.Now()
	for {
		silent := s.copies.silentSince(begin)
		err := s.onAll(func(ctx context.Context, cl *client.Client, _ int) error { return cluster.CheckHealth(ctx, cl) })
		if err == nil && len(silent) == 0 {
			return nil
		}
		select {
		case err := <-s.failed:
			return err
		case <-time.After(pollPause):
		}
		if time.Since(begin) > roundLimit {
			return fmt.Errorf("not healthy after %v: no write at hosts %v; %w", roundLimit, silent, err)
		}
	}
}

// check checks that there is one cluster, and that each host has all that must not be lost.
func (s *series) check() error {
	for begin := time.Now(); ; {
		want, changes := s.copies.expected()
		ids := make([]string, s.hosts)
		err := s.onAll(func(ctx context.Context, cl *client.Client, n int) error {
			if err := cl.Nop(ctx); err != nil {
				return err
			}
			id, _, err := cl.Get(ctx, "@cluster", client.Now)
			if err != nil {
				return err
			}
			ids[n-1] = string(id)
			has := map[string]int64{}
			for e, err := range cl.Walk(ctx, "/comebacks/*/*", client.Now) {
				if err != nil {
					return err
				}
				has[e.Path] = numberOf(e.Body)
			}
			for path, number := range want.files {
				if has[path] < number {
					return failure{fmt.Errorf("%s is %d, and a process or a journal has had %d all the time", path, has[path], number)}
				}
			}
			return nil
		})
		for _, id := range ids {
			if err == nil && id != ids[0] {
				err = failure{fmt.Errorf("there are several clusters: %v", ids)}
			}
		}
		if err == nil && s.durable {
			if s.identity = cmp.Or(s.identity, ids[0]); s.identity != ids[0] {
				return failure{fmt.Errorf("the cluster is %s, and was %s", ids[0], s.identity)}
			}
		}
		if (err == nil || errors.As(err, new(failure))) && s.copies.checked(want, changes) {
			return err
		}
		select {
		case err := <-s.failed:
			return err
		default:
			s.note("checking again: %v", err)
		}
		if time.Since(begin) > roundLimit {
			return fmt.Errorf("cannot be read: %w", err)
		}
	}
}
