package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/need"
)

// A site has all hosts of a cluster. When its power fails, every process ends at once.
type site struct {
	c   *cluster.Cluster
	r   *rand.Rand
	dir string

	flags    []string // of each doozerd
	separate bool     // doozer journal keeps the journals, and not doozerd

	disks   []*disk             // of the hosts; nil if this system lets us mount nothing
	running map[int][]*exec.Cmd // by host
	old     []byte              // an earlier journal of some host

	acknowledged []int64 // the revs of all writes of this round
	stored       []int64 // up to which rev the servers have said that the journal of each host has everything
	broken       []bool  // the disk of each host has failed in this round

	newest   int64          // the newest rev that a client has seen
	counts   map[string]int // how often each accident has happened
	writes   atomic.Int64
	checked  int           // journals that had to have what was called stored
	downtime time.Duration // the sum of all rounds
	longest  time.Duration
}

func newSite(c *cluster.Cluster, r *rand.Rand) (*site, error) {
	dir, err := os.MkdirTemp("", "doozer-journals-")
	if err != nil {
		return nil, err
	}
	b := &site{c: c, r: r, dir: dir, running: map[int][]*exec.Cmd{}, counts: map[string]int{}}
	for _, n := range cluster.UpTo(c.Hosts) {
		if err := os.Mkdir(filepath.Dir(b.journal(n)), 0o700); err != nil {
			return b, err
		}
		if isLinked(n) {
			if err := errors.Join(os.Symlink(b.journal(n), b.path(n)), os.WriteFile(b.journal(n), nil, 0o600)); err != nil {
				return b, err
			}
		}
	}
	return b, b.makeDisks()
}

// makeDisks gives each host a disk of its own.
func (b *site) makeDisks() error {
	if !cluster.HaveHosts() || command("losetup", "-f") != nil {
		return need.Report("loop devices in a mount namespace: processes are killed, but no disk loses power")
	}
	if err := command("mount", "--make-rshared", "/"); err != nil { // a host sees disks that are mounted after its start
		return err
	}
	for _, n := range cluster.UpTo(b.c.Hosts) {
		d, err := newDisk(filepath.Dir(b.journal(n)))
		if err != nil {
			return err
		}
		b.disks = append(b.disks, d)
		if err := d.mount(); err != nil {
			return err
		}
		if isLinked(n) {
			if err := os.WriteFile(b.journal(n), nil, 0o600); err != nil {
				return err
			}
		}
	}
	return nil
}

func (b *site) close() {
	b.end(cluster.UpTo(b.c.Hosts)...)
	for _, d := range b.disks {
		d.close()
	}
	os.RemoveAll(b.dir)
}

// isLinked reports whether the programs of a host get a link to the journal.
func isLinked(n int) bool { return n%2 == 0 }

// journal returns the journal of a host, and path what the programs get for it.
func (b *site) journal(n int) string {
	return filepath.Join(b.dir, fmt.Sprint("disk", n), "journal")
}

func (b *site) path(n int) string {
	if isLinked(n) {
		return filepath.Join(b.dir, fmt.Sprint("link", n))
	}
	return b.journal(n)
}

func (b *site) log(n int) string { return filepath.Join(b.dir, fmt.Sprint("log", n)) }

func (b *site) logs() string {
	var all strings.Builder
	for _, n := range cluster.UpTo(b.c.Hosts) {
		text, _ := os.ReadFile(b.log(n))
		fmt.Fprintf(&all, "--- host %d\n%s", n, text[max(0, len(text)-6000):])
	}
	return all.String()
}

// round starts all hosts, checks what they have, writes for a while, and cuts the power.
func (b *site) round() error {
	foreign := b.damageJournals()
	if err := b.syncDisks(); err != nil {
		return err
	}
	want, err := b.newestState()
	if err != nil {
		return err
	}
	for _, n := range cluster.UpTo(b.c.Hosts) {
		os.Remove(b.log(n))
	}
	begin := time.Now()
	for _, k := range b.r.Perm(b.c.Hosts) {
		// Where a link leads to the journal, the programs wait for its disk.
		isLate := b.disks != nil && isLinked(k+1) && b.r.IntN(2) == 0
		if isLate {
			b.counts["late disk"]++
			if err := b.disks[k].unmount(); err != nil {
				return err
			}
		}
		if err := b.startHost(k + 1); err != nil {
			return err
		}
		wait(time.Duration(b.r.IntN(400)) * time.Millisecond)
		if isLate {
			if err := b.disks[k].mount(); err != nil {
				return err
			}
		}
	}
	if foreign > 0 {
		if err := b.removeForeign(foreign); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), e2e.Patience)
	defer cancel()
	if err := b.check(ctx, want); err != nil {
		return err
	}
	took := time.Since(begin)
	b.downtime, b.longest = b.downtime+took, max(b.longest, took)
	b.write(time.Duration(b.r.IntN(2500)) * time.Millisecond)
	return b.cutPower()
}

// wait lets time pass: hosts start one after the other, and disks have faults for a while.
func wait(d time.Duration) { <-time.After(d) }

func (b *site) startHost(n int) error {
	log, err := os.OpenFile(b.log(n), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	for _, cmd := range b.commands(n) {
		cmd.Stderr = log
		if err := cmd.Start(); err != nil {
			return err
		}
		b.running[n] = append(b.running[n], cmd)
	}
	return nil
}

// commands returns what runs on a host.
func (b *site) commands(n int) []*exec.Cmd {
	if b.separate {
		node := b.c.DaemonCommand(n, b.path(n))
		node.Args = append(node.Args, b.flags...)
		return []*exec.Cmd{cluster.Repeated(node), b.c.JournalCommand(n, b.path(n))}
	}
	node := b.c.DaemonCommand(n, "")
	node.Args = append(append(node.Args, "-journal", b.path(n)), b.flags...)
	return []*exec.Cmd{cluster.Repeated(node)}
}

// emptyDisk replaces the disk of a host by a new one. A link needs a file, because it could lead to a disk that is not mounted.
func (b *site) emptyDisk(n int) error {
	dir := filepath.Dir(b.journal(n))
	files, err := os.ReadDir(dir)
	for _, f := range files {
		if f.Name() != "lost+found" {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, f.Name())))
		}
	}
	if isLinked(n) {
		err = errors.Join(err, os.WriteFile(b.journal(n), nil, 0o600))
	}
	return err
}

// syncDisks makes the disks store what this program has done to the journals.
func (b *site) syncDisks() error {
	for _, d := range b.disks {
		if err := command("sync", "-f", d.dir); err != nil {
			return err
		}
	}
	return nil
}

// cutPower makes all disks lose what they have not stored, and ends all processes. Then it checks that each journal has what the servers
// have called stored.
func (b *site) cutPower() error {
	for _, d := range b.disks {
		if err := d.cutPower(); err != nil {
			return err
		}
	}
	b.end(cluster.UpTo(b.c.Hosts)...)
	for _, d := range b.disks {
		if err := errors.Join(d.unmount(), d.mount()); err != nil {
			return err
		}
	}
	slices.Sort(b.acknowledged)
	for _, n := range cluster.UpTo(b.c.Hosts) {
		behind, _ := slices.BinarySearch(b.acknowledged, b.stored[n-1]+1)
		if behind == 0 || b.broken[n-1] {
			continue
		}
		s, err := cluster.ReadJournal(b.journal(n))
		if err != nil {
			return fmt.Errorf("host %d: %w", n, err)
		}
		if last := b.acknowledged[behind-1]; s.Rev < last {
			return fmt.Errorf("the journal of host %d ends at rev %d, and the servers have called rev %d stored, with a write at %d", n, s.Rev, b.stored[n-1], last)
		}
		b.checked++
	}
	return nil
}

// kill kills all processes of some hosts at the same moment.
func (b *site) kill(hosts ...int) {
	for _, n := range hosts {
		for _, cmd := range b.running[n] {
			cluster.KillGroup(cmd)
		}
	}
}

// end is kill, and waits until the processes have exited.
func (b *site) end(hosts ...int) {
	b.kill(hosts...)
	for _, n := range hosts {
		for _, cmd := range b.running[n] {
			_ = cmd.Wait() // it was killed
		}
		delete(b.running, n)
	}
}

// damageJournals spoils some journals while the power is off. The first host always has a good one. It returns the host that has
// the journal of another cluster, or 0.
func (b *site) damageJournals() (foreign int) {
	newest, _ := b.newestState() // round reports the error
	for _, n := range cluster.UpTo(b.c.Hosts) {
		text, err := os.ReadFile(b.journal(n))
		if err != nil || len(text) == 0 {
			continue
		}
		happens := func(what string) { b.counts[what]++ }
		switch k := b.r.IntN(16); {
		case k < 4:
			happens("end missing")
			text = text[:len(text)-b.r.IntN(min(len(text)-stateSize(text), 300)+1)]
		case n == 1:
			continue
		case k < 6:
			happens("empty disk")
			if err := b.emptyDisk(n); err != nil {
				panic(err)
			}
			continue
		case k < 8 && b.old != nil && strings.Contains(newest.Files["/ctl/origin"], clusterOf(b.old)+" "): // else it would be one of another cluster
			happens("old journal")
			text = b.old
		case k == 8 && foreign == 0 && b.r.IntN(3) == 0:
			happens("journal of another cluster")
			foreign, text = n, foreignJournal()
		default:
			if b.r.IntN(4) == 0 {
				b.old = text
			}
			continue
		}
		if err := os.WriteFile(b.journal(n), text, 0o600); err != nil {
			panic(err)
		}
	}
	return foreign
}

// clusterOf returns the id of the cluster of a journal.
func clusterOf(text []byte) string {
	r, err := journal.NewReader(bytes.NewReader(text))
	if err != nil {
		return "?"
	}
	return r.Header().Cluster
}

// stateSize returns the size of the state with which a journal begins. It was on the disk before the journal got its name.
func stateSize(text []byte) int {
	r, err := journal.NewReader(bytes.NewReader(text))
	for err == nil {
		var record journal.Record
		if record, err = r.Next(); record.Kind == journal.StateEnd {
			return int(r.Offset())
		}
	}
	return len(text)
}

// newestState returns the newest state in the journals. Each recovery leads to higher revs.
func (b *site) newestState() (newest cluster.JournalState, err error) {
	for _, n := range cluster.UpTo(b.c.Hosts) {
		s, err := cluster.ReadJournal(b.journal(n))
		if err != nil {
			return s, fmt.Errorf("host %d: %w", n, err)
		}
		if s.Cluster != foreignCluster && s.Rev >= newest.Rev {
			newest = s
		}
	}
	return newest, nil
}

// removeForeign waits until a host has logged that there is the journal of another cluster. Then it does what the log says.
func (b *site) removeForeign(n int) error {
	const words = "two hosts have journals of different clusters"
	if s, err := b.newestState(); err != nil || s.Rev == 0 {
		return err // no other journal, so no host has a reason to complain
	}
	for end := time.Now().Add(30 * time.Second); !strings.Contains(b.logs(), words); wait(50 * time.Millisecond) {
		if time.Now().After(end) {
			return errors.New("no log names the journal of another cluster")
		}
	}
	if strings.Contains(b.logs(), "cluster founded") {
		return errors.New("a cluster was founded, although there are journals of two")
	}
	b.end(n)
	if err := errors.Join(b.emptyDisk(n), b.syncDisks()); err != nil {
		return err
	}
	return b.startHost(n)
}

// check checks that all hosts are in one cluster, which has these files.
func (b *site) check(ctx context.Context, want cluster.JournalState) error {
	ids := map[string]bool{}
	for _, n := range cluster.UpTo(b.c.Hosts) {
		cl, err := b.dial(ctx, n)
		if err != nil {
			return fmt.Errorf("host %d: %w", n, err)
		}
		defer cl.Close()
		id, rev, err := cl.Get(ctx, "@cluster", client.Now)
		if err != nil {
			return fmt.Errorf("host %d: %w", n, err)
		}
		if ids[string(id)] = true; rev <= b.newest {
			return fmt.Errorf("host %d is at rev %d, and clients have seen rev %d", n, rev, b.newest)
		}
		if err := compare(ctx, cl, want); err != nil {
			return fmt.Errorf("host %d: %w", n, err)
		}
	}
	if len(ids) > 1 {
		return fmt.Errorf("there are %d clusters", len(ids))
	}
	return nil
}

// dial connects to a host as soon as it has joined.
func (b *site) dial(ctx context.Context, n int) (*client.Client, error) {
	for {
		cl, err := b.c.Dial(ctx, n)
		if err == nil {
			if _, err = cl.Rev(ctx); err == nil {
				return cl, nil
			}
			cl.Close()
		}
		if ctx.Err() != nil {
			return nil, err
		}
		wait(10 * time.Millisecond)
	}
}

func compare(ctx context.Context, cl *client.Client, want cluster.JournalState) error {
	found := 0
	for e, err := range cl.Walk(ctx, "/**", client.Now) {
		if err != nil {
			return err
		}
		if strings.HasPrefix(e.Path, "/ctl/") {
			continue
		}
		if body, ok := want.Files[e.Path]; !ok || body != string(e.Body) {
			return fmt.Errorf("%s is %q, and the newest journal, at rev %d, has %q", e.Path, e.Body, want.Rev, body)
		}
		found++
	}
	if delete(want.Files, "/ctl/origin"); found != len(want.Files) {
		return fmt.Errorf("there are %d files, and the newest journal, at rev %d, has %d", found, want.Rev, len(want.Files))
	}
	return nil
}

// write lets one client for each host write for some time.
func (b *site) write(length time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), length)
	defer cancel()
	var working sync.WaitGroup
	newest := make([]int64, b.c.Hosts)
	revs := make([][]int64, b.c.Hosts)
	b.stored, b.broken = make([]int64, b.c.Hosts), make([]bool, b.c.Hosts)
	for k := range b.disks {
		if trouble := b.r.IntN(6); trouble < 3 {
			b.counts[[]string{"failing disk", "full disk", "slow disk"}[trouble]]++
			b.broken[k] = trouble == 0
			begin, last := time.Duration(b.r.Int64N(int64(length)+1)), time.Duration(b.r.IntN(700))*time.Millisecond
			working.Go(func() {
				wait(begin)
				d := b.disks[k]
				[]func(time.Duration){d.fail, d.beFull, d.stop}[trouble](last)
			})
		}
	}
	for _, n := range cluster.UpTo(b.c.Hosts) {
		seed := b.r.Uint64()
		working.Go(func() {
			r := rand.New(rand.NewPCG(seed, 1))
			cl, err := b.dial(ctx, n)
			if err != nil {
				return
			}
			defer cl.Close()
			for count := 0; ctx.Err() == nil; count++ {
				if count%50 == 0 {
					b.noteStored(ctx, cl, n)
				}
				path := fmt.Sprintf("/w/%d/%d", r.IntN(20), r.IntN(20))
				var rev int64
				if r.IntN(5) == 0 {
					err = cl.Del(ctx, path, client.Clobber)
				} else {
					rev, err = cl.Set(ctx, path, client.Clobber, fmt.Appendf(nil, "%x", r.Uint64()))
				}
				if err == nil {
					newest[n-1] = max(newest[n-1], rev)
					revs[n-1] = append(revs[n-1], rev)
					b.writes.Add(1)
				}
			}
		})
	}
	working.Wait()
	for _, rev := range newest {
		b.newest = max(b.newest, rev)
	}
	b.acknowledged = slices.Concat(revs...)
}

// noteStored notes what a server says of the journal of its host.
func (b *site) noteStored(ctx context.Context, cl *client.Client, n int) {
	var status struct {
		Journals []struct {
			Name   string
			Stored int64
		}
	}
	if text, err := cl.Status(ctx); err == nil && json.Unmarshal(text, &status) == nil {
		for _, j := range status.Journals {
			if strings.HasSuffix(j.Name, ":"+b.path(n)) {
				b.stored[n-1] = j.Stored
			}
		}
	}
}
