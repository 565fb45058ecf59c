package request

import (
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
)

// reviewSelection checks the job's table patterns and per-table rules against the tables that the
// source has listed. It returns all problems, including the planner's, as one usage error. If there
// are none, it logs the warnings. records are the table records of the previous commit.
func (req *Request) reviewSelection(planned tableset.Planned, listing tableset.Listing, records []plan.TableRecord) error {
	// A pattern that matches nothing is a mistake, unless it matches a table that the job had
	// before.
	problems := planned.Problems
	for _, pattern := range listing.Unmatched {
		if len(listing.Tables) > 0 && !matchesAny(pattern, records, nil) {
			problems = append(problems, tableset.Unmatched(pattern))
		}
	}

	warnings := slices.Clone(listing.Warnings)
	joining := joiningTables(listing, records)
	if planned.Notice != "" {
		warnings = append(warnings, message.Warnf("extended_mask", "%s", planned.Notice))
	}

	// An unused rule is only a warning if its table has disappeared, and no new table could be the
	// same table under a name that escapes the rule's restrictions.
	for _, rule := range planned.UnusedRules {
		switch {
		case len(listing.Tables) == 0: // without tables, every rule is unused
		case !matchesAny(rule.Pattern, records, listing.Tables):
			problems = append(problems, fmt.Errorf(
				"tables: the entry for %s applies to no table; correct or remove it, or move it above an entry that matches the same tables",
				rule.Pattern))
		case rule.Restricts && len(joining) > 0:
			problems = append(problems, fmt.Errorf(
				"tables: the entry for %s selects columns or rows but no longer applies to any table, while the job has new tables: %s. "+
					"A renamed table would be exported without that selection, so update the entry's match, or remove the entry",
				rule.Pattern, outcome.Abbreviate(joining)))
		default:
			warnings = append(warnings, message.Warnf("no_effect", "tables: the entry for %s no longer applies to any table", rule.Pattern).
				WithFix("update or remove it"))
		}
	}

	for i, err := range problems {
		problems[i] = outcome.Fail(outcome.Usage, nil, err).Because(cause.Unexportable)
	}
	if len(problems) == 0 {
		req.Warn(warnings...)
	}
	return outcome.Combine(problems)
}

// joiningTables returns the listed tables that the previous commit did not know, or recorded as
// missing.
func joiningTables(listing tableset.Listing, records []plan.TableRecord) (joining []string) {
	present := map[string]bool{}
	for _, r := range records {
		present[r.Table] = r.Missing == ""
	}

	for _, t := range listing.Tables {
		if !present[t.Ref] {
			joining = append(joining, t.Ref)
		}
	}
	return joining
}

// matchesAny reports whether a pattern matches a recorded table that is not among except.
func matchesAny(text string, records []plan.TableRecord, except []tableset.Table) bool {
	pattern, err := tablename.Parse(text)
	if err != nil {
		return false
	}

	return slices.ContainsFunc(records, func(r plan.TableRecord) bool {
		isSameTable := func(t tableset.Table) bool { return t.Ref == r.Table }
		return pattern.Match(r.TableName()) && !slices.ContainsFunc(except, isSameTable)
	})
}

// Choose keeps only the tables that texts, the values of --for-table, select. Without values, it
// keeps all tables. A value that equals a table's name, as messages show it, selects only that
// table, and any other value is a pattern. among describes the candidates in an error message.
func (ts *Tables) Choose(texts []string, among string) error {
	chosen := map[*Table]bool{}
	for _, text := range texts {
		if i := slices.IndexFunc(ts.All, func(t *Table) bool { return t.Name == text }); i >= 0 {
			chosen[ts.All[i]] = true
			continue
		}

		pattern, err := tablename.Parse(text)
		if err != nil {
			return outcome.Fail(outcome.Usage, nil, err).Because(cause.Arguments)
		}
		var names []string
		matched := false
		for _, t := range ts.All {
			names = append(names, t.Name)
			if pattern.Match(t.Listed.Name) {
				chosen[t] = true
				matched = true
			}
		}
		if !matched {
			return outcome.Failf(outcome.Usage, nil, "--for-table %s matches none of %s: %s", text, among, outcome.Abbreviate(names)).
				Because(cause.UnmatchedPattern)
		}
	}

	ts.LeaveOut(func(t *Table) bool { return len(texts) > 0 && !chosen[t] })
	return nil
}
