package daemon

import (
	"context"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/logbuf"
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
	c := Defaults()
	c.Name, c.Web = "127.0.0.1:0", "false"
	c.Journal, c.Durable = filepath.Join(t.TempDir(), "journal"), true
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
