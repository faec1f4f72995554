package cluster

import (
	"sync"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
)

// What a write costs depends little on how busy the machine is. The limits are a third above what is usual.
func TestCostOfAWrite(t *testing.T) {
	const hosts, clients, writes = 3, 64, 200
	t.Parallel()
	c := newCluster(t, Options{Hosts: hosts, Flags: testFlags + " -w true"})
	c.sh(t, "start 1 2 3")
	used := func() Cost {
		sum, err := c.Cost()
		assert.Equal(t, nil, err)
		return sum
	}
	write := func() {
		var all sync.WaitGroup
		for k := range clients {
			all.Go(func() {
				cl, err := DialDoozer(k, c.Addr(1+k%hosts))
				if err != nil {
					t.Error(err)
					return
				}
				defer cl.Close()
				for range writes {
					if err := cl.Do(); err != nil {
						t.Error(err)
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
			t.Logf("for a write: %.0f bytes in %.1f objects, %.2f context switches, %.2f system calls", per.Bytes, per.Objects, per.Switches, per.Calls)
			if try == 0 || per.Bytes < least.Bytes {
				least = per
			}
		}
		return least
	}
	per := cost(3700)
	assert.T(t, per.Bytes < 3700, per)
	assert.T(t, per.Objects < 36, per)
	assert.T(t, per.Switches < 1, per)
	assert.T(t, per.Calls > 0 && per.Calls < 6, per)

	for n := 1; n <= hosts; n++ { // as a journal does
		cl, err := c.Dial(t.Context(), n)
		assert.Equal(t, nil, err)
		defer cl.Close()
		go func() {
			for range cl.WatchBlocks(t.Context(), "/**", client.Now, 50*time.Millisecond) {
			}
		}()
	}
	per = cost(4400)
	assert.T(t, per.Bytes < 4400, per)
	assert.T(t, per.Objects < 37, per)
}
