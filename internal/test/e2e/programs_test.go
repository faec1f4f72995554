package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"
	"github.com/ha/doozerd/internal/test/e2e/raw"
	"github.com/ha/doozerd/internal/test/need"
)

// TestSmoke uses both programs as a new user does.
func TestSmoke(t *testing.T) {
	n := start(t, "-w", "127.0.0.1:0")
	doozer := func(stdin string, args ...string) string {
		t.Helper()
		command := doozer(t, n, args...)
		command.Stdin = strings.NewReader(stdin)
		out, err := command.Output()
		assert.Equal(t, nil, err, args)
		return string(out)
	}
	assert.Equal(t, "8\n", doozer("", "rev"))
	assert.Equal(t, "9\n", doozer("hello, world\n", "add", "/message"))
	assert.Equal(t, "hello, world\n", doozer("", "get", "/message"))
	assert.Equal(t, "9 13\n", doozer("", "stat", "/message"))
	assert.Equal(t, "/message 9 set 13\nhello, world\n\n", doozer("", "wait", "-r", "1", "/message"))
	assert.Equal(t, n.ID, doozer("", "self"))
	assert.Equal(t, "", doozer("", "del", "/message", "9"))
	assert.T(t, strings.HasPrefix(doozer("", "find", "/ctl"), "/ctl\n/ctl/cal\n/ctl/cal/0\n"))
	assert.T(t, strings.HasPrefix(n.Web, "http://127.0.0.1:"), n.Web)
	status, _ := fetch(n.Web)
	assert.Equal(t, http.StatusOK, status)
}

// Old scripts name a node on their own host by its port alone. Both programs must accept that.
func TestAddressWithoutHost(t *testing.T) {
	dzns := start(t, "-c", "dzns")
	_, port, err := net.SplitHostPort(dzns.Addr)
	assert.Equal(t, nil, err)
	uri := "doozer:?ca=:" + port
	app := start(t, "-c", "app", "-b", uri)
	for _, v := range []struct {
		args []string
		want string
	}{
		{[]string{"-a", uri, "self"}, dzns.ID},
		{[]string{"-b", uri, "-a", "doozer:?cn=app", "self"}, app.ID},
	} {
		out, err := doozer(t, dzns, v.args...).Output()
		assert.Equal(t, nil, err, v.args)
		assert.Equal(t, v.want, string(out), v.args)
	}
}

// The command watch is connected to a cluster of which each member is killed in turn. It must print each event once.
func TestWatchGoesOn(t *testing.T) {
	need.Long(t)
	n := start(t)
	members := []*Node{start(t, "-a", n.Addr, "-l", alone), start(t, "-a", n.Addr, "-l", alone)}
	for _, m := range members {
		registered(t, m, m, false)
	}
	c := dial(t, n.Addr)
	from := ask(t, c, "REV").Rev + 1
	uri := "doozer:?ca=" + members[0].Addr + "&ca=" + members[1].Addr
	watch := doozer(t, n, "-a", uri, "watch", "-r", fmt.Sprint(from), "/w/*")
	out, err := watch.StdoutPipe()
	assert.Equal(t, nil, err)
	var said strings.Builder
	watch.Stderr = &said
	assert.Equal(t, nil, watch.Start())
	records := bufio.NewReader(out)

	for round := range len(members) + 1 {
		set := ask(t, c, "SET path=/w/a rev=-1 value=%d", round)
		assert.Equal(t, "", call(t, c, "DEL path=/w/a rev=%d", set.Rev))
		want := fmt.Sprintf("/w/a %d set 1\n%d\n/w/a ", set.Rev, round)
		got := make([]byte, len(want))
		_, err := io.ReadFull(records, got)
		assert.Equal(t, nil, err, said.String())
		assert.Equal(t, want, string(got))
		var del int64 // a member that begins writes, too
		_, err = fmt.Fscanf(records, "%d del 0\n\n", &del)
		assert.Equal(t, nil, err)
		assert.T(t, del > set.Rev, del)
		if round < len(members) {
			assert.Equal(t, nil, members[round].Kill())
			start(t, "-a", n.Addr, "-l", members[round].Addr)
		}
	}
	assert.Equal(t, nil, watch.Process.Signal(syscall.SIGINT))
	rest, err := io.ReadAll(records)
	assert.Equal(t, nil, err)
	assert.Equal(t, "", string(rest))
	var exit *exec.ExitError
	assert.T(t, errors.As(watch.Wait(), &exit), "it ended with status 0")
	assert.Equal(t, 130, exit.ExitCode())
	assert.Equal(t, "", said.String())
}

// A single node is killed and started again, which makes another cluster. A watch that prints changes must report that
// some are missing. A command that the watch runs must get all present files.
func TestWatchOfALostNode(t *testing.T) {
	n := start(t, "-l", alone)
	watch := func(args ...string) (*exec.Cmd, *bufio.Reader, *strings.Builder) {
		watch := doozer(t, n, append([]string{"watch", "-r", "9"}, args...)...)
		out, err := watch.StdoutPipe()
		assert.Equal(t, nil, err)
		said := new(strings.Builder)
		watch.Stderr = said
		assert.Equal(t, nil, watch.Start())
		return watch, bufio.NewReader(out), said
	}
	log, records, said := watch("/conf/*")
	_, paths, _ := watch("-exec", "echo $DOOZER_PATH", "/conf/*")
	c := dial(t, n.Addr)
	for range 60 {
		ask(t, c, "SET path=/conf/old rev=-1")
	}
	for range 60 {
		record, err := records.ReadString('\n')
		assert.Equal(t, nil, err, said.String())
		assert.T(t, strings.HasPrefix(record, "/conf/old "), record)
		_, err = records.ReadString('\n')
		assert.Equal(t, nil, err)
		path, err := paths.ReadString('\n')
		assert.Equal(t, []any{"/conf/old\n", nil}, []any{path, err})
	}

	assert.Equal(t, nil, n.Kill())
	c = dial(t, start(t, "-l", n.Addr).Addr)
	missing := map[string]bool{}
	for k := range 100 {
		path := fmt.Sprintf("/conf/%d", k)
		assert.Equal(t, int64(0), ask(t, c, "SET path=%s rev=0", path).Err)
		missing[path+"\n"] = true
	}
	for len(missing) > 0 {
		path, err := paths.ReadString('\n')
		assert.Equal(t, nil, err)
		delete(missing, path)
	}
	rest, err := io.ReadAll(records)
	assert.Equal(t, []any{"", nil}, []any{string(rest), err})
	var exit *exec.ExitError
	assert.T(t, errors.As(log.Wait(), &exit), "it ended with status 0")
	assert.Equal(t, 2, exit.ExitCode())
	assert.T(t, strings.HasPrefix(said.String(), "Error: "+n.Addr+": another cluster than before"), said.String())
}

// A busy node logs no more than an idle one. The original of 2011 did not promise that.
func TestLogsNothingPerChange(t *testing.T) {
	need.Long(t)
	var lines []int
	for _, changes := range []int{0, 100} {
		n, err := bins.Start(Options{})
		assert.Equal(t, nil, err)
		t.Cleanup(func() { n.Kill() })
		for range changes {
			c := dial(t, n.Addr)
			assert.Equal(t, int64(0), ask(t, c, "SET path=/a rev=-1").Err)
			assert.Equal(t, codeRevMismatch, ask(t, c, "SET path=/a rev=0").Err)
			assert.Equal(t, int64(4), ask(t, c, "WAIT path=/a rev=1").Flags)
			assert.Equal(t, int64(0), ask(t, c, "DEL path=/a rev=-1").Err)
			c.Close()
		}
		assert.Equal(t, nil, n.Stop())
		lines = append(lines, strings.Count(n.Stderr(), "\n"))
	}
	assert.Equal(t, lines[0], lines[1])
}

// Busy nodes are stopped. Each must end cleanly and close the connections of its clients.
func TestStopping(t *testing.T) {
	need.Long(t)
	busy := []struct {
		name string
		with func(t *testing.T, c *raw.Conn)
	}{
		{"with a client that is idle", func(t *testing.T, c *raw.Conn) {
			ask(t, c, "REV")
		}},
		{"with waits under way", func(t *testing.T, c *raw.Conn) {
			assert.Equal(t, nil, c.Send(waits(1000)...))
			ask(t, c, "REV")
		}},
		{"with half a request", func(t *testing.T, c *raw.Conn) {
			ask(t, c, "REV")
			c.Write([]byte{0, 0, 1})
		}},
		{"while writes pour in", func(t *testing.T, c *raw.Conn) {
			go func() {
				for c.Send("tag=1 SET path=/pour rev=-1", "tag=2 SET path=/pour/in rev=-1") == nil {
				}
			}()
			_, err := c.Recv()
			assert.Equal(t, nil, err)
		}},
		{"with a client that does not read", func(t *testing.T, c *raw.Conn) {
			ask(t, c, "SET path=/large rev=-1 value=%d*x", maxValue)
			assert.Equal(t, nil, c.Send(slices.Repeat([]string{"GET path=/large"}, 100)...))
		}},
	}
	for _, sig := range []os.Signal{syscall.SIGTERM, syscall.SIGINT} {
		for _, b := range busy {
			t.Run(sig.String()+" "+b.name, func(t *testing.T) {
				t.Parallel()
				n, err := bins.Start(Options{})
				assert.Equal(t, nil, err)
				t.Cleanup(func() { n.Kill() })
				c := dial(t, n.Addr)
				b.with(t, c)
				assert.Equal(t, nil, n.StopBy(sig))
				_, err = io.Copy(io.Discard, c)
				assert.T(t, err == nil || errors.Is(err, syscall.ECONNRESET), err)
				_, err = raw.Dial(n.Addr, Patience)
				assert.T(t, errors.Is(err, syscall.ECONNREFUSED), err)
			})
		}
	}
}

// A node that is stopping waits for clients that do not read, but not after a second signal.
func TestStoppingAtOnce(t *testing.T) {
	const waitForClients = 2 * time.Second
	n, err := bins.Start(Options{})
	assert.Equal(t, nil, err)
	t.Cleanup(func() { n.Kill() })
	c := dial(t, n.Addr)
	ask(t, c, "SET path=/large rev=-1 value=%d*x", maxValue)
	assert.Equal(t, nil, c.Send(slices.Repeat([]string{"GET path=/large"}, 100)...))
	_, err = io.ReadFull(c, make([]byte, 1)) // the first answer has begun
	assert.Equal(t, nil, err)
	began := time.Now()
	assert.Equal(t, nil, n.cmd.Process.Signal(syscall.SIGTERM))
	eventually(t, "it is stopping", func() bool { return strings.Contains(n.Stderr(), `"msg":"stopping"`) })
	late := time.Since(began) > waitForClients // on a slow machine, it may have ended before the second signal
	var exit *exec.ExitError
	if err := n.StopBy(syscall.SIGTERM); !late {
		assert.T(t, errors.As(err, &exit) && exit.Sys().(syscall.WaitStatus).Signal() == syscall.SIGTERM, err)
	}
}
