package client_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bmizerany/assert"
	"github.com/kr/pretty"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/past"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/server"
	"github.com/ha/doozerd/store"
)

const shortHistory = 20

// A journaledHost serves a node with a journal of its own, which the test writes as a recorder does.
type journaledHost struct {
	*node
	reader *past.Reader
	server *server.Server

	mu       sync.Mutex
	segments []string
	w        *journal.Writer // nil while the journal misses changes

	onPass func() // if not nil, is called when a replay begins to read the journal
}

func (h *journaledHost) Past() *past.Reader { return h.reader }

func startJournaled(t *testing.T, n *node) *journaledHost {
	h, file := &journaledHost{node: n}, filepath.Join(t.TempDir(), "journal")
	h.segments = []string{file}
	h.rotate()
	h.reader = past.New(past.Config{History: past.InStore(n.Store(), nil), Journal: file, IsOwn: true, Segments: func(string) ([]string, error) {
		if h.onPass != nil {
			h.onPass()
		}
		h.mu.Lock()
		defer h.mu.Unlock()
		return slices.Clone(h.segments), nil
	}})
	watcher, _ := n.Store().Watch(store.MustParseGlob("/**"), n.Store().Snapshot().Rev()+1, func(events []store.Event, _ error) {
		h.mu.Lock()
		defer h.mu.Unlock()
		for i := 0; i < len(events) && h.w != nil; i++ {
			assert.Equal(t, nil, h.w.Write(journal.RecordOf(&events[i])))
			assert.Equal(t, nil, h.w.Flush())
		}
	})
	var err error
	h.server, err = server.New(server.Config{Node: h, Desk: peer.Desk{Node: n.Node}, RWSecret: ticketSecret, ROSecret: "the-reader-of-this-test", Logger: slog.New(slog.DiscardHandler)})
	assert.Equal(t, nil, err)
	t.Cleanup(func() { watcher.Cancel(); h.server.Close() })
	return h
}

// rotate begins a segment. No write may be in progress.
func (h *journaledHost) rotate() {
	h.mu.Lock()
	defer h.mu.Unlock()
	last := len(h.segments) - 1
	file := h.segments[last]
	if old := fmt.Sprint(file, ".", last); os.Rename(file, old) == nil {
		h.segments = slices.Insert(h.segments, last, old)
	}
	out, err := os.Create(file)
	assert.Equal(h.t, nil, err)
	h.t.Cleanup(func() { out.Close() })
	h.w, err = journal.NewWriter(out, journal.Record{Cluster: "C", Time: time.Now()})
	assert.Equal(h.t, nil, err)
	tree := h.Store().Snapshot()
	for file := range tree.Files(0) {
		assert.Equal(h.t, nil, h.w.Write(journal.FileOf(&file)))
	}
	log := journal.EncodeUndoLog(h.Store().UndoLog(tree.Rev(), shortHistory, 1<<20))
	assert.Equal(h.t, nil, h.w.Write(journal.Record{Kind: journal.StateEnd, Rev: tree.Rev(), Time: time.Now(), Body: log}))
	assert.Equal(h.t, nil, h.w.Flush())
}

// miss makes the journal miss the changes up to the next rotate.
func (h *journaledHost) miss() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.w = nil
}

// A mortalConn ends after it has delivered some bytes, as if its server were killed.
type mortalConn struct {
	net.Conn
	left int
}

func (c *mortalConn) Read(p []byte) (int, error) {
	if c.left <= 0 {
		c.Close()
	}
	n, err := c.Conn.Read(p[:max(min(len(p), c.left), 1)])
	c.left -= n
	return n, err
}

// dialJournaled connects to the first host. Each connection delivers at most lifetime bytes.
func dialJournaled(t *testing.T, secret string, lifetime int, hosts ...*journaledHost) *client.Client {
	config := patientConfig
	config.Secret, config.Rand = &secret, func() float64 { return 0.9999999999 }
	for i := range hosts {
		config.Addrs = append(config.Addrs, fmt.Sprint("host:", i))
	}
	config.DialFunc = func(_ context.Context, _, addr string) (net.Conn, error) {
		here, there := net.Pipe()
		go hosts[slices.Index(config.Addrs, addr)].server.ServeConn(there)
		return &mortalConn{here, lifetime}, nil
	}
	c, err := client.DialConfig(t.Context(), config)
	assert.Equal(t, nil, err)
	t.Cleanup(func() { c.Close() })
	return c
}

const immortal = 1 << 40

// eventsUpTo returns the events of a watch up to the one for the file "end".
func eventsUpTo(watch func(func(client.Event, error) bool)) (events []client.Event, err error) {
	for ev, err := range watch {
		if err != nil {
			return events, err
		}
		if events = append(events, ev); strings.HasSuffix(ev.Path, "/end") {
			break
		}
	}
	return events, nil
}

// changeAtRandom makes one transaction, or one with the end of a session.
func changeAtRandom(t *testing.T, c *client.Client, r *rand.Rand) {
	if r.IntN(15) == 0 {
		s, err := c.OpenSession(t.Context(), client.SessionConfig{Owner: "test", TTL: time.Minute})
		assert.Equal(t, nil, err)
		assert.Equal(t, nil, errorOf(s.Lock(t.Context(), "/app/lock")))
		assert.Equal(t, nil, s.Close(t.Context()))
		return
	}
	txn := c.Txn()
	for _, i := range r.Perm(9)[:1+r.IntN(4)] {
		if path := fmt.Sprint([]string{"/app/", "/app/sub/", "/other/"}[i%3], i); r.IntN(4) == 0 {
			txn.Del(path, client.Clobber)
		} else {
			txn.Set(path, client.Clobber, fmt.Append(nil, "line\n", r.Int()))
		}
	}
	assert.Equal(t, nil, errorOf(txn.Commit(t.Context())))
}

// Each journal has gaps, but never both at once. Connections end in the middle of replays.
func TestResumedWatchEqualsALiveOne(t *testing.T) {
	for seed := range uint64(6) {
		r, n := rand.New(rand.NewPCG(seed, 1)), startNode(t, shortHistory)
		hosts := []*journaledHost{startJournaled(t, n), startJournaled(t, n)}
		secret, glob := []string{ticketSecret, n.addUser("app")}[seed%2], []string{"/app/**", "/*/*", "/**"}[seed%3]
		writer := dialJournaled(t, ticketSecret, immortal, hosts[0])
		first := n.set("/app/begin", "")
		var live []client.Event
		var watching sync.WaitGroup
		hasBegun := make(chan struct{})
		watcher := dialJournaled(t, secret, immortal, hosts[0])
		watching.Go(func() {
			for block, err := range watcher.WatchBlocks(t.Context(), glob, first, 0) { // which reads no journal
				assert.Equal(t, nil, err)
				for _, e := range block {
					e.Body, e.LogIndex, e.User, e.Addr, e.Client, e.Seq = slices.Clone(e.Body), 0, "", "", 0, 0
					e.Cause = client.Cause{}
					if live = append(live, e); e.Path == "/app/begin" {
						close(hasBegun)
					} else if e.Path == "/app/end" {
						return
					}
				}
			}
		})
		<-hasBegun
		for round := range 8 {
			missing := hosts[round%2]
			missing.miss()
			for range r.IntN(40) {
				changeAtRandom(t, writer, r)
			}
			missing.rotate()
			changeAtRandom(t, writer, r)
		}
		n.set("/app/end", "")
		watching.Wait()

		for range 10 {
			from := r.IntN(len(live))
			c := dialJournaled(t, secret, []int{immortal, 1500 + r.IntN(3000)}[r.IntN(2)], hosts...)
			got, err := eventsUpTo(c.Resume(t.Context(), glob, live[from].Rev))
			assert.Equal(t, nil, err, seed)
			assert.Equal(t, []string(nil), pretty.Diff(live[from:], got), seed)
		}
	}
}

// pushOut makes so many changes that earlier ones leave the history.
func pushOut(n *node) {
	for i := range 2 * shortHistory {
		n.set("/other/file", fmt.Sprint(i))
	}
}

func TestGapInAllJournalsEndsAWatch(t *testing.T) {
	n := startNode(t, shortHistory)
	h := startJournaled(t, n)
	first := n.set("/app/a", "known")
	h.miss()
	n.set("/app/a", "unknown")
	pushOut(n)
	h.rotate()
	n.set("/app/end", "")
	got, err := eventsUpTo(dialJournaled(t, ticketSecret, immortal, h).Watch(t.Context(), "/app/*", first))
	wantErr(t, err, client.ErrTooLate)
	assert.Equal(t, []any{1, first}, []any{len(got), got[0].Rev})
}

// The history moves on during each replay. A watch that registered only afterwards would replay forever.
func TestResumedWatchGoesLiveOnABusyNode(t *testing.T) {
	n := startNode(t, shortHistory)
	h := startJournaled(t, n)
	want := []int64{n.set("/app/a", "")}
	pushOut(n)
	var passes atomic.Int32
	live := make(chan int64, 1)
	h.onPass = func() {
		if passes.Add(1) == 1 {
			live <- n.set("/app/end", "")
		}
		pushOut(n)
	}
	got, err := eventsUpTo(dialJournaled(t, ticketSecret, immortal, h).Watch(t.Context(), "/app/*", want[0]))
	assert.Equal(t, nil, err)
	assert.Equal(t, append(want, <-live), []int64{got[0].Rev, got[1].Rev})
	assert.Equal(t, int32(1), passes.Load())
}

// setLarge makes changes of more bytes than a client and its server keep for a watch.
func setLarge(n *node, path string) (revs []int64) {
	for range 120 {
		revs = append(revs, n.set(path, strings.Repeat("x", 200<<10)))
	}
	return revs
}

func TestSlowWatchContinuesFromTheJournal(t *testing.T) {
	n := startNode(t, shortHistory)
	c := dialJournaled(t, ticketSecret, immortal, startJournaled(t, n))
	want := []int64{n.set("/app/a", "")}
	var got []int64
	for ev, err := range c.Watch(t.Context(), "/app/*", want[0]) {
		assert.Equal(t, nil, err)
		if got = append(got, ev.Rev); len(got) == 1 { // the program is busy meanwhile
			want = append(want, setLarge(n, "/app/a")...)
			pushOut(n)
		}
		if len(got) == len(want) {
			break
		}
	}
	assert.Equal(t, want, got)
}

// A stallingConn reads nothing while it is told to.
type stallingConn struct {
	net.Conn
	stall func()
}

func (c stallingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 1<<10 {
		c.stall()
	}
	return n, err
}

// dialStalling returns a client that stops reading at its first large response, until resume is closed.
func dialStalling(t *testing.T, secret string, h *journaledHost, resume <-chan struct{}) (c *client.Client, stalled <-chan struct{}) {
	hasStalled := make(chan struct{})
	var isStalled atomic.Bool
	config := patientConfig
	config.Addrs, config.Secret, config.Heartbeat = []string{"host:1"}, &secret, time.Hour
	config.DialFunc = func(context.Context, string, string) (net.Conn, error) {
		here, there := net.Pipe()
		go h.server.ServeConn(there)
		return stallingConn{here, func() {
			if !isStalled.Swap(true) {
				close(hasStalled)
				<-resume
			}
		}}, nil
	}
	c, err := client.DialConfig(t.Context(), config)
	assert.Equal(t, nil, err)
	t.Cleanup(func() { c.Close() })
	return c, hasStalled
}

// The stalled watch loses its turn, and later the right to the second half of its changes.
func TestStalledReplayHoldsUpNobodyAndKeepsNoRight(t *testing.T) {
	n := startNode(t, shortHistory)
	h := startJournaled(t, n)
	u := access.User{Stamp: "FIRST", Name: "app", Rules: []access.Rule{{Path: "/app/kept", Read: true}, {Path: "/app/lost", Read: true}}}
	token := u.NewToken()
	n.set(access.UserPath("app"), string(u.Marshal()))
	want := setLarge(n, "/app/kept/a")
	n.set("/app/lost/a", "")
	want = append(want, n.set("/app/kept/end", ""))
	pushOut(n)

	resume, got := make(chan struct{}), make(chan []int64)
	c, stalled := dialStalling(t, token, h, resume)
	go func() {
		events, _ := eventsUpTo(c.Watch(t.Context(), "/app/**", want[0]))
		var revs []int64
		for _, ev := range events {
			revs = append(revs, ev.Rev)
		}
		got <- revs
	}()
	<-stalled
	others, err := eventsUpTo(dialJournaled(t, ticketSecret, immortal, h).Watch(t.Context(), "/app/*/end", want[0]))
	assert.Equal(t, []any{1, nil}, []any{len(others), err})
	u.Stamp, u.Rules = "SECOND", u.Rules[:1]
	n.set(access.UserPath("app"), string(u.Marshal()))
	close(resume)
	assert.Equal(t, want, <-got)
}

func TestRevStaysReadableAfterItHasLeftTheHistory(t *testing.T) {
	n := startNode(t, shortHistory)
	h := startJournaled(t, n)
	c, other := dialJournaled(t, ticketSecret, immortal, h), dialJournaled(t, ticketSecret, immortal, h)
	n.set("/app/a", "old")
	rev, err := c.Rev(t.Context())
	assert.Equal(t, nil, err)
	n.set("/app/a", "new")
	pushOut(n)
	wantErr(t, errorOf(other.Get(t.Context(), "/app/a", rev)), client.ErrTooLate)
	files, failure := collected(c.Walk(t.Context(), "/app/*", rev))
	assert.Equal(t, []any{1, "", "old"}, []any{len(files), failure, string(files[0].Body)})
}
