package runstate_test

import (
	"slices"
	"testing"

	"github.com/clinkctl/clinkctl/runstate"
)

// twoTables returns a run of two tables under two roots, with rejects. The second table has two splits.
func twoTables(t *testing.T) *runstate.State {
	s := runstate.NewState()
	b := runstate.Begun{Journal: 5, Run: "20261130t013000z7f3a9c1e", Streams: []runstate.Stream{{Table: "a"}, {Table: "b"}},
		Sinks:  []runstate.SinkID{{To: "x"}, {To: "y"}, {To: "rejects", Rejects: true}, {To: "x/a", Stream: 1}, {To: "y/a", Stream: 1}, {To: "x/b", Stream: 2}, {To: "y/b", Stream: 2}},
		Splits: []runstate.Split{{To: 5, Stream: 1}, {To: 5, Stream: 2}, {To: 5, Stream: 2}}}
	ok(t, s.Apply(runstate.Record{Begun: &b}))
	ok(t, s.Apply(runstate.Record{Attempt: &runstate.Attempt{Number: 1, Subtasks: 3}}))
	return s
}

func tableUnit(s *runstate.State, rows, rejected int64, splits, sinks []int) runstate.Record {
	u := runstate.Unit{Attempt: 1, Checkpoint: s.NextCheckpoint(0), Rows: rows, Rejected: rejected}
	for _, split := range splits {
		u.Ranges = append(u.Ranges, runstate.Range{Split: split, To: 5, End: true})
	}
	for _, sink := range sinks {
		name := runstate.Artifact{Run: s.Begun.Run, Checkpoint: u.Checkpoint, Ext: "csv"}.Name()
		u.Handles = append(u.Handles, runstate.Handle{Name: name, Sink: sink, Attempt: 1, Checkpoint: u.Checkpoint, Rows: rows})
	}
	return runstate.Record{Prepared: &u}
}

func TestAUnitBelongsToOneStream(t *testing.T) {
	for name, c := range map[string]struct {
		rows, rejected int64
		splits, sinks  []int
		valid          bool
	}{
		"rows":                    {5, 0, []int{1, 2}, []int{5, 6}, true},
		"rejects":                 {4, 1, []int{0}, []int{3, 4, 2}, true},
		"empty at one sink":       {0, 0, nil, []int{4}, true},
		"a sink lacks the rows":   {5, 0, []int{0}, []int{3}, false},
		"another table's sinks":   {5, 0, []int{0}, []int{5, 6}, false},
		"a root":                  {5, 0, []int{0}, []int{3, 4, 0}, false},
		"two tables":              {5, 0, []int{0, 1}, []int{3, 4}, false},
		"empty at two tables":     {0, 0, nil, []int{3, 5}, false},
		"rejects without a file":  {4, 1, []int{0}, []int{3, 4}, false},
		"a split that is missing": {5, 0, []int{3}, []int{5, 6}, false},
	} {
		s := twoTables(t)
		if err := s.Apply(tableUnit(s, c.rows, c.rejected, c.splits, c.sinks)); (err == nil) != c.valid {
			t.Errorf("%s: error %v", name, err)
		}
	}
}

func TestByStreamRenumbers(t *testing.T) {
	s := twoTables(t)
	ok(t, s.Apply(tableUnit(s, 4, 1, []int{2}, []int{5, 6, 2})))
	views := s.ByStream()
	var sinks []string
	for h := range views[1].Kept() {
		sinks = append(sinks, views[1].Begun.Sinks[h.Sink].To)
	}
	open := views[1].Open()
	if views[0].Rows() != 0 || views[1].Rows() != 4 || !slices.Equal(sinks, []string{"x/b", "y/b", "rejects"}) || len(open) != 1 || open[0].Split != 0 {
		t.Errorf("rows %d and %d, sinks %v, open %v", views[0].Rows(), views[1].Rows(), sinks, open)
	}
	if s.Begun.RootOf(6) != 1 || s.Begun.RootOf(5) != 0 || s.Begun.RootOf(2) != 2 {
		t.Error("wrong roots")
	}
}

func TestStreamsNeedEverySink(t *testing.T) {
	b := *twoTables(t).Begun
	b.Sinks = b.Sinks[:len(b.Sinks)-1]
	if runstate.NewState().Apply(runstate.Record{Begun: &b}) == nil {
		t.Error("a table without a sink under every root was accepted")
	}
}
