package pipeline

// CachedRuns returns how many journals an engine keeps in memory.
func CachedRuns(e *Engine) (n int) {
	for range e.ended.Range {
		n++
	}
	return n
}
