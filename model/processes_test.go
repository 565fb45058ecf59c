package main

import "testing"

// The mutations that remove both the note and an abort are meaningful only if removing the note
// alone causes no duplicate at their bounds.
func TestRebuildWithoutNoteIsSafeWithOneJournal(t *testing.T) {
	for _, model := range []rebuildModel{{procs: 1, wipes: true}, {procs: 2, shared: true}} {
		model.damages = 2
		model.rebuilds = 3
		model.without = copyElected
		result := model.size().Explore(Bounds{States: 5_000_000})
		if result.Truncated || result.Has(DeliveredTwice) {
			t.Errorf("%v: %+v", model, result)
		}
	}
}
