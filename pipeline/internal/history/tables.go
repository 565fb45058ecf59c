package history

import (
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// TablesAfter returns what a commit of many tables hands on: its records, completed with what it read.
func TablesAfter(commit *runstate.State) []plan.TableRecord {
	h := plan.HistoryOf(commit.Begun)
	if h == nil {
		return nil
	}
	views := Views(commit)
	for _, record := range h.Tables {
		view, position := views[record.Table], record.Position
		if view == nil || position == nil {
			continue
		}
		position.Read = view.Rows() + view.Rejected() + view.Filtered()
		if view.Rows() > 0 {
			position.LastRows, position.Sinks = commit.Begun.Run, rowIdentities(view.Begun)
		}
	}
	return h.Tables
}

// Views returns runstate.State.ByStream by the names of the tables. A run of one table has the name "".
func Views(s *runstate.State) map[string]*runstate.State {
	if len(s.Begun.Streams) == 0 {
		return map[string]*runstate.State{"": s}
	}
	views := map[string]*runstate.State{}
	for i, view := range s.ByStream() {
		views[s.Begun.Streams[i].Table] = view
	}
	return views
}

// CursorValue returns the value of a cursor that a manifest's run has reached, or else fallback.
func CursorValue(m *publish.Manifest, column, fallback string) string {
	if value, ok := strings.CutPrefix(m.Position, column+" <= "); ok {
		return value
	}
	return fallback
}
