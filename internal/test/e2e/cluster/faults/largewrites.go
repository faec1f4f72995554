package faults

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ha/doozerd/client"
)

// The hosts are at three sites with thin links, and clients write more than these carry in the ttl of a session. No host fails,
// so no master may end. All writes replace one file, so that the quota does not limit them.
const (
	thinRate  = 10e6 // bits per second
	thinSpan  = 15 * time.Second
	largeFile = "/large"
)

// LargeWrites returns loads of large writes on thin links.
func LargeWrites() []Fault {
	return []Fault{
		largeWrites("an import", 100_000, func(s *Site, order []int, value []byte, count int) error {
			return s.writeAtOnce(order[:1], value, count)
		}),
		largeWrites("imports at two hosts", 100_000, func(s *Site, order []int, value []byte, count int) error {
			return s.writeAtOnce(order[:2], value, count)
		}),
		largeWrites("a burst at all hosts", 500_000, func(s *Site, order []int, value []byte, count int) error {
			return s.writeAtOnce(order, value, max(count/3, 1))
		}),
		largeWrites("clients that give up", 900_000, func(s *Site, order []int, value []byte, _ int) error {
			return s.writeImpatiently(order[0], value)
		}),
	}
}

// largeWrites returns one load. write gets the number of values that the busiest link carries in thinSpan.
func largeWrites(name string, size int, write func(s *Site, order []int, value []byte, count int) error) Fault {
	inject := func(s *Site, order []int) error {
		value := make([]byte, size)
		if _, err := s.put(largeFile, string(value)); err != nil {
			return err
		}
		sites := make([][]int, 3)
		for k, n := range order {
			sites[k%len(sites)] = append(sites[k%len(sites)], n)
		}
		s.Cluster.SetSites(thinRate, sites...)
		count := int(thinRate/8*thinSpan.Seconds()) / size / len(sites[0])
		if err := write(s, order, value, count); err != nil {
			return Violation("a large write has failed although no host has: %w", err)
		}
		return CheckClients(s, order)
	}
	heal := func(s *Site, order []int) error {
		s.Cluster.SetSites(0)
		for _, n := range order { // the writes of clients that have given up are still on their way
			if err := s.Await("the large file is deleted", func(ctx context.Context) error {
				return s.at(ctx, n, func(cl *client.Client) error { return deleteLarge(ctx, cl) })
			}); err != nil {
				return err
			}
		}
		return nil
	}
	hasLines := func(s *Site) bool { return s.Cluster.Lines }
	return Fault{Name: "large writes on thin links: " + name, Inject: inject, Heal: heal, Needs: hasLines}
}

// deleteLarge deletes the file behind all writes that wait at the host of cl. Only a large write does not pass them.
func deleteLarge(ctx context.Context, cl *client.Client) error {
	if _, err := cl.Set(ctx, largeFile, client.Clobber, make([]byte, 100_000)); err != nil {
		return err
	}
	return cl.Del(ctx, largeFile, client.Clobber)
}

// writeAtOnce sends count writes at once on one connection to each host.
func (s *Site) writeAtOnce(hosts []int, value []byte, count int) error {
	ctx, cancel := context.WithTimeout(s.ctx, 10*thinSpan)
	defer cancel()
	return s.atEach(ctx, hosts, func(cl *client.Client, n int) error {
		var writes errgroup.Group
		for range count {
			writes.Go(func() error {
				_, err := cl.Set(ctx, largeFile, client.Clobber, value)
				return err
			})
		}
		if err := writes.Wait(); err != nil {
			return fmt.Errorf("host %d: %w", n, err)
		}
		return nil
	})
}

// writeImpatiently lets clients of a host give up each write after a second, and connect again for the next one.
func (s *Site) writeImpatiently(n int, value []byte) error {
	const clients = 16
	var all errgroup.Group
	for range clients {
		all.Go(func() error {
			for end := time.Now().Add(thinSpan); time.Now().Before(end) && Pause(s.ctx, pollInterval); {
				ctx, cancel := context.WithTimeout(s.ctx, time.Second)
				_ = s.at(ctx, n, func(cl *client.Client) error { // most of these writes time out
					_, err := cl.Set(ctx, largeFile, client.Clobber, value)
					return err
				})
				cancel()
			}
			return nil
		})
	}
	return all.Wait()
}
