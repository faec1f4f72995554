package main

import (
	"math"
	"os"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// processOverhead is the memory that counts against a limit of the system without being available to the heap: the
// program, the stacks of threads, and tables of the Go runtime.
const processOverhead = 64 << 20

// heapPercent is the part of the usable memory at which the garbage collector works harder. The rest is for
// fragmentation, and for what is allocated during a collection.
const heapPercent = 80

// limitMemory returns how many bytes the node may use, or 0 if that is unknown. Unless GOMEMLIMIT is set, it also makes
// the garbage collector keep to that.
func limitMemory() int64 {
	cgroup, _ := memlimit.FromCgroup()  // 0 without a limit, and on other systems than Linux
	machine, _ := memlimit.FromSystem() // 0 if it is unknown
	goLimit := debug.SetMemoryLimit(-1)
	usable := usableMemory(goLimit, append(resourceLimits(), cgroup, machine))
	if usable > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(usable / 100 * heapPercent)
	}
	return usable
}

// usableMemory returns the lowest of the Go runtime's limit and of what each limit of the system leaves for the heap.
// 0 and math.MaxInt64 or more mean no limit.
func usableMemory(goLimit int64, system []uint64) int64 {
	usable := int64(math.MaxInt64)
	if goLimit > 0 {
		usable = goLimit
	}
	for _, limit := range system {
		if limit > 0 && limit < math.MaxInt64 {
			usable = min(usable, int64(limit-min(processOverhead, limit/2)))
		}
	}
	if usable == math.MaxInt64 {
		return 0
	}
	return usable
}
