package cluster

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/test/e2e"
)

// A command is a doozer that runs beside a test.
type command struct {
	*exec.Cmd
	out, said *bufio.Reader
}

func (c *Cluster) doozer(t *testing.T, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(patient(t), c.bins.Doozer, args...)
	cmd.Env, cmd.Dir = e2e.Environ(), c.dir
	return cmd
}

func (c *Cluster) startDoozer(t *testing.T, args ...string) *command {
	t.Helper()
	cmd := c.doozer(t, args...)
	out, outErr := cmd.StdoutPipe()
	said, saidErr := cmd.StderrPipe()
	assert.Equal(t, nil, errors.Join(outErr, saidErr, cmd.Start()))
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()
	})
	return &command{cmd, bufio.NewReader(out), bufio.NewReader(said)}
}

// line returns the next line of standard output.
func (c *command) line(t *testing.T) string {
	t.Helper()
	line, err := c.out.ReadString('\n')
	if err != nil {
		said, _ := c.said.ReadString(0)
		t.Fatalf("%v has ended: %s", c.Args[1:], said)
	}
	return strings.TrimSuffix(line, "\n")
}

// says waits for the next line of standard error, which must have this text.
func (c *command) says(t *testing.T, text string) {
	t.Helper()
	line, _ := c.said.ReadString('\n')
	assert.T(t, strings.Contains(line, text), line)
}

// failoverTTL is the ttl of the sessions that must survive a fault.
const failoverTTL = 8 * time.Second

// All commands that run for long know only host 1, and must find the others. Short ones know all hosts.
func TestClientsSurviveTheFaultOfTheirServer(t *testing.T) {
	t.Parallel()
	for _, f := range ServerFaults {
		for _, durable := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, durable %v", f.Name, durable), func(t *testing.T) {
				if f.Wires {
					needHosts(t)
				}
				t.Parallel()
				c, err := f.Start(bins, durable)
				assert.Equal(t, nil, err)
				t.Cleanup(func() {
					if t.Failed() {
						t.Log(c.Logs())
					}
					c.Close()
				})
				surviveFault(t, c, f)
				assert.Equal(t, nil, c.Complaints())
			})
		}
	}
}

func surviveFault(t *testing.T, c *Cluster, f ServerFault) {
	ctx, all := patient(t), strings.Join(c.Addrs(c.Hosts), ",")
	library, err := client.DialConfig(ctx, client.Config{Addrs: c.Addrs(1), FindMembers: true})
	assert.Equal(t, nil, err)
	defer library.Close()
	first, err := library.Set(ctx, "/count", client.Missing, []byte("0"))
	assert.Equal(t, nil, err)

	start := func(args ...string) *command { return c.startDoozer(t, append([]string{"-a", c.Addr(1)}, args...)...) }
	job := func(args ...string) *command {
		return start(slices.Concat(args[:1], []string{"-ttl", failoverTTL.String()}, args[1:], []string{"sh", "-c", "echo $DOOZER_LOCK_TOKEN; exec sleep 1000"})...)
	}
	assert.Equal(t, nil, os.WriteFile(filepath.Join(c.dir, "count.tmpl"), []byte(`{{get "/count"}}`+"\n"), 0o644))
	jobs := map[string]*command{"/lock": job("lock", "/lock"), "/master": job("elect", "/master", "a"), "/service": job("hold", "/service")}
	watch, render := start("watch", "-json", "-r", fmt.Sprint(first), "/count"), start("render", "-template", "count.tmpl", "/count", "-")
	wait := start("wait", "-r", fmt.Sprint(first), "/end")
	start("journal", "copy")
	tokens := map[string]string{}
	for path, j := range jobs {
		tokens[path] = j.line(t)
	}
	standby := job("elect", "/master", "b")
	_, err = library.Wait(ctx, "/master.line/*", first)
	assert.Equal(t, nil, err)
	assert.Equal(t, "0", render.line(t))
	watched := []string{watch.line(t)}
	c.sh(t, "known 1; eventually doozer inspect copy")

	// Writes go on during the fault. Only one whose outcome is unknown may fail.
	injected := make(chan error, 1)
	go func() { injected <- f.Inject(c) }()
	acknowledged, count := []int{0}, 0
	write := func() {
		count++
		said, err := c.doozer(t, "-a", all, "put", "/count", fmt.Sprint(count)).CombinedOutput()
		if err == nil {
			acknowledged = append(acknowledged, count)
		} else if !strings.Contains(string(said), "may or may not") {
			t.Fatalf("write %d: %s", count, said)
		}
		count++
		_, err = library.Set(ctx, "/count", client.Clobber, fmt.Append(nil, count))
		if err == nil {
			acknowledged = append(acknowledged, count)
		} else if !errors.Is(err, client.ErrUnknownOutcome) {
			t.Fatalf("write %d: %v", count, err)
		}
		said, err = c.doozer(t, "-a", all, "get", "/count").CombinedOutput()
		assert.Equal(t, nil, err, string(said))
	}
	for range 10 {
		write()
	}
	assert.Equal(t, nil, <-injected)
	write()

	survivor := c.connect(t, f.Survivor)
	c.outlastSession(t, survivor, f.Survivor)
	newest, _, err := survivor.GetLatest(ctx, "/count")
	assert.Equal(t, nil, err)
	for range 10 {
		got, err := c.doozer(t, "-a", all, "get", "/count").CombinedOutput()
		assert.Equal(t, nil, err)
		assert.Equal(t, string(newest), strings.TrimSpace(string(got)))
	}
	before := len(acknowledged)
	write()
	assert.Equal(t, before+2, len(acknowledged))
	_, err = library.Set(ctx, "/end", client.Missing, nil)
	assert.Equal(t, nil, err)

	var applied []int
	for ev, err := range survivor.Watch(ctx, "/count", first) {
		assert.Equal(t, nil, err)
		n, _ := strconv.Atoi(string(ev.Body))
		assert.T(t, !slices.Contains(applied, n), "applied twice:", n)
		if applied = append(applied, n); len(applied) > len(watched) {
			watched = append(watched, watch.line(t))
		}
		var seen struct{ Rev int64 }
		assert.Equal(t, nil, json.Unmarshal([]byte(watched[len(applied)-1]), &seen))
		assert.Equal(t, ev.Rev, seen.Rev)
		if n == count {
			break
		}
	}
	for _, n := range acknowledged {
		assert.T(t, slices.Contains(applied, n), "lost:", n)
	}
	for render.line(t) != fmt.Sprint(count) {
	}
	assert.T(t, strings.HasPrefix(wait.line(t), "/end "))
	c.sh(t, fmt.Sprintf("from %d eventually doozer inspect copy /end", f.Survivor))
	for path, j := range jobs {
		rev, _, err := survivor.Stat(ctx, path, client.Now)
		assert.Equal(t, nil, err)
		assert.Equal(t, tokens[path], fmt.Sprint(rev), path)
		assert.Equal(t, nil, j.Process.Signal(syscall.SIGTERM))
		_ = j.Wait() // the status follows
		assert.Equal(t, 128+int(syscall.SIGTERM), j.ProcessState.ExitCode(), path)
	}
	standby.line(t)
}

// outlastSession returns when a session that nobody renews would have ended.
func (c *Cluster) outlastSession(t *testing.T, cl *client.Client, n int) {
	t.Helper()
	ctx, owner := patient(t), c.connect(t, n)
	s, err := owner.OpenSession(ctx, client.SessionConfig{TTL: failoverTTL})
	assert.Equal(t, nil, err)
	rev, _, err := owner.Stat(ctx, ctl.SessionDir+s.ID(), client.Now)
	assert.Equal(t, nil, errors.Join(err, owner.Close()))
	_, err = cl.Wait(ctx, ctl.SessionDir+s.ID(), rev+1)
	assert.Equal(t, nil, err)
}

// After a power cut, services start before their cluster.
func TestJobsWaitForAClusterThatIsStarting(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Options{Hosts: 3, Flags: testFlags})
	start := func(args ...string) *command {
		return c.startDoozer(t, append([]string{"-a", strings.Join(c.Addrs(3), ",")}, args...)...)
	}
	start("lock", "/lock", "true").says(t, "Error: ")
	early := start("lock", "-t", "3m", "/lock", "echo", "locked")
	early.says(t, "connection refused")

	c.sh(t, "launch 1; logs 1 msg=")
	hold := start("hold", "/service", "sh", "-c", "echo started; exec sleep 1000")
	elect := start("elect", "/master", "a", "echo", "elected")
	impatient := start("lock", "-t", "6s", "/other", "true")
	assert.Equal(t, "started", hold.line(t))
	hold.says(t, "waits for its cluster")
	elect.says(t, "waits for its cluster")
	_ = impatient.Wait() // the status follows
	assert.Equal(t, 75, impatient.ProcessState.ExitCode())

	c.sh(t, "start 2 3")
	assert.Equal(t, "locked", early.line(t))
	assert.Equal(t, "elected", elect.line(t))
	elect.says(t, "available again")
	c.sh(t, "known 2; eventually doozer stat /service")
	wrong := c.startDoozer(t, "-a", c.Addr(2)+"&sk=wrong", "lock", "-t", "3m", "/lock", "true")
	wrong.says(t, "Error: ")
}

func TestSmallObserverIsRefused(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Options{Hosts: 3, Founders: 1, Flags: testFlags})
	c.sh(t, `
		run 1
		serving 1
		run 2 -a $(addr 1) -quota 1MiB
		serving 2
		from 1 eventually member 2
		for n in 1 2; do head -c 1000000 /dev/zero | ask 1 set /data/$n -1; done
		logs 2 'this observer has room for 1 MiB of data, .* of usable memory'
		ended 2
		for n in 3 4 5 6; do head -c 1000000 /dev/zero | ask 1 set /data/$n -1; done
		run 3 -a $(addr 1) -quota 1MiB
		ended 3
		grep 'the cluster has at least .* of usable memory' "$dir/log.3"
		ask 1 lock -n /nightly true`)
}
