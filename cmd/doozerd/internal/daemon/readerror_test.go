package daemon

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/internal/test/readfault"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/peer/codec"
)

func TestReadErrorDoesNotHideTheJournalOfAnotherCluster(t *testing.T) {
	t.Parallel()
	foreign := durableConfig(t)
	withDaemon(t, foreign, appendTo(t, ""))
	readfault.Each(t, filepath.Dir(foreign.Journal), func(r *readfault.Run) {
		guard := (&Config{Durable: true, Recover: filepath.Join(r.Dir, "journal")}).newJournalGuard()
		defer guard.claim.Release()
		r.Do(func() {
			err := guard.check()
			assert.T(t, errors.Is(err, journal.ErrOtherCluster) || errors.Is(err, readfault.Err), r, err)
		})
	})
}

// A node without -durable fails, or continues as after a clean shutdown. After a failure, the next start still can.
func TestReadErrorNeverChangesWhatANodeRecovers(t *testing.T) {
	need.Long(t)
	t.Parallel()
	c, _ := stoppedWithLock(t)
	assert.Equal(t, nil, c.Validate())
	_, err := diskmark.Beside(c.Journal).UpdateMark(func(m diskmark.Mark) diskmark.Mark { // the node may have stopped before it did so
		m.Host, m.Hosts = c.Name, c.Name
		return m
	})
	assert.Equal(t, nil, err)
	original := filepath.Dir(c.Journal)
	before := readfault.Files(t, original)
	var control codec.Journal
	readfault.Each(t, original, func(r *readfault.Run) {
		c.Recover = filepath.Join(r.Dir, "journal")
		var log strings.Builder
		d := &daemon{Config: &c, addr: c.Name, log: slog.New(slog.NewTextHandler(&log, nil)), guard: c.newJournalGuard()}
		defer d.guard.claim.Release()
		var recovery *peer.Recovery
		var err error
		r.Do(func() {
			synctest.Test(t, func(*testing.T) { recovery, err = d.readJournal() }) // a load first waits until the journal is quiet
		})
		if err != nil {
			assert.T(t, errors.Is(err, readfault.Err), r, err)
			assert.Equal(t, before, readfault.Files(t, r.Dir), r)
			return
		}
		assert.T(t, recovery != nil && recovery.Disk != nil, r)
		recovery.Disk.Release()
		recovery.File.Close()
		if r.IsControl() {
			control = recovery.Journal
		}
		if strings.Contains(log.String(), "as after a crash") {
			assert.T(t, strings.Contains(log.String(), "open "+r.Dir+": "), r, log.String())
			return // the directory could not be synced. That is a failed write, after which no clean stop may count
		}
		assert.Equal(t, []int64{control.Rev, control.Known}, []int64{recovery.Journal.Rev, recovery.Journal.Known}, r)
	})
}

// The running node keeps its segment, and nobody is said to have moved the journal.
func TestRecorderReportsAReadErrorAndGoesOn(t *testing.T) {
	need.Long(t)
	t.Parallel()
	c := durableConfig(t)
	withDaemon(t, c, func(cl *client.Client) {
		appendTo(t, "")(cl)
		awaitJournal(t, c, cl)
		before, err := os.Stat(c.Journal)
		assert.Equal(t, nil, err)
		heal := readfault.Inject(filepath.Dir(c.Journal), func(name string) bool { return name == c.Journal })
		defer heal()
		awaitStatus(t, cl, readfault.Err.Error(), true)
		heal()
		appendTo(t, "x")(cl)
		after, err := os.Stat(c.Journal)
		assert.T(t, err == nil && os.SameFile(before, after), err)
	})
}
