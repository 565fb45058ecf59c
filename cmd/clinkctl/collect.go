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
)

// tuneGC adjusts the heap's allowed growth after every collection. relax raises its minimum.
func tuneGC() (relax func()) {
	var floor atomic.Int64
	adjustGC(&floor)
	return func() { floor.Store(relaxedPercent) }
}

func adjustGC(floor *atomic.Int64) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	debug.SetGCPercent(max(int(floor.Load()), growth(int(live[0].Value.Uint64()))))
	runtime.AddCleanup(new([64]byte), adjustGC, floor) // after the next collection
}

// growth returns the GC percentage for a live heap of the given size in bytes.
func growth(live int) int {
	return min(max(minPercent, 100*headroom/max(live, 1)), maxPercent)
}
