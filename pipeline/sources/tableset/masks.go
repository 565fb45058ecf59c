package tableset

import (
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/names/snake"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/internal/table/masking"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// A mask is a name in * EXCLUDE or * REPLACE. In an incremental job, a table skips those masks of the
// job's select list whose columns it has never had. Other jobs can run without their previous commit,
// so they could not tell such a table from one whose column was renamed, and would publish that.

// Masks says how the masks of a job apply to its tables.
type Masks struct {
	Selects  map[string]string          // by Table.Ref, the select list that each table gets
	Records  map[string]*masking.Record // by Table.Ref, for the next commit; also of unlisted tables
	Warnings []message.Message
	Problems []error
}

// MatchMasks compares the masks of a job with the columns of its tables. Only an incremental job has a
// history here. The tables of any other are compared with their previous exports when they are resolved.
func MatchMasks(p plan.Plan, tables []Table, history MaskHistory) (m Masks) {
	jobSelect := p.Rules[len(p.Rules)-1].Select
	masks := sourceMasks(jobSelect)
	rules, err := parseRules(p.Rules)
	hasMasks := slices.ContainsFunc(p.Rules, func(rule plan.TableRule) bool { return len(sourceMasks(rule.Select)) > 0 })
	if !hasMasks || err != nil { // PlanTables reports the error
		return m
	}

	m.Selects = map[string]string{}
	var before map[string]masking.Record
	if p.Incremental != nil {
		m.Records = history.records(masks)
		before = history.ofListed(tables, m.Records)
	}

	unused := masks
	for _, t := range tables {
		rule := p.Rules[rules.choose(t.Name)]
		was := before[t.Ref]
		fitted, err := MaskedTable{Table: t, Rule: rule, Source: p.Source, JobSelect: jobSelect, Unmasked: p.Unmasked}.Fit(was)
		if t.Unreadable != nil { // its columns may be missing from the listing
			fitted.Record = withMasked(was, fitted.Record.Columns)
		} else if err != nil {
			m.Problems = append(m.Problems, tablename.Wrap(t.Ref, err))
		}
		if fitted.Notice != "" {
			m.Warnings = append(m.Warnings, message.Warnf("extended_mask", "%s", fitted.Notice).OfTable(t.Ref))
		}

		m.Selects[t.Ref] = fitted.Select
		var skipped []string
		if rule.Select == jobSelect && t.Unreadable == nil {
			skipped = notAmong(masks, fitted.Record.Columns)
		}
		if p.Incremental != nil {
			m.Records[t.Ref] = &fitted.Record
			m.Selects[t.Ref] = withoutMasks(fitted.Select, skipped)
		} else if len(skipped) > 0 && len(m.Warnings) == 0 {
			m.Warnings = append(m.Warnings, message.Warnf("setting", "every table must have the columns in EXCLUDE and REPLACE, because only an incremental job "+
				"can always tell whether one was renamed; move the select list to an entry of tables that matches the tables which have them"))
		}

		followed := slices.Collect(maps.Values(fitted.Record.Follows))
		unused = notAmong(unused, slices.Concat(convertedNames(p.Source, t.Columns, masks), fitted.Record.Columns, followed))
	}

	if p.Incremental != nil && len(unused) > 0 {
		m.Problems = append(m.Problems, cause.UnusedMask.Mark(advice.Errorf(
			"%s: none of the job's tables has the column %s; correct or remove that name in EXCLUDE or REPLACE",
			advice.Key("select"), strings.Join(unused, " or "))))
	}
	return m
}

// sourceMasks returns the masks of a select list, except for the columns that change capture adds.
func sourceMasks(selectList string) []string {
	return slices.DeleteFunc(lineage.Masks(selectList), isAddedByCapture)
}

func isAddedByCapture(column string) bool {
	name := sqlparse.Loose(column)
	return name == stage.RowKind || changecolumn.Is(name)
}

// convertedNames returns the names that column_names gives to a table's columns. One that a mask covers
// gets the mask's spelling, so that the mask is not skipped.
func convertedNames(src plan.Source, columns, masks []string) []string {
	if !src.ConvertsNames() {
		return columns
	}

	names := make([]string, len(columns))
	for i, column := range columns {
		names[i] = src.ConvertName(column)
		at := slices.IndexFunc(masks, func(mask string) bool { return snake.Alike(mask, column) })
		if at >= 0 && !slices.Contains(masks, names[i]) {
			names[i] = masks[at]
		}
	}
	return names
}

// Unlisted returns one of the columns that a run has found in the table, and that its listing lacks, or "".
// The masks were fitted to the listing, which precedes the snapshot, so they may not cover that column.
func (t Table) Unlisted(found []string) string {
	for _, name := range found {
		if len(t.Columns) > 0 && !slices.Contains(t.Columns, name) && !isAddedByCapture(name) {
			return name
		}
	}
	return ""
}

// indexOfSpelling is slices.Index, but ignores case and surrounding spaces, as a mask does.
func indexOfSpelling(names []string, name string) int {
	loose := sqlparse.Loose(name)
	return slices.IndexFunc(names, func(other string) bool { return sqlparse.Loose(other) == loose })
}

// among returns the names of which others has a spelling.
func among(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return indexOfSpelling(others, name) < 0 })
}

// notAmong returns the names of which others has no spelling.
func notAmong(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return indexOfSpelling(others, name) >= 0 })
}
