package e2e

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"
	"golang.org/x/sys/unix"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/segments"
	"github.com/ha/doozerd/internal/past"
)

var kills = flag.Int("kills", 4, "how often TestKilledJournal kills doozer journal")

// A journalProcess is a running doozer journal.
type journalProcess struct {
	t     *testing.T
	cmd   *exec.Cmd
	lines chan string
}

func startJournal(t *testing.T, n *Node, args ...string) *journalProcess {
	t.Helper()
	j := &journalProcess{t: t, cmd: doozer(t, n, append([]string{"journal"}, args...)...), lines: make(chan string, 1000)}
	stderr, err := j.cmd.StderrPipe()
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, j.cmd.Start())
	go func() {
		defer close(j.lines)
		for lines := bufio.NewScanner(stderr); lines.Scan(); {
			j.lines <- lines.Text()
		}
	}()
	return j
}

// expect returns when the log has a line with one of the texts.
func (j *journalProcess) expect(texts ...string) {
	j.t.Helper()
	timeout := time.After(Patience)
	for {
		select {
		case line, ok := <-j.lines:
			for _, text := range texts {
				if strings.Contains(line, text) {
					return
				}
			}
			if !ok {
				j.t.Fatalf("it has ended before it said %q", texts)
			}
		case <-timeout:
			j.t.Fatalf("it does not say %q", texts)
		}
	}
}

// isThere is what a journal says when it has a current part.
var isThere = []string{" begins with rev ", " goes on after rev "}

// end sends a signal and waits for the end.
func (j *journalProcess) end(sig syscall.Signal) error {
	j.t.Helper()
	assert.Equal(j.t, nil, j.cmd.Process.Signal(sig))
	for range j.lines { // Wait may follow when all is read
	}
	return j.cmd.Wait()
}

// writeUntil writes up to 5,000 times a second until ctx ends.
func writeUntil(ctx context.Context, t *testing.T, c *client.Client) (wait func()) {
	var writers sync.WaitGroup
	for w := range 50 {
		writers.Go(func() {
			next := time.NewTicker(10 * time.Millisecond)
			defer next.Stop()
			for i := 0; ctx.Err() == nil; i++ {
				<-next.C
				if _, err := c.Set(t.Context(), fmt.Sprintf("/w/%d/%d", w, i%100), client.Clobber, bytes.Repeat([]byte{'x'}, i%300)); err != nil {
					t.Errorf("a write fails: %v", err)
					return
				}
			}
		})
	}
	return writers.Wait
}

func connect(t *testing.T, n *Node) *client.Client {
	t.Helper()
	c, err := client.DialConfig(t.Context(), client.Config{Addrs: []string{n.Addr}, DialTimeout: Patience, RetryFor: Patience})
	assert.Equal(t, nil, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// storedRev returns up to which rev a journal has told the node that it has everything, or 0.
func storedRev(t *testing.T, c *client.Client) int64 {
	t.Helper()
	text, err := c.Status(t.Context())
	assert.Equal(t, nil, err)
	var status struct{ Journals []struct{ Stored int64 } }
	assert.Equal(t, nil, json.Unmarshal(text, &status))
	if len(status.Journals) == 0 {
		return 0
	}
	return status.Journals[0].Stored
}

func readJournal(t *testing.T, file string, use func(*journal.State)) {
	t.Helper()
	f, err := os.Open(file)
	assert.Equal(t, nil, err)
	defer f.Close()
	s, err := journal.ReadState(f, journal.Latest)
	assert.Equal(t, nil, err)
	use(s)
}

// expectComplete fails unless the journal has all files of the cluster.
func expectComplete(t *testing.T, file string, c *client.Client) {
	t.Helper()
	rev, err := c.Rev(t.Context())
	assert.Equal(t, nil, err)
	want := map[string]int64{}
	for ev, err := range c.Walk(t.Context(), "/**", rev) {
		assert.Equal(t, nil, err)
		want[ev.Path] = ev.Rev
	}
	readJournal(t, file, func(s *journal.State) {
		assert.Equal(t, rev, s.Rev)
		for e, err := range s.Files() {
			assert.Equal(t, nil, err)
			assert.Equal(t, want[e.Path], e.Rev, e.Path)
			delete(want, e.Path)
		}
	})
	for path := range want {
		assert.T(t, strings.HasSuffix(path, "/applied"), path)
	}
}

// Whatever doozer journal has reported as stored is there after it was killed, and later it has every change.
func TestKilledJournal(t *testing.T) {
	n := start(t, "-hist", "200000")
	c := connect(t, n)
	file := filepath.Join(t.TempDir(), "journal")
	ctx, stop := context.WithCancel(t.Context())
	wait := writeUntil(ctx, t, c)
	for range *kills {
		j := startJournal(t, n, "-maxsize", "20M", file)
		killAt := time.After(time.Duration(rand.Int64N(int64(1500 * time.Millisecond))))
		reported := int64(0)
		for running := true; running; {
			select {
			case <-killAt:
				running = false
			default:
				reported = storedRev(t, c)
			}
		}
		assert.T(t, j.end(syscall.SIGKILL) != nil)
		if reported > 0 {
			readJournal(t, file, func(s *journal.State) { assert.T(t, s.Rev >= reported, s.Rev, reported) })
		}
	}
	j := startJournal(t, n, "-maxsize", "20M", file)
	j.expect(isThere...)
	stop()
	wait()
	assert.Equal(t, nil, j.end(syscall.SIGTERM))
	expectComplete(t, file, c)
	last, changes := int64(0), 0
	for _, change := range changesWithoutGap(t, file) {
		assert.T(t, last == 0 || change.Rev == last+1, last, change.Rev)
		last, changes = change.Rev, changes+1
	}
	t.Logf("%d changes, the last one is %d", changes, last)
}

// A full disk holds up nobody. When there is room again, the journal gets what it has missed. (A limit of the size of files does what a
// full disk does.)
func TestJournalOnFullDisk(t *testing.T) {
	n := start(t, "-hist", "1000000")
	c := connect(t, n)
	file := filepath.Join(t.TempDir(), "journal")
	j := startJournal(t, n, file)
	j.expect(isThere...)
	limit := func(bytes uint64) {
		assert.Equal(t, nil, unix.Prlimit(j.cmd.Process.Pid, unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: bytes, Max: unix.RLIM_INFINITY}, nil))
	}
	limit(100000)
	ctx, stop := context.WithCancel(t.Context())
	wait := writeUntil(ctx, t, c)
	j.expect("file too large: trying again")
	stop()
	wait()
	limit(unix.RLIM_INFINITY)
	j.expect(" goes on after rev ")
	assert.Equal(t, nil, j.end(syscall.SIGTERM))
	expectComplete(t, file, c)
	changesWithoutGap(t, file)
}

func changesWithoutGap(t *testing.T, file string) (changes []past.Change) {
	r := past.New(past.Config{Journal: file, Segments: segments.List})
	assert.Equal(t, nil, r.Changes(t.Context(), past.Selection{Path: "/**"}, past.Span{}, func(e past.Entry) error {
		if e.Edge == nil {
			changes = append(changes, e.Change)
		} else if e.Edge.After > 0 {
			t.Error("a gap:", *e.Edge)
		}
		return nil
	}))
	return changes
}

// A journal that stands still, as with a disk that does not answer, holds up nobody. If it then has missed changes, it begins again.
func TestJournalThatStandsStill(t *testing.T) {
	n := start(t, "-max-unread", "4194304")
	c := connect(t, n)
	file := filepath.Join(t.TempDir(), "journal")
	j := startJournal(t, n, file)
	j.expect(isThere...)
	assert.Equal(t, nil, j.cmd.Process.Signal(syscall.SIGSTOP))
	body := make([]byte, 100000)
	for i := range 4000 { // more than the history, and than all buffers between the two
		_, err := c.Set(t.Context(), fmt.Sprint("/", i%10), client.Clobber, body[:len(body)/(1+i%50)])
		assert.Equal(t, nil, err)
	}
	assert.Equal(t, nil, j.cmd.Process.Signal(syscall.SIGCONT))
	j.expect("does not reach back to rev ")
	j.expect(" begins with rev ")
	assert.Equal(t, nil, j.end(syscall.SIGTERM))
	expectComplete(t, file, c)
}

// With -journal, doozerd keeps the journal itself. While the disk is full, its clients notice nothing, and the journal gets the rest later.
func TestNodeKeepsJournal(t *testing.T) {
	file := filepath.Join(t.TempDir(), "journal")
	n, err := bins.Start(Options{Flags: []string{"-hist", "1000000", "-journal", file}})
	assert.Equal(t, nil, err)
	t.Cleanup(func() { n.Kill() })
	c := connect(t, n)
	isStored := func() bool {
		rev, err := c.Rev(t.Context())
		assert.Equal(t, nil, err)
		return storedRev(t, c) >= rev
	}
	eventually(t, "the journal has everything", isStored)
	said, err := doozer(t, n, "journal", file).CombinedOutput()
	assert.Equal(t, nil, err, string(said))
	assert.T(t, strings.Contains(string(said), "doozerd keeps "+file+" itself"), string(said))

	limit := func(bytes uint64) {
		assert.Equal(t, nil, unix.Prlimit(n.PID(), unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: bytes, Max: unix.RLIM_INFINITY}, nil))
	}
	limit(100000)
	ctx, stop := context.WithCancel(t.Context())
	wait := writeUntil(ctx, t, c)
	eventually(t, "the disk is full", func() bool { return strings.Contains(n.Stderr(), "file too large: trying again") })
	stop()
	wait()
	limit(unix.RLIM_INFINITY)
	eventually(t, "the journal has everything", isStored)
	expectComplete(t, file, c)
	rev, err := c.Set(t.Context(), "/last", client.Clobber, nil)
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, n.Stop())
	readJournal(t, file, func(s *journal.State) { assert.T(t, s.Rev >= rev, s.Rev, rev) })
}

// As long as doozer journal keeps the file, doozerd leaves it to that. Then it takes over, and writes need not wait any more.
func TestNodeTakesOverJournal(t *testing.T) {
	file := filepath.Join(t.TempDir(), "journal")
	before := start(t)
	j := startJournal(t, before, file)
	j.expect(isThere...)
	_, err := connect(t, before).Set(t.Context(), "/before", client.Clobber, nil)
	assert.Equal(t, nil, err)
	eventually(t, "the journal has the file", func() bool {
		content, err := os.ReadFile(file)
		return err == nil && bytes.Contains(content, []byte("/before"))
	})
	n := start(t, "-durable", "-recover", file)
	eventually(t, "the log says that another process has the journal", func() bool { return strings.Contains(n.Stderr(), "another process keeps the journal") })
	assert.Equal(t, nil, j.end(syscall.SIGTERM))
	c := connect(t, n)
	_, err = c.Set(t.Context(), "/after", client.Clobber, nil)
	assert.Equal(t, nil, err)
	readJournal(t, file, func(s *journal.State) {
		found := map[string]bool{}
		for e, err := range s.Files() {
			assert.Equal(t, nil, err)
			found[e.Path] = true
		}
		assert.T(t, found["/before"] && found["/after"])
	})
}
