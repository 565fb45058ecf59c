package spill

// MaxExpanded returns the most bytes that compressed input of a size may expand to, where it must be held
// whole, in memory or in a temporary file. Without a limit, a small file could fill either.
func MaxExpanded(compressed int64) int64 {
	const ratio, slack = 100, 16 << 20
	return ratio*compressed + slack
}
