package cluster

import (
	"sync"
	"testing"
	"time"

	"github.com/ha/doozerd/client"
)

// What a write costs depends on how many writes share a batch, and so on scheduling. That is why this is a benchmark.
// The limits are a third above what is usual on an idle machine.
func BenchmarkCostOfAWrite(b *testing.B) {
	const hosts, clients, writes = 3, 64, 200
	c := newCluster(b, Options{Hosts: hosts, Flags: testFlags + " -w true"})
	c.sh(b, "start 1 2 3")
	must := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	check := func(isWithinLimit bool, per Cost) {
		b.Helper()
		if !isWithinLimit {
			b.Errorf("a write costs too much: %+v", per)
		}
	}
	used := func() Cost {
		sum, err := c.Cost()
		must(err)
		return sum
	}
	write := func() {
		var all sync.WaitGroup
		for k := range clients {
			all.Go(func() {
				cl, err := DialDoozer(k, c.Addr(1+k%hosts))
				if err != nil {
					b.Error(err)
					return
				}
				defer cl.Close()
				for range writes {
					if err := cl.Do(); err != nil {
						b.Error(err)
						return
					}
				}
			})
		}
		all.Wait()
	}
	// On a busy machine, fewer writes share a batch. So the cheapest of several attempts counts.
	cost := func(maxBytes float64) (least Cost) {
		write() // the first ones make buffers and connections
		for try := 0; try < 5 && (try == 0 || least.Bytes >= maxBytes); try++ {
			before := used()
			write()
			per := used().Per(clients*writes, before)
			b.Logf("for a write: %.0f bytes in %.1f objects, %.2f context switches, %.2f system calls", per.Bytes, per.Objects, per.Switches, per.Calls)
			if try == 0 || per.Bytes < least.Bytes {
				least = per
			}
		}
		return least
	}
	per := cost(3700)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(per.Bytes, "B/write")
	b.ReportMetric(per.Objects, "allocs/write")
	b.ReportMetric(per.Switches, "switches/write")
	b.ReportMetric(per.Calls, "syscalls/write")
	check(per.Bytes < 3700, per)
	check(per.Objects < 36, per)
	check(per.Switches < 1, per)
	check(per.Calls > 0 && per.Calls < 6, per)

	for n := 1; n <= hosts; n++ { // as a journal does
		cl, err := c.Dial(b.Context(), n)
		must(err)
		defer cl.Close()
		go func() {
			for range cl.WatchBlocks(b.Context(), "/**", client.Now, 50*time.Millisecond) {
			}
		}()
	}
	per = cost(4400)
	check(per.Bytes < 4400, per)
	check(per.Objects < 37, per)
}
