package daemon

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/sys/logbuf"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/internal/test/testnode"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/store"
)

// filesIn returns the contents of the files in a directory, by name.
func filesIn(t *testing.T, dir string) map[string]string {
	entries, err := os.ReadDir(dir)
	assert.Equal(t, nil, err)
	files := map[string]string{}
	for _, e := range entries {
		content, err := os.ReadFile(filepath.Join(dir, e.Name()))
		assert.Equal(t, nil, err)
		files[e.Name()] = string(content)
	}
	return files
}

// mountAt makes the directory of a journal lead to a volume, in one step as a mount does.
func mountAt(t *testing.T, journal, volume string) {
	dir := filepath.Dir(journal)
	assert.Equal(t, nil, os.Symlink(volume, dir+".next"))
	assert.Equal(t, nil, os.Rename(dir+".next", dir))
}

// awaitStatus reads the status until it has a text, or lacks it.
func awaitStatus(t *testing.T, cl *client.Client, text string, isWanted bool) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for tick := time.Tick(50 * time.Millisecond); ; <-tick {
		status, _, err := cl.Get(ctx, wire.StatusPath, client.Now)
		assert.Equal(t, nil, err, text)
		if strings.Contains(string(status), text) == isWanted {
			return
		}
	}
}

func TestJournalOnALateVolumeStaysUntouched(t *testing.T) {
	need.Long(t)
	t.Parallel()
	for name, isDurable := range map[string]bool{"durable": true, "not durable": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := durableConfig(t)
			c.Durable = isDurable
			c.Journal = filepath.Join(t.TempDir(), "mount", "journal")
			volume, bare := t.TempDir(), t.TempDir()
			mountAt(t, c.Journal, volume)
			c.Name = withDaemon(t, c, func(cl *client.Client) {
				appendTo(t, "")(cl)
				awaitJournal(t, c, cl)
			})
			before := filesIn(t, volume)

			mountAt(t, c.Journal, bare)
			withDaemon(t, c, func(cl *client.Client) {
				appendTo(t, "")(cl)
				awaitJournal(t, c, cl)
				mountAt(t, c.Journal, volume)
				awaitStatus(t, cl, journal.OtherClusterRemedy, true)

				mountAt(t, c.Journal, bare)
				awaitStatus(t, cl, journal.OtherClusterRemedy, false)
				appendTo(t, "x")(cl)

				mountAt(t, c.Journal, volume)
				awaitStatus(t, cl, journal.OtherClusterRemedy, true)
			})
			assert.Equal(t, before, filesIn(t, volume))
			withDaemon(t, c, appendTo(t, "x"))
		})
	}
}

func TestOlderCopyOfTheOwnJournalGetsTheNewestWrites(t *testing.T) {
	need.Long(t)
	t.Parallel()
	c := durableConfig(t)
	c.Journal = filepath.Join(t.TempDir(), "mount", "journal")
	small, large := t.TempDir(), t.TempDir()
	mountAt(t, c.Journal, small)
	c.Name = withDaemon(t, c, appendTo(t, ""))
	withDaemon(t, c, func(cl *client.Client) {
		assert.Equal(t, nil, os.CopyFS(large, os.DirFS(small)))
		appendTo(t, "x")(cl)
		_, err := cl.Set(t.Context(), "/b", client.Clobber, []byte("the newest write"))
		assert.Equal(t, nil, err)
		mountAt(t, c.Journal, large)
		deadline := time.Now().Add(time.Minute)
		for tick := time.Tick(50 * time.Millisecond); ; <-tick {
			content, _ := os.ReadFile(c.Journal)
			if strings.Contains(string(content), "the newest write") {
				break
			}
			assert.T(t, time.Now().Before(deadline), "the copy is not written")
		}
		appendTo(t, "xx")(cl)
	})
	withDaemon(t, c, appendTo(t, "xxx"))
}

// A supervisor restarts each node as soon as that node has exited, and does not wait for the other hosts.
func TestSimultaneousRestartWithoutDurableUsesTheLateVolumes(t *testing.T) {
	need.Long(t)
	t.Parallel()
	c := durableConfig(t)
	c.Durable = false
	withDaemon(t, c, func(cl *client.Client) {
		appendTo(t, "")(cl)
		awaitJournal(t, c, cl)
	})
	original := os.DirFS(filepath.Dir(c.Journal))

	addrs := []string{unusedAddr(t), unusedAddr(t), unusedAddr(t)}
	serving := make(chan string, 2*len(addrs))
	c.Serving = func(addr string) { serving <- addr }
	awaitAll := func() *client.Client {
		for range addrs {
			<-serving
		}
		cl, err := client.DialConfig(t.Context(), client.Config{Addrs: addrs})
		assert.Equal(t, nil, err)
		return cl
	}
	first, restart := context.WithCancel(t.Context())
	defer restart()
	var journals, volumes []string
	var hosts sync.WaitGroup
	for _, addr := range addrs {
		host := c
		host.Name, host.Attach = addr, slices.Clone(addrs)
		host.Journal = filepath.Join(t.TempDir(), "mount", "journal")
		assert.Equal(t, nil, host.Validate())
		mountAt(t, host.Journal, t.TempDir())
		journals, volumes = append(journals, host.Journal), append(volumes, t.TempDir())
		hosts.Go(func() {
			for _, ctx := range []context.Context{first, t.Context()} {
				if err := Run(ctx, new(host), slog.New(slog.DiscardHandler), logbuf.New(t.Output())); err != nil {
					t.Error(err)
				}
			}
		})
	}
	t.Cleanup(hosts.Wait)
	cl := awaitAll()
	for k, volume := range volumes {
		awaitJournal(t, Config{Journal: journals[k]}, cl)
		assert.Equal(t, nil, os.CopyFS(volume, original))
		mountAt(t, journals[k], volume)
	}
	cl.Close()
	restart()

	cl = awaitAll()
	defer cl.Close()
	appendTo(t, "x")(cl)
}

func TestPromiseDoesNotAllowAJournalThatWasNotLoaded(t *testing.T) {
	need.Long(t)
	t.Parallel()
	c := durableConfig(t)
	c.Journal = filepath.Join(t.TempDir(), "mount", "journal")
	volume, bare := t.TempDir(), t.TempDir()
	for _, dir := range []string{volume, bare} {
		mountAt(t, c.Journal, dir)
		withDaemon(t, c, appendTo(t, ""))
	}
	assert.Equal(t, nil, c.Validate())
	d := &daemon{Config: &c, log: slog.New(slog.DiscardHandler), guard: c.newJournalGuard()}
	disk := d.newStorage()
	defer disk.Release()
	_, err := disk.Hold(0)
	assert.Equal(t, nil, err)

	mountAt(t, c.Journal, volume)
	_, err = disk.Hold(store.JumpSize)
	assert.Equal(t, journal.ErrOtherCluster, d.guard.check())
	assert.T(t, errors.Is(err, journal.ErrOtherCluster), err)
}

func TestNodeWithDataLeavesAForeignJournalAlone(t *testing.T) {
	t.Parallel()
	foreign := durableConfig(t)
	withDaemon(t, foreign, appendTo(t, ""))
	node, _ := testnode.Start(t, peer.Config{})
	for name, use := range map[string]func(*daemon) error{
		"recovery": func(d *daemon) error {
			_, err := d.readJournal()
			return err
		},
		"mark": func(d *daemon) error {
			_, err := d.storage.UpdateMark(func(diskmark.Mark) diskmark.Mark { return diskmark.Mark{Host: d.addr} })
			return err
		},
		"promise": func(d *daemon) error {
			_, err := d.storage.Hold(store.JumpSize)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := durableConfig(t)
			assert.Equal(t, nil, c.Validate())
			d := &daemon{Config: &c, addr: c.Name, log: slog.New(slog.DiscardHandler), guard: c.newJournalGuard()}
			defer d.newStorage().Release()
			d.guard.noteStart()
			d.guard.node.Store(node)

			dir := filepath.Dir(c.Journal)
			assert.Equal(t, nil, os.CopyFS(dir, os.DirFS(filepath.Dir(foreign.Journal))))
			before := filesIn(t, dir)
			err := use(d)
			assert.T(t, errors.Is(err, journal.ErrOtherCluster), err)
			assert.Equal(t, before, filesIn(t, dir))
		})
	}
}
