package schema

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// mayStartOver reports whether the run may ignore its baseline's columns, because it replaces all of that
// export's files. No reader can then meet both schemas. A masked column that is gone still stops the run.
func (r *resolution) mayStartOver(c *comparison) bool {
	p := r.Plan
	masks := lineage.Masks(p.Select)
	losesMask := slices.ContainsFunc(c.refused.Missing, func(d Difference) bool { return sqlparse.Lookup(masks, d.Column) >= 0 })
	if !p.Extend || p.Vars[plan.VarKey] != "" || losesMask {
		return false
	}

	isReplaced := func(s plan.Sink) bool {
		replacesAll := p.Overwrite && (p.FailExisting || p.Incremental != nil) || s.Replace == plan.ReplaceOurs
		return s.Records == nil && replacesAll
	}
	sinks := p.RowSinks()
	wroteHere := slices.ContainsFunc(sinks, func(s plan.Sink) bool { return slices.Contains(c.places, s.To) })
	return wroteHere && !slices.ContainsFunc(sinks, func(s plan.Sink) bool { return !isReplaced(s) })
}

// noteStartOver says how the new output differs from the one that it replaces.
func (r *resolution) noteStartOver(c *comparison) {
	message.Notef("changed_columns", "the new output has other columns than the one that it replaces: %s", strings.Join(c.diff.Lines(), "; ")).
		Log(r.Log)
}
