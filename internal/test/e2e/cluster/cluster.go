// Package cluster runs clusters of real doozerd processes, each on a host of its own, and lets hosts and networks fail.
//
// Hosts are network namespaces (see [EnterNamespaces]). Tests start, stop and disconnect nodes by the shell functions of
// doc/firedrill.sh, which operators use in drills. This package adds what a shell cannot do well: clients that work
// meanwhile ([Workload]), the checks of what they saw, and a network that loses and delays packets if the kernel has no
// netem.
//
// The package must not know how doozerd works. It sees clients, log lines and processes. Nothing here sleeps to wait for
// something.
package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
)

// Options describe a cluster.
type Options struct {
	Hosts    int
	Founders int    // the host list of each node has the hosts 1 to Founders; 0 means all
	Flags    string // of each doozerd, instead of those in doc/firedrill.sh
	Shell    string // runs the scripts: "dash", or "" for bash
	Env      []string
	Secret   string // of the clients, or ""
	MustRun  bool   // each node should still run at the end, so even an end by a signal is reported
	Netem    bool   // the wires can be made rough: see the words rough and smooth
	Lines    bool   // hosts can be put behind slow lines: see SetLine
	Loopback string // the first three bytes of the hosts' addresses, such as "127.1.2", for hosts without a network of their own; "": only if there are no others
}

// Cluster is a number of hosts, counted from 1, and the nodes on them.
type Cluster struct {
	Options
	bins      e2e.Binaries
	functions string
	net       string
	prefix    string
	dir       string
	emulator  *emulator    // nil if the kernel's own is used
	workloads atomic.Int32 // that were begun
}

// clusters counts the clusters of this process. Each has names and a network of its own.
var clusters atomic.Int32

// maxClusters follows from the number of networks 10.77.N.
const maxClusters = 250

// New makes the hosts. It starts no node.
func New(bins e2e.Binaries, o Options) (*Cluster, error) {
	k := clusters.Add(1)
	if k > maxClusters {
		return nil, errors.New("too many clusters in one process")
	}
	if o.Founders == 0 {
		o.Founders = o.Hosts
	}
	c := &Cluster{Options: o, bins: bins, net: fmt.Sprintf("10.77.%d", k), prefix: fmt.Sprintf("y%d-", k)}
	if !HaveHosts() || o.Loopback != "" {
		c.net, c.prefix = cmp.Or(o.Loopback, fmt.Sprintf("127.77.%d", k)), ""
	}
	var err error
	if c.functions, err = functionsFile(); err != nil {
		return nil, err
	}
	if c.dir, err = os.MkdirTemp("", "doozer-cluster-"); err != nil {
		return nil, err
	}
	if o.Lines || o.Netem && !hasNetem() {
		c.emulator, err = newEmulator(c)
	} else {
		_, err = c.Sh(fmt.Sprintf("hosts %d", o.Hosts))
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// mustFail matches the lines of a script whose command must fail.
var mustFail = regexp.MustCompile(`(?m)^\s*! .*$`)

// scriptTimeout is for a whole script. Each function in it has a timeout of its own.
const scriptTimeout = 10 * e2e.Patience

// Sh runs a script with the functions of doc/firedrill.sh, and returns its output. It fails with the first command that
// fails. It also fails if a command succeeds after a "!" at the beginning of a line, which a shell would ignore.
func (c *Cluster) Sh(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), scriptTimeout)
	defer cancel()
	words := ". " + c.functions + "\n"
	if c.emulator != nil {
		words += c.emulator.functions()
	}
	shell, options := "bash", "set -euo pipefail\n"
	if c.Shell == "dash" {
		shell, options = c.Shell, "set -eu\n"
	}
	cmd := exec.CommandContext(ctx, shell, "-c", options+words+mustFail.ReplaceAllString(script, "$0 || false"))
	cmd.Dir = c.dir
	cmd.Env = append(append(e2e.Environ(), c.Env...),
		"net="+c.net, "yard="+c.prefix, "dir="+c.dir, fmt.Sprint("founders=", c.Founders), fmt.Sprint("patience=", e2e.Patience.Seconds()),
		"PATH="+filepath.Dir(c.bins.Doozerd)+string(filepath.ListSeparator)+os.Getenv("PATH"))
	if c.Flags != "" {
		cmd.Env = append(cmd.Env, "flags="+c.Flags)
	}
	var out, said strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &said
	cmd.WaitDelay = 30 * time.Second // nodes in the background have files of their own
	err := cmd.Run()
	if err != nil {
		err = fmt.Errorf("%w of\n%s\n%s", err, script, said.String())
	}
	return out.String(), err
}

// File returns the name of a file of host n as doc/firedrill.sh has it: "log" or "pid", for example.
func (c *Cluster) File(kind string, n int) string {
	return filepath.Join(c.dir, fmt.Sprintf("%s.%d", kind, n))
}

// Addr returns the address of the node on host n.
func (c *Cluster) Addr(n int) string { return fmt.Sprintf("%s.%d:8046", c.net, n) }

// UpTo returns the hosts 1 to n.
func UpTo(n int) (hosts []int) {
	for k := 1; k <= n; k++ {
		hosts = append(hosts, k)
	}
	return hosts
}

// Addrs returns the addresses of hosts 1 to n.
func (c *Cluster) Addrs(n int) (addrs []string) {
	for _, k := range UpTo(n) {
		addrs = append(addrs, c.Addr(k))
	}
	return addrs
}

// Dial connects to host n, and to no other.
func (c *Cluster) Dial(ctx context.Context, n int) (*client.Client, error) {
	return client.DialConfig(ctx, client.Config{Addrs: []string{c.Addr(n)}, Secret: secretOf(c.Secret), TLS: c.Trust()})
}

// Authority returns the file of the authority that has signed the certificates of the hosts, or "".
func (c *Cluster) Authority() string {
	file := filepath.Join(c.dir, "ca.pem")
	if _, err := os.Stat(file); err != nil {
		return ""
	}
	return file
}

// Trust returns the TLS configuration of clients, or nil if the hosts have no certificates.
func (c *Cluster) Trust() *tls.Config {
	text, err := os.ReadFile(c.Authority())
	if err != nil {
		return nil
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(text)
	return &tls.Config{RootCAs: roots}
}

func secretOf(secret string) *string {
	if secret == "" {
		return nil
	}
	return &secret
}

// PID returns the id of the process on host n, or 0 if none runs.
func (c *Cluster) PID(n int) int {
	text, err := os.ReadFile(c.File("pid", n))
	if err != nil {
		return 0
	}
	pid, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	if stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)); err != nil || strings.Contains(string(stat), ") Z ") {
		return 0
	}
	return pid
}

// Running returns the hosts on which a node runs.
func (c *Cluster) Running() (hosts []int) {
	for n := 1; n <= c.Hosts; n++ {
		if c.PID(n) != 0 {
			hosts = append(hosts, n)
		}
	}
	return hosts
}

// killed is the exit status after SIGKILL: 128 and the number of the signal.
const killed = "137"

// ended returns an error for each process that has ended without being stopped or killed.
func (c *Cluster) ended() error {
	var errs []error
	for n := 1; n <= c.Hosts; n++ {
		text, err := os.ReadFile(c.File("status", n))
		switch status := strings.TrimSpace(string(text)); {
		case err != nil:
			errs = append(errs, err)
		case status == "" && c.PID(n) != 0, status == "0", status == killed:
		default:
			errs = append(errs, fmt.Errorf("the process on host %d ended with status %q", n, status))
		}
	}
	return errors.Join(errs...)
}

// Log returns what the nodes on host n have logged.
func (c *Cluster) Log(n int) string {
	text, err := os.ReadFile(c.File("log", n))
	if err != nil {
		return ""
	}
	return string(text)
}

// exitStatus returns the exit status of the last node on host n, or "" if that node has not ended.
func (c *Cluster) exitStatus(n int) string {
	text, _ := os.ReadFile(c.File("status", n)) // the file is missing until a node is started
	return strings.TrimSpace(string(text))
}

// Logs returns the ends of the logs of all nodes, with the exit status of each node that has ended.
func (c *Cluster) Logs() string {
	var all strings.Builder
	for n := 1; n <= c.Hosts; n++ {
		fmt.Fprintf(&all, "--- host %d, %s", n, c.Addr(n))
		if status := c.exitStatus(n); status != "" {
			fmt.Fprint(&all, ", has ended with status ", status)
		}
		fmt.Fprint(&all, "\n", e2e.LogTail(c.Log(n)))
	}
	return all.String()
}

// reportExits reports the nodes that have ended unexpectedly. Most scripts send SIGTERM or SIGKILL themselves.
func (c *Cluster) reportExits() {
	for n := 1; n <= c.Hosts; n++ {
		status := c.exitStatus(n)
		isBySignal := status == "0" || status == killed
		isExpected := isBySignal && !c.MustRun
		if status != "" && !isExpected {
			e2e.ReportExit(c.Addr(n), "exit status "+status, c.Log(n))
		}
	}
}

// Complaints returns an error for each panic and data race in the logs.
func (c *Cluster) Complaints() error {
	var errs []error
	for n := 1; n <= c.Hosts; n++ {
		if err := e2e.Complaints(c.Log(n)); err != nil {
			errs = append(errs, fmt.Errorf("host %d: %w", n, err))
		}
	}
	return errors.Join(errs...)
}

// Close kills the nodes and removes the hosts.
func (c *Cluster) Close() {
	c.reportExits()
	for _, n := range c.Running() {
		if p, err := os.FindProcess(c.PID(n)); err == nil {
			_ = p.Kill() // a stopped one, too; it may have ended meanwhile
		}
	}
	if c.emulator != nil {
		c.emulator.close()
	}
	if c.prefix != "" {
		_, _ = c.Sh(fmt.Sprintf("nohosts %d", c.Hosts)) // the namespaces end with this process anyway
	}
	os.RemoveAll(c.dir)
}
