package main

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// gcPercent makes the garbage collector run when the heap has grown by half, not by 100 % as Go's
// default does. With 100,000 files of 128 bytes, the process then needs less than 60 MB. With less,
// it would collect more often.
const gcPercent = 50

// smallHeap is the size up to which no heap is collected. Half of a small heap is soon full, and
// collecting that often takes 8 % of the processor time of a write from a client of etcd.
const smallHeap = 32 << 20

// A collection of a heap above largeHeap takes a tenth of a second or more, and with gcPercent collections take a third
// of the processor time of writing many keys. So such a heap may grow by largePercent, but only up to largeGoal. Beyond
// that size memory counts more than processor time, and the heap grows by hugePercent.
const (
	largeHeap    = 48 << 20
	largeGoal    = 240 << 20
	largePercent = 150
	hugePercent  = 30
)

// maxGCPercent is for an empty heap.
const maxGCPercent = 400

// setGCPercent applies these limits unless GOGC is set. It looks at the heap after each collection.
func setGCPercent() {
	if os.Getenv("GOGC") != "" {
		return
	}
	current := maxGCPercent // nothing is collected while the process starts
	debug.SetGCPercent(current)
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	type garbage [64]byte
	var adapt func(*garbage)
	adapt = func(g *garbage) {
		metrics.Read(live)
		if next := gcPercentFor(live[0].Value.Uint64()); next != current { // setting it stops the program for a moment
			current = next
			debug.SetGCPercent(current)
		}
		runtime.SetFinalizer(g, adapt) // for the next collection
	}
	runtime.SetFinalizer(new(garbage), adapt)
}

// gcPercentFor returns by how many percent a heap with this many bytes in use may grow. It changes in steps.
func gcPercentFor(live uint64) int {
	if live > largeHeap {
		return min(max(int(largeGoal*100/live)/10*10-100, hugePercent), largePercent)
	}
	return min(max(int(smallHeap*100/max(live, 1))/25*25-100, gcPercent), maxGCPercent)
}
