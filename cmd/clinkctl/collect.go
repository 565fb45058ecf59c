package main

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
)

// An export reuses its buffers, so it makes little garbage. With Go's default of 100 percent, memory
// would creep to twice the live heap; with a low percentage alone, a small heap would be collected
// at every step of its growth.
const (
	minPercent     = 10
	relaxedPercent = 100
	maxPercent     = 400     // puts the first collection at 16 MiB, above what startup allocates
	headroom       = 8 << 20 // bytes by which a small heap may grow

	// A relaxed heap doubles only up to this size. Beyond it, most of it describes tables and is never garbage.
	relaxedHeadroom = 32 << 20
)

// tuneGC adjusts the heap's allowed growth after every collection. relax raises its minimum.
func tuneGC() (relax func()) {
	var relaxed atomic.Bool
	adjustGC(&relaxed)
	return func() { relaxed.Store(true) }
}

func adjustGC(relaxed *atomic.Bool) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	size := int(live[0].Value.Uint64())

	percent := growth(size)
	if relaxed.Load() {
		percent = max(percent, relaxedGrowth(size))
	}
	debug.SetGCPercent(percent)
	runtime.AddCleanup(new([64]byte), adjustGC, relaxed) // after the next collection
}

// growth returns the GC percentage for a live heap of the given size in bytes.
func growth(live int) int {
	return min(max(minPercent, 100*headroom/max(live, 1)), maxPercent)
}

// relaxedGrowth returns the least GC percentage of a relaxed heap.
func relaxedGrowth(live int) int {
	return min(relaxedHeadroom/max(live/100, 1), relaxedPercent)
}
