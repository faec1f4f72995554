package faults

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

	"github.com/ha/doozerd/internal/sys/boottime"
)

const (
	holderCount    = 20
	killShare      = 4                // one disturbance in so many is a kill
	longShare      = 4                // one stop in so many is for longHolderStop; the others are for up to 1.5 ttl
	longHolderStop = 30 * time.Second // every session ends in that time
	maxRest        = 3 * time.Second  // between two disturbances
)

const locksTaken = "locks taken"

// ttls are those of the sessions. Each process has one of them.
var ttls = []time.Duration{3 * time.Second, 5 * time.Second, 10 * time.Second}

// holders runs processes that take locks, on the hosts of the nodes. It kills some, and stops and continues others.
type holders struct {
	s      *Site
	faults sync.WaitGroup // disturbances

	mu      sync.Mutex
	storage *storage
	holders [holderCount]*holderProcess
	awaited map[int]bool // holders that must take another lock
}

// A holderProcess is a running holder.
type holderProcess struct {
	*os.Process
	ttl             time.Duration
	stopped, killed bool
}

// Holders is the workload in which no lock may have two holders, and fencing tokens must ascend. At the end, each holder must
// take another lock.
func Holders(ctx context.Context, s *Site) (Checks, error) {
	t := &holders{s: s, storage: newStorage()}
	for k := range holderCount {
		s.Go(func() {
			for ctx.Err() == nil {
				if err := t.run(ctx, k); err != nil {
					s.Fail(fmt.Errorf("holder %d: %w", k, err))
				}
			}
		})
	}
	disturbed, calm := context.WithCancel(ctx)
	t.faults.Go(func() {
		for Pause(disturbed, rand.N(maxRest)) {
			t.disturb(disturbed)
		}
	})
	s.Go(t.faults.Wait)
	end := func() error {
		calm()
		t.faults.Wait()
		return inTurn(t.awaitEach, t.check)
	}
	return Checks{Round: t.check, End: end}, nil
}

// run runs a holder until it is killed. It returns an error if the holder ends by itself.
func (t *holders) run(ctx context.Context, k int) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	p := &holderProcess{ttl: ttls[rand.IntN(len(ttls))]}
	addrs := t.s.Cluster.Addrs(t.s.Cluster.Hosts)
	cmd := t.s.Cluster.Command(k%len(addrs)+1, self, holderCommand, "-ttl", p.ttl.String(), "-a", strings.Join(addrs, ","))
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
	defer context.AfterFunc(ctx, func() { _ = cmd.Process.Kill() })()
	p.Process = cmd.Process
	t.mu.Lock()
	t.holders[k] = p
	t.mu.Unlock()

	t.serve(k, json.NewDecoder(out), json.NewEncoder(in))
	err = cmd.Wait()
	t.mu.Lock()
	defer t.mu.Unlock()
	if p.killed || ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("it ended: %w\n%s", err, said.String())
}

// serve reads what a holder says until it ends.
func (t *holders) serve(k int, out *json.Decoder, in *json.Encoder) {
	for m := (message{}); out.Decode(&m) == nil; m = (message{}) {
		if m.Time != 0 {
			_ = in.Encode(t.write(k, m)) // the holder may have been killed
			continue
		}
		t.s.Count("locks lost")
	}
}

// write reports whether the storage accepts a write.
func (t *holders) write(k int, m message) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	accepted, first := t.storage.write(k, m)
	if !accepted {
		t.s.Count("writes refused")
	}
	if first {
		t.s.Count(locksTaken)
		delete(t.awaited, k)
	}
	return accepted
}

// disturb kills a holder, or stops it for some time. Half of the time it is one that had a lock a moment ago.
func (t *holders) disturb(ctx context.Context) {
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
		t.s.Count("holders killed")
		_ = p.Kill()
		return
	}
	p.stopped = true
	span, what := rand.N(p.ttl*3/2), "holders stopped for up to 1.5 ttl"
	if rand.IntN(longShare) == 0 {
		span, what = longHolderStop, fmt.Sprintf("holders stopped for %v", longHolderStop)
	}
	t.s.Count(what)
	t.faults.Go(func() { t.stop(ctx, k, p, span) })
}

func (t *holders) stop(ctx context.Context, k int, p *holderProcess, span time.Duration) {
	_ = p.Signal(syscall.SIGSTOP)
	from := boottime.Now()
	Pause(ctx, span)
	t.mu.Lock()
	defer t.mu.Unlock()
	if to := boottime.Now(); to-from > p.ttl {
		t.storage.stops[k] = stop{from, to}
	}
	p.stopped = false
	_ = p.Signal(syscall.SIGCONT)
}

// check returns what went wrong up to now.
func (t *holders) check() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.storage.check()
}

// awaitEach waits until each holder has taken another lock.
func (t *holders) awaitEach() error {
	t.mu.Lock()
	t.awaited = map[int]bool{}
	for k := range holderCount {
		t.awaited[k] = true
	}
	t.mu.Unlock()
	return t.s.Await("each holder takes another lock", func(context.Context) error {
		t.mu.Lock()
		defer t.mu.Unlock()
		if len(t.awaited) > 0 {
			return fmt.Errorf("these take none: %v", slices.Sorted(maps.Keys(t.awaited)))
		}
		return nil
	})
}
