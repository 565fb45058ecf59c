// Package clockskew recognizes times that were recorded by a clock that was ahead.
package clockskew

import "time"

// tolerance is how much the clocks of healthy hosts may differ.
const tolerance = 5 * time.Minute

// InFuture reports whether a recorded time is too far after now to be right. Such a time says nothing
// about the age or the order of what it dates.
func InFuture(recorded, now time.Time) bool { return recorded.Sub(now) > tolerance }
