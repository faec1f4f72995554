package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ha/doozerd/client"
)

// LibraryLock holds a lock with package client. Its file must keep its rev, which must still be a valid guard at the end.
func LibraryLock(ttl time.Duration) Workload {
	return func(ctx context.Context, s *Site) (c Checks, err error) {
		cl, err := s.dialConfig(ctx, client.Config{Addrs: s.Addrs(s.Members()...)})
		if err != nil {
			return c, err
		}
		session, err := cl.OpenSession(ctx, client.SessionConfig{TTL: ttl})
		if err != nil {
			return c, err
		}
		lock, err := session.Lock(ctx, "/library")
		if err != nil {
			return c, err
		}
		c.Round = func() error {
			files, err := s.files(lock.Path())
			switch {
			case lock.Context().Err() != nil:
				return fmt.Errorf("package client has lost its lock: %w", context.Cause(lock.Context()))
			case err == nil && (len(files) == 0 || files[0].Rev != lock.Token()):
				return fmt.Errorf("the lock is %v, and its holder has token %d", files, lock.Token())
			}
			return err
		}
		c.End = func() error {
			if err := errors.Join(c.Round(), cl.Nop(ctx)); err != nil { // unlike a write, a NOP is repeated if the connection is broken
				return err
			}
			_, err := session.Set(ctx, lock.Path(), lock.Token(), nil)
			return err
		}
		return c, nil
	}
}

// announcer is a program that says that it runs, and keeps running.
var announcer = []string{"sh", "-c", "echo running; exec sleep 1000000"}

// holding runs a command some times. It prints a line when it has its lock. glob matches one file of each, which must keep its
// rev. A second command must get the lock only at the end, when the first one is stopped.
func holding(times int, glob string, command ...string) Workload {
	return func(ctx context.Context, s *Site) (c Checks, err error) {
		programs := []*program{s.startProgram(ctx, command...)}
		if err := programs[0].awaitOutput("\n"); err != nil {
			return c, err
		}
		for len(programs) < times {
			programs = append(programs, s.startProgram(ctx, command...))
		}
		var before []client.Event
		c.Round = func() error {
			for k, p := range programs {
				if k > 0 && p.output() != "" {
					return fmt.Errorf("the standby of %v has got the lock", p)
				}
				if err := p.checkRuns(); err != nil {
					return err
				}
			}
			after, err := s.files(glob)
			if err == nil && !slices.EqualFunc(before, after, func(a, b client.Event) bool { return a.Path == b.Path && a.Rev == b.Rev }) {
				return fmt.Errorf("the files %v have become %v", before, after)
			}
			return err
		}
		c.End = func() error {
			if err := c.Round(); err != nil {
				return err
			}
			programs[0].stop()
			return programs[times-1].awaitOutput("\n")
		}
		return c, programs[0].await(fmt.Sprint("has ", times, " files"), func() bool {
			before, _ = s.files(glob)
			return len(before) == times
		})
	}
}
