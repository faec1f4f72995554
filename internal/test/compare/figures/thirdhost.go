package main

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// thirdHostFloor limits the time of a load, divided by that of the baseline.
const thirdHostFloor = 2

// A thirdHostLoad has clients at host 1, which is near host 2. Host 3 is behind a slow link.
type thirdHostLoad struct {
	name    string
	link    cluster.SlowLink
	clients int
	writes  int // of each client, one after the other
	size    int
}

var thinImport = thirdHostLoad{"10 Mbit/s: an import of 16 MB", thinLink, 32, 5, 100_000}

var thirdHostLoads = []thirdHostLoad{
	{"80 ms away: 10 writes of 1 MB", cluster.SlowLink{RoundTrip: 80 * time.Millisecond}, 1, 10, largeValue},
	{"150 ms away: 64 clients write 10 kB, 50 times", farLink, manyClients, 50, 10_000},
	thinImport,
}

func measureThirdHost(r *report.Run) error {
	if !cluster.HaveHosts() {
		return errors.New("slow links need network namespaces, which this process cannot make")
	}
	if !haveControl(r) {
		return nil
	}
	for _, l := range thirdHostLoads {
		if !r.Wants(l.name) {
			continue
		}
		if err := l.compare(r); err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}
	}
	return measureKillAfterImport(r)
}

// inTurns calls do with new clusters: 0 is ours, and 1 the other one.
func (l thirdHostLoad) inTurns(r *report.Run, do func(ctx context.Context, s *largeSystem, which int) error) error {
	round := func(which int) error {
		s, err := startLargeSystem(r, 3, which == 0)
		if err != nil {
			return err
		}
		defer s.close()
		if err := s.prepare(); err != nil {
			return err
		}
		s.SetSlowLink(3, l.link)
		time.Sleep(settlingTime())
		ctx, cancel := context.WithTimeout(context.Background(), largeTimeout)
		defer cancel()
		return do(ctx, s, which)
	}
	for range fewRounds() {
		if err := errors.Join(round(0), round(1)); err != nil {
			return err
		}
	}
	return nil
}

func (l thirdHostLoad) compare(r *report.Run) error {
	var took, lag [2][]float64
	err := l.inTurns(r, func(ctx context.Context, s *largeSystem, which int) error {
		began := time.Now()
		if err := l.write(ctx, s); err != nil {
			return err
		}
		took[which] = append(took[which], milliseconds(time.Since(began)))
		lag[which] = append(lag[which], s.untilWrite(ctx, 3).Seconds())
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	times := report.Comparison{What: l.name, Unit: "ms", Ours: took[0], Theirs: took[1]}
	if *baseline == "" {
		r.Add(times.Figure())
	} else {
		r.Add(times.AtMost(thirdHostFloor))
	}
	r.Add(report.Comparison{What: l.name + ": lag of the third host", Unit: "s", Ours: lag[0], Theirs: lag[1]}.Figure())
	return nil
}

func (l thirdHostLoad) write(ctx context.Context, s *largeSystem) error {
	value := make([]byte, l.size)
	failed := failures(l.clients, l.clients, func(client int) error {
		conn, err := s.open(ctx, s.addrs[0])
		if err != nil {
			return err
		}
		defer conn.close()
		for k := 0; k < l.writes && err == nil; k++ {
			err = conn.set(ctx, fmt.Sprint("file", client, "-", k%5), value)
		}
		return err
	})
	if failed > 0 {
		return fmt.Errorf("%s failed\n%s", counted(failed, "client"), s.Logs())
	}
	return nil
}

// untilWrite returns how long it takes until a write at a host succeeds, or ctx ends.
func (s *largeSystem) untilWrite(ctx context.Context, host int) time.Duration {
	began := time.Now()
	for s.set(ctx, host, "probe", nil) != nil && ctx.Err() == nil {
		time.Sleep(smallWritePause)
	}
	return time.Since(began)
}

// measureKillAfterImport kills host 2 while host 3 lacks most of an import. Then the quorum needs host 3.
func measureKillAfterImport(r *report.Run) error {
	var lost [2]int
	var pause [2][]float64
	err := thinImport.inTurns(r, func(ctx context.Context, s *largeSystem, which int) error {
		conn, err := s.open(ctx, s.addrs[0])
		if err != nil {
			return err
		}
		defer conn.close()
		lock, err := conn.hold(ctx, "/lock")
		if err != nil {
			return err
		}
		if err := thinImport.write(ctx, s); err != nil {
			return err
		}
		pid := s.PID(2)
		if pid <= 0 {
			return errors.New("host 2 has ended by itself")
		}
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			return err
		}
		pause[which] = append(pause[which], s.untilWrite(ctx, 1).Seconds())
		select {
		case <-lock:
			lost[which]++
		case <-time.After(ttl / 2): // a renewal may still be late
		}
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	const what = "a near host is killed after an import: "
	r.Add(report.Comparison{What: what + "next write", Unit: "s", Ours: pause[0], Theirs: pause[1]}.Figure())
	r.Add(report.AtMost(what+"locks lost", 0, lost[0], "%d", fmt.Sprintf(" of %d, against %d", len(pause[0]), lost[1])))
	return nil
}
