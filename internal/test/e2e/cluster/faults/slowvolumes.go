package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/need"
)

const (
	slowVolumes     = "slow volumes" // begins the name of the fault
	slowVolumeSeeds = 6              // seeds that are multiples of this number have slow volumes

	// A segment ends after an eighth of this size. A slow volume then needs 13 s for the snapshot, and a write fails after 10 s.
	slowJournalSize = "200MiB"

	segmentDir    = dataDir + "/large"
	segmentValue  = 1_000_000 // bytes
	segmentWrites = 64        // the snapshots begin after 26 writes, and are stored after about 55
)

// chooseVolumes returns the run on slow volumes if the options or the seed ask for it, and otherwise c.
func (c Chaos) chooseVolumes(seed uint64) (Chaos, error) {
	isAsked := len(c.Only) == 1 && strings.Contains(c.Only[0], slowVolumes)
	isDrawn := len(c.Only) == 0 && seed%slowVolumeSeeds == 0
	if !isAsked && !isDrawn {
		return c, nil
	}
	if err := cluster.CheckSlowVolumes(); err != nil {
		if isAsked {
			return c, err
		}
		return c, need.Report(fmt.Sprintf("slow volumes, so seed %d runs without them: %v", seed, err))
	}
	c.Storage, c.SlowDisks = Durable, true
	c.Rate, c.Delays = 0, false // only the volumes are slow
	c.Megabytes, c.Files = 1, 100
	c.Only = []string{slowVolumes, PowerCut(All).Name} // after the power cut, the model checks what the new segments have stored
	c.Rounds = min(c.Rounds, len(c.Only))
	return c, nil
}

// NewSegments writes large values, one after the other, so that all hosts begin a new segment at the same time. Small values
// follow until the segments are complete, which would take minutes beside large ones. No host fails, so no write may fail and no
// master may end. The hosts must not have had a fault before, because their segments would differ.
func (m *Model) NewSegments() Fault {
	write := func(s *Site, order []int) error {
		return s.at(s.ctx, order[0], func(cl *client.Client) error { return m.fillSegments(cl, order) })
	}
	return Fault{
		Name:   slowVolumes + ": all hosts begin a new segment",
		Inject: Steps(write, CheckClients),
		Needs:  func(s *Site) bool { return s.SlowDisks },
	}
}

func (m *Model) fillSegments(cl *client.Client, hosts []int) error {
	s := m.s
	before := make([]os.FileInfo, len(hosts))
	for k, n := range hosts {
		var err error
		if before[k], err = os.Stat(s.journal(n)); err != nil {
			return err
		}
	}
	mostAtOnce := 0
	for k := range segmentWrites {
		if err := m.writeOnce(cl, k, segmentValue); err != nil {
			return err
		}
		mostAtOnce = max(mostAtOnce, s.writingSegments(hosts))
	}
	if mostAtOnce < len(hosts) {
		return fmt.Errorf("only %d of %d hosts have written a new segment at the same time", mostAtOnce, len(hosts))
	}
	number := segmentWrites
	return s.Await("each host has completed its new segment", func(context.Context) error {
		number++
		if err := m.writeOnce(cl, number, 1); err != nil {
			return err
		}
		for k, n := range hosts {
			if now, err := os.Stat(s.journal(n)); err != nil || os.SameFile(now, before[k]) {
				return errors.Join(err, fmt.Errorf("host %d has not", n))
			}
		}
		s.Count("new segments at all hosts on slow volumes")
		return nil
	})
}

// writeOnce makes one attempt to write a new file, and adds it to the model.
func (m *Model) writeOnce(cl *client.Client, number, size int) error {
	s := m.s
	ctx, cancel := context.WithTimeout(s.ctx, s.Patience)
	defer cancel()
	path, value := fmt.Sprint(segmentDir, "/", number), make([]byte, size)
	for k := range value {
		value[k] = byte(s.Rand.Uint32())
	}
	began := time.Now()
	_, err := cl.Set(ctx, path, client.Missing, value)
	state := fmt.Sprintf("after %.1f s, while %d hosts write a new segment", time.Since(began).Seconds(), s.writingSegments(s.Members()))
	if err != nil {
		return Violation("the write of %s has failed %s: %w", path, state, err)
	}
	s.Note("%s is written %s", path, state)
	m.files[path] = string(value)
	return nil
}

// writingSegments returns how many of some hosts are writing a new segment.
func (s *Site) writingSegments(hosts []int) (count int) {
	for _, n := range hosts {
		if _, err := os.Stat(s.journal(n) + ".new"); err == nil {
			count++
		}
	}
	return count
}

// slowDir is where a slow disk has its image, with the limit on the rate.
func (d *disk) slowDir() string { return filepath.Join(d.room(), "slow") }

// formatSlow is format for a slow disk.
func (d *disk) formatSlow() error {
	script := cluster.SlowVolumeFunction + `slowVolume "$@"`
	if err := run("sh", "-ec", script, "sh", filepath.Join(d.room(), "fast"), d.slowDir(), d.dir); err != nil {
		return fmt.Errorf("this machine cannot make a slow volume: %w", err)
	}
	return nil
}

// mountSlow is mount for a slow disk, which cannot discard blocks.
func (d *disk) mountSlow() error {
	return run("mount", "-o", "loop", filepath.Join(d.slowDir(), "volume"), d.dir)
}
