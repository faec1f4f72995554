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
		limits = append(limits, data.Cur)
	}
	// The Go runtime has reserved more than a gigabyte of addresses that the heap will never use.
	if used := addressSpace(); syscall.Getrlimit(syscall.RLIMIT_AS, &space) == nil && space.Cur > used {
		if unlimited := space.Cur == ^uint64(0); !unlimited {
			limits = append(limits, space.Cur-used+heapArena)
		}
	}
	return limits
}

// heapArena is the part of the reserved addresses that is for the heap.
const heapArena = 64 << 20

// addressSpace returns the size of all mappings of the process, or 0 if that is unknown.
func addressSpace() (size uint64) {
	text, _ := os.ReadFile("/proc/self/statm")
	_, _ = fmt.Sscan(string(text), &size)
	return size * uint64(os.Getpagesize())
}
