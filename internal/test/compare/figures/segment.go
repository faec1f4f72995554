package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// slowVolumes gives each host an ext4 that writes 2 MB/s, at $data/N. A segment ends after 25 MiB of changes.
const slowVolumes = cluster.SlowVolumeFunction + `
mkdir "$data/images"
mount -t tmpfs tmpfs "$data/images"
for n in 1 2 3; do
	slowVolume "$data/images/$n" "$data/slow$n" "$data/$n"
done
serveOnVolumes() {
	for n; do
		run $n -a $net.1 -a $net.2 -a $net.3 -etcd $net.$n:2379 -durable -journal "$data/$n/journal" -journal-maxsize 200MiB
	done
	serving "$@"
	voting "$@"
}
`

const (
	segmentFloor = 3  // the longest write beside a new segment, divided by the longest one before
	etcdWrites   = 32 // etcd has no such segments, and gets as many writes as doozerd needs to begin one
	maxWrites    = 200
)

// measureSegment measures what a new segment costs a client that writes values of 1 MB, one after the other.
func measureSegment(r *report.Run) error {
	if _, err := exec.LookPath("bindfs"); err != nil {
		return fmt.Errorf("slow volumes need bindfs: %w", err)
	}
	var before, beside, atEtcd []float64
	for range fewRounds() {
		without, with, err := writeOnSlowVolumes(r, false)
		if err != nil {
			return err
		}
		before, beside = append(before, without), append(beside, with)
		if !haveEtcd() {
			continue
		}
		if without, _, err = writeOnSlowVolumes(r, true); err != nil {
			return err
		}
		atEtcd = append(atEtcd, without)
	}
	const what = "longest write of 1 MB at 2 MB/s"
	if len(atEtcd) > 0 {
		r.Add(report.Comparison{What: what, Unit: "s", Ours: before, Theirs: atEtcd}.Figure())
		r.Add(report.Comparison{What: what + ", beside a new segment", Unit: "s", Ours: beside, Theirs: atEtcd}.Figure())
	}
	ratio := report.Ratio(beside, before)
	r.Add(report.AtMost("longest write beside a new segment ÷ that without one", segmentFloor, ratio, "%.1f", ""))
	return nil
}

// writeOnSlowVolumes writes until all hosts have begun their next segment. It returns the longest time of a write in seconds: before
// the first host begins, and from then on.
func writeOnSlowVolumes(r *report.Run, isEtcd bool) (before, beside float64, err error) {
	data, err := os.MkdirTemp("", "doozer-figures-")
	if err != nil {
		return 0, 0, err
	}
	defer os.RemoveAll(data)
	defer exec.Command("sh", "-c", `umount "$0"/?; umount -l "$0"/? "$0"/slow? "$0"/images`, data).Run()
	c, err := cluster.New(r.Bins, cluster.Options{Hosts: 3, Flags: noWeb, Env: []string{"data=" + data, "fsync="}})
	if err != nil {
		return 0, 0, err
	}
	defer c.Close()
	launch := "serveOnVolumes"
	if isEtcd {
		launch = "startEtcd"
	}
	if _, err := c.Sh(cluster.EtcdFunctions + slowVolumes + launch + " 1 2 3"); err != nil {
		return 0, 0, fmt.Errorf("%w\n%s", err, c.Logs())
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	conn, err := openEtcd(ctx, c.EtcdAddrs(1)[0])
	if err != nil {
		return 0, 0, err
	}
	defer conn.close()
	if err := conn.set(ctx, "ready", nil); err != nil {
		return 0, 0, err
	}
	count := func(pattern string) int {
		files, _ := filepath.Glob(filepath.Join(data, "?", pattern)) // the pattern is valid
		return len(files)
	}
	value := slices.Repeat([]byte("v"), largeValue)
	for k := range maxWrites {
		began := time.Now()
		if err := conn.set(ctx, fmt.Sprint("file", k), value); err != nil && !isEtcd {
			return 0, 0, fmt.Errorf("write %d: %w\n%s", k+1, err, c.Logs())
		}
		took, switched := time.Since(began).Seconds(), count("journal.[0-9]*")
		if count("journal.new")+switched == 0 {
			before = max(before, took)
		} else {
			beside = max(beside, took)
		}
		if switched >= 3 || (isEtcd && k == etcdWrites) {
			return before, beside, nil
		}
	}
	return 0, 0, errors.New("the new segments are never complete")
}
