package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// With -durable, each answer to a write waits for a majority of the disks. After each power cut, a minority of the disks is replaced by
// empty ones, or missing until the cluster has recovered. Others fail, are full or slow while clients write. Some power cuts fall into the
// recovery before. Nothing that was acknowledged may be missing, and no rev may go back.

// A durable is such a test.
type durable struct {
	*site
	files  []*durableFile
	lost   map[int]bool // hosts whose disk is off until the cluster has recovered
	synced atomic.Int64 // acknowledged writes
	failed atomic.Int64 // writes that were not on a majority of the disks in time

	mayReplace bool // all disks have what was acknowledged
}

// A durableFile has one writer. mayBe has the last acknowledged value, and all that were written later.
type durableFile struct {
	path  string
	mayBe []string
}

const filesPerHost = 8

func runDurable(bins e2e.Binaries, hosts, rounds int, seed uint64) error {
	return repeat(bins, hosts, rounds, seed, func(b *site) (round func() error, results func() string) {
		b.flags, b.stored = []string{"-durable"}, make([]int64, hosts) // cutPower checks nothing then
		d := &durable{site: b, lost: map[int]bool{}}
		for n := range hosts {
			for k := range filesPerHost {
				d.files = append(d.files, &durableFile{path: fmt.Sprintf("/d/%d/%d", n, k), mayBe: []string{""}})
			}
		}
		return d.round, func() string {
			return fmt.Sprintf("none of %d writes is missing that a majority of the disks had, %d were not there in time", d.synced.Load(), d.failed.Load())
		}
	})
}

// round starts the hosts, checks what they have, writes for a while, and cuts the power.
func (d *durable) round() error {
	if err := d.replaceDisks(); err != nil {
		return err
	}
	for _, n := range cluster.UpTo(d.c.Hosts) {
		os.Remove(d.log(n))
	}
	begin := time.Now()
	for _, k := range d.r.Perm(d.c.Hosts) {
		if err := d.startHost(k + 1); err != nil {
			return err
		}
		wait(time.Duration(d.r.IntN(300)) * time.Millisecond)
	}
	if len(d.lost) == 0 && d.r.IntN(4) == 0 {
		d.counts["power cut during a recovery"]++
		wait(time.Duration(d.r.IntN(4000)) * time.Millisecond)
		return d.cutPower()
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := d.check(ctx); err != nil {
		return err
	}
	took := time.Since(begin)
	d.downtime, d.longest = d.downtime+took, max(d.longest, took)
	if err := d.bringDisksBack(); err != nil {
		return err
	}
	if err := d.write(ctx, time.Duration(500+d.r.IntN(2500))*time.Millisecond); err != nil {
		return err
	}
	return d.cutPower()
}

// replaceDisks gives a minority of the hosts an empty disk, or none until the cluster has recovered. A disk is replaced only when all
// others have what was acknowledged: see write.
func (d *durable) replaceDisks() error {
	clear(d.lost)
	hosts := d.r.Perm(d.c.Hosts)
	if !d.mayReplace {
		return nil
	}
	d.mayReplace = false
	for _, k := range hosts[:d.r.IntN((d.c.Hosts+1)/2)] {
		n := k + 1
		if d.disks != nil && d.r.IntN(3) == 0 {
			d.counts["missing disk"]++
			d.lost[n] = true
			if err := d.disks[k].unmount(); err != nil {
				return err
			}
			continue
		}
		d.counts["empty disk"]++
		if err := d.emptyDisk(n); err != nil {
			return err
		}
	}
	return d.syncDisks()
}

func (d *durable) bringDisksBack() error {
	for n := range d.lost {
		if err := d.disks[n-1].mount(); err != nil {
			return err
		}
	}
	return nil
}

// check checks that all hosts are in one cluster, which has what was acknowledged.
func (d *durable) check(ctx context.Context) error {
	id := ""
	for _, n := range cluster.UpTo(d.c.Hosts) {
		cl, err := d.dial(ctx, n)
		if err != nil {
			return fmt.Errorf("host %d: %w", n, err)
		}
		defer cl.Close()
		this, rev, err := cl.Get(ctx, "@cluster", client.Now)
		switch {
		case err != nil:
			return fmt.Errorf("host %d: %w", n, err)
		case id != "" && id != string(this):
			return fmt.Errorf("there are two clusters: %s and %s", id, this)
		case rev <= d.newest:
			return fmt.Errorf("host %d is at rev %d, and clients have seen rev %d", n, rev, d.newest)
		}
		id = string(this)
		for _, f := range d.files {
			body, _, err := cl.Get(ctx, f.path, client.Now)
			if err != nil {
				return fmt.Errorf("host %d: %w", n, err)
			}
			if !slices.Contains(f.mayBe, string(body)) {
				return fmt.Errorf("host %d has %q in %s, which may be %q", n, body, f.path, f.mayBe)
			}
			if n == d.c.Hosts { // what is there now stays
				f.mayBe = []string{string(body)}
			}
		}
	}
	return nil
}

// write lets one client for each host write for some time, while a minority of the disks has trouble.
func (d *durable) write(ctx context.Context, length time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, length+30*time.Second)
	defer cancel()
	end := time.Now().Add(length)
	var working sync.WaitGroup
	hosts := d.r.Perm(d.c.Hosts)
	for _, k := range hosts[:d.r.IntN((d.c.Hosts+1)/2)] {
		if d.disks == nil {
			break
		}
		trouble, begin, last := d.r.IntN(3), time.Duration(d.r.Int64N(int64(length))), time.Duration(d.r.IntN(2000))*time.Millisecond
		d.counts[[]string{"failing disk", "full disk", "slow disk"}[trouble]]++
		working.Go(func() {
			wait(begin)
			[]func(time.Duration){d.disks[k].fail, d.disks[k].beFull, d.disks[k].stop}[trouble](last)
		})
	}
	newest, errs := make([]int64, d.c.Hosts), make([]error, d.c.Hosts)
	for n := range d.c.Hosts {
		seed := d.r.Uint64()
		working.Go(func() { newest[n], errs[n] = d.writeAt(ctx, n, end, rand.New(rand.NewPCG(seed, 1))) })
	}
	working.Wait()
	for _, rev := range newest {
		d.newest = max(d.newest, rev)
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	d.mayReplace = d.allStored(ctx)
	return nil
}

// writeAt writes to the files of one client until the end.
func (d *durable) writeAt(ctx context.Context, n int, end time.Time, r *rand.Rand) (newest int64, err error) {
	cl, err := d.dial(ctx, n+1)
	if err != nil {
		return 0, err
	}
	defer cl.Close()
	for time.Now().Before(end) {
		f, value := d.files[n*filesPerHost+r.IntN(filesPerHost)], fmt.Sprintf("%x", r.Uint64())
		f.mayBe = append(f.mayBe, value)
		rev, err := cl.Set(ctx, f.path, client.Clobber, []byte(value))
		switch {
		case err == nil:
			f.mayBe, newest = []string{value}, rev
			d.synced.Add(1)
		case errors.Is(err, client.ErrNotStored), errors.Is(err, client.ErrUnknownOutcome):
			d.failed.Add(1)
		default:
			return newest, err
		}
	}
	return newest, nil
}

// allStored waits a while until each disk has all that was written, so that any minority of them may be replaced.
func (d *durable) allStored(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	cl, err := d.dial(ctx, 1)
	if err != nil {
		return false
	}
	defer cl.Close()
	rev, err := cl.Rev(ctx)
	for err == nil && ctx.Err() == nil {
		stored := 0
		for _, n := range cluster.UpTo(d.c.Hosts) {
			if s, err := cluster.ReadJournal(d.journal(n)); err == nil && s.Rev >= rev {
				stored++
			}
		}
		if stored == d.c.Hosts {
			return d.syncDisks() == nil
		}
		if _, err = cl.Set(ctx, "/more", client.Clobber, nil); err == nil {
			wait(50 * time.Millisecond)
		}
	}
	return false
}
