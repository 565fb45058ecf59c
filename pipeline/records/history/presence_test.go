package history

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// rolledBack is a table that has lost one run.
type rolledBack runstate.Token

func (lost rolledBack) RolledBack(_ context.Context, run runstate.Token) (bool, error) {
	return run == runstate.Token(lost), nil
}

// incrementalRun returns a run that follows "previous" and relies on the rows of "rows".
func incrementalRun(t *testing.T, h plan.History) *runstate.Begun {
	t.Helper()
	h.LastRows = "rows"
	text, err := json.Marshal(plan.Plan{History: &h})
	if err != nil {
		t.Fatal(err)
	}
	return &runstate.Begun{Plan: text, Follows: "previous", Position: &runstate.Position{}}
}

func TestLostPredecessor(t *testing.T) {
	for name, c := range map[string]struct {
		history plan.History
		lost    rolledBack
		want    bool
	}{
		"the rows that it adds to":     {lost: "rows", want: true},
		"a run without rows":           {lost: "previous"},
		"after the position was moved": {history: plan.History{Moved: true}, lost: "rows"},
	} {
		tables := []*features.Sink{{}, {Revertible: c.lost}}
		if got, err := LostPredecessor(t.Context(), tables, incrementalRun(t, c.history)); got != c.want || err != nil {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}

// The plan has a record for each table, so decoding it for each would make a resume quadratic.
func TestLostPredecessorIsLinear(t *testing.T) {
	allocations := func(n int) float64 {
		var h plan.History
		var tables []*features.Sink
		for i := range n {
			h.Tables = append(h.Tables, plan.TableRecord{Table: fmt.Sprint("table", i), Position: &plan.TablePosition{Cursor: "id"}})
			tables = append(tables, &features.Sink{})
		}
		b := incrementalRun(t, h)
		return testing.AllocsPerRun(1, func() {
			if lost, err := LostPredecessor(t.Context(), tables, b); lost || err != nil {
				t.Errorf("got %v, %v", lost, err)
			}
		})
	}
	if few, many := allocations(50), allocations(500); many > 20*few {
		t.Errorf("%.0f allocations for 50 tables, but %.0f for 500", few, many)
	}
}
