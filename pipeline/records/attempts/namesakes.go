package attempts

import (
	"cmp"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/access"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// jobPrefix starts the name of the second copy of a record. Different jobs can share a name, and an
// edited job looks like another job, so each outcome is recorded twice. Without the prefix it
// counts for the name, and any such job's success can clear another's failure. With the prefix it
// is in a series that only the same job adds to.
const jobPrefix = "job-"

// series returns the digest that groups a plan's records in this directory. It covers the values of
// the variables and, for the copies with jobPrefix, also the source and the destinations.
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

// sourceOf identifies the source of an incremental job. It omits a database's URL, whose user may
// change. It returns "" for other jobs, because a key belongs to its destinations.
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

// ofJobFile selects the attempts that belong to the job file with plan p. From ofJobs, the copies
// with jobPrefix, it takes those with the same source and destinations. From ofName it adds the
// others that share a destination with p, since they may be from before an edit of the file.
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

// repeats reports whether two attempts are copies of the same record. Records that have only losses
// are compared by those.
func (a Attempt) repeats(o Attempt) bool {
	if len(a.Losses) > 0 && !a.Stale {
		return slices.Equal(a.Losses, o.Losses)
	}
	return a.ID == o.ID && a.Key == o.Key
}
