package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"runtime"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/raw"
	"github.com/ha/doozerd/internal/test/e2e/report"
	"github.com/ha/doozerd/store"
)

const (
	bodySize = 128     // bytes of a file
	distinct = 1 << 16 // different sets that a measurement goes through
)

// fill sets files of 128 bytes in dir, pipelined.
func fill(addr, dir string, files int) error {
	frames := make([][]byte, files)
	for i := range frames {
		frames[i] = setFrame(fmt.Sprintf("%s/f%d", dir, i))
	}
	return exchangeAll(addr, frames)
}

func setFrame(path string) []byte {
	return raw.Frame(raw.Request(fmt.Sprintf("tag=1 SET path=%s rev=-1 value=%d*v", path, bodySize)))
}

func measureMemory(r *report.Run) error {
	const files, revs = 100_000, 100_000
	changed := func(history int) func() *store.Store {
		return func() *store.Store {
			s := store.New(history)
			set := func(i int) {
				m := store.Mutation{Op: store.Set, Path: fmt.Sprintf("/dir/f%d", i), Guard: store.Clobber, Body: make([]byte, bodySize)}
				s.Apply(m.Append(nil))
			}
			for i := range files {
				set(i)
			}
			for i := range revs {
				set(i * 7919 % files) // neighbours in time are no neighbours in the tree
			}
			return s
		}
	}
	perRev := (heapOf(changed(revs)) - heapOf(changed(1))) / revs
	r.Add(report.Plain("memory for each rev of history, with a value of 128 bytes", "%.0f bytes (%d revs in a directory of %d)", perRev, revs, files))
	return errors.Join(measureResident(r), measureIdle(r))
}

// heapOf returns how many bytes of the heap a store keeps.
func heapOf(build func() *store.Store) float64 {
	before := heapInUse()
	s := build()
	after := heapInUse()
	runtime.KeepAlive(s)
	return after - before
}

func heapInUse() float64 {
	runtime.GC()
	runtime.GC() // frees what the first one has finalized
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

func measureResident(r *report.Run) error {
	const files = 100_000
	return withNode(r, func(n *e2e.Node) error {
		empty, err := n.RSS()
		if err != nil {
			return err
		}
		if err := fill(n.Addr, "/small", files); err != nil {
			return err
		}
		full, err := n.RSS()
		if err != nil {
			return err
		}
		r.Add(report.Plain("memory of a node with 100,000 files of 128 bytes", "%.0f MB (empty: %.0f)", megabytes(full), megabytes(empty)))
		return nil
	})
}

// measureIdle keeps connections open that have sent one request.
func measureIdle(r *report.Run) error {
	const conns = 5000
	return withNode(r, func(n *e2e.Node) error {
		before, err := n.RSS()
		if err != nil {
			return err
		}
		for range conns {
			c, err := raw.Dial(n.Addr, e2e.Patience)
			if err != nil {
				return err
			}
			defer c.Close()
			if _, err := c.Ask("REV"); err != nil {
				return err
			}
		}
		after, err := n.RSS()
		if err != nil {
			return err
		}
		r.Add(report.Plain("memory for each idle connection", "%.1f kB (%d connections)", float64(after-before)/conns/(1<<10), conns))
		return nil
	})
}

func megabytes(bytes int64) float64 { return float64(bytes) / (1 << 20) }

// setCost measures the time of one set of a random file in nanoseconds. Many are pipelined.
func setCost(addr, dir string, files int) func() (float64, error) {
	random := rand.New(rand.NewPCG(2, uint64(files)))
	frames := make([][]byte, distinct)
	for i := range frames {
		frames[i] = setFrame(fmt.Sprintf("%s/f%d", dir, random.IntN(files)))
	}
	return func() (float64, error) {
		began := time.Now()
		err := exchangeAll(addr, frames)
		return float64(time.Since(began).Nanoseconds()) / distinct, err
	}
}

// setAlone measures the same for a client that waits for each answer.
func setAlone(c *client.Client, dir string, files int) func() (float64, error) {
	const sets = 5000
	random := rand.New(rand.NewPCG(3, uint64(files)))
	body := make([]byte, bodySize)
	return func() (float64, error) {
		began := time.Now()
		for range sets {
			path := fmt.Sprintf("%s/f%d", dir, random.IntN(files))
			if _, err := c.Set(context.Background(), path, client.Clobber, body); err != nil {
				return 0, err
			}
		}
		return float64(time.Since(began).Nanoseconds()) / sets, nil
	}
}

// measureSets compares sets into directories of different sizes in one node.
func measureSets(r *report.Run, n *e2e.Node) error {
	c, err := client.Dial(context.Background(), n.Addr)
	if err != nil {
		return err
	}
	defer c.Close()
	var alone, pipelined []func() (float64, error)
	for _, files := range []int{100, 10_000, 1_000_000} {
		dir := fmt.Sprintf("/of%d", files)
		if err := fill(n.Addr, dir, files); err != nil {
			return err
		}
		alone = append(alone, setAlone(c, dir, files))
		pipelined = append(pipelined, setCost(n.Addr, dir, files))
	}
	if err := addSets(r, "one client that waits for each answer", alone); err != nil {
		return err
	}
	return addSets(r, "pipelined", pipelined)
}

func addSets(r *report.Run, how string, costs []func() (float64, error)) error {
	const rounds = 7
	found, err := report.Interleave(rounds, costs...)
	if err != nil {
		return err
	}
	r.Add(report.Plain("set in a directory of 100 / 10,000 / 1,000,000 files, "+how,
		"%.1f / %.1f / %.1f µs", report.Median(found[0])/1e3, report.Median(found[1])/1e3, report.Median(found[2])/1e3))
	r.Add(report.AtMost("the same, 1,000,000 to 100", 2, report.Ratio(found[2], found[0]), "%.2f", ""))
	return nil
}

func measureDaemon(r *report.Run) error {
	if err := withNode(r, func(n *e2e.Node) error { return measureSets(r, n) }); err != nil {
		return err
	}
	return withNode(r, func(alone *e2e.Node) error {
		return withNode(r, func(watched *e2e.Node) error { return measureWatched(r, alone, watched) })
	})
}

// measureWatched compares two nodes. At one of them clients wait for other files.
func measureWatched(r *report.Run, alone, watched *e2e.Node) error {
	const rounds, conns, waitsEach, files = 7, 100, 1000, 10_000
	for i := range conns {
		c, err := raw.Dial(watched.Addr, e2e.Patience)
		if err != nil {
			return err
		}
		defer c.Close()
		if err := holdWaits(c, i*waitsEach, waitsEach); err != nil {
			return err
		}
	}
	for _, n := range []*e2e.Node{alone, watched} {
		if err := fill(n.Addr, "/of", files); err != nil {
			return err
		}
	}
	found, err := report.Interleave(rounds, setCost(alone.Addr, "/of", files), setCost(watched.Addr, "/of", files))
	if err != nil {
		return err
	}
	r.Add(report.AtMost("time of a set while 100,000 requests wait for other files, to that without them", 1.5, report.Ratio(found[1], found[0]), "%.2f",
		fmt.Sprintf(" (%.1f to %.1f µs)", report.Median(found[1])/1e3, report.Median(found[0])/1e3)))
	return nil
}

// holdWaits leaves waits pending on a connection, and checks that none was refused.
func holdWaits(c *raw.Conn, first, count int) error {
	requests := make([]string, count)
	for i := range requests {
		glob := fmt.Sprintf("/elsewhere/%d", first+i)
		if i%2 == 1 {
			glob += "/**"
		}
		requests[i] = fmt.Sprintf("tag=%d WAIT path=%s rev=1", i, glob)
	}
	if err := c.Send(requests...); err != nil {
		return err
	}
	a, err := c.Ask("tag=-1 NOP")
	if err == nil && a.Tag != -1 {
		err = fmt.Errorf("a wait was answered: %+v", a)
	}
	return err
}

func measureListings(r *report.Run) error {
	const rounds = 5
	return withNode(r, func(n *e2e.Node) error {
		if err := fill(n.Addr, "/of10000", 10_000); err != nil {
			return err
		}
		if err := fill(n.Addr, "/of100000", 100_000); err != nil {
			return err
		}
		ctx := context.Background()
		c, err := client.Dial(ctx, n.Addr)
		if err != nil {
			return err
		}
		defer c.Close()
		dir := func(files int) string { return fmt.Sprintf("/of%d", files) }
		for _, kind := range []struct {
			what string
			time func(files int) func() (float64, error)
		}{
			{"listing a directory", func(files int) func() (float64, error) {
				return listingTime(files, c.Getdir(ctx, dir(files), client.Now))
			}},
			{"walking a tree", func(files int) func() (float64, error) {
				return listingTime(files, c.Walk(ctx, dir(files)+"/**", client.Now))
			}},
		} {
			times, err := report.Interleave(rounds, kind.time(10_000), kind.time(100_000))
			if err != nil {
				return err
			}
			r.Add(report.AtMost(kind.what+", 10 times the entries", 12, report.Ratio(times[1], times[0]), "%.1f times the time", ""))
			r.Add(report.AtMost(kind.what+" of 100,000 entries", 1, report.Median(times[1]), "%.2f s", ""))
		}
		return nil
	})
}

// listingTime measures a listing in seconds, and checks that it is complete.
func listingTime[T any](files int, list iter.Seq2[T, error]) func() (float64, error) {
	return func() (float64, error) {
		entries := 0
		began := time.Now()
		for _, err := range list {
			if err != nil {
				return 0, err
			}
			entries++
		}
		if entries != files {
			return 0, fmt.Errorf("a listing of %d entries has %d", files, entries)
		}
		return time.Since(began).Seconds(), nil
	}
}
