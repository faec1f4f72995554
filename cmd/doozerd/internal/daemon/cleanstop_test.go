package daemon

import (
	"bytes"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// stoppedWithLock returns a node with -journal that was shut down while a session had /lock, and what its client saw.
func stoppedWithLock(t *testing.T) (c Config, seen lockView) {
	c = durableConfig(t)
	c.Durable = false
	c.Name = withDaemon(t, c, func(cl *client.Client) {
		s, err := cl.OpenSession(t.Context(), client.SessionConfig{TTL: time.Minute})
		assert.Equal(t, nil, err)
		_, err = s.Lock(t.Context(), "/lock")
		assert.Equal(t, nil, err)
		seen = viewOfLock(t, cl)
		awaitJournal(t, c, cl)
	})
	return c, seen
}

// awaitJournal waits until the journal has a segment of the present cluster. A shutdown waits only some seconds for that.
func awaitJournal(t *testing.T, c Config, cl *client.Client) {
	for ev, err := range cl.Watch(t.Context(), "/ctl/**", client.Now) {
		assert.Equal(t, nil, err)
		content, _ := os.ReadFile(c.Journal)
		if state, err := journal.ReadState(bytes.NewReader(content), journal.Latest); err == nil && state.Rev/store.JumpSize == ev.Rev/store.JumpSize {
			return
		}
	}
}

type lockView struct {
	cluster     string
	token       int64
	isSuspended bool
}

func viewOfLock(t *testing.T, cl *client.Client) lockView {
	id, _, idErr := cl.Get(t.Context(), wire.ClusterPath, client.Now)
	_, token, lockErr := cl.Get(t.Context(), "/lock", client.Now)
	_, suspended, err := cl.Get(t.Context(), store.SuspendedPath, client.Now)
	assert.Equal(t, nil, errors.Join(idErr, lockErr, err))
	return lockView{string(id), token, suspended != client.Missing}
}

func TestCleanShutdownKeepsRevsLocksAndHistory(t *testing.T) {
	need.Long(t)
	t.Parallel()
	c, before := stoppedWithLock(t)
	for range 3 {
		withDaemon(t, c, func(cl *client.Client) {
			_, err := os.Stat(c.Journal + ".clean")
			assert.T(t, errors.Is(err, os.ErrNotExist), "a crash from now on would look like a clean stop")
			assert.Equal(t, before, viewOfLock(t, cl))
			ev, err := cl.Wait(t.Context(), "/lock", 1)
			assert.Equal(t, []any{before.token, nil}, []any{ev.Rev, err})
			awaitJournal(t, c, cl)
		})
	}
}

func TestCleanShutdownCountsOnlyForACompleteJournal(t *testing.T) {
	for name, change := range map[string]func(*diskmark.CleanStop){
		"the disk has missed a change": func(s *diskmark.CleanStop) { s.LastChange, s.Rev = s.Rev+1, s.Rev+1 },
		"another cluster has stopped":  func(s *diskmark.CleanStop) { s.Cluster = "OTHER" },
		"the mark is damaged":          func(s *diskmark.CleanStop) { s.Cluster = "" },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, before := stoppedWithLock(t)
			stop, err := diskmark.ReadCleanStop(c.Journal)
			change(&stop)
			assert.Equal(t, nil, errors.Join(err, stop.Store(c.Journal)))
			withDaemon(t, c, func(cl *client.Client) {
				after := viewOfLock(t, cl)
				assert.T(t, after.isSuspended && after.token > before.token && after.cluster != before.cluster, after)
			})
		})
	}
}
