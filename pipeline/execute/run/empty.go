package run

import (
	"cmp"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// lackingEmptyFile returns the streams (the run's tables) that still need the empty file of
// `on_empty: write`. In a run of many tables, each returned stream is reduced to the sinks that can
// take such a file.
func lackingEmptyFile(p plan.Plan, state *runstate.State, all []*streams.Stream) (lacking []*streams.Stream) {
	load := p.History.CursorRange()
	hasOtherRows := load.More || load.Rows+state.Totals().Rows > state.Rows() // in other ranges or checkpoints
	skipped := p.OnEmpty != plan.EmptyWrite && whollyEmpty(p, state)
	if hasOtherRows || skipped {
		return nil
	}

	// Find the sinks that have a file. A file of rejected records does not count.
	written := map[int]bool{}
	for h := range state.Kept() {
		written[h.Sink] = !state.Begun.Sinks[h.Sink].Rejects
	}

	for _, s := range all {
		hasFile := slices.ContainsFunc(s.Sinks, func(sink int) bool { return written[sink] })
		if s.Table != "" {
			s = s.Only(func(sink plan.Sink) bool { return !sink.Rejects && len(sink.PartitionBy) == 0 })
		}
		if s.Plan.OnEmpty == plan.EmptyWrite && len(s.Sinks) > 0 && !hasFile {
			lacking = append(lacking, s)
		}
	}
	return lacking
}

// whollyEmpty reports whether no table has rows, neither in this run nor before its cursor's position.
func whollyEmpty(p plan.Plan, state *runstate.State) bool {
	if state.Rows() != 0 {
		return false
	}

	tables := cmp.Or(p.History, &plan.History{}).Tables
	return !slices.ContainsFunc(tables, func(t plan.TableRecord) bool {
		return t.Position != nil && t.Position.High != "" && t.Missing == ""
	})
}
