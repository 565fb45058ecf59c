package plan

// Replayable reports whether the source can be read again with the same result.
//
// Deprecated: Use Traits.
func (s Source) Replayable() bool { return s.Traits().Rereadable }
