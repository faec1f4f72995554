package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/need"
)

const (
	groupGlob  = "/group_of/*"
	groupFiles = 5
)

// A writer sets all files of a group to the next number, again and again, while hosts are killed and restarted. Nobody may
// see different numbers: not by a walk, by reads at one rev, or by a watch, at any node.
func TestTransactionsAreAtomic(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	c := newCluster(t, Options{Hosts: 3, Flags: testFlags})
	c.sh(t, "start 1 2 3; voting 1 2 3")
	ctx, stop := context.WithCancel(t.Context())
	var readers sync.WaitGroup
	defer readers.Wait()
	defer stop()
	all := client.Config{Addrs: c.Addrs(3), RetryFor: e2e.Patience}
	writer, err := client.DialConfig(ctx, all)
	assert.Equal(t, nil, err)
	defer writer.Close()
	set := func(number int) error {
		txn := writer.Txn()
		for k := range groupFiles {
			txn.Set(fmt.Sprint("/group_of/", k), client.Clobber, fmt.Append(nil, number))
		}
		_, err := txn.Commit(patient(t))
		if errors.Is(err, client.ErrUnknownOutcome) {
			return nil
		}
		return err
	}
	assert.Equal(t, nil, set(0))
	from, err := writer.Rev(ctx)
	assert.Equal(t, nil, err)

	seen := make([]int, 4) // by the readers
	for n := range 3 {
		readers.Go(func() {
			for ctx.Err() == nil {
				seen[n] += c.readGroup(ctx, t, n+1, from)
			}
		})
	}
	readers.Go(func() {
		w, err := client.DialConfig(ctx, all)
		if err != nil {
			return
		}
		defer w.Close()
		seen[3] = watchGroup(ctx, t, w, from+1)
	})
	number := 1
	for _, fault := range []string{
		"", "kill -9 $(pid 2); ended 2; start 2; eventually voter 2", "restart 1; serving 1; eventually voter 1", "restart 3; serving 3; eventually voter 3",
	} {
		done := make(chan struct{})
		go func() {
			defer close(done)
			c.sh(t, fault)
		}()
		for over, last := false, number+100; !over || number < last; number++ {
			assert.Equal(t, nil, set(number))
			breathe()
			select {
			case <-done:
				over = true
			default:
			}
		}
	}
	stop()
	readers.Wait()
	for k, n := range seen {
		assert.T(t, n > 10, fmt.Sprintf("reader %d has seen %d groups", k, n))
	}
}

// readGroup reads the group at host n in one walk, and then file by file at the rev of that walk. The group exists since
// rev from, which the host may not have yet. readGroup returns how many complete groups it has seen; a host may be down.
func (c *Cluster) readGroup(ctx context.Context, t *testing.T, n int, from int64) (seen int) {
	cl, err := c.Dial(ctx, n)
	if err != nil {
		return 0
	}
	defer cl.Close()
	for ctx.Err() == nil {
		rev, err := cl.Rev(ctx)
		if err != nil {
			return seen
		}
		rev = max(rev, from)
		walked := map[string]int{}
		for e, err := range cl.Walk(ctx, groupGlob, rev) {
			if err != nil {
				return seen
			}
			walked[string(e.Body)]++
		}
		read := map[string]int{}
		for k := range groupFiles {
			body, _, err := cl.Get(ctx, fmt.Sprint("/group_of/", k), rev)
			if err != nil {
				return seen
			}
			read[string(body)]++
		}
		if len(walked) != 1 || len(read) != 1 {
			t.Errorf("host %d shows a part of a transaction at rev %d: %v, %v", n, rev, walked, read)
			return seen
		}
		seen++
		breathe()
	}
	return seen
}

// breathe leaves processor time to the tests beside this one.
func breathe() { <-time.After(2 * time.Millisecond) }

// watchGroup follows the group. The events of each transaction must come one after the other, without a gap.
func watchGroup(ctx context.Context, t *testing.T, cl *client.Client, from int64) (seen int) {
	var group []client.Event
	for e, err := range cl.Watch(ctx, groupGlob, from) {
		if err != nil {
			if ctx.Err() == nil {
				t.Errorf("the watch ended: %v", err)
			}
			return seen
		}
		group = append(group, e)
		first := group[0]
		if string(e.Body) != string(first.Body) || e.Rev != first.Rev+int64(len(group)-1) {
			t.Errorf("a watch got a part of a transaction: %v", group)
			return seen
		}
		if len(group) == groupFiles {
			group = nil
			seen++
		}
	}
	return seen
}
