package export

import (
	"context"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/parts"
	"github.com/clinkctl/clinkctl/runstate"
)

// findPartNotes returns, for each sink, the number of the last note of its {part} counter, which is
// a series of numbered records at the destination. The search starts from the numbers that the
// job's previous run has recorded, so it takes a constant number of requests.
func (o *opened) findPartNotes(ctx context.Context, b *runstate.Begun) ([]int, error) {
	p := o.req.Plan
	notes := make([]int, len(p.Sinks))
	if last := o.lastCommit(o.placement); last != nil {
		if h := plan.HistoryOf(last.Begun); h != nil {
			copy(notes, h.PartNotes)
		}
	}

	for i, s := range p.Sinks {
		if !s.Numbered() {
			continue
		}

		counter := parts.Counter{Env: o.Env, Begun: b, Sinks: o.root.Open, Sink: i, Naming: s.Naming, Note: &notes[i]}
		err := counter.Read(ctx) // updates notes[i]
		if outcome.CodeOf(err) == outcome.NeedsIntervention {
			return nil, err
		}
		if err != nil {
			return nil, outcome.DestinationFailure(s.To, err)
		}
	}
	return notes, nil
}
