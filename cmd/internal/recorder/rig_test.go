package recorder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/segments"
	"github.com/ha/doozerd/internal/sys/localfile"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/server"
	"github.com/ha/doozerd/store"
)

// patience is the timeout for anything that must happen. It is long, because tests must not fail on a slow machine.
const patience = 3 * time.Minute

// A cluster is a real node that serves clients.
type cluster struct {
	*peer.Node
	t    *testing.T
	addr string

	history *cluster // another member, or nil

	shown atomic.Pointer[store.Store] // what clients read instead of the store of the node, or nil

	mu     sync.Mutex
	stored func(rev int64) // called for each report of a journal that says what it has
}

func (c *cluster) Store() *store.Store { return cmp.Or(c.shown.Load(), c.Node.Store()) }

// NoteJournal and NoteOwnJournal replace those of the node.
func (c *cluster) NoteJournal(r *wire.JournalReport) { c.note(r, c.Node.NoteJournal) }

func (c *cluster) NoteOwnJournal(r *wire.JournalReport) { c.note(r, c.Node.NoteOwnJournal) }

func (c *cluster) note(r *wire.JournalReport, pass func(*wire.JournalReport)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stored != nil && r.Stored > 0 {
		c.stored(r.Stored)
	}
	pass(r)
}

// report lets a function get each report of a journal.
func (c *cluster) report(stored func(rev int64)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stored = stored
}

// startCluster starts a cluster of one node, which changes nothing by itself.
func startCluster(t *testing.T, history int) *cluster {
	t.Helper()
	n, err := peer.Start(peer.Config{Addr: "127.0.0.1:8046", History: history, Logger: slog.New(slog.DiscardHandler), Pulse: 24 * time.Hour})
	assert.Equal(t, nil, err)
	c := &cluster{Node: n, t: t}
	s, err := server.New(server.Config{Node: c, Desk: peer.Desk{Node: n}, Logger: slog.New(slog.DiscardHandler)})
	assert.Equal(t, nil, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	assert.Equal(t, nil, err)
	c.addr = l.Addr().String()
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	t.Cleanup(func() {
		s.Close()
		<-served
		n.Close()
	})
	return c
}

func (c *cluster) dial(ctx context.Context) (*client.Client, error) {
	return client.DialConfig(ctx, client.Config{Addrs: []string{c.addr}, DialTimeout: patience, RetryFor: patience})
}

func (c *cluster) client() *client.Client {
	c.t.Helper()
	cl, err := c.dial(c.t.Context())
	assert.Equal(c.t, nil, err)
	c.t.Cleanup(func() { cl.Close() })
	return cl
}

// set sets n files, or one of them n times if path has no %d. It returns the last rev.
func (c *cluster) set(n int, path, body string) (rev int64) {
	c.t.Helper()
	done := make(chan store.Event, n)
	for i := range n {
		m := store.Mutation{Op: store.Set, Path: strings.Replace(path, "%d", strconv.Itoa(i), 1), Guard: store.Clobber, Body: []byte(body)}
		assert.Equal(c.t, nil, c.Propose(c.t.Context(), m, func(e store.Event, _ error) { done <- e }))
	}
	for range n {
		e := <-done
		assert.Equal(c.t, nil, e.Err)
		rev = max(rev, e.Rev)
	}
	return rev
}

// A running is a recorder that runs in the test.
type running struct {
	t      *testing.T
	cancel context.CancelFunc
	ended  chan error
	lines  chan string
}

// inProcess makes the recorders of tests follow the node itself, and not a client: see TestInProcess.
var inProcess bool

// others fails as where there is no other member, unless a test has set history.
func (c *cluster) others(ctx context.Context) (Source, error) {
	if c.history == nil {
		return nil, errors.New("there is no other member")
	}
	return FromClient(c.history.dial)(ctx)
}

func (c *cluster) source() func(context.Context) (Source, error) {
	if inProcess {
		return FromNode(c, c.others)
	}
	return FromClient(c.dial)
}

// record starts a recorder.
func (c *cluster) record(file string, change func(*Config)) *running {
	ctx, cancel := context.WithCancel(c.t.Context())
	r := &running{t: c.t, cancel: cancel, ended: make(chan error, 1), lines: make(chan string, 1000)}
	config := Config{File: file, Name: "test:" + file, Open: c.source(), Log: func(text string) { r.lines <- text }}
	if change != nil {
		change(&config)
	}
	var run sync.WaitGroup
	run.Go(func() { r.ended <- Run(ctx, config) })
	c.t.Cleanup(run.Wait) // after a failure, earlier cleanups would take the disk from a running recorder
	return r
}

// expect returns the next line of the log that contains one of the texts.
func (r *running) expect(texts ...string) string {
	r.t.Helper()
	timeout := time.After(patience)
	for {
		select {
		case line := <-r.lines:
			r.t.Log(line)
			for _, text := range texts {
				if strings.Contains(line, text) {
					return line
				}
			}
		case err := <-r.ended:
			r.t.Fatalf("the recorder has ended: %v", err)
		case <-timeout:
			r.t.Fatalf("the log does not say %q", texts)
		}
	}
}

// stop ends the recorder, which must store everything before.
func (r *running) stop() {
	r.t.Helper()
	r.cancel()
	assert.Equal(r.t, nil, <-r.ended)
}

// These lines say that there is a current segment.
const (
	begins = " begins with rev "
	goesOn = " goes on after rev "
)

// filesOf describes the files in a journal at a rev, without pulses.
func filesOf(t *testing.T, name string, rev int64) (text string, at int64) {
	t.Helper()
	file, err := os.Open(name)
	assert.Equal(t, nil, err)
	defer file.Close()
	s, err := journal.ReadState(file, rev)
	assert.Equal(t, nil, err)
	return describe(func(yield func(store.Event) bool) {
		for e, err := range s.Files() {
			assert.Equal(t, nil, err)
			if !yield(e) {
				return
			}
		}
	}), s.Rev
}

func describe(files func(func(store.Event) bool)) string {
	var text strings.Builder
	for e := range files {
		if !store.IsPulse(e.Path) {
			fmt.Fprintf(&text, "%s %d %q %s\n", e.Path, e.Rev, e.Body, e.Session)
		}
	}
	return text.String()
}

// expectSame fails unless the journal has everything that the cluster has. Members may have written something of their own since.
func (c *cluster) expectSame(file string) {
	c.t.Helper()
	tree := c.Store().Snapshot()
	got, rev := filesOf(c.t, file, journal.Latest)
	if rev < tree.Rev() {
		missing, _, err := c.Store().Events(allFiles, rev+1, tree.Rev(), historyPart)
		assert.Equal(c.t, nil, err)
		for _, e := range missing {
			assert.T(c.t, strings.HasPrefix(e.Path, "/ctl/"), e)
		}
	}
	if rev == tree.Rev() {
		assert.Equal(c.t, describe(tree.Files(0)), got)
	}
}

// revsOf returns the revs of all changes in a journal, and how often something is missing.
func revsOf(t *testing.T, file string) (revs []int64, warnings int) {
	t.Helper()
	changes, warnings := changesIn(t, file)
	for _, change := range changes {
		revs = append(revs, change.Rev)
	}
	return revs, warnings
}

// changesIn returns the sets and deletes in the segments of a journal, each once, and the number of gaps and damaged segments.
func changesIn(t *testing.T, file string) (changes []journal.Record, faults int) {
	names, err := segments.List(file)
	assert.Equal(t, nil, err)
	rev := int64(0)
	for _, name := range names {
		in, err := os.Open(name)
		if errors.Is(err, os.ErrNotExist) { // it is too old
			continue
		}
		assert.Equal(t, nil, err)
		err = segments.EachRecord(in, func(r journal.Record) error {
			switch {
			case r.Kind == journal.File || r.Rev <= rev:
				return nil
			case r.Kind == journal.Set || r.Kind == journal.Del:
				changes = append(changes, r)
			case r.Kind == journal.StateEnd && rev > 0:
				faults++
			}
			rev = r.Rev
			return nil
		})
		in.Close()
		if damage, ok := errors.AsType[*journal.DamageError](err); !ok {
			assert.Equal(t, nil, err)
		} else if !damage.Torn {
			faults++
		}
	}
	return changes, faults
}

func journalIn(t *testing.T) string { return filepath.Join(t.TempDir(), "journal") }

func waitFor(t *testing.T, done func() bool) {
	t.Helper()
	for begin := time.Now(); !done(); time.Sleep(time.Millisecond) {
		if time.Since(begin) > patience {
			t.Fatal("it does not happen")
		}
	}
}

func setTendInterval(d time.Duration) (restore func()) {
	before := tendInterval
	tendInterval = d
	return func() { tendInterval = before }
}

// replaceDisk replaces what stores files on the disk.
func replaceDisk(sync func(*os.File) error) (restore func()) {
	whole, appended := localfile.Sync, localfile.SyncAppended
	localfile.Sync, localfile.SyncAppended = sync, sync
	return func() { localfile.Sync, localfile.SyncAppended = whole, appended }
}
