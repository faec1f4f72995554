package daemon

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/internal/recorder"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/sys/logbuf"
	"github.com/ha/doozerd/internal/test/manual"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/internal/test/readfault"
)

func TestManualStatesTheWaitForAJournal(t *testing.T) {
	manual.Section(t, "journal.md").States("second node", manual.Time(claimPatience))
}

func TestSecondNodeRefusesASharedJournal(t *testing.T) {
	defer func(patience time.Duration) { claimPatience = patience }(claimPatience)
	claimPatience = 10 * claimRetry
	first := durableConfig(t)
	withDaemon(t, first, func(cl *client.Client) {
		appendTo(t, "")(cl)
		mark, err := diskmark.Read(first.Journal)
		assert.Equal(t, nil, err)
		durable, journal, recovery := durableConfig(t), durableConfig(t), durableConfig(t)
		durable.Journal = first.Journal
		journal.Journal, journal.Durable = first.Journal, false
		recovery.Journal, recovery.Durable, recovery.Recover = "", false, first.Journal
		for _, second := range []Config{durable, journal, recovery} {
			text := errorOfStart(t, second)
			assert.T(t, strings.Contains(text, first.Journal) && strings.Contains(text, "another doozerd"), text)
		}
		after, err := diskmark.Read(first.Journal)
		assert.Equal(t, []any{mark, nil}, []any{after, err})
		appendTo(t, "x")(cl)
	})
}

// A logWatcher signals each line of a log that has a text.
type logWatcher struct {
	text string
	seen chan struct{}
}

func (w logWatcher) Write(line []byte) (int, error) {
	if strings.Contains(string(line), w.text) {
		w.seen <- struct{}{}
	}
	return len(line), nil
}

// watchDaemon runs a node until the test ends. The channels tell when its log has a text, and when it serves.
func watchDaemon(t *testing.T, c Config, text string) (logged <-chan struct{}, serving <-chan string) {
	w, addrs, exited := logWatcher{text, make(chan struct{}, 10)}, make(chan string, 1), make(chan error, 1)
	c.Serving = func(addr string) { addrs <- addr }
	assert.Equal(t, nil, c.Validate())
	go func() {
		defer close(addrs)
		exited <- Run(t.Context(), &c, slog.New(slog.NewTextHandler(w, nil)), logbuf.New(t.Output()))
	}()
	t.Cleanup(func() { assert.Equal(t, nil, <-exited) })
	return w.seen, addrs
}

func TestReplacementHasTheLastWritesOfTheNodeForWhichItWaits(t *testing.T) {
	defer func(patience time.Duration) { claimPatience = patience }(claimPatience)
	claimPatience = time.Hour
	c := durableConfig(t)
	c.Durable = false
	var serving <-chan string
	withDaemon(t, c, func(cl *client.Client) {
		var waits <-chan struct{}
		waits, serving = watchDaemon(t, c, "waiting for the node that uses this journal")
		select {
		case <-waits:
		case <-serving:
			t.Fatal("both nodes serve")
		}
		appendTo(t, "")(cl)
		awaitJournal(t, c, cl)
	})
	cl, err := client.DialConfig(t.Context(), client.Config{Addrs: []string{<-serving}})
	assert.Equal(t, nil, err)
	defer cl.Close()
	appendTo(t, "x")(cl)
}

// The volume was missing or hung at the start, so the node has begun without a claim.
func TestLateVolumeOfAnotherNodeIsNotUsed(t *testing.T) {
	t.Parallel()
	c := durableConfig(t)
	c.Journal = filepath.Join(t.TempDir(), "late", "journal")
	assert.Equal(t, nil, c.Validate())
	d := &daemon{Config: &c, log: slog.New(slog.DiscardHandler), guard: c.newJournalGuard()}
	defer d.guard.claim.Release()
	assert.Equal(t, nil, d.claimJournal(t.Context()))

	assert.Equal(t, nil, os.Mkdir(filepath.Dir(c.Journal), 0o700))
	other := recorder.NewClaim(c.Journal, true)
	defer other.Release()
	assert.Equal(t, nil, other.Take())
	disk := d.newStorage()
	_, readErr := disk.ReadMark()
	_, updateErr := disk.UpdateMark(func(m diskmark.Mark) diskmark.Mark { return m })
	_, holdErr := disk.Hold(0)
	_, loadErr := d.readJournal()
	for k, err := range []error{readErr, updateErr, holdErr, loadErr, d.guard.checkRecording("CLUSTER")} {
		assert.T(t, errors.Is(err, recorder.ErrKept), k, err)
	}
}

func TestOnlyANodeWithHostsStartsWhileItsMountHangs(t *testing.T) {
	need.Long(t)
	t.Parallel()
	c := durableConfig(t)
	assert.Equal(t, nil, c.Validate())
	defer readfault.Inject(filepath.Dir(c.Journal), func(string) bool {
		<-t.Context().Done()
		return true
	})()
	w := logWatcher{"waiting for the disk", make(chan struct{})}
	d := &daemon{Config: &c, log: slog.New(slog.NewTextHandler(w, nil)), guard: c.newJournalGuard()}
	ctx, stop := context.WithCancel(t.Context())
	go func() {
		<-w.seen
		stop()
	}()
	assert.Equal(t, context.Canceled, d.tryClaim(ctx))
	c.Attach = []string{c.Name}
	assert.Equal(t, nil, d.tryClaim(t.Context()))
}
