package e2e

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// An etcdctl runs etcd's command line, as Debian has it, with the addresses of three nodes.
type etcdctl struct {
	t         *testing.T
	endpoints string
}

func (e etcdctl) command(args ...string) *exec.Cmd {
	c := exec.Command("etcdctl", args...)
	c.Env = append(Environ(), "ETCDCTL_API=3", "ETCDCTL_ENDPOINTS="+e.endpoints)
	return c
}

// prints runs a command that must succeed, and compares what it prints.
func (e etcdctl) prints(want string, args ...string) {
	e.t.Helper()
	e.printsAfter("", want, args...)
}

// printsAfter is the same for a command that reads input.
func (e etcdctl) printsAfter(input, want string, args ...string) {
	e.t.Helper()
	c := e.command(args...)
	c.Stdin = strings.NewReader(input)
	out, err := c.Output()
	assert.Equal(e.t, nil, err, args)
	assert.Equal(e.t, want, string(out), args)
}

// A follower is an etcdctl that goes on until it is interrupted.
type follower struct {
	t     *testing.T
	cmd   *exec.Cmd
	lines *bufio.Reader
}

func (e etcdctl) follow(args ...string) *follower {
	e.t.Helper()
	f := &follower{t: e.t, cmd: e.command(args...)}
	pipe, err := f.cmd.StdoutPipe()
	assert.Equal(e.t, nil, err)
	f.lines = bufio.NewReader(pipe)
	assert.Equal(e.t, nil, f.cmd.Start())
	e.t.Cleanup(func() { f.cmd.Process.Kill() })
	return f
}

// next checks the next lines.
func (f *follower) next(patterns ...string) {
	f.t.Helper()
	for _, p := range patterns {
		line, err := f.lines.ReadString('\n')
		assert.T(f.t, err == nil && regexp.MustCompile("^"+p+"\n$").MatchString(line), f.cmd.Args[1:], p, line, err)
	}
}

// interrupt ends the command as Ctrl-C does. Nothing more may be printed.
func (f *follower) interrupt() {
	f.t.Helper()
	assert.Equal(f.t, "", f.rest(), f.cmd.Args[1:])
}

// rest interrupts the command, and returns the output that was not read.
func (f *follower) rest() string {
	f.t.Helper()
	assert.Equal(f.t, nil, f.cmd.Process.Signal(os.Interrupt))
	rest, err := io.ReadAll(f.lines)
	assert.Equal(f.t, nil, err)
	_ = f.cmd.Wait() // the status is that of a signal for some commands
	return string(rest)
}

// etcdctl writes, watches, holds a lock, leads an election and renews a lease. One of three nodes is killed meanwhile: everything goes on.
func TestEtcdctlOutlivesANode(t *testing.T) {
	need.Programs(t, "etcdctl")
	t.Parallel()
	addrs := []string{freeAddr(t), freeAddr(t), freeAddr(t)}
	first := start(t, "-etcd", addrs[0])
	second := join(t, first, "1", "-etcd", addrs[1])
	third := join(t, first, "2", "-etcd", addrs[2])
	e := etcdctl{t, strings.Join([]string{addrs[1], addrs[0], addrs[2]}, ",")}

	out, err := e.command("put", "/app/a", "1", "-w", "json").Output()
	assert.Equal(t, nil, err)
	rev := regexp.MustCompile(`"revision":(\d+)`).FindStringSubmatch(string(out))[1]
	watch := e.follow("watch", "--prefix", "/app/", "--rev="+rev)
	watch.next("PUT", "/app/a", "1")
	holder := e.follow("lock", "/lock")
	holder.next("/lock/[0-9a-f]+", "")
	waiter := e.follow("lock", "/lock")
	leader := e.follow("elect", "/leader", "one")
	leader.next("/leader/[0-9a-f]+", "one")
	out, err = e.command("lease", "grant", "10").Output()
	assert.Equal(t, nil, err)
	lease := strings.Fields(string(out))[1]
	e.prints("OK\n", "put", "--lease="+lease, "/app/leased", "2")
	watch.next("PUT", "/app/leased", "2")
	renewal := e.follow("lease", "keep-alive", lease)
	renewal.next("lease " + lease + ` keepalived with TTL\(10\)`)

	assert.Equal(t, nil, second.Kill())

	e.prints("OK\n", "put", "/app/a", "3")
	watch.next("PUT", "/app/a", "3")
	e.printsAfter("value(\"/app/a\") = \"3\"\n\nput /app/b 4\ndel /app/a\n\nget /app/a\n\n", "SUCCESS\n\nOK\n\n1\n", "txn")
	watch.next("PUT", "/app/b", "4", "DELETE", "/app/a", "")
	e.prints("/app/b\n4\n/app/leased\n2\n", "get", "--prefix", "/app/")
	e.prints("one\n", "get", "--prefix", "--print-value-only", "/leader")
	holder.interrupt()
	waiter.next("/lock/[0-9a-f]+", "")
	waiter.interrupt()
	leader.interrupt()
	e.prints("", "get", "--prefix", "/leader")
	renewal.next("lease "+lease+` keepalived with TTL\(10\)`, "lease "+lease+` keepalived with TTL\(10\)`)
	assert.Equal(t, "", strings.ReplaceAll(renewal.rest(), "lease "+lease+" keepalived with TTL(10)\n", "")) // one every 3 seconds
	e.prints("lease "+lease+" revoked\n", "lease", "revoke", lease)
	watch.next("DELETE", "/app/leased", "")
	watch.interrupt()
	for _, n := range []*Node{first, third} { // otherwise the last one waits for another host, because it has the only copy of the data
		assert.Equal(t, nil, n.Kill())
	}
}
