package daemon

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/sys/logbuf"
	"github.com/ha/doozerd/internal/test/need"
)

// withDaemon runs a daemon in this process while use has a client of it.
func withDaemon(t *testing.T, c Config, use func(*client.Client)) (addr string) {
	t.Helper()
	serving, exited := make(chan string, 1), make(chan error, 1)
	c.Serving = func(addr string) { serving <- addr }
	assert.Equal(t, nil, c.Validate())
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go func() { exited <- Run(ctx, &c, slog.New(slog.DiscardHandler), logbuf.New(t.Output())) }()
	select {
	case addr = <-serving:
		cl, err := client.DialConfig(ctx, client.Config{Addrs: []string{addr}})
		assert.Equal(t, nil, err)
		use(cl)
		cl.Close()
	case err := <-exited:
		t.Fatal("the daemon exited before it served:", err)
	}
	stop()
	assert.Equal(t, nil, <-exited)
	return addr
}

func TestDaemonRecoversFromItsJournal(t *testing.T) {
	c := durableConfig(t)
	c.WriteTimeout = time.Hour // a disk may be slow
	c.Name = withDaemon(t, c, func(cl *client.Client) {
		_, err := cl.Set(t.Context(), "/a", client.Clobber, []byte("kept"))
		assert.Equal(t, nil, err)
	})
	withDaemon(t, c, func(cl *client.Client) {
		body, _, err := cl.Get(t.Context(), "/a", client.Now)
		assert.Equal(t, nil, err)
		assert.Equal(t, "kept", string(body))
	})
}

// durableConfig is that of a single durable node at a free port.
func durableConfig(t *testing.T) Config {
	c := Defaults()
	host, _, err := net.SplitHostPort(unusedAddr(t)) // so the port stays free during a restart
	assert.Equal(t, nil, err)
	c.Name, c.Web = host+":0", "false"
	c.Journal, c.Durable = filepath.Join(t.TempDir(), "journal"), true
	return c
}

// appendTo checks the content of /a, and adds an x to it by a durable write.
func appendTo(t *testing.T, before string) func(*client.Client) {
	return func(cl *client.Client) {
		body, _, err := cl.Get(t.Context(), "/a", client.Now)
		assert.Equal(t, []any{before, nil}, []any{string(body), err})
		_, err = cl.Set(t.Context(), "/a", client.Clobber, []byte(before+"x"))
		for tries := 0; errors.Is(err, client.ErrNotStored) && tries < 10; tries++ { // a disk may be slow
			var rev int64
			rev, err = cl.Rev(t.Context())
			assert.Equal(t, nil, err)
			err = cl.Sync(t.Context(), rev)
		}
		assert.Equal(t, nil, err)
	}
}

func TestSingleDurableNodeMovesToAnotherPort(t *testing.T) {
	need.Long(t)
	t.Parallel()
	c := durableConfig(t)
	for _, before := range []string{"", "x", "xx"} {
		if l, err := net.Listen("tcp", withDaemon(t, c, appendTo(t, before))); err == nil { // the next start gets another port
			defer l.Close()
		}
	}
}

// The backup names the disks of three other hosts.
func TestBackupOfDurableClusterStartsOne(t *testing.T) {
	t.Parallel()
	c := durableConfig(t)
	f, err := os.Create(c.Journal)
	assert.Equal(t, nil, err)
	w, err := journal.NewWriter(f, journal.Record{Kind: journal.Header, Cluster: "FORMER", Name: c.Cluster, Time: time.Now()})
	assert.Equal(t, nil, err)
	for _, r := range []journal.Record{
		{Kind: journal.File, Rev: 5, Path: "/a", Body: []byte("x")},
		{Kind: journal.File, Rev: 6, Path: ctl.DisksPath, Body: []byte("a:1 b:1 c:1\n")},
		{Kind: journal.StateEnd, Rev: 6, Time: time.Now()},
	} {
		assert.Equal(t, nil, w.Write(r))
	}
	assert.Equal(t, nil, errors.Join(w.Flush(), f.Close()))
	withDaemon(t, c, appendTo(t, "x"))
}

func TestNodeThatStopsStillAnswersItsLastClients(t *testing.T) {
	need.Long(t)
	defer func(before time.Duration) { drainTime = before }(drainTime)
	drainTime = time.Hour
	first := Defaults()
	first.Name, first.Web, first.Journal = "127.0.0.1:0", "false", filepath.Join(t.TempDir(), "journal")
	withDaemon(t, first, func(cl *client.Client) {
		addr, _, err := cl.Get(t.Context(), "/ctl/cal/0", client.Now)
		assert.Equal(t, nil, err)
		addr, _, err = cl.Get(t.Context(), "/ctl/node/"+string(addr)+"/addr", client.Now)
		assert.Equal(t, nil, err)
		c, serving, exited := Defaults(), make(chan string, 1), make(chan error, 1)
		c.Name, c.Web, c.Attach, c.Serving = first.Name, first.Web, []string{string(addr)}, func(addr string) { serving <- addr }
		assert.Equal(t, nil, c.Validate())
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() { exited <- Run(ctx, &c, slog.New(slog.DiscardHandler), logbuf.New(t.Output())) }()
		second := <-serving
		last, err := client.DialConfig(t.Context(), client.Config{Addrs: []string{second}})
		assert.Equal(t, nil, err)
		stop()
		for range time.Tick(drainPoll) {
			conn, err := net.Dial("tcp", second)
			if err != nil {
				break
			}
			conn.Close()
		}
		_, err = last.Rev(t.Context())
		last.Close()
		assert.Equal(t, []error{nil, nil}, []error{err, <-exited})
	})
}

// A node that has acknowledged a write must not say that nothing can be written, as its last status may.
func TestNewDurableNodeIsReadyAfterItsFirstWrite(t *testing.T) {
	c := durableConfig(t)
	c.Web, c.WriteTimeout = unusedAddr(t), time.Hour
	withDaemon(t, c, func(cl *client.Client) {
		appendTo(t, "")(cl)
		response, err := http.Get("http://" + c.Web + "/readyz")
		assert.Equal(t, nil, err)
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		assert.Equal(t, nil, err)
		assert.Equal(t, http.StatusOK, response.StatusCode, string(text))
	})
}
