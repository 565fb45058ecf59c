// Package initgc postpones garbage collection until main sets its own policy.
//
// The client libraries allocate about 10 MiB while they initialize, and collecting during that time
// slows the start of every command. Go initializes this package before most of them because it has
// no dependencies; nothing but speed depends on that order.
package initgc

import _ "unsafe" // for go:linkname

// setGCPercent is debug.SetGCPercent. Importing runtime/debug would order this package after the first collection.
//
//go:linkname setGCPercent runtime/debug.setGCPercent
func setGCPercent(int32) int32

var configured = setGCPercent(800) // the first collection is then at 32 MiB

// Restore applies the setting that the process started with.
func Restore() { setGCPercent(configured) }
