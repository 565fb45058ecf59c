package attempts

import (
	"cmp"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/access"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// Jobs can share a name, and an edit looks like another job. So each outcome is recorded twice: for the
// name, where any success follows a failure, and with jobPrefix in a series that only the same job adds to.
const jobPrefix = "job-"

// series returns the series of a plan's records.
func (d *directory) series(p plan.Plan) string {
	var variables map[string]string
	if p.Identity != nil {
		variables = p.Identity.Variables
	}
	if d.prefix == "" {
		return seriesOf(variables)
	}
	parts := []string{seriesOf(variables), sourceOf(p)}
	for _, s := range p.RowSinks() {
		parts = append(parts, access.WithoutUser(cmp.Or(s.Template, s.To)))
	}
	slices.Sort(parts)
	return digest(parts)
}

// sourceOf identifies the source of an incremental job. It omits a database's URL, whose user may change.
// Other jobs have none, because a key belongs to its destinations.
func sourceOf(p plan.Plan) string {
	s := p.Source
	switch {
	case p.Incremental == nil:
		return ""
	case s.Table == "" && s.Query == "" && !p.ManyTables():
		return p.Origin
	default:
		return digest([]any{cmp.Or(p.Templates["source.table"], s.Table), s.Query, s.Tables})
	}
}

// ofJobFile selects a job file's attempts: its own, and those of its name at one of its destinations,
// which may be from before an edit.
func ofJobFile(p plan.Plan, ofName, ofJobs []Attempt) (found []Attempt) {
	sinks := p.RowSinks()
	resolved := !slices.ContainsFunc(sinks, func(s plan.Sink) bool { return s.To == "" })
	for _, a := range ofJobs {
		sameSinks := len(a.To) == len(sinks) && p.SharedSinks(a.Key, a.To) == len(sinks)
		if resolved && sameSinks && a.Source == sourceOf(p) {
			a.ownSeries = true
			found = append(found, a)
		}
	}
	for _, a := range ofName {
		if p.SharedSinks(a.Key, a.To) > 0 && !slices.ContainsFunc(found, a.repeats) {
			found = append(found, a)
		}
	}
	return found
}

func (a Attempt) repeats(o Attempt) bool {
	if len(a.Losses) > 0 && !a.Stale {
		return slices.Equal(a.Losses, o.Losses)
	}
	return a.ID == o.ID && a.Key == o.Key
}
