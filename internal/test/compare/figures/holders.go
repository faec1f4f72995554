package main

import (
	"bufio"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// ttl is the default of sessions.
const ttl = 10 * time.Second

// A lockCommand runs a program while it has a lock.
type lockCommand struct {
	name    string
	cluster *cluster.Cluster
	prefix  []string // the lock and the program follow
	restart string   // kills and starts one server after the other
}

// holderFaults are what happens to the holder of a lock, as scripts. %[1]d is its host, and %[2]d the process of the command. The last fault
// is that of the servers.
var holderFaults = []struct{ what, begin, end string }{
	{"its host stands still for 30 s", "pkill -STOP -s %[2]d", "pkill -CONT -s %[2]d"},
	{"its host is cut off for 30 s", "cut %[1]d", "heal %[1]d"},
	{"the command is killed", "kill -9 %[2]d", ": %[2]d"},
	{"all servers are killed and started again, one after the other", ": %[2]d", ": %[2]d"},
}

const (
	servers         = 3
	holderFaultTime = 30 * time.Second
	afterTime       = 10 * time.Second // in which a holder may go on that was stopped or cut off
)

// measureHolders shows whether two programs work at once with doozer lock and with etcdctl lock.
func measureHolders(r *report.Run) error {
	if !cluster.HaveHosts() {
		return nil
	}
	hosts := servers + len(holderFaults)
	c, err := cluster.New(r.Bins, cluster.Options{Hosts: hosts, MustRun: true, Founders: servers, Flags: noWeb})
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.Sh("start 1 2 3; for n in 1 2 3; do eventually voter $n; done"); err != nil {
		return err
	}
	commands := []lockCommand{{
		name: "doozer lock", cluster: c, prefix: []string{r.Bins.Doozer, "-a", "doozer:?ca=" + strings.Join(c.Addrs(servers), "&ca="), "lock"},
		restart: "for n in 1 2 3; do kill -9 $(pid $n); ended $n; start $n; eventually voter $n; done",
	}}
	if _, err := exec.LookPath("etcdctl"); err != nil {
		fmt.Println("no etcdctl here (Debian has it as etcd-client):", err)
	} else {
		e, remove, err := startEtcd(r, hosts, "/dev/shm", "--unsafe-no-fsync")
		if err != nil {
			return err
		}
		defer remove()
		commands = append(commands, lockCommand{
			name: "etcdctl lock", cluster: e, prefix: []string{"etcdctl", "--endpoints", strings.Join(e.EtcdAddrs(3), ","), "lock", "--ttl", "10", "--"},
			restart: cluster.EtcdFunctions + "for n in 1 2 3; do kill -9 $(pid $n); gone $(pid $n); startEtcd $n; done",
		})
	}
	results := make([][]report.Figure, len(commands))
	var all errgroup.Group
	for k, l := range commands {
		all.Go(func() (err error) {
			results[k], err = l.measure()
			return err
		})
	}
	err = all.Wait()
	for _, f := range slices.Concat(results...) {
		r.Add(f)
	}
	return err
}

// measure lets two programs want each lock, and lets each of them happen to the one that has it.
func (l lockCommand) measure() (results []report.Figure, err error) {
	var first, second []*worker
	defer func() {
		for _, w := range append(first, second...) {
			_, _ = l.cluster.Sh(fmt.Sprintf("pkill -KILL -s %d", w.cmd.Process.Pid)) // it may have ended
		}
	}()
	for k := range holderFaults {
		w, err := l.start(servers+1+k, k)
		if err != nil {
			return nil, err
		}
		first = append(first, w)
		select {
		case <-w.begun:
		case <-time.After(e2e.Patience):
			return nil, fmt.Errorf("%s: the program does not begin", l.name)
		}
	}
	for k := range holderFaults {
		w, err := l.start(1, k)
		if err != nil {
			return nil, err
		}
		second = append(second, w)
	}
	time.Sleep(ttl / 2) // the second programs stand in line

	began := time.Now()
	var begin, end strings.Builder
	for k, f := range holderFaults {
		fmt.Fprintf(&begin, f.begin+"\n", servers+1+k, first[k].cmd.Process.Pid)
		fmt.Fprintf(&end, f.end+"\n", servers+1+k, first[k].cmd.Process.Pid)
	}
	if _, err := l.cluster.Sh(begin.String()); err != nil {
		return nil, err
	}
	time.Sleep(holderFaultTime)
	if _, err := l.cluster.Sh(end.String()); err != nil {
		return nil, err
	}
	time.Sleep(afterTime)
	if _, err := l.cluster.Sh(l.restart); err != nil {
		return nil, err
	}
	time.Sleep(ttl * 3 / 2) // a session that was lost has ended
	for k, f := range holderFaults {
		results = append(results, report.Plain(l.name+", "+f.what, "%s", compareWork(first[k], second[k], began)))
	}
	return results, nil
}

// A worker is a program that works as long as it has a lock.
type worker struct {
	cmd   *exec.Cmd
	begun chan struct{} // closed when it works

	mu    sync.Mutex
	times []time.Time // at which it worked
}

// start starts the command on a host. Its program prints a line each tenth of a second.
func (l lockCommand) start(host, lock int) (*worker, error) {
	args := append(slices.Clone(l.prefix[1:]), fmt.Sprint("/lock/", lock), "sh", "-c", "while echo; do sleep 0.1; done")
	w := &worker{cmd: l.cluster.Command(host, l.prefix[0], args...), begun: make(chan struct{})}
	w.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	out, err := w.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			w.mu.Lock()
			if w.times = append(w.times, time.Now()); len(w.times) == 1 {
				close(w.begun)
			}
			w.mu.Unlock()
		}
	}()
	return w, w.cmd.Start()
}

// compareWork says until when the first program worked, from when on the second one did, and how often the first one worked after that.
func compareWork(first, second *worker, began time.Time) string {
	first.mu.Lock()
	defer first.mu.Unlock()
	second.mu.Lock()
	defer second.mu.Unlock()
	after := func(t time.Time) time.Duration { return max(0, t.Sub(began)).Round(100 * time.Millisecond) }
	text := fmt.Sprintf("works until %v", after(first.times[len(first.times)-1]))
	if len(second.times) == 0 {
		return text + "; no other program does"
	}
	next := second.times[0]
	late := len(first.times) - slices.IndexFunc(append(first.times, time.Now()), next.Before)
	return fmt.Sprintf("%s; another from %v on; lines of the first after that: %d", text, after(next), late)
}
