package main

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"time"

	"github.com/ha/doozerd/client"
)

// service says that it runs, and keeps running.
var service = []string{"sh", "-c", "echo running; exec sleep 1000000"}

// minEtcdTTL leaves etcd's client the time to notice a silent host: gRPC pings only after 10 seconds.
const minEtcdTTL = 30 * time.Second

func (s *site) startLocks() error {
	ttl := "-ttl=" + s.ttl.String()
	steps := []func() error{
		s.lockByLibrary,
		s.pair("/job**", append([]string{s.bins.Doozer, "lock", ttl, "/job"}, service...)),
		s.pair("/etcd/kv/mutex*", []string{"etcdctl", "lock", fmt.Sprint("--ttl=", int(max(s.ttl, minEtcdTTL).Seconds())), "mutex"}),
		func() error {
			s.start(append([]string{s.bins.Doozer, "hold", ttl, "/service"}, service...)...)
			return s.keepFiles("/service", 1)
		},
	}
	for i, doozer := range append([]string{s.bins.Doozer}, s.released...) {
		if i == 0 || exec.Command(doozer, "help", "elect").Run() == nil { // the first releases have no sessions
			path := fmt.Sprint("/master", i)
			steps = append(steps, s.pair(path+"**", append([]string{doozer, "elect", ttl, path, "host"}, service...)))
		}
	}
	return inTurn(steps...)
}

// pair runs a command twice. It prints a line when it has its lock. The second one must get the lock only at the end, when
// the first one is stopped. glob matches the files of both.
func (s *site) pair(glob string, command []string) func() error {
	return func() error {
		holder := s.start(command...)
		if err := s.awaitOutput(holder, "\n"); err != nil {
			return err
		}
		standby := s.start(command...)
		err := s.keepFiles(glob, 2)
		s.verdicts = append(s.verdicts, func() error {
			if standby.output() != "" {
				return fmt.Errorf("the standby of %v has got the lock", holder)
			}
			holder.stop()
			return s.awaitOutput(standby, "\n")
		})
		return err
	}
}

// keepFiles waits until count files match glob. They must be the same at the end, with the same revs.
func (s *site) keepFiles(glob string, count int) error {
	var before []string
	s.verdicts = append(s.verdicts, func() error {
		after, err := s.changesOf(glob)
		if err == nil && !slices.Equal(before, after) {
			err = fmt.Errorf("the files %v have become %v", before, after)
		}
		return err
	})
	return s.await(fmt.Sprintf("%d files match %s", count, glob), func() bool {
		before, _ = s.changesOf(glob)
		return len(before) == count
	})
}

// lockByLibrary holds a lock with package client. At the end, its token must still be a valid guard.
func (s *site) lockByLibrary() error {
	session, err := s.client.OpenSession(s.ctx, client.SessionConfig{TTL: s.ttl})
	if err != nil {
		return err
	}
	lock, err := session.Lock(s.ctx, "/library")
	if err != nil {
		return err
	}
	stop := context.AfterFunc(lock.Context(), func() { s.fail(fmt.Errorf("package client has lost its lock: %w", context.Cause(lock.Context()))) })
	s.verdicts = append(s.verdicts, func() error {
		stop()
		_, err := session.Set(s.ctx, lock.Path(), lock.Token(), nil)
		return err
	})
	return nil
}
