package faults

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
)

// Outages are restarts of a durable cluster, which applications must not notice. No program may exit or lose its role, and no
// event may be missed or repeated.
//
// All programs keep their defaults, except for the ttl and Patroni's retry_timeout. Patroni gives up as much as 2 seconds
// before that timeout, also while no server runs. So its default covers outages of 8 seconds, and a third of its ttl needs 12.
type Outages struct {
	Rounds, Hosts int
	TTL           time.Duration
	Down          time.Duration // the longest time for which hosts stay down; 0: no pauses at all
	Patroni       int           // its retry_timeout in seconds; 0: no Patroni
	Only          string        // text in the names of the outages to run
}

// minEtcdTTL leaves etcd's client the time to notice a silent host: gRPC pings only after 10 seconds.
const minEtcdTTL = 30 * time.Second

// kinds returns the outages. Each one ends when a quorum takes writes, and is healed when the other hosts are back.
func (o Outages) kinds(down Step) []Fault {
	several := func(s *Site) bool { return s.Size > 1 }
	outage := func(name string, f Fault, end, repair Step) Fault {
		f.Heal = repair
		return f.Named(name).Then(down, end)
	}
	silent := CutOff(All).And(Killed(All))
	return []Fault{
		outage("all are killed", Killed(All), Start(All), nil),
		outage("all are stopped", Stopped(All), Start(All), nil),
		outage("all are killed, two return", Killed(All), Start(Quorum), Start(One)).If(several),
		outage("one is unreachable, another crashes", CutOff(One).And(Killed(Another)), Start(Another), CutOff(One).Heal).If(several),
		outage("a power cut: no connection is closed", silent, Steps(CutOff(All).Heal, Start(All)), nil),
		outage("disks fail, then all are killed", DiskFails(All), Steps(Killed(All).Inject, Start(All)), nil),
		InTurn("a rolling restart", Restarted, Healthy).If(several),
	}
}

// Scenario returns the outages with their applications.
func (o Outages) Scenario(bins e2e.Binaries) Scenario {
	ttl := "-ttl=" + o.TTL.String()
	job := func(args ...string) []string { return append(args, announcer...) }
	sc := Scenario{Spec: Spec{Size: o.Hosts, Storage: Durable, Flags: []string{"-w", "true"}}}
	sc.Workloads = []Workload{
		allWatches(bins.Doozer), etcdctlWatch, Render, LibraryLock(o.TTL),
		holding(2, "/job**", job(bins.Doozer, "lock", ttl, "/job")...),
		holding(1, "/service", job(bins.Doozer, "hold", ttl, "/service")...),
		holding(2, "/etcd/kv/mutex*", "etcdctl", "lock", fmt.Sprint("--ttl=", int(max(o.TTL, minEtcdTTL).Seconds())), "mutex"),
		holding(2, "/master**", job(bins.Doozer, "elect", ttl, "/master", "host")...),
	}
	if o.Patroni > 0 {
		sc.Workloads = append(sc.Workloads, patroni(o.Patroni))
	}
	sc.Next = o.next
	return sc
}

func (o Outages) next(s *Site, round int) (Fault, bool) {
	var down, up time.Duration
	var began time.Time
	possible := Possible(s, o.kinds(func(s *Site, _ []int) error { s.Pause(down - time.Since(began)); return nil }), o.Only)
	if len(possible) == 0 {
		return Impossible(o.Only), true
	}
	if o.Down > 0 { // each kind comes with the longest time, with half of it, and with none
		down, up = o.Down*time.Duration(2-round/len(possible)%3)/2, o.TTL/3
	}
	if round == o.Rounds && o.Down > 0 {
		s.Pause(o.TTL * 5 / 4) // a lease that nobody has renewed since the last outage expires now
	}
	began = time.Now()
	awaitWrite := func(s *Site, _ []int) error {
		_, err := s.put("/probe", "")
		return err
	}
	return possible[round%len(possible)].Then(awaitWrite, Wait(up)), round < o.Rounds
}

// allWatches follows a busy feed, and one that changes only at the end, in each way that there is.
func allWatches(doozer string) Workload {
	return func(ctx context.Context, s *Site) (c Checks, err error) {
		quiet, quietErr := newFeed(ctx, s)
		busy, busyErr := newFeed(ctx, s)
		cl, err := s.dialConfig(ctx, client.Config{Addrs: s.Addrs(s.Members()...)})
		if err := errors.Join(quietErr, busyErr, err); err != nil {
			return c, err
		}
		quiet.followByCommand(doozer, quiet.dir+"/*")
		busy.followByCommand(doozer, busy.dir+"/*")
		busy.followByCommand(doozer, "/**")
		busy.follow("/events", busy.readEvents)
		quiet.follow("Client.Wait", func(see func(change)) error {
			for rev := quiet.first; ; rev++ {
				e, err := cl.Wait(ctx, quiet.dir+"/*", rev)
				if err != nil {
					return err
				}
				see(change{e.Path, e.Rev})
				rev = e.Rev
			}
		})
		c.Round = func() error {
			for _, w := range quiet.followers {
				if err := w.compare(nil); err != nil {
					return err
				}
			}
			return busy.check()
		}
		c.End = func() error { return inTurn(busy.check, quiet.check) }
		if err := busy.keepBusy(2 * pollInterval); err != nil {
			return c, err
		}
		return c, c.End()
	}
}

// readEvents reads /events with the default glob, and reconnects as a browser does.
func (f *feed) readEvents(see func(change)) error {
	lastID := fmt.Sprint(f.first - 1)
	for n := 0; Pause(f.ctx, pollInterval); n++ {
		r, err := http.NewRequestWithContext(f.ctx, http.MethodGet, "http://"+f.s.IP(n%f.s.Size+1)+":8000/events", nil)
		if err != nil {
			return err
		}
		r.Header = http.Header{"Accept": {"text/event-stream"}, "Last-Event-ID": {lastID}}
		response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
		if err != nil {
			continue
		}
		message := map[string]string{}
		for lines := bufio.NewScanner(response.Body); lines.Scan(); {
			if field, value, _ := strings.Cut(lines.Text(), ": "); lines.Text() != "" {
				message[field] = value
				continue
			}
			if message["event"] == "too-late" {
				return errors.Join(fmt.Errorf("too late after %s: %s", lastID, message["data"]), response.Body.Close())
			}
			var e client.Event
			if json.Unmarshal([]byte(message["data"]), &e) == nil && strings.HasPrefix(e.Path, f.dir+"/") {
				see(change{e.Path, e.Rev})
			}
			lastID = cmp.Or(message["id"], lastID)
			clear(message)
		}
		response.Body.Close()
	}
	return f.ctx.Err()
}

// etcdWatch watches a quiet key. etcdctl asks its server to cancel the watch if that runs without a quorum. Only then is it
// started again, from the old revision. The waiting etcdctl lock has a watch that does not ask for this.
const etcdWatch = `
trap 'kill $!; exit' TERM
first=$(etcdctl put -w fields quiet first | sed -n 's/"Revision" : //p') && rev=$first
while :; do
	etcdctl watch --rev "$rev" quiet 2>error.$$ &
	wait $!
	cat error.$$ >&2
	grep -q 'etcdserver: no leader' error.$$ || exit 1
	rev=$((first + 1))
	sleep 0.5
done`

func etcdctlWatch(ctx context.Context, s *Site) (Checks, error) {
	p := s.startProgram(ctx, "sh", "-c", etcdWatch)
	end := func() error {
		if _, err := s.put("/etcd/kv/quiet", "last"); err != nil {
			return err
		}
		if err := p.awaitOutput("last\n"); err != nil || p.output() == "PUT\nquiet\nfirst\nPUT\nquiet\nlast\n" {
			return err
		}
		return fmt.Errorf("etcdctl watch has printed %q", p.output())
	}
	return Checks{Round: p.checkRuns, End: end}, p.awaitOutput("first\n")
}

// OutagesCommand plays [Outages].
func OutagesCommand(flags *flag.FlagSet) func(e2e.Binaries, uint64) error {
	var o Outages
	flags.IntVar(&o.Rounds, "outages", 20, "number of outages")
	flags.IntVar(&o.Hosts, "hosts", 3, "1 or 3")
	flags.DurationVar(&o.TTL, "ttl", 30*time.Second, "of the locks; clients of etcd get at least 30s")
	flags.DurationVar(&o.Down, "down", 8*time.Second, "the longest time until hosts are started again; the recovery comes on top")
	flags.IntVar(&o.Patroni, "patroni", 0, "also run Patroni with this retry_timeout (its default is 10) and two PostgreSQL servers; needs root")
	flags.StringVar(&o.Only, "only", "", "run only the kinds of outages whose name contains this")
	verbose := flags.Bool("v", false, "print the logs of the nodes at the end")
	return func(bins e2e.Binaries, seed uint64) error {
		if o.Hosts != 1 && o.Hosts != 3 {
			return fmt.Errorf("%d hosts: give 1 or 3", o.Hosts)
		}
		sc, round := o.Scenario(bins), 0
		sc.After = func(s *Site, r Round) error {
			round++
			fmt.Printf("%s %2d. %s: %.1f s without a write\n", time.Now().Format(time.TimeOnly), round, r.Name, r.Gap.Seconds())
			for n := 1; *verbose && round == o.Rounds && n <= o.Hosts; n++ {
				fmt.Printf("\n--- host %d\n%s", n, s.Cluster.Log(n))
			}
			return nil
		}
		r, err := sc.Run(bins, seed)
		fmt.Println(r)
		return err
	}
}
