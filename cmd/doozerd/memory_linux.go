package main

import (
	"fmt"
	"os"
	"syscall"
)

// resourceLimits returns the limits of ulimit -d and ulimit -v, in bytes.
func resourceLimits() (limits []uint64) {
	var data, space syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_DATA, &data) == nil {
		limits = append(limits, lessFragmentation(data.Cur))
	}
	// The Go runtime has reserved more than a gigabyte of addresses that the heap will never use.
	if used := addressSpace(); syscall.Getrlimit(syscall.RLIMIT_AS, &space) == nil && space.Cur > used {
		if unlimited := space.Cur == ^uint64(0); !unlimited {
			limits = append(limits, lessFragmentation(space.Cur-used+heapArena))
		}
	}
	return limits
}

// roomyLimit is the limit of addresses from which heapPercent leaves enough for fragmentation.
const roomyLimit = 352 << 20

// lessFragmentation lowers a small limit of addresses. Unlike a cgroup, it also counts the pages that the heap has given
// back, and large values leave gaps of some tens of megabytes whatever the size of the heap.
func lessFragmentation(limit uint64) uint64 {
	if limit >= roomyLimit {
		return limit
	}
	return limit - min((roomyLimit-limit)/4, limit/2)
}

// heapArena is the part of the reserved addresses that is for the heap.
const heapArena = 64 << 20

// addressSpace returns the size of all mappings of the process, or 0 if that is unknown.
func addressSpace() (size uint64) {
	text, _ := os.ReadFile("/proc/self/statm")
	_, _ = fmt.Sscan(string(text), &size)
	return size * uint64(os.Getpagesize())
}
