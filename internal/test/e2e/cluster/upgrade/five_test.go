package upgrade

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// fiveWords are for five durable hosts. with PROGRAMS N... starts hosts, and whole waits until each disk counts.
const fiveWords = diskWords + `
	with() { local n; for n in ${@:2}; do up $n $1; done; }
	crash() { local n; for n; do kill -9 $(pid $n); done; ended "$@"; }
	whole() { for n in 1 2 3 4 5; do eventually says $n '"tolerates":2,"durable":true'; done; voting 1 2 3 4 5; }
`

// fiveSteps take five hosts to this release and back. The hosts in away are down while the others take large writes.
// So each release sends large batches to the other one, as a minority and as a majority, and catches up from it.
var fiveSteps = []struct {
	away        []int
	stop, start string
}{
	{[]int{1}, "down 1", "with $new 1"},
	{[]int{2, 3}, "down 2; crash 3", "with $new 2; with $old 3"}, // each quorum needs both releases
	{nil, "crash 1 2 3 4 5; with $new 1 2; with $old 3 4 5; whole", ":"},
	{[]int{3, 4}, "down 3; down 4", "with $new 3 4"},
	{[]int{5}, "crash 5", "with $old 5"},
	{[]int{5}, "down 5", "with $new 5"},
	{[]int{1, 2}, "down 1; crash 2", "with $old 1 2"},
	{[]int{3, 4}, "down 3; down 4", "with $old 3 4"},
	{[]int{5}, "down 5", "with $old 5"},
}

// From five disks on, the member that proposes all changes collects the reports of the others. So small writes go
// through one host in each step. Large batches travel in another way than small ones.
func TestFiveDurableHostsWithLargeWrites(t *testing.T) {
	t.Parallel()
	upgradeFiveAndBack(t, last.Binaries)
}

func upgradeFiveAndBack(t *testing.T, former e2e.Binaries) {
	all := cluster.UpTo(5)
	env := []string{"old=" + filepath.Dir(former.Doozerd), "new=" + filepath.Dir(present.Doozerd), "disk=-durable"}
	// The default -timeout: large writes on a busy machine must not evict a voter.
	c, err := cluster.New(present, cluster.Options{Hosts: len(all), Flags: "-w false", Env: env})
	assert.Equal(t, nil, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.Logs())
		}
		c.Close()
	})
	sh(t, c, fiveWords+"with $old 1 2 3 4 5; whole")
	large := largeFiles{c: c, acked: map[string]largeFile{}}
	for k, step := range fiveSteps {
		t.Logf("%s; %s", step.stop, step.start)
		staying := slices.DeleteFunc(slices.Clone(all), func(n int) bool { return slices.Contains(step.away, n) })
		small := startLoad(t, c, fmt.Sprint(k), staying[k%len(staying)])
		sh(t, c, fiveWords+step.stop)
		if step.away != nil {
			assert.Equal(t, nil, large.write(patient(t), staying))
		}
		sh(t, c, fiveWords+step.start+"; whole")
		assert.Equal(t, nil, large.check(patient(t), all), "after the start")
		assert.Equal(t, nil, large.write(patient(t), all))
		assert.Equal(t, nil, large.check(patient(t), all))
		small.await(t)
		small.stop()
		checkKept(t, c, small.acked, true)
	}
	assert.Equal(t, nil, c.Complaints())
}

// largeSizes are the sizes of the values that each host takes at the same time.
var largeSizes = []int{100_000, 300_000, 1_000_000}

// largeFiles replaces some large files again and again, and knows what each host must have.
type largeFiles struct {
	c     *cluster.Cluster
	mu    sync.Mutex
	acked map[string]largeFile // by path
}

type largeFile struct {
	rev  int64
	body []byte
}

// write replaces the files of these hosts, all at once. No write may fail.
func (l *largeFiles) write(ctx context.Context, hosts []int) error {
	results := make(chan error)
	for _, host := range hosts {
		for _, size := range largeSizes {
			go func() { results <- l.replace(ctx, host, size) }()
		}
	}
	var err error
	for range len(hosts) * len(largeSizes) {
		err = errors.Join(err, <-results)
	}
	return err
}

func (l *largeFiles) replace(ctx context.Context, host, size int) error {
	path := fmt.Sprintf("/large/%d/%d", host, size)
	l.mu.Lock()
	guard := l.acked[path].rev
	l.mu.Unlock()
	body := make([]byte, size)
	rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, path, guard))).Read(body)
	cl, err := l.c.Dial(ctx, host)
	if err != nil {
		return err
	}
	defer cl.Close()
	rev, err := cl.Set(ctx, path, guard, body)
	if err != nil {
		return fmt.Errorf("set %s: %w", path, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acked[path] = largeFile{rev, body}
	return nil
}

// check returns an error unless each of the hosts has each acknowledged value, with its rev.
func (l *largeFiles) check(ctx context.Context, hosts []int) error {
	for _, host := range hosts {
		cl, err := l.c.Dial(ctx, host)
		if err != nil {
			return err
		}
		defer cl.Close()
		if err := cl.Nop(ctx); err != nil {
			return fmt.Errorf("host %d: %w", host, err)
		}
		for path, want := range l.acked {
			body, rev, err := cl.Get(ctx, path, client.Now)
			if err != nil {
				return fmt.Errorf("host %d: %w", host, err)
			}
			if rev != want.rev || !bytes.Equal(body, want.body) {
				return fmt.Errorf("host %d has other bytes in %s, at rev %d instead of %d", host, path, rev, want.rev)
			}
		}
	}
	return nil
}
