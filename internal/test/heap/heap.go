// Package heap measures the memory that a function takes. It must not be used beside parallel tests.
package heap

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"sync"
	"testing"
	"time"
)

// Peak calls f, and returns the largest growth of the live heap and the stacks, in bytes. Garbage does not count, so the
// result can miss what has lived only between two collections.
func Peak(f func()) (peak int64) {
	// What is allocated during a collection counts as live. On a busy machine, a second thread would prolong the collection.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	defer debug.SetGCPercent(debug.SetGCPercent(10))
	runtime.GC()
	runtime.GC() // the second collection empties each sync.Pool
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	if hasRaceDetector() { // its stack frames are much larger
		samples = samples[:1]
	}
	live := func() (size int64) {
		metrics.Read(samples)
		for _, s := range samples {
			size += int64(s.Value.Uint64())
		}
		return size
	}
	before := live()
	ticker := time.NewTicker(200 * time.Microsecond)
	defer ticker.Stop()
	done := make(chan struct{})
	var sampler sync.WaitGroup
	sampler.Go(func() {
		for isDone := false; !isDone; {
			select {
			case <-done:
				isDone = true
			case <-ticker.C:
			}
			peak = max(peak, live()-before)
		}
	})
	defer sampler.Wait()
	defer close(done)
	f()
	return
}

// Exactly runs the body of a top-level test in a process whose collections stop the world. Otherwise [Peak] can count
// several MiB of garbage as live.
func Exactly(t *testing.T, body func(*testing.T)) {
	const setting = "gcstoptheworld=1" // the runtime reads it only at its start
	if os.Getenv("GODEBUG") == setting {
		body(t)
		return
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=10m",
		fmt.Sprint("-test.v=", testing.Verbose()), fmt.Sprint("-test.short=", testing.Short()))
	cmd.Env = append(os.Environ(), "GODEBUG="+setting)
	output, err := cmd.CombinedOutput()
	t.Logf("%s", output)
	if err != nil {
		t.Fatal(err)
	}
}

func hasRaceDetector() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// Allocated calls f, and returns the bytes that it has allocated, including garbage. It is much faster than [Peak].
func Allocated(f func()) int64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int64(after.TotalAlloc-before.TotalAlloc) + max(0, int64(after.StackInuse)-int64(before.StackInuse))
}
