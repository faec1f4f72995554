package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// Storage is where the nodes keep the data.
type Storage string

// The kinds of storage.
const (
	Memory  Storage = "memory"
	Journal Storage = "journal"
	Durable Storage = "durable"
)

// A Spec describes a site.
type Spec struct {
	Size      int // of the cluster
	Spares    int // further hosts, which can replace others
	Observer  int // a spare host whose node has no journal; 0: none
	Storage   Storage
	Recorders bool     // doozer journal keeps the journals, in a process of its own
	Flags     []string // of each doozerd
	TLS       bool
	Secrets   bool
	DiskSize  int64         // of a disk for each host, which can fail and lose power; 0: journals are in a directory
	SlowDisks bool          // these disks write 2 MB/s. See [cluster.CheckSlowVolumes] for what that needs
	Links     bool          // every second host gets a symbolic link to its journal
	Rate      float64       // of the link of host 2, in bits per second; 0: no limit
	Latency   time.Duration // the round trip of that link
	Delays    bool          // hosts can be [Delayed]. All packets then pass this process, which costs CPU time
	Balancer  bool          // programs that run for long know only the address of a load balancer
	MayExit   bool          // a node that exits by itself is started again; otherwise that is a failure
	Patience  time.Duration // for all that must happen; 0: e2e.Patience

	// Server, if not nil, returns the command that runs instead of doozerd.
	Server func(s *Site, host int) []string
}

// slowHost is the host behind the link of [Spec.Rate].
const slowHost = 2

// The secrets of a site that has some.
const (
	adminSecret = "secret-for-writing"
	readSecret  = "secret-for-reading"
)

// A Site is a cluster with its hosts. Its faults and checks run in one goroutine.
type Site struct {
	Spec
	Cluster *cluster.Cluster
	Bins    e2e.Binaries
	Dir     string     // of logs, disks and the files of programs
	Rand    *rand.Rand // only for that goroutine. Each round has its own, so a seed keeps its faults
	Token   string     // of applications

	ctx      context.Context // ends with the first failure, which is its cause
	fail     context.CancelCauseFunc
	hosts    []*host       // from 1 on
	line     *cluster.Line // of slowHost, or nil
	balancer net.Listener  // or nil
	names    atomic.Int64
	tasks    sync.WaitGroup // all goroutines and programs of workloads

	running   []*running
	observers []observer
	sentinel  int64 // the rev of sentinelPath

	mu           sync.Mutex
	members      []int
	harm         harm
	quorumBackAt time.Time // when a quorum of the hosts was free of faults again
	writes       writes
	counts       map[string]int
	timeline     *os.File
}

// NewSite makes the hosts. It starts no node.
func NewSite(bins e2e.Binaries, spec Spec) (_ *Site, err error) {
	spec.Patience = cmp.Or(spec.Patience, e2e.Patience)
	spec.Storage = cmp.Or(spec.Storage, Memory)
	s := &Site{Spec: spec, Bins: bins, Rand: rand.New(rand.NewPCG(0, 0)), members: cluster.UpTo(spec.Size), counts: map[string]int{}}
	s.ctx, s.fail = context.WithCancelCause(context.Background())
	s.harm.reset()
	o := cluster.Options{Hosts: spec.Size + spec.Spares, Founders: spec.Size}
	o.Lines = (spec.Rate > 0 || spec.Delays) && cluster.HaveHosts()
	if spec.Secrets {
		o.Secret, s.Token = adminSecret, adminSecret
	}
	if s.Cluster, err = cluster.New(bins, o); err != nil {
		return nil, err
	}
	if err := s.prepare(); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// StartSite is NewSite, and returns when the cluster is healthy. It is for measurements, which inject faults themselves.
func StartSite(bins e2e.Binaries, spec Spec) (*Site, error) {
	s, err := NewSite(bins, spec)
	if err != nil {
		return nil, err
	}
	s.Start(s.Members()...)
	if err := s.AwaitHealth(); err != nil {
		defer s.Close()
		return nil, fmt.Errorf("%w\n%s", err, s.Cluster.Logs())
	}
	return s, nil
}

func (s *Site) prepare() (err error) {
	if s.Dir, err = os.MkdirTemp("", "doozer-faults-"); err != nil {
		return err
	}
	if s.timeline, err = os.Create(filepath.Join(s.Dir, "timeline")); err != nil {
		return err
	}
	if s.Cluster.Lines && s.Rate > 0 {
		s.line = s.Cluster.SetLine(slowHost, s.Rate, s.Latency)
	}
	if s.TLS {
		if err := s.certify(); err != nil {
			return err
		}
	}
	if s.Balancer {
		if err := s.startBalancer(); err != nil {
			return err
		}
	}
	return s.makeHosts()
}

// Close ends all processes, and removes the hosts and their files.
func (s *Site) Close() {
	s.shutDown()
	os.RemoveAll(s.Dir)
}

// shutDown is Close, but keeps the logs.
func (s *Site) shutDown() {
	s.fail(nil)
	s.tasks.Wait()
	if s.balancer != nil {
		s.balancer.Close()
	}
	s.removeHosts()
	s.Cluster.Close()
	s.timeline.Close()
}

// Members returns the hosts that belong to the cluster.
func (s *Site) Members() []int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.members)
}

// Addrs returns the addresses of some hosts.
func (s *Site) Addrs(hosts ...int) (addrs []string) {
	for _, n := range hosts {
		addrs = append(addrs, s.Cluster.Addr(n))
	}
	return addrs
}

// IP returns the address of a host without a port.
func (s *Site) IP(n int) string {
	ip, _, _ := net.SplitHostPort(s.Cluster.Addr(n)) // it is one of ours
	return ip
}

// NewName returns a name that begins with prefix, and that nothing at this site has had.
func (s *Site) NewName(prefix string) string { return fmt.Sprint(prefix, s.names.Add(1)) }

// Note writes a line into the timeline.
func (s *Site) Note(format string, args ...any) {
	fmt.Fprintf(s.timeline, "%s %s\n", time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

// Count counts something for the summary of a run.
func (s *Site) Count(what string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts[what]++
}

func (s *Site) counted(what string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.counts[what]
}

// Fail ends the run with an error. Any goroutine may call it.
func (s *Site) Fail(err error) {
	if s.ctx.Err() == nil {
		s.Note("FAILURE: %v", err)
		s.fail(err)
	}
}

// Go runs a task of a workload. It must return when the context of the workload ends.
func (s *Site) Go(task func()) { s.tasks.Go(task) }

// Pause lets time pass. It returns false if ctx ends first.
func Pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Pause lets time pass, unless the run has failed.
func (s *Site) Pause(d time.Duration) { Pause(s.ctx, d) }

// UpTo returns a random time below d.
func (s *Site) UpTo(d time.Duration) time.Duration {
	return time.Duration(s.Rand.Float64() * float64(d))
}

// A violation is a broken promise. Other errors are what clients must expect while hosts fail.
type violation struct{ error }

func (v violation) Unwrap() error { return v.error }

// Violation returns an error that [Site.Await] does not wait out.
func Violation(format string, args ...any) error { return violation{fmt.Errorf(format, args...)} }

func isViolation(err error) bool { return errors.As(err, new(violation)) }

const (
	pollInterval   = 100 * time.Millisecond
	requestTimeout = 4 * time.Second // after which the clients of workloads give up
)

// Await calls try until it succeeds, or returns a [Violation], or the patience is over.
func (s *Site) Await(what string, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(s.ctx, s.Patience)
	defer cancel()
	var last error
	for {
		err := try(ctx)
		if err == nil || isViolation(err) {
			return err
		}
		if ctx.Err() == nil || last == nil {
			last = err
		}
		if !Pause(ctx, pollInterval) {
			return fmt.Errorf("waited in vain until %s: %w", what, last)
		}
	}
}

// config returns the configuration of a client of the administrator.
func (s *Site) config(hosts ...int) client.Config {
	c := client.Config{Addrs: s.Addrs(hosts...), TLS: s.Cluster.Trust(), RetryFor: time.Hour, MaxBackoff: 200 * time.Millisecond}
	if s.Secrets {
		c.Secret = new(adminSecret)
	}
	return c
}

// dial returns a client that knows all hosts, and lasts until ctx ends.
func (s *Site) dial(ctx context.Context) (*client.Client, error) {
	return s.dialConfig(ctx, s.config(cluster.UpTo(s.Cluster.Hosts)...))
}

func (s *Site) dialConfig(ctx context.Context, c client.Config) (cl *client.Client, err error) {
	err = s.Await("a client connects", func(ctx context.Context) error {
		cl, err = client.DialConfig(ctx, c)
		return err
	})
	if err == nil {
		context.AfterFunc(ctx, func() { cl.Close() })
	}
	return cl, err
}

// at uses one connection to a host. So all answers come from the same process, and the client hides nothing that goes back.
func (s *Site) at(ctx context.Context, n int, use func(*client.Client) error) error {
	var dialled atomic.Bool
	c := s.config(n)
	c.RetryFor, c.DialTimeout = time.Millisecond, requestTimeout
	c.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if dialled.Swap(true) {
			return nil, errors.New("the connection was lost")
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	cl, err := client.DialConfig(ctx, c)
	if err == nil {
		defer cl.Close()
		err = use(cl)
	}
	if err != nil {
		return fmt.Errorf("host %d: %w", n, err)
	}
	return nil
}

// atEach is at for several hosts at the same time.
func (s *Site) atEach(ctx context.Context, hosts []int, use func(*client.Client, int) error) error {
	errs := make([]error, len(hosts))
	var all sync.WaitGroup
	for k, n := range hosts {
		all.Go(func() { errs[k] = s.at(ctx, n, func(cl *client.Client) error { return use(cl, n) }) })
	}
	all.Wait()
	return errors.Join(errs...)
}

// do repeats requests at the hosts that have no fault, until they succeed. They see all that was acknowledged before.
func (s *Site) do(what string, use func(context.Context, *client.Client) error) error {
	return s.Await(what, func(ctx context.Context) error {
		hosts := s.intact()
		return s.at(ctx, hosts[rand.IntN(len(hosts))], func(cl *client.Client) error {
			if err := cl.Nop(ctx); err != nil {
				return err
			}
			return use(ctx, cl)
		})
	})
}

// put writes a file, and returns its rev.
func (s *Site) put(path, body string) (rev int64, err error) {
	err = s.do(path+" is written", func(ctx context.Context, cl *client.Client) error {
		rev, err = cl.Set(ctx, path, client.Clobber, []byte(body))
		return err
	})
	return rev, err
}

// walk returns the files that match a glob.
func walk(ctx context.Context, cl *client.Client, glob string, rev int64) (files []client.Event, err error) {
	for e, err := range cl.Walk(ctx, glob, rev) {
		if err != nil {
			return nil, err
		}
		files = append(files, e)
	}
	return files, nil
}

// command returns a program that finds the members by its environment, and signs in with a secret or a token.
func (s *Site) command(ctx context.Context, token string, args ...string) *exec.Cmd {
	members := s.Members()
	uri := uriOf(token, s.Addrs(members...)...)
	var endpoints []string
	for _, n := range members {
		endpoints = append(endpoints, s.EtcdAddr(n))
	}
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir = s.Dir
	cmd.Env = append(e2e.Environ(), "DOOZER_URI="+uri, "DOOZER_TLSCA="+s.Cluster.Authority(),
		"ETCDCTL_ENDPOINTS="+strings.Join(endpoints, ","), "no_proxy=*", "NO_PROXY=*")
	return cmd
}

// Application returns a program that finds the members by its environment, and signs in with [Site.Token]. It is killed
// when the site fails or is closed.
func (s *Site) Application(args ...string) *exec.Cmd { return s.command(s.ctx, s.Token, args...) }

func uriOf(token string, addrs ...string) string {
	uri := "doozer:?ca=" + strings.Join(addrs, "&ca=")
	if token != "" {
		uri += "&sk=" + token
	}
	return uri
}

// EtcdAddr returns the address of a host for clients of etcd.
func (s *Site) EtcdAddr(n int) string { return s.IP(n) + ":2379" }

// inTurn runs steps until one fails. It leaves out those that are nil.
func inTurn(steps ...func() error) error {
	for _, step := range steps {
		if step == nil {
			continue
		}
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}
