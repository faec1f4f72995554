package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// journals are processes of doozer journal, one beside each node.
type journals struct {
	c       *cluster.Cluster
	doozer  string
	dir     string
	running []*exec.Cmd
}

func (j *journals) file(n int) string { return filepath.Join(j.dir, fmt.Sprint(n)) }

// start begins new journals, and waits until all of them have the state.
func (j *journals) start() error {
	for _, n := range cluster.UpTo(3) {
		os.Remove(j.file(n))
		cmd := j.c.Command(n, j.doozer, "-a", j.c.Addr(n), "journal", j.file(n))
		if err := cmd.Start(); err != nil {
			return err
		}
		j.running = append(j.running, cmd)
	}
	for _, n := range cluster.UpTo(3) {
		for end := time.Now().Add(10 * time.Second); ; <-time.After(10 * time.Millisecond) {
			if _, err := os.Stat(j.file(n)); err == nil {
				break
			} else if time.Now().After(end) {
				return fmt.Errorf("no journal has begun: %w", err)
			}
		}
	}
	return nil
}

func (j *journals) stop() {
	for _, cmd := range j.running {
		_ = cmd.Process.Signal(syscall.SIGTERM)
	}
	for _, cmd := range j.running {
		_ = cmd.Wait() // the figures do not depend on its status
	}
	j.running = nil
}

// age returns how long ago the newest change in a journal has happened. Reading the journal is a part of that.
func (j *journals) age() (time.Duration, error) {
	f, err := os.Open(j.file(1))
	if err != nil {
		return 0, err
	}
	defer f.Close()
	s, err := journal.ReadState(f, journal.Latest)
	if err != nil {
		return 0, err
	}
	return time.Since(s.Time), nil
}

// measureJournals compares three nodes with journals to the same without, and to three of etcd, which wait for their disks.
func measureJournals(r *report.Run) error {
	dir, err := os.MkdirTemp("", "doozer-figures-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	err = withCluster(r, 3, noWeb, func(c *cluster.Cluster) error {
		j := &journals{c: c, doozer: r.Bins.Doozer, dir: dir}
		defer j.stop()
		var etcd *cluster.Cluster
		if _, err := etcdVersion(); err == nil {
			e, remove, err := startEtcd(r, 3, dir, "")
			if err != nil {
				return err
			}
			defer remove()
			etcd = e
		} else {
			fmt.Println(err)
		}
		return j.compare(r, etcd)
	})
	if err != nil {
		return err
	}
	return measureRecovery(r, dir)
}

func (j *journals) compare(r *report.Run, etcd *cluster.Cluster) error {
	var without, with, theirs, sizes []float64
	var ages []time.Duration
	load := func(c *cluster.Cluster, open opener, addrs []string) (float64, error) {
		l, err := cluster.BeginLoad(dialLibrary(open, cluster.BodySize, writes), manyClients, addrs...)
		if err != nil {
			return 0, err
		}
		s, err := measureLoad(c, l, 3*time.Second)
		return s.rate, err
	}
	for range rounds {
		rate, err := load(j.c, openDoozer, j.c.Addrs(3))
		if err != nil {
			return err
		}
		without = append(without, rate)
		if err := j.start(); err != nil {
			return err
		}
		late := time.AfterFunc(2*time.Second, func() {
			if age, err := j.age(); err == nil {
				ages = append(ages, age)
			}
		})
		before, err := j.position()
		if err != nil {
			return err
		}
		if rate, err = load(j.c, openDoozer, j.c.Addrs(3)); err != nil {
			return err
		}
		with = append(with, rate)
		late.Stop()
		after, err := j.position()
		if err != nil {
			return err
		}
		j.stop()
		info, err := os.Stat(j.file(1))
		if err != nil {
			return err
		}
		sizes = append(sizes, float64(info.Size())/float64(after-before))
		if etcd != nil {
			if rate, err = load(etcd, openEtcd, etcd.EtcdAddrs(3)); err != nil {
				return err
			}
			theirs = append(theirs, rate)
		}
	}
	r.Add(report.AtLeast("writes per second with a journal beside each of 3 nodes, to without", 0.9, report.Ratio(with, without),
		"%.2f", fmt.Sprintf(" (%.0f to %.0f)", report.Median(with), report.Median(without))))
	r.Add(report.AtMost("age of the newest change in a journal, at full load", time.Second, report.Median(ages).Round(time.Millisecond), "%v", ""))
	r.Add(report.Plain("size of a journal for each change of 128 bytes", "%.0f bytes", report.Median(sizes)))
	if etcd != nil {
		r.Add(report.Plain("writes per second with journals, to etcd's with fsync, 3 nodes", "%.1f (%.0f to %.0f)", report.Ratio(with, theirs), report.Median(with), report.Median(theirs)))
	}
	return nil
}

// position returns the newest rev.
func (j *journals) position() (int64, error) {
	ctx := context.Background()
	cl, err := j.c.Dial(ctx, 1)
	if err != nil {
		return 0, err
	}
	defer cl.Close()
	return cl.Rev(ctx)
}

// measureRecovery measures how long three nodes need for a million files, from their start until all of them serve.
func measureRecovery(r *report.Run, dir string) error {
	const files = 1_000_000
	file := filepath.Join(dir, "million")
	if err := writeJournal(file, files); err != nil {
		return err
	}
	c, err := cluster.New(r.Bins, cluster.Options{Hosts: 3, Flags: noWeb + " -recover " + file})
	if err != nil {
		return err
	}
	defer c.Close()
	begin := time.Now()
	if _, err := c.Sh("start 1 2 3"); err != nil {
		return fmt.Errorf("%w\n%s", err, c.Logs())
	}
	r.Add(report.AtMost("time until 3 nodes serve 1,000,000 files, from the journal of one", 10*time.Second, time.Since(begin).Round(10*time.Millisecond), "%v", ""))
	return nil
}

// writeJournal writes a journal with files of 128 bytes.
func writeJournal(name string, files int) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	defer f.Close()
	w, err := journal.NewWriter(f, journal.Record{Cluster: "FORMER", Time: time.Now()})
	for k := 0; k < files && err == nil; k++ {
		err = w.Write(journal.Record{Kind: journal.File, Rev: int64(k + 1), Path: fmt.Sprintf("/data/%03d/%03d", k/1000, k%1000), Body: fmt.Appendf(nil, "%0128d", k)})
	}
	if err == nil {
		err = w.Write(journal.Record{Kind: journal.StateEnd, Rev: int64(files), Time: time.Now()})
	}
	if err == nil {
		err = w.Flush()
	}
	return err
}
