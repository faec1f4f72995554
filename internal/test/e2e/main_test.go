package e2e

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/ha/doozerd/internal/test/e2e/raw"
)

// bins are what all tests here run: built once, before the first of them.
var bins Binaries

// sideBySide is how many tests run at once: they wait more than they work.
const sideBySide = 6

func TestMain(m *testing.M) {
	flag.Parse()
	status := RunTests(m, sideBySide, &bins)
	closeBrowser()
	os.Exit(status)
}

// start runs a node for the length of a test; that it ends cleanly is part of
// the test.
func start(t *testing.T, flags ...string) *Node {
	t.Helper()
	return startWith(t, Options{Flags: flags})
}

func startWith(t *testing.T, o Options) *Node {
	t.Helper()
	n, err := bins.Start(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.End(); err != nil {
			t.Errorf("the node did not end cleanly: %v", err)
		}
	})
	return n
}

// alone is a free port of an address that no other test uses. So the port of a node that has ended is still free when
// the next node takes it.
var alone = aloneHost + ":0"

// aloneHost belongs to this process: make test runs these tests twice at the same time.
var aloneHost = fmt.Sprintf("127.%d.%d.%d", 64+os.Getpid()>>16&63, os.Getpid()>>8&255, os.Getpid()&255)

// dial connects to a node for the length of a test.
func dial(t *testing.T, addr string) *raw.Conn {
	t.Helper()
	c, err := raw.Dial(addr, Patience)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// call sends one request and returns the answer.
func call(t *testing.T, c *raw.Conn, format string, args ...any) string {
	t.Helper()
	got, err := c.Callf(format, args...)
	if err != nil {
		t.Fatalf("> "+format+": %v", append(args, err)...)
	}
	return got
}

// ask is call with the answer taken apart.
func ask(t *testing.T, c *raw.Conn, format string, args ...any) raw.Answer {
	t.Helper()
	a, err := c.Ask(format, args...)
	if err != nil {
		t.Fatalf("> "+format+": %v", append(args, err)...)
	}
	return a
}

// doozer returns a command of doozer that is connected to a node. It ends with the test at the latest.
func doozer(t *testing.T, n *Node, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), 2*Patience)
	t.Cleanup(cancel)
	command := exec.CommandContext(ctx, bins.Doozer, append([]string{"-a", "doozer:?ca=" + n.Addr}, args...)...)
	command.Env = Environ()
	return command
}
