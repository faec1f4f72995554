package faults

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/need"
)

var bins e2e.Binaries

func TestMain(m *testing.M) { os.Exit(cluster.RunTests(m, 4, &bins)) }

// play runs a few rounds of what a target of the Makefile runs for long.
func play(t *testing.T, rounds int, sc Scenario) {
	t.Parallel()
	r, err := sc.Run(bins, 1)
	if err != nil {
		t.Fatal(err)
	}
	assert.Equal(t, rounds, len(r.Rounds))
}

func TestComebackOfAKilledQuorum(t *testing.T) {
	need.Slow(t)
	play(t, 2, Comebacks(Spec{Size: 3}, 2, "2 of 3 hosts killed"))
}

func TestComebackFromSeparateJournals(t *testing.T) {
	need.Slow(t)
	play(t, 2, Comebacks(Spec{Size: 3, Storage: Journal, Recorders: true}, 2, "3 of 3 hosts killed"))
}

func TestComebackOfTwoHosts(t *testing.T) {
	need.Slow(t)
	play(t, 2, Comebacks(Spec{Size: 2}, 2, ""))
}

func TestComebackOfRestartsInTurn(t *testing.T) {
	need.Slow(t)
	play(t, 2, Comebacks(Spec{Size: 3}, 2, "in turn"))
}

func TestPowerCuts(t *testing.T) {
	need.Slow(t)
	play(t, 4, PowerCuts(3, Journal, 4))
}

func TestPowerCutsOfDurableWrites(t *testing.T) {
	need.Slow(t)
	play(t, 2, PowerCuts(3, Durable, 2))
}

// One outage of each kind, without pauses. The ttl is the longest, for busy machines.
func TestApplicationsDoNotNoticeRestarts(t *testing.T) {
	need.Slow(t)
	need.Programs(t, "etcdctl", "prlimit")
	o := Outages{Hosts: 3, TTL: time.Minute}
	o.Rounds = len(o.kinds(nil))
	play(t, o.Rounds, o.Scenario(bins))
}

// routine returns a scenario of faults that must not cost a lock, or keep render from a change.
func routine(spec Spec, ttl time.Duration, all ...Fault) Scenario {
	spec.Size = 3
	spec.Storage = Durable
	election := &Election{TTL: ttl}
	return Scenario{
		Spec:      spec,
		Workloads: []Workload{Render, election.Start},
		Next:      func(_ *Site, round int) (Fault, bool) { return all[round%len(all)], round < len(all) },
	}
}

// The ttl is below the default, with which a pause of 5 seconds costs only some locks. Whether a lock lasts
// depends on the moment of its renewals, which each client draws.
func TestMasterSurvivesAFirewall(t *testing.T) {
	need.Slow(t)
	need.Namespaces(t, "--net")
	need.Programs(t, "flock", "ss", "nft")
	const ttl = 8 * time.Second
	sc := routine(Spec{Balancer: true}, ttl, FirewallForgets(ttl))
	for range 7 {
		sc.Workloads = append(sc.Workloads, (&Election{TTL: ttl}).Start)
	}
	play(t, 1, sc)
}

func TestMasterSurvivesARollout(t *testing.T) {
	need.Slow(t)
	need.Namespaces(t, "--net")
	need.Programs(t, "flock", "nft")
	play(t, 1, routine(Spec{}, cacheTime, RolloutWithCachedNames()))
}

func TestMasterSurvivesItsCertificate(t *testing.T) {
	need.Slow(t)
	need.Programs(t, "flock", "openssl")
	play(t, 1, routine(Spec{TLS: true}, time.Minute, CertificateRenewed()))
}

// Whichever host the programs use, it is cut off in one of the rounds.
func TestProgramsBehindABalancerLeaveAHostThatIsCutOff(t *testing.T) {
	need.Slow(t)
	need.Namespaces(t, "--net")
	need.Programs(t, "flock", "nft")
	cut := func(n int) Fault { return Partitioned(Host(n)).Then(CheckClients) }
	play(t, 3, routine(Spec{Balancer: true}, time.Minute, cut(1), cut(2), cut(3)))
}

// Only -t can end the first two commands. The first has stood in line before the quorum was lost.
func TestWaitForALockNamesTheQuorum(t *testing.T) {
	need.Slow(t)
	var waiter *program
	lock := func(s *Site, args ...string) *program {
		return s.startProgram(s.ctx, slices.Concat([]string{bins.Doozer, "lock"}, args, []string{"/lock", "sleep", "1000"})...)
	}
	queue := func(s *Site, _ []int) error {
		exists := func(glob string) error {
			return s.do(glob+" exists", func(ctx context.Context, cl *client.Client) error {
				_, err := cl.Wait(ctx, glob, s.sentinel)
				return err
			})
		}
		lock(s, "-ttl", "60s")
		err := exists("/lock")
		waiter = lock(s, "-ttl", "60s", "-timeout", "0s", "-t", "15s")
		return errors.Join(err, exists("/lock.line/*"))
	}
	giveUp := func(s *Site, _ []int) (err error) {
		for p, status := range map[*program]int{
			waiter:                                75,
			lock(s, "-timeout", "0s", "-t", "5s"): 75,
			lock(s, "-timeout", "5s", "-n"):       2,
		} {
			err = errors.Join(err, p.await("gives up", p.hasExited))
			_, message, _ := strings.Cut(p.log(), "Error: ")
			if p.cmd.ProcessState.ExitCode() != status || !strings.Contains(message, "quorum") {
				err = errors.Join(err, p.checkRuns())
			}
		}
		return err
	}
	f := Killed(Quorum).Then(giveUp)
	f.Inject = Steps(queue, f.Inject)
	play(t, 1, Scenario{Spec: Spec{Size: 3, Storage: Durable}, Next: func(_ *Site, round int) (Fault, bool) { return f, round == 0 }})
}

// The cases are the rows of the table in doc/guarantees.md.
func TestGuarantees(t *testing.T) {
	const u, s, c = unreachable, stopped, crashed
	for name, row := range map[string]struct {
		hosts []injury
		want  [3]Outcome // with memory, journal and durable
	}{
		"a minority crashes":          {[]injury{c, c | u, 0, 0, 0}, [3]Outcome{}},
		"a quorum stalls":             {[]injury{u, u, 0}, [3]Outcome{}},
		"SIGTERM to all":              {[]injury{s, s, s}, [3]Outcome{}},
		"a quorum crashes":            {[]injury{c, c, 0}, [3]Outcome{Jumped, Jumped, Intact}},
		"one of two crashes":          {[]injury{c, 0}, [3]Outcome{Jumped, Jumped, Intact}},
		"the survivor is unreachable": {[]injury{c, c, u}, [3]Outcome{Jumped, Jumped, Intact}},
		"all crash":                   {[]injury{c, c, c}, [3]Outcome{Emptied, Jumped, Intact}},
	} {
		assert.Equal(t, row.want, [3]Outcome{guarantee(Memory, row.hosts), guarantee(Journal, row.hosts), guarantee(Durable, row.hosts)}, name)
	}
}

// doozer journal stays with the member to which it has turned while its own node was down. Only that one shows it then.
func TestSeparateJournalAtAnotherMember(t *testing.T) {
	need.Slow(t)
	hasMoved := func(s *Site, _ []int) error {
		return s.Await("the journal follows another member", func(ctx context.Context) error {
			stored, err := s.stored(ctx, []int{2, 3})
			if err == nil && stored[1] == 0 {
				return errors.New("none shows it")
			}
			return err
		})
	}
	play(t, 1, Scenario{
		Spec: Spec{Size: 3, Storage: Journal, Recorders: true},
		Next: func(_ *Site, round int) (Fault, bool) { return Stopped(Host(1)).Then(hasMoved), round == 0 },
	})
}
