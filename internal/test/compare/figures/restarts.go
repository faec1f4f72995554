package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// A restartCase is the data and the network of three durable hosts.
type restartCase struct {
	name       string
	keys, size int
	megabits   int
	roundTrip  time.Duration
}

var smallKeys = restartCase{"500,000 keys of 100 bytes, 1 Gbit/s", 500_000, 100, 1000, 0}

var largeValues = []restartCase{
	{"100,000 keys of 2 kB, 1 Gbit/s", 100_000, 2000, 1000, 0},
	{"25,000 keys of 2 kB, 100 Mbit/s, 20 ms", 25_000, 2000, 100, 20 * time.Millisecond},
	{"100,000 keys of 2 kB, 100 Mbit/s, 20 ms", 100_000, 2000, 100, 20 * time.Millisecond},
}

const (
	maxRestartRatio = 1.5 // of the pause to that of etcd, if a quorum restarts
	maxRestartShare = 5.0 // percent of the data that is sent, or written by a host
)

// measureRestarts takes many rounds, because etcd needs an election in only some of them.
func measureRestarts(r *report.Run) error { return compareRestarts(r, 2*rounds+1, largeValues...) }

func measureReloads(r *report.Run) error { return compareRestarts(r, fewRounds(), smallKeys) }

// compareRestarts kills one, two and three hosts, and starts them at once. The pause lasts until a new client has written.
func compareRestarts(r *report.Run, rounds int, cases ...restartCase) error {
	if !haveEtcd() {
		return nil
	}
	if !cluster.HaveHosts() {
		return errors.New("slow lines need network namespaces, which this process cannot make")
	}
	for _, k := range cases {
		if !r.Wants(k.name) {
			continue
		}
		if err := k.measure(r, rounds); err != nil {
			return fmt.Errorf("%s: %w", k.name, err)
		}
	}
	return nil
}

func (k restartCase) measure(r *report.Run, rounds int) error {
	var stores [2]*restartedStore
	for which, launch := range []string{"launchDoozerd", "launchEtcd"} {
		c, err := cluster.New(r.Bins, cluster.Options{Hosts: 3, Flags: noWeb, Lines: true, Env: []string{"launch=" + launch, "durable=1", "fsync="}})
		if err != nil {
			return err
		}
		defer c.Close()
		stores[which] = &restartedStore{Cluster: c}
		if err := stores[which].prepare(k); err != nil {
			return fmt.Errorf("%w\n%s", err, c.Logs())
		}
	}
	for hosts := 1; hosts <= 3; hosts++ {
		what := fmt.Sprintf("%d of 3 hosts restart, %s", hosts, k.name)
		if !r.Wants(what) {
			continue
		}
		var pauses, sent, written [2][]float64
		for range rounds {
			for which, s := range stores {
				c, err := s.restart(hosts)
				if err != nil {
					return fmt.Errorf("%w\n%s", err, s.Logs())
				}
				pauses[which], sent[which], written[which] = append(pauses[which], c.pause), append(sent[which], c.sent), append(written[which], c.written)
			}
		}
		pause := report.Comparison{What: what, Unit: "s", Ours: pauses[0], Theirs: pauses[1]}
		if hosts == 1 {
			r.Add(pause.Figure())
		} else {
			r.Add(pause.AtMost(maxRestartRatio))
		}
		share := func(bytes []float64) float64 { return 100 * slices.Max(bytes) / float64(k.keys*k.size) }
		r.Add(report.AtMost("sent when "+what, maxRestartShare, share(sent[0]), "%.2f %% of the data", fmt.Sprintf(" (etcd: %.2f %%)", share(sent[1]))))
		r.Add(report.AtMost("written by a host when "+what, maxRestartShare, share(written[0]), "%.2f %% of the data", fmt.Sprintf(" (etcd: %.2f %%)", share(written[1]))))
	}
	return nil
}

// A restartedStore is doozerd or etcd, with clients of etcd.
type restartedStore struct {
	*cluster.Cluster
	lines []*cluster.Line
}

// prepare starts the hosts, fills them, and then puts each behind its line.
func (s *restartedStore) prepare(k restartCase) error {
	if _, err := s.Sh(outageFunctions + "$launch 1 2 3"); err != nil {
		return err
	}
	if err := errors.Join(s.awaitAll(), s.fill(k), s.awaitAll()); err != nil {
		return err
	}
	for n := 1; n <= 3; n++ {
		s.lines = append(s.lines, s.SetLine(n, float64(k.megabits)*1e6, k.roundTrip))
	}
	return nil
}

func (s *restartedStore) fill(k restartCase) error {
	c, err := etcd.New(etcd.Config{Endpoints: s.EtcdAddrs(3), Logger: zap.NewNop()})
	if err != nil {
		return err
	}
	defer c.Close()
	const writers, batch = 4, 50
	var all errgroup.Group
	all.SetLimit(writers)
	for first := 0; first < k.keys; first += batch {
		all.Go(func() error {
			var puts []etcd.Op
			value := make([]byte, k.size)
			for i := first; i < min(first+batch, k.keys); i++ {
				rand.Read(value)
				puts = append(puts, etcd.OpPut(fmt.Sprintf("/data/%03d/%08d", i%100, i), string(value)))
			}
			_, err := c.Txn(context.Background()).Then(puts...).Commit()
			return err
		})
	}
	return all.Wait()
}

// settleTime lets work end that a host does after it has begun to serve.
const settleTime = 3 * time.Second

func (s *restartedStore) awaitAll() error {
	for _, addr := range s.EtcdAddrs(3) {
		if _, _, err := probe(openEtcd, addr); err != nil {
			return err
		}
	}
	time.Sleep(settleTime)
	return nil
}

// A restartCost has seconds and bytes. written is that of the restarted host that has written most.
type restartCost struct{ pause, sent, written float64 }

func (s *restartedStore) restart(hosts int) (c restartCost, err error) {
	before, began := sentOn(s.lines), time.Now()
	if _, err := s.Sh(outageFunctions + fmt.Sprintf("down KILL $(seq %d); $launch $(seq %[1]d)", hosts)); err != nil {
		return c, err
	}
	written, _, err := probe(openEtcd, s.EtcdAddrs(3)[2])
	if err := errors.Join(err, s.awaitAll()); err != nil {
		return c, err
	}
	c.pause, c.sent = written.Sub(began).Seconds(), float64(sentOn(s.lines)-before)
	for n := 1; n <= hosts; n++ {
		bytes, err := writtenBy(s.PID(n))
		if err != nil {
			return c, err
		}
		c.written = max(c.written, bytes)
	}
	return c, nil
}

func sentOn(lines []*cluster.Line) (bytes int64) {
	for _, l := range lines {
		bytes += l.Sent()
	}
	return bytes
}

// writtenBy returns how many bytes a process has written, to files and to sockets. The counter write_bytes would leave out
// the sockets. But it grows by a whole folio of up to 2 MiB for each small append to a file that was read from the disk.
func writtenBy(pid int) (float64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(text), "\nwchar: ")
	number, _, _ := strings.Cut(rest, "\n")
	return strconv.ParseFloat(number, 64)
}
