package cluster

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
)

// End ends the workload and checks it:
//   - Each of the voters, given as hosts, takes a write.
//   - All nodes that run have the same files.
//   - Each watch has received every event once and in order.
//   - The history of the clients is linearizable.
func (w *Workload) End(voters ...int) error {
	defer w.Close()
	w.stop()
	w.clients.Wait()
	rev, err := w.lastWrites(voters)
	if err != nil {
		return err
	}
	files, err := w.compareFiles(rev, w.cluster.Running())
	if err != nil {
		return err
	}
	if err := w.awaitWatches(rev); err != nil {
		return err
	}
	w.Close()
	return w.verdict(math.MaxInt64, nodeTree{rev, files})
}

// EndWithCluster is like [Workload.End] for a cluster that takes no writes any more. Acknowledged writes may be lost
// only if they are newer than what any watch has received and any running node has.
func (w *Workload) EndWithCluster() error {
	defer w.Close()
	w.stop()
	w.clients.Wait()
	var last int64
	var nodes []nodeTree
	for _, n := range w.cluster.Running() {
		s, err := w.treeOf(n)
		if err != nil {
			return fmt.Errorf("host %d at the end: %w", n, err)
		}
		nodes, last = append(nodes, s), max(last, s.rev)
		if err := w.awaitWatches(s.newest()); err != nil {
			return err
		}
	}
	w.Close()
	for _, f := range w.watches {
		last = max(last, f.last())
	}
	return errors.Join(w.verdict(last, nodes...), w.cluster.ended())
}

// awaitWatches waits until all watches have reached rev.
func (w *Workload) awaitWatches(rev int64) error {
	for _, f := range w.watches {
		if err := f.awaitRev(rev); err != nil {
			return err
		}
	}
	return nil
}

// leastReads is the least percentage of reads among the operations whose result is known. Without faults it is 40.
const leastReads = 5

// verdict checks what clients and watches have received, and the final trees of nodes. No write up to rev last may be
// lost.
func (w *Workload) verdict(last int64, nodes ...nodeTree) error {
	errs := w.errs
	if 100*w.reads < leastReads*(w.reads+w.done) {
		errs = append(errs, fmt.Errorf("only %d reads beside %d writes", w.reads, w.done))
	}
	var watches [][]watchEvent
	for _, f := range w.watches {
		if f.err != nil && !endOfServer(f.err) {
			errs = append(errs, fmt.Errorf("a watch ended: %w", f.err))
		}
		watches = append(watches, f.events)
	}
	events, err := mergeWatches(watches)
	if err != nil {
		return errors.Join(append(errs, err)...)
	}
	for _, n := range nodes {
		errs = append(errs, n.check(events, w.history))
	}
	return errors.Join(append(errs, checkHistory(w.history, events, last, w.keepsRevs))...)
}

// endOfServer reports whether a watch ended because it found no server.
func endOfServer(err error) bool {
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		return strings.Contains(err.Error(), "Is doozerd running there?")
	}
	return isLost(err) && !errors.Is(err, client.ErrProtocol)
}

// treeOf returns the present files of host n.
func (w *Workload) treeOf(n int) (s nodeTree, err error) {
	ctx, cancel := context.WithTimeout(w.ctx, e2e.Patience)
	defer cancel()
	cl, err := w.cluster.Dial(ctx, n)
	if err != nil {
		return s, err
	}
	defer cl.Close()
	if s.rev, err = cl.Rev(ctx); err != nil {
		return s, err
	}
	s.files, err = w.filesAt(n, s.rev)
	return s, err
}

// lastWrites writes at each host, and returns the rev of the last write.
func (w *Workload) lastWrites(hosts []int) (rev int64, err error) {
	ctx, cancel := context.WithTimeout(w.ctx, e2e.Patience)
	defer cancel()
	for _, n := range hosts {
		cl, err := w.cluster.Dial(ctx, n)
		if err != nil {
			return 0, fmt.Errorf("host %d at the end: %w", n, err)
		}
		defer cl.Close()
		o := &operation{client: -n, path: fmt.Sprint(w.dir, "/end", n), body: fmt.Sprint("end of ", n), guard: client.Clobber, called: time.Now()}
		if o.rev, err = setWhenWritable(ctx, cl, o); err != nil {
			return 0, fmt.Errorf("host %d at the end: %w", n, err)
		}
		o.returned = time.Now()
		w.record(o)
		rev = o.rev
	}
	return rev, nil
}

// setWhenWritable writes as soon as the host takes writes. It may not know yet that it is a voter again.
func setWhenWritable(ctx context.Context, cl *client.Client, o *operation) (rev int64, err error) {
	for {
		rev, err = cl.Set(ctx, o.path, o.guard, []byte(o.body))
		if !errors.Is(err, client.ErrReadOnly) {
			return rev, err
		}
		now, err := cl.Rev(ctx)
		if err == nil {
			_, err = cl.Wait(ctx, "/**", now+1)
		}
		if err != nil && !errors.Is(err, client.ErrTooLate) { // it took a snapshot meanwhile
			return 0, err
		}
	}
}

// compareNow compares the files of some hosts as of the present rev of the first one.
func (w *Workload) compareNow(hosts ...int) error {
	s, err := w.treeOf(hosts[0])
	if err != nil {
		return err
	}
	_, err = w.compareFiles(s.rev, hosts)
	return err
}

// compareFiles returns the files that all of some hosts have at a rev.
func (w *Workload) compareFiles(rev int64, hosts []int) (first []client.Event, err error) {
	for _, n := range hosts {
		all, err := w.filesAt(n, rev)
		if err != nil {
			return nil, fmt.Errorf("host %d at rev %d: %w", n, rev, err)
		}
		if first == nil {
			first = all
		}
		if !slices.EqualFunc(first, all, sameEvent) {
			return nil, fmt.Errorf("hosts %d and %d differ at rev %d:\n%v\n%v", hosts[0], n, rev, first, all)
		}
	}
	return first, nil
}

// filesAt returns the files of the workload that host n has at rev. It waits for that rev.
func (w *Workload) filesAt(n int, rev int64) (all []client.Event, err error) {
	ctx, cancel := context.WithTimeout(w.ctx, e2e.Patience)
	defer cancel()
	cl, err := w.cluster.Dial(ctx, n)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	for e, err := range cl.Walk(ctx, w.dir+"/*", rev) {
		if err != nil {
			return nil, err
		}
		all = append(all, e)
	}
	return all, nil
}
