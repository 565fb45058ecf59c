package main

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// Batches and row groups are used again, so that there is little to collect. With Go's 100 percent memory would grow slowly to twice
// what is in use, and depend on how much is exported; with few percent alone a small heap would be collected at each step of its growth.
const (
	collectAt = 10      // by how many percent the heap may grow before it is collected
	room      = 8 << 20 // bytes by which it may grow in any case
	mostAt    = 400     // puts the first collection at 16 MiB, above what startup allocates
)

// collectSeldom lets the heap grow as these say, from now on.
func collectSeldom() {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	debug.SetGCPercent(growth(int(live[0].Value.Uint64())))
	runtime.AddCleanup(new([64]byte), func(int) { collectSeldom() }, 0) // after the next collection
}

// growth gives by how many percent a heap may grow of which so many bytes are in use.
func growth(live int) int {
	return min(max(collectAt, 100*room/max(live, 1)), mostAt)
}
