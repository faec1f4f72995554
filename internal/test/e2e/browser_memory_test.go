package e2e

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/bmizerany/assert"
	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/need"
)

const (
	changesPerSecond = 2000
	firstChanges     = 2000                   // after which the memory of a page is measured first
	nextChanges      = 300 * changesPerSecond // at most, between two measurements

	// plotTime is more than the time after which the plots of the cluster have all their points.
	plotTime = 11 * time.Minute
)

// TestBrowserMemory shows pages while files change, and measures their memory after some changes and after ten times as many. Nothing may
// grow: ten frames come each second, and a leak in each would be more than the test allows. With E2E_MEMORY=1h it goes on for an hour.
func TestBrowserMemory(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	lasts, _ := time.ParseDuration(os.Getenv("E2E_MEMORY"))
	begin := time.Now()
	s.change(0, 100)
	pages := map[string]*browser.Page{}
	for _, path := range []string{"/load/07", "/load", "/_/cluster"} {
		pages[path] = s.open(s.node.Web, browser.Options{})
		s.page = pages[path]
		s.show(path)
	}
	first, done := map[string]browser.Memory{}, 100
	for until := firstChanges; ; until = min(10*until, until+nextChanges) {
		s.change(done, until)
		done = until
		for path, page := range pages {
			s.page = page
			s.arrived()
			before, known := first[path]
			isFirst := !known || (lasts > 0 && time.Since(begin) < plotTime)
			m := s.leastMemory(func(m browser.Memory, samples int) bool {
				if isFirst {
					return samples == firstSamples
				}
				return !hasGrown(before, m) || samples == maxSamples
			})
			t.Logf("after %d changes in %v, %s has %d nodes, %d listeners, %d KB of JavaScript", done, time.Since(begin).Round(time.Second), path, m.Nodes, m.Listeners, m.Heap>>10)
			if isFirst {
				first[path] = m
			} else {
				assert.T(t, !hasGrown(before, m), path, before, m)
			}
		}
		if done > firstChanges && time.Since(begin) >= lasts {
			return
		}
	}
}

func hasGrown(before, m browser.Memory) bool {
	return m.Nodes > before.Nodes+400 || m.Listeners > before.Listeners+40 || m.Heap > before.Heap+512<<10
}

// How often the memory of a page is sampled for its first measurement, and at most for a later one.
const (
	firstSamples = 2
	maxSamples   = 20
)

// leastMemory returns the least of some samples. A page keeps drawing between a collection and the count, so a sample
// has the more garbage the busier the machine is. A leak is in each of them.
func (s *site) leastMemory(isEnough func(least browser.Memory, samples int) bool) (least browser.Memory) {
	s.t.Helper()
	for samples := 1; ; samples++ {
		m, err := s.page.Memory()
		s.must(err)
		if samples == 1 {
			least = m
		}
		least.Nodes = min(least.Nodes, m.Nodes)
		least.Listeners = min(least.Listeners, m.Listeners)
		least.Heap = min(least.Heap, m.Heap)
		if isEnough(least, samples) {
			return least
		}
	}
}

// change makes the changes with these numbers. Some files are new, and are deleted soon.
func (s *site) change(from, to int) {
	s.t.Helper()
	const perTick = 200
	tick := time.NewTicker(time.Second * perTick / changesPerSecond)
	defer tick.Stop()
	for ; from < to; from += perTick {
		var requests []string
		for i := from; i < min(from+perTick, to); i++ {
			switch {
			case i%10 == 8:
				requests = append(requests, fmt.Sprintf("tag=1 SET path=/load/new-%d rev=0 value=%d", i, i))
			case i%10 == 9 && i > 100:
				requests = append(requests, fmt.Sprintf("tag=1 DEL path=/load/new-%d rev=-1", i-101))
			default:
				requests = append(requests, fmt.Sprintf("tag=1 SET path=/load/%02d rev=-1 value=%d", i%100, i))
			}
		}
		s.many(requests)
		<-tick.C
	}
}
