package ui

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

func TestProgressOfManyTables(t *testing.T) {
	b := &runstate.Begun{}
	for i := range 1000 {
		b.Streams = append(b.Streams, runstate.Stream{Table: fmt.Sprint("t", i)})
		b.Splits = append(b.Splits, runstate.Split{To: runstate.Unknown, Stream: i + 1}, runstate.Split{To: runstate.Unknown, Stream: i + 1})
	}
	state, progress := &runstate.State{Begun: b}, &outcome.Progress{}
	progress.Begin(state)
	for split := range b.Splits {
		progress.Assign(split, 10)
	}
	for _, split := range []int{0, 1, 2, 1999} { // all of t0, and half of t1 and t999
		progress.Read(split, 10, 2)
		progress.Follow(state, runstate.Record{Prepared: &runstate.Unit{Subtask: split, Ranges: []runstate.Range{{Split: split, To: 2, End: true}}}})
	}
	client := &outcome.Progress{} // of a cluster
	client.Mirror(progress.Snapshot())
	p := &Progress{Snapshot: client.Snapshot()}
	if len(p.Snapshot.Subtasks) != 1 || p.Share != share(20000, 40, 8, 4) {
		t.Errorf("%d subtasks with a total of %+v", len(p.Snapshot.Subtasks), p.Share)
	}
	want := []string{"  1 of 1000 tables done", "  reading t1    2 rows  10B", "  reading t999  2 rows  10B"}
	if diff := cmp.Diff(want, Screen{Width: 80}.Bars("shop", p, 12)[1:]); diff != "" {
		t.Error(diff)
	}
	for most := 1; most <= 4; most++ {
		if lines := (Screen{Width: 80}).Bars("shop", p, most); len(lines) != most {
			t.Errorf("%d lines are allowed, but there are %q", most, lines)
		}
	}
	if diff := cmp.Diff([]any{"tables_done", 1, "tables", 1000, "reading", "t1,t999"}, tableAttributes(p.Tables)); diff != "" {
		t.Error(diff)
	}
}

func TestFinishedTablesCountAsRead(t *testing.T) {
	b := &runstate.Begun{}
	for i := range 4 {
		b.Streams = append(b.Streams, runstate.Stream{Table: fmt.Sprint("t", i)})
		b.Splits = append(b.Splits, runstate.Split{To: runstate.Unknown, Stream: i + 1})
	}
	state, progress := &runstate.State{Begun: b}, &outcome.Progress{}
	progress.Begin(state)
	for split := range b.Splits {
		progress.Assign(split, 100_000)
	}
	for split := range b.Splits {
		progress.Read(split, 10, 1)
		progress.Follow(state, runstate.Record{Prepared: &runstate.Unit{Subtask: split, Ranges: []runstate.Range{{Split: split, To: 1, End: true}}}})
		p := &Progress{Snapshot: progress.Snapshot()}
		if want := int64(25 * (split + 1)); !p.Sized() || p.Percent() != want {
			t.Errorf("%d%% of %+v is read, want %d%%", p.Percent(), p.Share, want)
		}
	}
}
