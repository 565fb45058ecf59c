package schema

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/names/snake"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// With column_names, the source's columns get their new names as soon as they are inferred, so history,
// tables and expressions see only those. restoreSourceNames then tells the source what to read.

// convertNames returns the source's columns with their converted names, and sets r.sourceNames. It fails if
// two that the job wants get the same name. One of them keeps its own if a declaration renames it.
func (r *resolution) convertNames(found []columnar.Column) ([]columnar.Column, error) {
	src := r.Plan.Source
	if !src.ConvertsNames() {
		return found, nil
	}

	converted := slices.Clone(found)
	count := map[string]int{}
	for i, c := range found {
		converted[i].Name = src.ConvertName(c.Name)
		count[converted[i].Name]++
	}

	r.sourceNames = map[string]string{}
	sharing := map[string][]columnar.Column{}
	for i, c := range found {
		if count[converted[i].Name] > 1 && r.namesExactly(c.Name) {
			converted[i].Name = c.Name
		}
		name := converted[i].Name
		r.sourceNames[name] = c.Name
		sharing[name] = append(sharing[name], c)
	}

	for _, c := range converted {
		isListed := slices.ContainsFunc(r.Plan.Selected, func(d runstate.Column) bool { return d.Value == "" && cmp.Or(d.From, d.Name) == c.Name })
		if len(sharing[c.Name]) > 1 && (isListed || len(r.Plan.Selected) == 0) {
			return nil, r.refuseCollision(c.Name, sharing[c.Name])
		}
	}
	return converted, nil
}

// namesExactly reports whether a declaration tells a source column from the others that get the same name.
func (r *resolution) namesExactly(name string) bool {
	p := r.Plan
	reads := func(d runstate.Column) bool { return d.From == name }
	renames := func(d runstate.Column) bool { return reads(d) && d.Name != p.Source.ConvertName(name) }
	return slices.ContainsFunc(p.Selected, reads) || slices.ContainsFunc(p.Types, renames)
}

// refuseCollision returns the error for source columns that would get the same name.
func (r *resolution) refuseCollision(name string, columns []columnar.Column) error {
	var quoted []string
	for _, c := range columns {
		quoted = append(quoted, strconv.Quote(c.Name))
	}

	// A column that has the name already keeps it, and otherwise the first gets it.
	keeper := max(0, indexOf(columns, name))
	others := slices.Delete(slices.Clone(columns), keeper, keeper+1)
	declare := func(as string, c columnar.Column) string {
		return r.Plan.TypeAdvice(format.TypeFlag(as, r.rules.typeOf(c), "from="+c.Name))
	}

	var flags []string
	for n := 2; len(flags) < len(others); n++ {
		if free := fmt.Sprintf("%s_%d", name, n); r.sourceNames[free] == "" {
			flags = append(flags, declare(free, others[len(flags)]))
		}
	}
	fix := "to tell them apart, add: " + strings.Join(flags, " ")
	if len(r.Plan.Selected) > 0 {
		fix = "to choose " + strconv.Quote(others[0].Name) + ", add: " + declare(name, others[0])
	}

	return outcome.Failf(outcome.Usage, nil, "%s gives the columns %s the same name, %s; %s",
		advice.Key("source.column_names"), strings.Join(quoted, " and "), name, fix).Because(cause.DuplicateColumn)
}

// restoreSourceNames sets From on the plan's columns whose names were converted. now has the wanted ones
// among those found in the source.
func (r *resolution) restoreSourceNames(now, found []columnar.Column) {
	p := &r.Plan
	if !p.Source.ConvertsNames() {
		return
	}

	present := columnar.Numbers(now)
	for i, c := range p.Columns {
		at := r.find(found, cmp.Or(c.From, c.Name))
		if _, isPresent := present[c.Name]; !isPresent || at < 0 || c.Value != "" {
			continue
		}

		p.Columns[i].From = r.sourceNames[found[at].Name]
		if p.Columns[i].From == c.Name {
			p.Columns[i].From = ""
		}
	}

	for i, name := range p.Resolved.Deferred {
		p.Resolved.Deferred[i] = cmp.Or(r.sourceNames[name], name)
	}
}

// hasConvertedNames reports whether the plan converts names, and reads some column under another name.
func (r *resolution) hasConvertedNames() bool {
	isRenamed := func(c runstate.Column) bool { return c.From != "" }
	return r.Plan.Source.ConvertsNames() && slices.ContainsFunc(r.Plan.Columns, isRenamed)
}

// withoutConversions returns the columns of an earlier export without the source names that its run has
// found for them. Otherwise a job that has stopped converting names would still read a source column
// under its converted name, which its masks do not cover.
func withoutConversions(then baseline) []runstate.Column {
	if then.plan == nil || !then.plan.Source.ConvertsNames() {
		return then.columns
	}

	columns := slices.Clone(then.columns)
	for i := range columns {
		columns[i].From = ""
	}
	return columns
}

// checkConvertedMasks fails if a job that has stopped converting names would publish a column that one of
// its masks covered under the converted name.
func (r *resolution) checkConvertedMasks(masks, covered []string) error {
	hasStopped := r.earlierPlan != nil && r.earlierPlan.Source.ConvertsNames() && !r.Plan.Source.ConvertsNames()
	if !hasStopped {
		return nil
	}

	for _, c := range r.found {
		at := slices.IndexFunc(masks, func(mask string) bool { return snake.Alike(mask, c.Name) })
		isRead := slices.ContainsFunc(r.Plan.Columns, named(c.Name))
		if at >= 0 && isRead && !slices.Contains(covered, c.Name) {
			return outcome.Failf(outcome.Usage, nil, "the masked column %s is called %q without %s; put that name in its place in EXCLUDE or REPLACE",
				masks[at], c.Name, advice.Key("source.column_names")).Because(cause.LostMask)
		}
	}
	return nil
}

// sampledAs returns the index of a plan's column among the wanted ones, or -1.
func (r *resolution) sampledAs(now []columnar.Column, c runstate.Column) int {
	if r.Plan.Source.ConvertsNames() {
		return indexOf(now, c.Name)
	}
	return indexOf(now, cmp.Or(c.From, c.Name))
}

// isPartition reports whether a column's values come from the source's directory names.
func (r *resolution) isPartition(name string) bool {
	return slices.Contains(r.Plan.Source.Detected.Partitions, cmp.Or(r.sourceNames[name], name))
}

// columnName returns the name of the plan's column that a data error calls by its name in the source.
func columnName(p plan.Plan, bad *format.DataError) string {
	at := slices.IndexFunc(p.Columns, func(c runstate.Column) bool { return c.From == bad.Column })
	if at < 0 || bad.Column == "" || !p.Source.ConvertsNames() {
		return bad.Column
	}
	return p.Columns[at].Name
}
