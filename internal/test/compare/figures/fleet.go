package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster/faults"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// sessionsEnded is the time after a fault by which each session has been renewed or lost.
const sessionsEnded = 14 * time.Second

func fleetRounds() int { return min(rounds, 3) }

// A fleetRow measures one figure, whose name it gets.
type fleetRow struct {
	what    string
	measure measureRow
}

type measureRow func(what string) (report.Figure, error)

// measureFleet measures what a fault costs many clients with TLS at nodes with little CPU time.
func measureFleet(r *report.Run) error {
	wanted, err := regexp.Compile(*chosenRows)
	if err != nil || !haveEtcd() {
		return err
	}
	if err := buildClients(r.Bins, "fleet"); err != nil {
		return err
	}
	usual := fleetSpec{server: r.Bins.Doozerd, key: rsaKey, percent: 10, program: clientsOf(r.Bins, "fleet"), clients: 500}
	beside, err := baselineFleetRows(r.Bins, usual)
	if err != nil {
		return err
	}
	for _, row := range slices.Concat(faultRows(usual), floodRows(usual), sizingRows(usual), beside) {
		if !wanted.MatchString(row.what) || !r.Wants(row.what) {
			continue
		}
		figure, err := row.measure(row.what)
		if err != nil {
			return fmt.Errorf("%s: %w", row.what, err)
		}
		r.Add(figure)
	}
	return nil
}

func faultRows(usual fleetSpec) []fleetRow {
	etcd, ofEtcd, large := usual, usual, usual
	etcd.server = "etcd"
	ofEtcd.etcdClients = true
	large.clients, large.key = 1000, p256Key
	return []fleetRow{
		{"sessions lost of 500, one node is killed", lostSessions(killOne, usual, etcd)},
		{"sessions lost of 500, one node is frozen", lostSessions(freezeOne, usual, etcd)},
		{"sessions lost of 500, all nodes stall for 2 s", lostSessions(stallAll, usual, etcd)},
		{"sessions lost of 500, a rolling restart", lostSessions(restartInTurn, usual, etcd)},
		{"sessions lost of 500 clients of etcd, one node is killed", lostSessions(killOne, ofEtcd)},
		{"time until 500 clients write after a restart of all", restartBesideEtcd(usual)},
		{"time until 1,000 clients write after a restart of all, P-256", restartBesideEtcd(large)},
	}
}

// baselineFleetRows show that earlier clients gain, too, and that an idle cluster is no slower.
func baselineFleetRows(bins e2e.Binaries, spec fleetSpec) ([]fleetRow, error) {
	if *baseline == "" {
		fmt.Println("no other commit to compare with: make figures BASELINE=COMMIT builds one")
		return nil, nil
	}
	old, err := baselinePrograms()
	spec.program = clientsOf(old, "fleet")
	many := 5 * rounds // these times are short, and vary much
	rows := []fleetRow{
		{"sessions lost of 500 clients of the baseline, one node is killed", lostSessions(killOne, spec)},
		{"idle cluster: doozer get with TLS", ratioAtMost(1.25, "ms", many, timeOfSecureGet(bins), timeOfSecureGet(old))},
	}
	for _, f := range faults.ServerFaults[:2] {
		failover := func(bins e2e.Binaries) func() (float64, error) {
			return func() (float64, error) {
				took, err := timeOfFailover(bins, f, faults.Durable)
				return took.Seconds(), err
			}
		}
		what := "idle cluster: failover of a watcher whose server is " + f.Name
		rows = append(rows, fleetRow{what, ratioAtMost(1.25, "s", many, failover(bins), failover(old))})
	}
	return rows, err
}

func timeOfSecureGet(bins e2e.Binaries) func() (float64, error) {
	return fleetSpec{server: bins.Doozerd, key: rsaKey, percent: 100}.measure(func(s *fleetSite) (float64, error) {
		addrs := strings.Join(fleetAddrs("%s"), ",")
		return timeOfCommand(bins.Doozer, "-tlsca", s.authority(), "-a", addrs, "get", "/ctl/name")()
	})
}

func ratioAtMost(goal float64, unit string, runs int, ours, theirs func() (float64, error)) measureRow {
	return func(what string) (report.Figure, error) {
		series, err := report.Interleave(runs, ours, theirs)
		if err != nil {
			return report.Figure{}, err
		}
		return report.Comparison{What: what, Unit: unit, Ours: series[0], Theirs: series[1]}.AtMost(goal), nil
	}
}

// lostSessions measures a fault at doozerd, and at etcd if there is a second spec.
func lostSessions(fault func(*fleetSite) error, specs ...fleetSpec) measureRow {
	var measurements []func() (float64, error)
	for _, spec := range specs {
		measurements = append(measurements, spec.lostAfter(fault))
	}
	return func(what string) (report.Figure, error) {
		series, err := report.Interleave(fleetRounds(), measurements...)
		if err != nil {
			return report.Figure{}, err
		}
		var texts []string
		for _, lost := range series {
			texts = append(texts, fmt.Sprintf("%g (%g to %g)", report.Median(lost), slices.Min(lost), slices.Max(lost)))
		}
		return report.Plain(what, "%s", strings.Join(texts, "; etcd: ")).MedianAtMost(0, "", series[0]), nil
	}
}

// lostAfter returns a measurement of the sessions that a fault ends.
func (spec fleetSpec) lostAfter(fault func(*fleetSite) error) func() (float64, error) {
	return spec.measure(func(s *fleetSite) (float64, error) {
		if err := fault(s); err != nil {
			return 0, err
		}
		time.Sleep(sessionsEnded)
		return s.ask("lost")
	})
}

func killOne(s *fleetSite) error {
	s.stop(s.follower, syscall.SIGKILL)
	return nil
}

func freezeOne(s *fleetSite) error { return s.processes[s.follower].Process.Signal(syscall.SIGSTOP) }

func stallAll(s *fleetSite) error {
	err := s.signalNodes(syscall.SIGSTOP)
	time.Sleep(2 * time.Second)
	return errors.Join(err, s.signalNodes(syscall.SIGCONT))
}

func restartInTurn(s *fleetSite) error {
	return eachFleetNode(func(n int) error {
		s.stop(n, syscall.SIGTERM)
		err := errors.Join(s.start(n), s.awaitReady(n))
		time.Sleep(4 * time.Second)
		return err
	})
}

func restartBesideEtcd(ours fleetSpec) measureRow {
	etcd := ours
	etcd.server = "etcd"
	return ratioAtMost(1, "s", fleetRounds(), ours.measure(timeOfFleetRestart), etcd.measure(timeOfFleetRestart))
}

// timeOfFleetRestart fails if doozerd does not recover. For etcd, the time at which its clients give up counts then.
func timeOfFleetRestart(s *fleetSite) (float64, error) {
	began := time.Now()
	for n := range fleetNodes {
		s.stop(n, syscall.SIGKILL)
	}
	if err := s.startNodes(); err != nil {
		return 0, err
	}
	failed, err := s.ask("write")
	if failed > 0 && !s.isEtcd() {
		err = fmt.Errorf("%g clients have not written\n%s", failed, s.log(0))
	}
	return time.Since(began).Seconds(), err
}
