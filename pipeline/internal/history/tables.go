package history

import (
	"slices"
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
		if position.Read = view.Rows() + view.Rejected() + view.Filtered(); view.Rows() > 0 {
			position.LastRows, position.Sinks = commit.Begun.Run, nil
			for _, id := range slices.DeleteFunc(slices.Clone(view.Begun.Sinks), func(id runstate.SinkID) bool { return id.Rejects }) {
				position.Sinks = append(position.Sinks, id.Identity)
			}
		}
	}
	return h.Tables
}

// Views returns runstate.State.ByStream by the names of the tables.
func Views(s *runstate.State) map[string]*runstate.State {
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
