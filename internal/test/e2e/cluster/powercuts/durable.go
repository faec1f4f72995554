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
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/journal/recorder"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// With -durable, a power cut is only a pause: see application.go. The power fails while clients write and read, sometimes
// while a quorum of the disks stalls, or during the recovery before. Afterwards a minority of the hosts stays off, or has an
// empty disk, or none. Other disks fail, are full or slow while clients write.

// A durable is such a test.
type durable struct {
	*site
	app       *application
	off       []int // hosts that stay off until the cluster has recovered
	unmounted []int // hosts whose disk is missing until then
	mayLose   bool  // all disks counted before the last power cut, so the cluster can do without a minority of them
	reads     atomic.Int64
}

const filesPerHost = 8

func runDurable(bins e2e.Binaries, hosts, rounds int, seed uint64) error {
	d := new(durable)
	defer func() {
		if d.app != nil {
			d.app.close()
		}
	}()
	return repeat(bins, hosts, rounds, seed, func(b *site) (round func() error, results func() string) {
		d.site = b
		b.flags, b.stored = []string{"-durable"}, make([]int64, hosts) // cutPower checks nothing then
		return d.round, func() string {
			return fmt.Sprintf("none of %d writes and %d reads was taken back, and one lock and one watch lasted", d.writes.Load(), d.reads.Load())
		}
	})
}

// round cuts the power, starts the hosts, and checks what they have.
func (d *durable) round() error {
	ctx, cancel := context.WithTimeout(context.Background(), e2e.Patience)
	defer cancel()
	if d.app == nil {
		if err := d.found(ctx); err != nil {
			return err
		}
	}
	if err := d.cutUnderLoad(ctx); err != nil {
		return err
	}
	if err := errors.Join(d.removeOldSegments(), d.loseMinority()); err != nil {
		return err
	}
	if len(d.unmounted) == 0 && d.r.IntN(4) == 0 {
		if err := d.interruptRecovery(); err != nil {
			return err
		}
	}
	if err := d.recoverAndCheck(ctx); err != nil {
		return err
	}
	return d.bringBack(ctx)
}

func (d *durable) found(ctx context.Context) (err error) {
	if err := d.startHosts(d.hostsOn()); err != nil {
		return err
	}
	if err := d.awaitHealth(ctx); err != nil {
		return err
	}
	d.app, err = startApplication(ctx, d.c.Addrs(d.c.Hosts))
	return err
}

func (d *durable) hostsOn() []int {
	return slices.DeleteFunc(cluster.UpTo(d.c.Hosts), func(n int) bool { return slices.Contains(d.off, n) })
}

func (d *durable) startHosts(hosts []int) error {
	for _, k := range d.r.Perm(len(hosts)) {
		if err := d.startHost(hosts[k]); err != nil {
			return err
		}
		wait(time.Duration(d.r.IntN(300)) * time.Millisecond)
	}
	return nil
}

// removeOldSegments makes room: each epoch leaves a segment, and these disks are far smaller than what a journal retains.
func (d *durable) removeOldSegments() error {
	const kept = 3
	for _, n := range cluster.UpTo(d.c.Hosts) {
		segments, err := recorder.Parts(d.journal(n))
		for _, name := range segments[:max(0, len(segments)-kept)] {
			err = errors.Join(err, os.Remove(name))
		}
		if err != nil {
			return err
		}
	}
	return d.syncDisks()
}

// minority returns the indexes of fewer than half of the hosts.
func (d *durable) minority() []int { return d.r.Perm(d.c.Hosts)[:d.r.IntN((d.c.Hosts+1)/2)] }

// loseMinority lets a minority of the hosts stay off, or gives them an empty disk, or none.
func (d *durable) loseMinority() (err error) {
	d.off, d.unmounted = nil, nil
	if !d.mayLose {
		return nil
	}
	for _, k := range d.minority() {
		switch dice := d.r.IntN(5); {
		case dice == 0 && d.disks != nil:
			d.counts["missing disk"]++
			d.unmounted = append(d.unmounted, k+1)
			err = errors.Join(err, d.disks[k].unmount())
		case dice < 3:
			d.counts["host stays off"]++
			d.off = append(d.off, k+1)
		default:
			d.counts["empty disk"]++
			err = errors.Join(err, d.emptyDisk(k+1))
		}
	}
	return errors.Join(err, d.syncDisks())
}

func (d *durable) interruptRecovery() error {
	d.counts["further power cut during a recovery"]++
	if err := d.startHosts(d.hostsOn()); err != nil {
		return err
	}
	wait(time.Duration(d.r.IntN(1500)) * time.Millisecond)
	return d.cutPower()
}

func (d *durable) recoverAndCheck(ctx context.Context) error {
	begin := time.Now()
	if err := d.startHosts(d.hostsOn()); err != nil {
		return err
	}
	want, err := d.app.catchUp(ctx)
	if err != nil {
		return err
	}
	took := time.Since(begin)
	d.downtime, d.longest = d.downtime+took, max(d.longest, took)
	return errors.Join(d.app.checkSeen(), d.onHosts(ctx, d.hostsOn(), func(cl *client.Client) error { return d.app.checkHost(ctx, cl, want) }))
}

// bringBack returns the missing hosts and disks. All must count again without an operator.
func (d *durable) bringBack(ctx context.Context) error {
	for _, n := range d.unmounted {
		if err := d.disks[n-1].mount(); err != nil {
			return err
		}
	}
	if err := d.startHosts(d.off); err != nil {
		return err
	}
	return d.awaitHealth(ctx)
}

func (d *durable) awaitHealth(ctx context.Context) error {
	return retry(ctx, func() error {
		return d.onHosts(ctx, cluster.UpTo(d.c.Hosts), func(cl *client.Client) error {
			record, _, err := cl.Get(ctx, ctl.QuorumPath, client.Now)
			if q := ctl.ParseQuorum(string(record)); err == nil && (!q.Continues() || q.Next != nil) {
				return fmt.Errorf("the disk quorum is %q", record) // a new cluster serves a moment before it has one
			}
			return errors.Join(err, cluster.CheckHealth(ctx, cl))
		})
	})
}

func (d *durable) onHosts(ctx context.Context, hosts []int, check func(*client.Client) error) error {
	for _, n := range hosts {
		cl, err := d.dial(ctx, n)
		if err == nil {
			err = check(cl)
			cl.Close()
		}
		if err != nil {
			return fmt.Errorf("host %d: %w", n, err)
		}
	}
	return nil
}

// cutUnderLoad cuts the power while each host has a writer and a reader.
func (d *durable) cutUnderLoad(ctx context.Context) error {
	var clients sync.WaitGroup
	defer clients.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, n := range cluster.UpTo(d.c.Hosts) {
		for _, step := range []func(context.Context, *client.Client, string) error{d.writeFile, d.readFile} {
			r := rand.New(rand.NewPCG(d.r.Uint64(), 1))
			clients.Go(func() { d.work(ctx, n, r, step) })
		}
	}
	d.mayLose = len(d.unmounted) == 0 // a node may not have noticed yet that it has another disk
	d.troubleDisks(time.Duration(500+d.r.IntN(2000)) * time.Millisecond)
	if d.disks != nil && d.r.IntN(3) == 0 {
		if err := d.killWhileStalled(); err != nil {
			return err
		}
	}
	return d.cutPower()
}

// troubleDisks lets some time pass, in which a minority of the disks has trouble.
func (d *durable) troubleDisks(length time.Duration) {
	var troubles sync.WaitGroup
	defer troubles.Wait()
	defer wait(length)
	if d.disks == nil || len(d.unmounted) > 0 {
		return
	}
	for _, k := range d.minority() {
		trouble, begin, last := d.r.IntN(3), time.Duration(d.r.Int64N(int64(length))), time.Duration(d.r.IntN(2000))*time.Millisecond
		d.counts[[]string{"failing disk", "full disk", "slow disk"}[trouble]]++
		d.mayLose = d.mayLose && trouble != 0 // the power cut may damage this journal
		troubles.Go(func() {
			wait(begin)
			[]func(time.Duration){d.disks[k].fail, d.disks[k].beFull, d.disks[k].stop}[trouble](last)
		})
	}
}

// killWhileStalled stalls a quorum of the disks, so that the nodes apply writes which the power cut may take back.
func (d *durable) killWhileStalled() (err error) {
	d.counts["stalled quorum"]++
	stalled := d.r.Perm(d.c.Hosts)[len(d.minority()):]
	for _, k := range stalled {
		err = errors.Join(err, command("fsfreeze", "-f", d.disks[k].dir))
	}
	wait(time.Duration(100+d.r.IntN(500)) * time.Millisecond)
	d.kill(cluster.UpTo(d.c.Hosts)...)
	for _, k := range stalled { // a frozen file system cannot be unmounted
		err = errors.Join(err, command("fsfreeze", "-u", d.disks[k].dir))
	}
	return err
}

// work repeats a step at one host until ctx ends.
func (d *durable) work(ctx context.Context, n int, r *rand.Rand, step func(context.Context, *client.Client, string) error) {
	cl, err := d.dial(ctx, n)
	if err != nil {
		return
	}
	defer cl.Close()
	for ctx.Err() == nil {
		_ = step(ctx, cl, fmt.Sprint("/d/", r.IntN(filesPerHost*d.c.Hosts))) // any request may fail with the power
		wait(time.Duration(r.IntN(10)) * time.Millisecond)
	}
}

func (d *durable) writeFile(ctx context.Context, cl *client.Client, path string) error {
	body := fmt.Sprintf("%x", rand.Uint64())
	rev, err := cl.Set(ctx, path, client.Clobber, []byte(body))
	if err == nil {
		d.writes.Add(1)
		d.app.note(version{path, body, rev})
	}
	return err
}

func (d *durable) readFile(ctx context.Context, cl *client.Client, path string) error {
	body, rev, err := cl.Get(ctx, path, client.Now)
	if err == nil && rev > 0 {
		d.reads.Add(1)
		d.app.note(version{path, string(body), rev})
	}
	return err
}
