package sinks

import (
	"encoding/json"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/base/outline"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// Redact returns a run's first record as its destinations store it. That is b itself if its plans
// have nothing to hide.
func Redact(b *runstate.Begun) (*runstate.Begun, error) {
	// A table's plan has only the SQL and variables of the job's.
	outlined, err := outline.Plan(b)
	if _, hides := outlined.Redacted(); err != nil || !hides {
		return b, err
	}

	return mapPlans(b, func(p plan.Plan) plan.Plan {
		p, _ = p.Redacted()
		return p
	})
}

// RestoreBegun is Restore for the plans in the first record of a commit record's journal.
func (opener *Opener) RestoreBegun(b *runstate.Begun) (*runstate.Begun, error) {
	outlined, err := outline.Plan(b)
	if err != nil || !outlined.IsRedacted() {
		return b, err
	}
	return mapPlans(b, opener.Restore)
}

// mapPlans returns a copy of b in which the plans of the run and of its tables are results of f.
func mapPlans(b *runstate.Begun, f func(plan.Plan) plan.Plan) (*runstate.Begun, error) {
	mapped := *b
	mapped.Streams = slices.Clone(b.Streams)
	texts := []*json.RawMessage{&mapped.Plan}
	for i := range mapped.Streams {
		texts = append(texts, &mapped.Streams[i].Plan)
	}

	for _, text := range texts {
		p, err := plan.Decode(*text)
		if err != nil {
			return nil, err
		}
		*text, err = json.Marshal(f(p))
		if err != nil {
			return nil, err
		}
	}
	return &mapped, nil
}

// textsKey is the name of a job, as the key of its complete plan in Opener.Connections.
type textsKey string

// UseTexts lets Restore complete the redacted plans that have the SQL and variables of p.
func (opener *Opener) UseTexts(p plan.Plan) {
	if p.Name != "" && !p.IsRedacted() {
		p.History = nil // it can be large
		opener.Connections.Store(textsKey(p.Name), p)
	}
}

// Restore completes a plan from a commit record with the texts that UseTexts has received.
func (opener *Opener) Restore(p plan.Plan) plan.Plan {
	for _, value := range opener.Connections.Range {
		if job, ok := value.(plan.Plan); ok {
			p = p.RestoredFrom(job)
		}
	}
	return p
}
