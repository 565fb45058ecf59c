package run

import (
	"reflect"
	"slices"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/execute/task"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// sized is a source whose ranges are measured in bytes.
type sized struct{ source.Source }

func (sized) Size(r runstate.Range) int64 { return r.To - r.From }

// runOf returns a run with a sink and two splits for each table, and with a file at the sinks in written.
func runOf(p plan.Plan, tables []string, written ...int) (state *runstate.State, all []*streams.Stream, open []runstate.Range) {
	state = runstate.NewState()
	state.Begun = &runstate.Begun{Sinks: make([]runstate.SinkID, len(tables))}
	state.Attempts = []runstate.Attempt{{Number: 1, Subtasks: 1}}
	p.Sinks = []plan.Sink{{}}
	for i, name := range tables {
		all = append(all, &streams.Stream{Table: name, Plan: p, Source: sized{}, Sinks: []int{i}, FirstSplit: 2 * i, Splits: make([]runstate.Split, 2)})
		open = append(open, runstate.Range{Split: 2 * i, To: 10}, runstate.Range{Split: 2*i + 1, To: 20})
	}
	for _, sink := range written {
		state.Units = append(state.Units, runstate.UnitState{Unit: runstate.Unit{Handles: []runstate.Handle{{Sink: sink, Rows: 1}}}})
	}
	return state, all, open
}

func TestOnlyTableUsesTheSubtasksOfItsAttempt(t *testing.T) {
	state, all, open := runOf(plan.Plan{}, []string{""})
	w := assign(state, all[0], open)
	if len(w.assignments) != 1 || len(w.assignments[0].Ranges) != 2 || w.bytes != 30 {
		t.Errorf("got %+v", w)
	}
}

func TestEachSplitOfManyTablesIsASubtask(t *testing.T) {
	state, all, open := runOf(plan.Plan{}, []string{"a", "b"})
	want := []task.Assignment{
		{Subtask: 2, Checkpoint: 1, Ranges: []runstate.Range{{Split: 0, To: 10}}},
		{Subtask: 3, Checkpoint: 1, Ranges: []runstate.Range{{Split: 1, To: 20}}},
	}
	if got := assign(state, all[1], open).assignments; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestLackingEmptyFile(t *testing.T) {
	write := plan.Plan{OnEmpty: plan.EmptyWrite}
	earlierRange := plan.Plan{OnEmpty: plan.EmptyWrite, History: &plan.History{Range: plan.CursorRange{Rows: 1}}}
	for name, c := range map[string]struct {
		job     plan.Plan
		tables  []string
		written []int
		want    []string
	}{
		"an empty table":             {job: write, tables: []string{""}, want: []string{""}},
		"without on_empty: write":    {tables: []string{""}},
		"a table with rows":          {job: write, tables: []string{""}, written: []int{0}},
		"rows in an earlier range":   {job: earlierRange, tables: []string{""}},
		"one empty table among many": {job: write, tables: []string{"a", "b"}, written: []int{0}, want: []string{"b"}},
	} {
		state, all, _ := runOf(c.job, c.tables, c.written...)
		var got []string
		for _, s := range lackingEmptyFile(c.job, state, all) {
			got = append(got, s.Table)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
