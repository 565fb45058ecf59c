package tableset

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/names/snake"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/internal/table/masking"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/internal/expr/lineage"
	"github.com/clinkctl/clinkctl/pipeline/internal/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// A mask is a name in * EXCLUDE or * REPLACE. In an incremental job, a table skips those masks of the
// job's select list whose columns it has never had. Other jobs can run without their previous commit,
// so they could not tell such a table from one whose column was renamed, and would publish that.

// Masks says how the masks of a job's select list apply to its tables.
type Masks struct {
	Skipped  map[string][]string        // by Table.Ref, the masks that do not apply to the table
	Records  map[string]*masking.Record // by Table.Ref, for the next commit; also of unlisted tables
	Warnings []string
	Problems []error
}

// MatchMasks compares the masks of a job with the columns of its tables.
func MatchMasks(p plan.Plan, tables []Table, history MaskHistory) (m Masks) {
	jobSelect := p.Rules[len(p.Rules)-1].Select
	masks := sourceMasks(jobSelect)
	rules, err := parseRules(p.Rules)
	if len(masks) == 0 || err != nil { // PlanTables reports the error
		return m
	}

	m.Skipped = map[string][]string{}
	m.Records = history.records(masks)
	before := history.ofListed(tables, m.Records)

	unused := masks
	var overriding []string
	var losses []error
	for _, t := range tables {
		rule := p.Rules[rules.choose(t.Name)]
		t.Columns = convertedNames(p.Source, t.Columns, masks)
		columns := inputNames(t, rule)
		was, now := before[t.Ref], maskRecord(columns, masks)
		if len(now.Columns) > 0 {
			now.Places = masking.PlacesOf(now.Columns, t.Columns)
		}

		switch {
		case t.Unreadable != nil: // its columns may be missing from the listing
			now = withMasked(was, now.Columns)
		case rule.Select != jobSelect:
			if passesAny(rule.Select, now.Columns) {
				overriding = append(overriding, t.Ref)
			}
		default:
			if err := checkMasked(t, was, now, masks); err != nil {
				losses = append(losses, tablename.Wrap(t.Ref, cause.LostMask.Mark(err)))
				now = withMasked(was, now.Columns)
			}
			if skipped := notAmong(masks, now.Columns); len(skipped) > 0 {
				m.Skipped[t.Ref] = skipped
			}
		}

		m.Records[t.Ref] = &now
		unused = notAmong(unused, slices.Concat(t.Columns, now.Columns))
	}

	if len(overriding) > 0 {
		m.Warnings = append(m.Warnings, "tables: an entry replaces the job's select list, so a column that the job masks is published from "+
			listNames(overriding)+"; mask it in the entry too, or list the columns there instead of *")
	}

	switch {
	case p.Incremental == nil:
		if len(m.Skipped) > 0 {
			m.Warnings = append(m.Warnings, "every table must have the columns in EXCLUDE and REPLACE, because only an incremental job "+
				"can always tell whether one was renamed; move the select list to an entry of tables that matches the tables which have them")
		}
		return Masks{Warnings: m.Warnings}
	case len(m.Skipped) == 0:
		// Every table has the whole select list, so on_schema_change judges a lost column, as it
		// does in a job of one table.
	case len(unused) > 0:
		m.Problems = append(losses, cause.UnusedMask.Mark(advice.Errorf(
			"%s: none of the job's tables has the column %s; correct or remove that name in EXCLUDE or REPLACE",
			advice.Key("select"), strings.Join(unused, " or "))))
	default:
		m.Problems = losses
	}
	return m
}

// checkMasked returns an error if the values of a masked column may have another name now.
func checkMasked(t Table, was, now masking.Record, masks []string) error {
	const ownList = "run the job once with an entry of tables that gives this table its own select list"

	if lost := lostColumns(was, now, masks); len(lost) > 0 {
		return fmt.Errorf("the masked column %s is missing, and would be published if it has another name now. "+
			"If it was renamed, put the new name in EXCLUDE or REPLACE, and keep the old name only if another table has it. "+
			"If the table still stops, or the column was dropped, %s",
			strings.Join(lost, ", "), ownList)
	}

	if displaced := among(was.Displaced(t.Columns), masks); len(displaced) > 0 && was.Others != now.Others {
		return fmt.Errorf("another column has taken the place of the masked column %s, and may have its values. "+
			"If that column was renamed and added again, add the other name to EXCLUDE or REPLACE. If not, or if the table still stops, %s",
			strings.Join(displaced, ", "), ownList)
	}
	return nil
}

// sourceMasks returns the masks of a select list, except for the columns that change capture adds.
func sourceMasks(selectList string) []string {
	return slices.DeleteFunc(lineage.Masks(selectList), func(mask string) bool {
		name := sqlparse.Loose(mask)
		return name == stage.RowKind || changecolumn.Is(name)
	})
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

// inputNames returns the sorted names of the columns that a rule reads from a table. A column that the
// rule renames has both names, so that a mask with the wrong one is an error instead of being skipped.
func inputNames(t Table, rule plan.TableRule) (names []string) {
	listed := slices.Concat(rule.Columns, rule.Selected)
	if len(listed) == 0 {
		names = slices.Clone(t.Columns)
	}

	for _, c := range slices.Concat(listed, rule.Types) {
		names = append(names, c.Name)
		if c.From != "" {
			names = append(names, c.From)
		}
	}

	slices.Sort(names)
	return slices.Compact(names)
}

// passesAny reports whether a select list publishes any of the columns without naming it.
func passesAny(selectList string, columns []string) bool {
	items, _ := sqlparse.ParseItems(selectList) // decoding the job has checked it
	hasStar := len(items) == 0 || lineage.StarOf(items) != nil
	return hasStar && len(notAmong(columns, lineage.Masks(selectList))) > 0
}

// withoutMasks returns a select list without some of its masks. A lone * becomes "", so that a table to
// which no mask applies has the same plan as without a select list, and needs no new copy.
func withoutMasks(selectList string, masks []string) string {
	if len(masks) == 0 {
		return selectList
	}

	items, _ := sqlparse.ParseItems(selectList) // decoding the job has checked it
	star := lineage.StarOf(items)
	star.Exclude = slices.DeleteFunc(star.Exclude, func(name sqlparse.Name) bool { return slices.Contains(masks, name.Text) })
	star.Replace = slices.DeleteFunc(star.Replace, func(item sqlparse.Item) bool { return slices.Contains(masks, item.Name) })

	if text := sqlparse.FormatItems(items); text != "*" {
		return text
	}
	return ""
}

// Unmasked returns a column that a table's resolved plan reads although its mask was skipped, or "".
// That happens if the table gains the column between the listing and the snapshot.
func (m Masks) Unmasked(p plan.Plan) string {
	for _, c := range p.Columns {
		isRead := !slices.Contains(p.Resolved.Optional, c.Name)
		skipped := m.Skipped[p.Source.Table]
		if isRead && indexOfSpelling(skipped, convertedNames(p.Source, []string{c.Name}, skipped)[0]) >= 0 {
			return c.Name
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
