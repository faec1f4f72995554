package faults

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/journal/segments"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// PowerCuts cuts the power of all hosts in each round, while clients write and some disks fail, are full or stall.
func PowerCuts(hosts int, storage Storage, rounds int) Scenario {
	sc := Scenario{Spec: Spec{Size: hosts, Storage: storage, DiskSize: smallDisk, Links: true, MayExit: true}}
	f := Fault{Name: "a power cut"}
	if storage == Durable {
		d := new(durableCuts)
		sc.Workloads = []Workload{d.mirror.start, LibraryLock(time.Minute)}
		f.Inject, f.Heal = Steps(d.cutUnderLoad, removeOldSegments, d.loseMinority, d.interruptRecovery), d.recover
	} else {
		p := new(powerCuts)
		sc.Hurried = true // the next cut may come before the journals have begun
		f.Inject, f.Heal = Steps(p.write, PowerCut(All).Inject, p.damageJournals), Steps(p.startHosts, p.check)
	}
	sc.Next = func(_ *Site, round int) (Fault, bool) { return f, round < rounds }
	return sc
}

// troubleDisks lets the disks of some hosts fail, be full or stall, from a moment within some time on. It returns when all is over.
func (s *Site) troubleDisks(within, longest time.Duration, hosts ...int) {
	var troubles sync.WaitGroup
	defer troubles.Wait()
	defer s.Pause(within)
	for _, n := range hosts {
		d := s.hosts[n].disk
		if d == nil {
			continue
		}
		kind, begin, length := []string{"failing disk", "full disk", "slow disk"}[s.Rand.IntN(3)], s.UpTo(within), s.UpTo(longest)
		s.Count(kind)
		troubles.Go(func() {
			s.Pause(begin)
			switch kind {
			case "failing disk": // each write to a new block fails, so a sync does
				d.hasFailed = true
				s.fill(filepath.Join(d.room(), "filler"), length)
			case "full disk":
				s.fill(d.filler(), length)
			default:
				if d.freeze() == nil {
					s.Pause(length)
					_ = d.thaw() // it fails if the file system has
				}
			}
		})
	}
}

// load repeats a request at each member until stop is called. Any may fail with the power.
func (s *Site) load(request func(context.Context, *client.Client) error) (stop func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	var clients sync.WaitGroup
	clients.Go(func() {
		_ = s.atEach(ctx, s.Members(), func(cl *client.Client, _ int) error {
			for ctx.Err() == nil {
				if request(ctx, cl) != nil {
					Pause(ctx, restartDelay)
				}
			}
			return nil
		})
	})
	return func() {
		cancel()
		clients.Wait()
	}
}

// powerCuts are those without -durable. Hosts come back in any order. Some have lost their disk, some have an old journal, the
// end of some journals is missing, and now and then one has the journal of another cluster. Then there must be one cluster,
// with exactly the data of the newest journal, and with higher revs.
type powerCuts struct {
	old     []byte // an earlier journal of some host
	foreign int    // the host that has the journal of another cluster, or 0
	want    cluster.JournalState
	newest  int64 // the newest rev that a client has seen
}

func (p *powerCuts) write(s *Site, order []int) error {
	stop := s.load(func(ctx context.Context, cl *client.Client) error {
		path := fmt.Sprintf("/w/%d/%d", rand.IntN(20), rand.IntN(20))
		if rand.IntN(5) == 0 {
			return cl.Del(ctx, path, client.Clobber)
		}
		rev, err := cl.Set(ctx, path, client.Clobber, fmt.Appendf(nil, "%x", rand.Uint64()))
		if err == nil {
			s.NoteWrite(rev)
		}
		return err
	})
	s.troubleDisks(s.UpTo(2500*time.Millisecond), 700*time.Millisecond, order[:s.Rand.IntN(len(order)+1)]...)
	stop()
	p.newest = slices.Max(append([]int64{p.newest}, s.writes.revs...))
	return nil
}

// logsFrom returns a function for all that the members log from now on.
func (s *Site) logsFrom() func() string {
	before := map[int]int{}
	for _, n := range s.Members() {
		before[n] = len(s.Cluster.Log(n))
	}
	return func() (all string) {
		for n, length := range before {
			all += s.Cluster.Log(n)[length:]
		}
		return all
	}
}

func (p *powerCuts) startHosts(s *Site, order []int) error {
	logs := s.logsFrom()
	for _, n := range order {
		var late []int // where a link leads to the journal, the programs wait for its disk
		if s.isLinked(n) && s.Rand.IntN(2) == 0 {
			s.Count("late disk")
			late = []int{n}
		}
		if err := s.eachDisk(late, (*disk).unmount); err != nil {
			return err
		}
		s.Start(n)
		s.Pause(s.UpTo(400 * time.Millisecond))
		if err := s.eachDisk(late, (*disk).mount); err != nil {
			return err
		}
	}
	if p.foreign == 0 || p.want.Rev == 0 { // without another journal, no host has a reason to complain
		return nil
	}
	err := s.Await("a log names the journal of another cluster", func(context.Context) error {
		switch text := logs(); {
		case strings.Contains(text, "cluster founded"):
			return Violation("a cluster was founded, although there are journals of two")
		case !strings.Contains(text, "two hosts have journals of different clusters"):
			return errors.New("none does")
		}
		return nil
	})
	if err != nil {
		return err
	}
	remedy := VolumeLost(Host(p.foreign))
	return Steps(remedy.Inject, remedy.Heal)(s, order)
}

func (p *powerCuts) check(s *Site, order []int) error {
	delete(p.want.Files, "/ctl/origin")
	ids := make([]string, len(order))
	err := s.Await("each host has joined", func(ctx context.Context) error {
		return s.atEach(ctx, order, func(cl *client.Client, n int) error {
			id, rev, idErr := cl.Get(ctx, "@cluster", client.Now)
			files, err := walk(ctx, cl, "/**", client.Now)
			has := map[string]string{}
			for _, f := range files {
				if !strings.HasPrefix(f.Path, "/ctl/") {
					has[f.Path] = string(f.Body)
				}
			}
			ids[n-1] = string(id)
			switch err := errors.Join(idErr, err); {
			case err != nil:
				return err
			case rev <= p.newest:
				return Violation("it is at rev %d, and clients have seen rev %d", rev, p.newest)
			case !maps.Equal(has, p.want.Files):
				return Violation("it has %v, and the newest journal, at rev %d, has %v", has, p.want.Rev, p.want.Files)
			}
			return nil
		})
	})
	if err == nil && len(slices.Compact(slices.Clone(ids))) > 1 {
		return fmt.Errorf("there are several clusters: %v", ids)
	}
	return err
}

// durableCuts must be only pauses. The power fails while clients write and read, sometimes while a quorum of the disks stalls,
// or during the recovery before. Afterwards a minority of the hosts stays off, or has an empty disk, or none.
type durableCuts struct {
	mirror    mirror
	off       []int // hosts that stay off until the cluster has recovered
	unmounted []int // hosts whose disk is missing until then
	mayLose   bool  // all disks counted before the last power cut, so the cluster can do without a minority of them
}

// someMinority returns fewer than half of the hosts, and perhaps none.
func (s *Site) someMinority() []int {
	hosts := s.Members()
	s.Rand.Shuffle(len(hosts), func(a, b int) { hosts[a], hosts[b] = hosts[b], hosts[a] })
	return hosts[:s.Rand.IntN((len(hosts)+1)/2)]
}

func (d *durableCuts) cutUnderLoad(s *Site, order []int) error {
	defer s.load(d.mirror.write)()
	defer s.load(d.mirror.read)()
	var troubled []int
	if len(d.unmounted) == 0 { // otherwise a node may not have noticed yet that it has another disk
		troubled = s.someMinority()
	}
	s.troubleDisks(500*time.Millisecond+s.UpTo(2*time.Second), 2*time.Second, troubled...)
	d.mayLose = len(d.unmounted) == 0 && !slices.ContainsFunc(troubled, func(n int) bool { return s.hasDisks() && s.hosts[n].disk.hasFailed })
	if s.hasDisks() && s.Rand.IntN(3) == 0 { // the nodes apply writes which the power cut may take back
		s.Count("stalled quorum")
		stalled := without(order, s.someMinority()...)
		err := s.eachDisk(stalled, (*disk).freeze)
		s.Pause(100*time.Millisecond + s.UpTo(500*time.Millisecond))
		s.kill(order...)
		if err := errors.Join(err, s.eachDisk(stalled, (*disk).thaw)); err != nil { // a frozen file system cannot be unmounted
			return err
		}
	}
	return s.CutPower(order...)
}

// removeOldSegments makes room: these disks are far smaller than what a journal retains.
func removeOldSegments(s *Site, order []int) error {
	const kept = 3
	for _, n := range order {
		names, err := segments.List(s.journal(n))
		for _, name := range names[:max(0, len(names)-kept)] {
			err = errors.Join(err, os.Remove(name))
		}
		if err != nil {
			return err
		}
	}
	return s.syncDisks(order...)
}

func (d *durableCuts) loseMinority(s *Site, _ []int) (err error) {
	d.off, d.unmounted = nil, nil
	if !d.mayLose {
		return nil
	}
	for _, n := range s.someMinority() {
		switch dice := s.Rand.IntN(5); {
		case dice == 0 && s.hasDisks():
			s.Count("missing disk")
			d.unmounted = append(d.unmounted, n)
		case dice < 3:
			s.Count("host stays off")
			d.off = append(d.off, n)
		default:
			s.Count("empty disk")
			err = errors.Join(err, s.Empty(n))
		}
	}
	return errors.Join(err, s.eachDisk(d.unmounted, (*disk).unmount))
}

func (s *Site) startInTurn(hosts []int) {
	for _, n := range hosts {
		s.Start(n)
		s.Pause(s.UpTo(300 * time.Millisecond))
	}
}

func (d *durableCuts) interruptRecovery(s *Site, order []int) error {
	if len(d.unmounted) > 0 || s.Rand.IntN(4) > 0 {
		return nil
	}
	s.Count("further power cut during a recovery")
	s.startInTurn(without(order, d.off...))
	s.Pause(s.UpTo(1500 * time.Millisecond))
	return s.CutPower(order...)
}

// recover checks the cluster without the missing hosts and disks, and then returns them. All must count again by themselves.
func (d *durableCuts) recover(s *Site, order []int) error {
	on := without(order, d.off...)
	s.startInTurn(on)
	if err := d.mirror.check(on...); err != nil {
		return err
	}
	s.startInTurn(d.off)
	return s.eachDisk(d.unmounted, (*disk).mount)
}

// PowerCutsCommand cuts the power of a cluster of three hosts, and of one of five.
func PowerCutsCommand(flags *flag.FlagSet) func(e2e.Binaries, uint64) error {
	rounds := flags.Int("rounds", 100, "how many power cuts of each cluster")
	hosts := flags.Int("hosts", 0, "how many hosts; 0: one cluster of three and one of five")
	durable := flags.Bool("durable", false, "test durable clusters: nothing that a client has seen may be missing, and locks and watches continue")
	separate := flags.Bool("separate", false, "let doozer journal keep the journals, as a process of its own on each host")
	return func(bins e2e.Binaries, seed uint64) error {
		sizes := []int{3, 5}
		if *hosts > 0 {
			sizes = []int{*hosts}
		}
		for _, size := range sizes {
			sc := PowerCuts(size, Journal, *rounds)
			if *durable {
				sc = PowerCuts(size, Durable, *rounds)
			}
			sc.Recorders = *separate
			var back []time.Duration
			sc.After = func(_ *Site, r Round) error {
				back = append(back, r.Back.Round(time.Millisecond))
				if len(back)%10 == 0 {
					fmt.Fprintf(os.Stderr, "%d hosts: %d of %d rounds\n", size, len(back), *rounds)
				}
				return nil
			}
			r, err := sc.Run(bins, seed)
			if err != nil || len(back) == 0 {
				return errors.Join(fmt.Errorf("%d hosts: %v", size, r), err)
			}
			fmt.Printf("%d hosts: %v; back after %v on average, %v at most\n", size, r, mean(back).Round(time.Millisecond), slices.Max(back))
		}
		return nil
	}
}
