package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
	"github.com/ha/doozerd/peer"
)

const (
	largeValue = 1_000_000

	slowSpan      = 3 * time.Second       // of a round; it ends when the last write that has begun by then is answered
	uploadSpan    = 9 * time.Second       // the same if slow hosts write large values: a round must have several of them
	smallInterval = 10 * time.Millisecond // between two small writes at the healthy host
	smallPause    = 5 * time.Millisecond  // after a write at another host
	largePause    = time.Second
	slowTimeout   = 15 * time.Second
	longestFloor  = 600 // ms for a small write at a healthy node
	transferRatio = 1.5 // a large write may take so many times as long as its copies need on the link
)

var (
	farLink     = cluster.SlowLink{RoundTrip: 150 * time.Millisecond}
	lossyLink   = cluster.SlowLink{RoundTrip: 150 * time.Millisecond, Loss: 0.03}
	thinLink    = cluster.SlowLink{Rate: 10e6}
	bloatedLink = cluster.SlowLink{Rate: 10e6, Queue: time.Second}
)

// A slowCase has slow links before the last hosts of a durable cluster. A client writes small values at host 1.
type slowCase struct {
	name         string
	hosts, slow  int
	link         cluster.SlowLink
	atSlowHosts  int // bytes of each write at the slow hosts; 0 means that they are idle
	atSecondHost int // the same for host 2
}

func measureFarVoters(r *report.Run) error {
	return compareSlowCases(r, []slowCase{
		{"150 ms away, idle", 5, 1, farLink, 0, 0},
		{"150 ms away, writes", 5, 1, farLink, cluster.BodySize, 0},
		{"150 ms away, 3 % loss, writes", 5, 1, lossyLink, cluster.BodySize, 0},
		{"two are 150 ms away, write", 5, 2, farLink, cluster.BodySize, 0},
	})
}

func measureThinVoters(r *report.Run) error {
	return errors.Join(
		compareSlowCases(r, []slowCase{{"10 Mbit/s, writes 1 MB, 3 hosts", 3, 1, thinLink, largeValue, 0}}),
		compareSlowCases(r, []slowCase{
			{"10 Mbit/s, another writes 1 MB", 5, 1, thinLink, 0, largeValue},
			{"full queue, another writes 1 MB", 5, 1, bloatedLink, 0, largeValue},
			{"10 Mbit/s, writes 1 MB", 5, 1, thinLink, largeValue, 0},
			{"full queue, writes 1 MB", 5, 1, bloatedLink, largeValue, 0},
			{"two have 10 Mbit/s, write 1 MB", 5, 2, thinLink, largeValue, 0},
			{"all have 10 Mbit/s, one writes 1 MB", 5, 5, thinLink, 0, largeValue},
		}))
}

// An etcdSystem is a cluster with a client of etcd beside each host.
type etcdSystem struct {
	*cluster.Cluster
	clients   []*etcd.Client
	hasLeader bool
}

// useCubic gives the hosts the congestion control that is the default of Linux, whatever this machine has.
const useCubic = `for n in $(seq $founders); do on $n ip route change $net.0/24 dev eth0 congctl cubic; done`

// startEtcdSystem starts a durable cluster that can have lines. launch is one of [cluster.EtcdFunctions].
func startEtcdSystem(bins e2e.Binaries, hosts int, launch string) (*etcdSystem, error) {
	c, err := cluster.New(bins, cluster.Options{Hosts: hosts, Flags: noWeb, Lines: true, Env: []string{"durable=1", "fsync="}})
	if err != nil {
		return nil, err
	}
	s := &etcdSystem{Cluster: c, hasLeader: launch == "startEtcd"}
	if _, err := c.Sh(useCubic + cluster.EtcdFunctions + launch + " $(seq $founders)"); err != nil {
		defer s.close()
		return nil, fmt.Errorf("%w\n%s", err, c.Logs())
	}
	for _, addr := range c.EtcdAddrs(hosts) {
		client, err := etcd.New(etcd.Config{Endpoints: []string{addr}, Logger: zap.NewNop()})
		if err != nil {
			s.close()
			return nil, err
		}
		s.clients = append(s.clients, client)
	}
	return s, nil
}

func (s *etcdSystem) close() {
	for _, client := range s.clients {
		client.Close()
	}
	s.Close()
}

// prepare waits until each host takes writes. It makes host 1 the leader of etcd, which is the best case for etcd.
func (s *etcdSystem) prepare() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var first uint64
	for k, client := range s.clients {
		if _, err := client.Put(ctx, "ready", ""); err != nil {
			return fmt.Errorf("host %d: %w", k+1, err)
		}
		if !s.hasLeader {
			continue
		}
		status, err := client.Status(ctx, client.Endpoints()[0])
		switch {
		case err != nil:
			return err
		case k == 0:
			first = status.Header.MemberId
		case status.Leader == status.Header.MemberId:
			if _, err := client.MoveLeader(ctx, first); err != nil {
				return err
			}
		}
	}
	return nil
}

// compareSlowCases measures cases with the same number of hosts beside etcd, or beside the baseline if there is one.
func compareSlowCases(r *report.Run, cases []slowCase) error {
	cases = slices.DeleteFunc(cases, func(c slowCase) bool { return !r.Wants(c.name + ":") })
	if len(cases) == 0 || !haveControl(r) {
		return nil
	}
	theirBins, theirLaunch := r.Bins, "startEtcd"
	if *baseline != "" {
		old, err := baselinePrograms()
		if err != nil {
			return err
		}
		theirBins, theirLaunch = old, "serve"
	}
	if !cluster.HaveHosts() {
		return errors.New("slow links need network namespaces, which this process cannot make")
	}
	ours, err := startEtcdSystem(r.Bins, cases[0].hosts, "serve")
	if err != nil {
		return err
	}
	defer ours.close()
	theirs, err := startEtcdSystem(theirBins, cases[0].hosts, theirLaunch)
	if err != nil {
		return err
	}
	defer theirs.close()
	for _, c := range cases {
		if err := c.compare(r, [2]*etcdSystem{ours, theirs}); err != nil {
			return fmt.Errorf("%s: %w\n%s", c.name, err, ours.Logs())
		}
	}
	return nil
}

// rounds is higher for a link that loses packets, because a single loss can determine the p99 of a round.
func (c slowCase) rounds() int {
	if c.link.Loss > 0 {
		return 3 * rounds
	}
	return fewRounds()
}

func (c slowCase) compare(r *report.Run, systems [2]*etcdSystem) error {
	var p99s, longest, large [2][]float64
	var failed [2]int
	for range c.rounds() {
		for which, s := range systems {
			small, other, err := c.measure(s)
			if err != nil {
				return err
			}
			failed[which] += small.failed + other.failed
			p99s[which] = append(p99s[which], small.took[len(small.took)*99/100])
			longest[which] = append(longest[which], slices.Max(small.took))
			large[which] = append(large[which], slices.Max(append(other.took, 0))/1000)
		}
	}
	compared := func(what, unit string, results [2][]float64) report.Comparison {
		return report.Comparison{What: c.name + ": " + what, Unit: unit, Ours: results[0], Theirs: results[1]}
	}
	if c.slow < c.hosts {
		r.Add(compared("p99", "ms", p99s).Figure())
		r.Add(compared("longest", "ms", longest).Figure().MedianAtMost(longestFloor, "ms", longest[0]))
	}
	if c.atSlowHosts == largeValue || c.slow == c.hosts {
		transfer := float64(c.hosts-1) * 8 * largeValue / c.link.Rate
		r.Add(compared("that write", "s", large).Figure().MedianAtMost(transferRatio*transfer, "s", large[0]))
	}
	r.Add(report.AtMost(c.name+": failed writes", 0, failed[0], "%d", fmt.Sprintf(" against %d", failed[1])))
	return nil
}

// latencies are those of some writes, sorted, in milliseconds. They include the writes that have failed.
type latencies struct {
	took   []float64
	failed int
}

// measure runs one round. It returns the latencies at host 1, and those at the other hosts.
func (c slowCase) measure(s *etcdSystem) (small, other latencies, err error) {
	if err := s.prepare(); err != nil {
		return small, other, err
	}
	sizes := make([]int, c.hosts)
	sizes[1] = c.atSecondHost
	for n := c.hosts - c.slow + 1; n <= c.hosts; n++ {
		s.SetSlowLink(n, c.link)
		defer s.SetSlowLink(n, cluster.SlowLink{})
		sizes[n-1] += c.atSlowHosts
	}
	time.Sleep(settlingTime())
	end := time.Now().Add(slowSpan)
	if c.atSlowHosts == largeValue {
		end = time.Now().Add(uploadSpan)
	}
	results := make([]latencies, c.hosts)
	var others errgroup.Group
	for k, size := range sizes {
		if size > 0 {
			others.Go(func() error {
				results[k] = keepWriting(s.clients[k], size, func() bool { return time.Now().After(end) })
				return nil
			})
		}
	}
	done, cancel := context.WithCancel(context.Background())
	go func() {
		_ = others.Wait() // none returns an error
		cancel()
	}()
	small = writeAtFixedRate(s.clients[0], func() bool { return done.Err() != nil && time.Now().After(end) })
	for _, l := range results {
		other.took = append(other.took, l.took...)
		other.failed += l.failed
	}
	return small, other, nil
}

// settlingTime returns how long the cluster is quiet before a round. Within two pulses, the voters have measured the new
// round trips, and used up what they have skipped ahead before. A round must begin at any time between two pulses.
func settlingTime() time.Duration { return 2*peer.DefaultPulse + rand.N(peer.DefaultPulse) }

func (l *latencies) add(took time.Duration, err error) {
	l.took = append(l.took, milliseconds(took))
	if err != nil {
		l.failed++
	}
}

func timedWrite(client *etcd.Client, value string) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(context.Background(), slowTimeout)
	defer cancel()
	began := time.Now()
	_, err := client.Put(ctx, client.Endpoints()[0], value)
	return time.Since(began), err
}

// writeAtFixedRate writes small values until it is over, and does not wait for their answers. If it did, a pause of two
// seconds would be a single sample, and p99 would hide it.
func writeAtFixedRate(client *etcd.Client, isOver func() bool) (l latencies) {
	value := string(make([]byte, cluster.BodySize))
	var mu sync.Mutex
	var writes sync.WaitGroup
	for ticks := time.Tick(smallInterval); !isOver(); <-ticks {
		writes.Go(func() {
			took, err := timedWrite(client, value)
			mu.Lock()
			defer mu.Unlock()
			l.add(took, err)
		})
	}
	writes.Wait()
	slices.Sort(l.took)
	return l
}

// keepWriting writes values of a size, with pauses, until it is over.
func keepWriting(client *etcd.Client, size int, isOver func() bool) (l latencies) {
	value, pause := string(make([]byte, size)), smallPause
	if size == largeValue {
		pause = largePause
		time.Sleep(pause / 4) // small writes are under way by then
	}
	for !isOver() {
		l.add(timedWrite(client, value))
		if !isOver() {
			time.Sleep(pause)
		}
	}
	slices.Sort(l.took)
	return l
}

// measureHealthy shows what a change of consensus costs clusters without a slow voter.
func measureHealthy(r *report.Run) error {
	if *baseline == "" {
		return nil // the part baseline says why
	}
	old, err := baselinePrograms()
	if err != nil {
		return err
	}
	for _, distance := range []time.Duration{0, siteRoundTrip} {
		if err := compareHealthy(r, old, distance); err != nil {
			return err
		}
	}
	return nil
}

func compareHealthy(r *report.Run, old e2e.Binaries, distance time.Duration) error {
	const hosts = 3
	var clusters [2]*cluster.Cluster
	for which, bins := range []e2e.Binaries{r.Bins, old} {
		c, err := cluster.StartForEtcdClients(bins, cluster.Options{Hosts: hosts, Flags: noWeb, Lines: distance > 0}, false)
		if err != nil {
			return err
		}
		defer c.Close()
		if distance > 0 {
			c.SetDistance(distance)
		}
		clusters[which] = c
	}
	for _, size := range []int{cluster.BodySize, largeValue} {
		// The first write of each client, with which it connects, is a small one.
		value := make([]byte, size)
		dial := dialLibrary(openDoozer, cluster.BodySize, func(c *libraryClient) error { return c.set(c.ctx, c.key, value) })
		compare := compareRates
		if size == largeValue {
			compare = compareBursts
		}
		for _, clients := range []int{1, manyClients} {
			ours, theirs := system{clusters[0], dial, clusters[0].Addrs(hosts)}, system{clusters[1], dial, clusters[1].Addrs(hosts)}
			what := fmt.Sprintf("writes of %d bytes, %s, %v between hosts", size, counted(clients, "client"), distance)
			if err := compare(r, what, 0.9, clients, ours, theirs); err != nil {
				return err
			}
		}
	}
	return nil
}
