package streams

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/clinkctl/clinkctl/runstate"
)

// TestNumbering converts between a run and its second stream, which shares the rejects sink.
func TestNumbering(t *testing.T) {
	s := &Stream{Sinks: []int{1, 3}, FirstSplit: 2, Splits: make([]runstate.Split, 2)}
	run := []runstate.Range{{Split: 1, To: 5}, {Split: 2, To: 6}, {Split: 3, To: 7}, {Split: 4, To: 8}}
	own := s.Ranges(run)
	if diff := cmp.Diff([]runstate.Range{{Split: 0, To: 6}, {Split: 1, To: 7}}, own); diff != "" {
		t.Error(diff)
	}
	staged := runstate.Unit{Ranges: own, Handles: []runstate.Handle{{Sink: 0}, {Sink: 1}}}
	want := runstate.Unit{Ranges: run[1:3], Handles: []runstate.Handle{{Sink: 1}, {Sink: 3}}}
	if diff := cmp.Diff(want, s.ForJournal(staged)); diff != "" || staged.Handles[0].Sink != 0 {
		t.Errorf("%s\nthe staged unit is now %+v", diff, staged)
	}
	if diff := cmp.Diff([]string{"b", "d"}, Select(s, []string{"a", "b", "c", "d"})); diff != "" {
		t.Error(diff)
	}
}
