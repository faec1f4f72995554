package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/ha/doozerd/internal/boottime"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

const (
	holderCount = 20
	killShare   = 4                // one disturbance in so many is a kill
	longShare   = 4                // one stop in so many is for longStop; the others are for up to 1.5 ttl
	longStop    = 30 * time.Second // every session ends in that time
	maxRest     = 3 * time.Second  // between two disturbances
)

// ttls are those of the sessions. Each process has one of them.
var ttls = []time.Duration{3 * time.Second, 5 * time.Second, 10 * time.Second}

// A lockTest runs holders on the hosts of the nodes. It kills some, and stops and continues others.
type lockTest struct {
	cluster *cluster.Cluster
	ctx     context.Context // of the holders
	kill    context.CancelFunc
	calm    context.CancelFunc // ends the disturbances
	running sync.WaitGroup     // holders
	faults  sync.WaitGroup     // disturbances

	mu      sync.Mutex
	storage *storage
	holders [holderCount]*process
	counts  map[string]int
	errs    []error
	awaited map[int]bool  // holders that must take another lock
	settled chan struct{} // closed when they have
}

// A process is a running holder.
type process struct {
	*os.Process
	ttl             time.Duration
	stopped, killed bool
}

func startLocks(c *cluster.Cluster) *lockTest {
	t := &lockTest{cluster: c, storage: newStorage(), counts: map[string]int{}}
	t.ctx, t.kill = context.WithCancel(context.Background())
	disturbed, calm := context.WithCancel(t.ctx)
	t.calm = calm
	for k := range holderCount {
		t.running.Go(func() {
			for t.ctx.Err() == nil {
				if err := t.run(k); err != nil {
					t.fail(fmt.Errorf("holder %d: %w", k, err))
					return
				}
			}
		})
	}
	t.faults.Go(func() {
		for pause(disturbed, rand.N(maxRest)) {
			t.disturb(disturbed)
		}
	})
	return t
}

// pause reports whether ctx lasted for that time.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

func (t *lockTest) fail(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.errs = append(t.errs, err)
}

// run runs a holder until it is killed. It returns an error if the holder ends by itself.
func (t *lockTest) run(k int) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	p := &process{ttl: ttls[rand.IntN(len(ttls))]}
	addrs := t.cluster.Addrs(t.cluster.Hosts)
	cmd := t.cluster.Command(k%len(addrs)+1, self, holderCommand, "-ttl", p.ttl.String(), "-a", strings.Join(addrs, ","))
	var said bytes.Buffer
	cmd.Stderr = &said
	in, errIn := cmd.StdinPipe()
	out, errOut := cmd.StdoutPipe()
	if err := errors.Join(errIn, errOut); err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	defer context.AfterFunc(t.ctx, func() { _ = cmd.Process.Kill() })()
	p.Process = cmd.Process
	t.mu.Lock()
	t.holders[k] = p
	t.mu.Unlock()

	t.serve(k, json.NewDecoder(out), json.NewEncoder(in))
	err = cmd.Wait()
	t.mu.Lock()
	defer t.mu.Unlock()
	if p.killed || t.ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("it ended: %w\n%s", err, said.String())
}

// serve reads what a holder says until it ends.
func (t *lockTest) serve(k int, out *json.Decoder, in *json.Encoder) {
	for m := (message{}); out.Decode(&m) == nil; m = (message{}) {
		if m.Time != 0 {
			_ = in.Encode(t.write(k, m)) // the holder may have been killed
			continue
		}
		t.mu.Lock()
		t.counts["locks lost"]++
		t.mu.Unlock()
	}
}

// write reports whether the storage accepts a write.
func (t *lockTest) write(k int, m message) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	accepted, first := t.storage.write(k, m)
	if !accepted {
		t.counts["writes refused"]++
	}
	if first {
		t.counts["locks taken"]++
		if delete(t.awaited, k); t.settled != nil && len(t.awaited) == 0 {
			close(t.settled)
			t.settled = nil
		}
	}
	return accepted
}

// disturb kills a holder, or stops it for some time. Half of the time it is one that had a lock a moment ago.
func (t *lockTest) disturb(ctx context.Context) {
	t.mu.Lock()
	defer t.mu.Unlock()
	k := rand.IntN(holderCount)
	if uses := t.storage.uses[lockPath(rand.IntN(lockCount))]; len(uses) > 0 && rand.IntN(2) == 0 {
		k = uses[len(uses)-1].holder
	}
	p := t.holders[k]
	if p == nil || p.stopped || p.killed {
		return
	}
	if rand.IntN(killShare) == 0 {
		p.killed = true
		t.counts["holders killed"]++
		_ = p.Kill()
		return
	}
	p.stopped = true
	span, what := rand.N(p.ttl*3/2), "holders stopped for up to 1.5 ttl"
	if rand.IntN(longShare) == 0 {
		span, what = longStop, fmt.Sprintf("holders stopped for %v", longStop)
	}
	t.counts[what]++
	t.faults.Go(func() { t.stop(ctx, k, p, span) })
}

func (t *lockTest) stop(ctx context.Context, k int, p *process, span time.Duration) {
	_ = p.Signal(syscall.SIGSTOP)
	from := boottime.Now()
	pause(ctx, span)
	t.mu.Lock()
	defer t.mu.Unlock()
	if to := boottime.Now(); to-from > p.ttl {
		t.storage.stops[k] = stop{from, to}
	}
	p.stopped = false
	_ = p.Signal(syscall.SIGCONT)
}

// check returns what went wrong up to now.
func (t *lockTest) check() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return errors.Join(append(t.errs, t.storage.check())...)
}

// taken returns how many locks were taken up to now.
func (t *lockTest) taken() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.counts["locks taken"]
}

// end ends the disturbances, waits until each holder has taken another lock, and checks the result.
func (t *lockTest) end() error {
	t.calm()
	t.faults.Wait()
	t.mu.Lock()
	settled := make(chan struct{})
	t.awaited, t.settled = map[int]bool{}, settled
	for k := range holderCount {
		t.awaited[k] = true
	}
	t.mu.Unlock()
	select {
	case <-settled:
	case <-time.After(e2e.Patience):
		t.mu.Lock()
		t.errs = append(t.errs, fmt.Errorf("holders that take no lock any more: %v", slices.Sorted(maps.Keys(t.awaited))))
		t.mu.Unlock()
	}
	t.close()
	for _, what := range slices.Sorted(maps.Keys(t.counts)) {
		fmt.Printf("%s: %d\n", what, t.counts[what])
	}
	return t.check()
}

// close kills the holders.
func (t *lockTest) close() {
	t.kill()
	t.running.Wait()
	t.faults.Wait()
}
