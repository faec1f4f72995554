package routes

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
)

const hosts = 3

// A cluster is durable, so a node keeps its history over a restart. The page is that of the first node, and others write at
// the second.
type cluster struct {
	bins  e2e.Binaries
	dir   string
	nodes [hosts]*e2e.Node
	rival *client.Client
}

// addrOf returns an address that belongs to this process, so that it stays free during a restart.
func addrOf(node, port int) string {
	return fmt.Sprintf("127.%d.%d.%d:%d", 128+os.Getpid()>>16&63, os.Getpid()>>8&255, os.Getpid()&255, port+10*node)
}

const clientPort, webPort = 18046, 18080

func (c *cluster) site() string { return "http://" + addrOf(0, webPort) }

func startCluster(t *testing.T, bins e2e.Binaries) *cluster {
	c := &cluster{bins: bins, dir: t.TempDir()}
	t.Cleanup(func() {
		for _, n := range c.nodes {
			if n != nil {
				n.Kill()
			}
		}
	})
	var all sync.WaitGroup // no node serves before the others run
	var errs [hosts]error
	for i := range hosts {
		all.Go(func() { errs[i] = c.start(i) })
	}
	all.Wait()
	if err := errors.Join(errs[:]...); err != nil {
		t.Fatal(err)
	}
	c.awaitWrites(t, 0)
	c.awaitWrites(t, 1)
	c.rival = c.dial(t, 1)
	return c
}

func (c *cluster) start(i int) (err error) {
	dir := filepath.Join(c.dir, fmt.Sprint(i))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	flags := []string{"-l", addrOf(i, clientPort), "-w", addrOf(i, webPort), "-web-edit", "-durable", "-journal", filepath.Join(dir, "journal")}
	for other := range hosts {
		flags = append(flags, "-a", addrOf(other, clientPort))
	}
	c.nodes[i], err = c.bins.Start(e2e.Options{Flags: flags})
	return err
}

func (c *cluster) dial(t *testing.T, node int) (cl *client.Client) {
	eventually(t, "a connection", func() (_ bool, err error) {
		cl, err = client.Dial(context.Background(), addrOf(node, clientPort))
		return true, err
	})
	t.Cleanup(func() { cl.Close() })
	return cl
}

func (c *cluster) awaitWrites(t *testing.T, node int) { set(t, c.dial(t, node), "/ready", "") }

// restart stops the node of the page, and starts it again after whileDown.
func (c *cluster) restart(t *testing.T, whileDown func()) {
	if err := c.nodes[0].Stop(); err != nil {
		t.Fatal(err)
	}
	whileDown()
	if err := c.start(0); err != nil {
		t.Fatal(err)
	}
	c.awaitWrites(t, 0)
}

// set repeats a write that fails, as one may on a busy machine.
func set(t *testing.T, cl *client.Client, path, value string) (rev int64) {
	eventually(t, "a write of "+path, func() (_ bool, err error) {
		rev, err = cl.Set(t.Context(), path, client.Clobber, []byte(value))
		return true, err
	})
	return rev
}

// write sets a file as the rival. It returns when the node of the page has the change, so each later preview has it, too.
func (c *cluster) write(t *testing.T, path, value string) {
	rev := set(t, c.rival, path, value)
	eventually(t, "the node of the page", func() (bool, error) {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprint(c.site(), "/_/files", path, "?rev=", rev), nil)
		if err != nil {
			return false, err
		}
		response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
		if err != nil {
			return false, err
		}
		return response.StatusCode == http.StatusOK, response.Body.Close()
	})
}

// get returns a version that is at least as new as each confirmed write.
func (c *cluster) get(t *testing.T, path string) (value string, rev int64) {
	eventually(t, "a read of "+path, func() (bool, error) {
		if err := c.rival.Nop(t.Context()); err != nil {
			return false, err
		}
		body, at, err := c.rival.Get(t.Context(), path, client.Now)
		value, rev = string(body), at
		return true, err
	})
	return value, rev
}
