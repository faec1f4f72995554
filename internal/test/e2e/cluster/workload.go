package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
)

// Workload is a number of clients that write and read, and of watches. They change to other nodes when they lose one,
// and record all answers.
type Workload struct {
	cluster *Cluster
	dir     string          // no other workload has used it
	hosts   int             // the clients know hosts 1 to hosts
	secret  string          // of the clients, or ""
	ctx     context.Context // of the watches
	cancel  context.CancelFunc
	load    context.Context // of the clients
	stop    context.CancelFunc
	clients sync.WaitGroup
	follow  sync.WaitGroup
	number  atomic.Int64 // of the last body
	watches []*watcher
	from    int64 // the rev at which the last watch began

	keepsRevs bool // a gap in the revs is a new epoch of a durable cluster, not an escape

	mu      sync.Mutex
	history []*operation
	errs    []error
	reads   int           // whose result is known
	done    int           // writes acknowledged
	acked   chan struct{} // closed with the next one
	last    time.Time     // when the last one was
	gap     time.Duration
}

const (
	clientCount      = 6
	watcherCount     = 3
	workFiles        = 5
	thinkTime        = 50 * time.Millisecond // the average pause between two operations of a client
	operationTimeout = 4 * time.Second       // after which a client gives up
)

// StartWorkload starts the clients and watches. They know hosts 1 to hosts, which must run.
func (c *Cluster) StartWorkload(hosts int) (*Workload, error) {
	w := &Workload{cluster: c, dir: fmt.Sprint("/clients/", c.workloads.Add(1)), hosts: hosts, secret: c.Secret, acked: make(chan struct{})}
	w.ctx, w.cancel = context.WithCancel(context.Background())
	w.load, w.stop = context.WithCancel(w.ctx)
	for k := range watcherCount {
		if err := w.startWatch(k); err != nil {
			w.cancel()
			return nil, err
		}
	}
	w.startWatchCommand()
	for k := range clientCount {
		w.clients.Go(func() { w.client(k) })
	}
	if err := w.Progress(clientCount); err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

// Close ends the workload without checking anything.
func (w *Workload) Close() {
	w.cancel()
	w.clients.Wait()
	w.follow.Wait()
}

// config returns the configuration of a client that begins with host k. dials counts its connections.
func (w *Workload) config(k int, dials *atomic.Int64) client.Config {
	addrs := w.cluster.Addrs(w.hosts)
	k %= len(addrs)
	addrs = slices.Concat(addrs[k:], addrs[:k])
	return client.Config{
		Addrs:       addrs,
		Secret:      secretOf(w.secret),
		TLS:         w.cluster.Trust(),
		RetryFor:    e2e.Patience,
		DialTimeout: time.Second,
		MaxBackoff:  200 * time.Millisecond,
		Heartbeat:   time.Second,
		DialFunc: func(ctx context.Context, network, addr string) (net.Conn, error) {
			if dials != nil {
				dials.Add(1)
			}
			return new(net.Dialer).DialContext(ctx, network, addr)
		},
	}
}

func (w *Workload) client(k int) {
	var dials atomic.Int64
	cl, err := client.DialConfig(w.ctx, w.config(k, &dials))
	if err != nil {
		w.fail(err)
		return
	}
	defer cl.Close()
	random := rand.New(rand.NewPCG(uint64(k), 77))
	known := map[string]int64{}
	for w.load.Err() == nil {
		o := &operation{client: k, path: fmt.Sprintf("%s/f%d", w.dir, random.IntN(workFiles)), called: time.Now()}
		switch dice := random.IntN(10); {
		case dice < 3:
			o.guard = client.Clobber
			w.write(cl, o)
		case dice < 6:
			o.guard = known[o.path]
			w.write(cl, o)
		case dice < 8:
			w.read(cl, o, &dials)
		default:
			w.readLatest(cl, o)
		}
		if !o.unknown && !o.refused {
			known[o.path] = o.rev
		} else {
			delete(known, o.path)
		}
		w.pause(random)
	}
}

// pause limits the load, which would otherwise take the whole machine.
func (w *Workload) pause(random *rand.Rand) {
	select {
	case <-time.After(time.Duration(random.Int64N(int64(2 * thinkTime)))):
	case <-w.load.Done():
	}
}

func (w *Workload) write(cl *client.Client, o *operation) {
	o.body = fmt.Sprintf("%d of %d", w.number.Add(1), o.client)
	ctx, cancel := context.WithTimeout(w.ctx, operationTimeout)
	defer cancel()
	rev, err := cl.Set(ctx, o.path, o.guard, []byte(o.body))
	o.returned, o.rev = time.Now(), rev
	switch {
	case err == nil:
	case errors.Is(err, client.ErrRevMismatch) && !errors.Is(err, client.ErrUnknownOutcome):
		o.refused = true
	default:
		o.unknown = true
		w.checkError(o, err)
	}
	w.record(o)
}

// checkError fails the workload unless clients must expect err when nodes fail.
func (w *Workload) checkError(o *operation, err error) {
	if !expected(err) {
		w.fail(fmt.Errorf("%v: %w", o, err))
	}
}

// expected reports whether an error says that the client reached no node, or one that takes no writes.
func expected(err error) bool {
	var answer *client.Error
	switch {
	case errors.Is(err, client.ErrProtocol), errors.Is(err, client.ErrPermission), errors.Is(err, client.ErrCancelled):
		return false
	case errors.As(err, &answer):
		return answer.Code == client.ReadOnly || answer.Code == client.Other
	}
	return isLost(err)
}

// isLost reports whether an error says that no node could be reached in time.
func isLost(err error) bool {
	var lost *client.ConnError
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) || errors.As(err, &lost)
}

// readLatest sends a LATEST.
func (w *Workload) readLatest(cl *client.Client, o *operation) {
	ctx, cancel := context.WithTimeout(w.ctx, operationTimeout)
	defer cancel()
	body, rev, err := cl.GetLatest(ctx, o.path)
	o.read, o.body, o.rev, o.returned, o.unknown = true, string(body), rev, time.Now(), err != nil
	if err != nil {
		w.checkError(o, err)
	}
	w.record(o)
}

// read sends a NOP, then a GET. If they went over different connections, the read may be older than the NOP, and is
// ignored.
func (w *Workload) read(cl *client.Client, o *operation, dials *atomic.Int64) {
	o.read, o.unknown = true, true
	ctx, cancel := context.WithTimeout(w.ctx, operationTimeout)
	defer cancel()
	before := dials.Load()
	err := cl.Nop(ctx)
	if err == nil {
		var body []byte
		body, o.rev, err = cl.Get(ctx, o.path, client.Now)
		o.body = string(body)
	}
	o.returned = time.Now()
	if err != nil {
		w.checkError(o, err)
	}
	o.unknown = err != nil || dials.Load() != before
	w.record(o)
}

func (w *Workload) record(o *operation) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.history = append(w.history, o)
	switch {
	case o.unknown:
		return
	case o.read:
		w.reads++
		return
	}
	w.done++
	close(w.acked)
	w.acked = make(chan struct{})
	if !w.last.IsZero() {
		w.gap = max(w.gap, o.returned.Sub(w.last))
	}
	w.last = o.returned
}

func (w *Workload) fail(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ctx.Err() == nil {
		w.errs = append(w.errs, err)
	}
}

// Gap returns the longest time between two acknowledged writes since the last call.
func (w *Workload) Gap() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	gap := w.gap
	w.gap = 0
	return gap
}

// Progress waits for a number of further acknowledged writes.
func (w *Workload) Progress(writes int) error {
	late := time.After(e2e.Patience)
	done, acked := w.acknowledged()
	for goal := done + writes; done < goal; done, acked = w.acknowledged() {
		select {
		case <-acked:
		case <-late:
			return fmt.Errorf("no progress: %d of %d writes in %v", done-goal+writes, writes, e2e.Patience)
		}
	}
	return nil
}

func (w *Workload) acknowledged() (done int, next <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.done, w.acked
}
