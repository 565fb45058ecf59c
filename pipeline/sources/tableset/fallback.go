package tableset

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/bycause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// A Fallback is how a table is exported if it lacks the key or the cursor column that its rule needs.
// Its value is the setting that asks for the same in an entry of tables.
type Fallback string

// The fallbacks. Both read the whole table on every run.
const (
	Replace   Fallback = "mode: replace"
	UpsertAll Fallback = "cursor: null"
)

// misfit is a table that cannot be upserted as its rule says.
type misfit struct {
	table     Table
	match     []string // of its entry, if it has one
	lacks     string
	fallback  Fallback
	automatic bool // the job takes a fallback by itself, unless deletesKept is set
	// deletesKept means that the fallback may delete rows that earlier runs have kept on purpose.
	deletesKept bool
}

// findMisfit returns what a table lacks. The fallback is empty if it lacks nothing, or if the rule has none.
func (p Planner) findMisfit(t Table, rule plan.TableRule) misfit {
	m := misfit{table: t, match: rule.Match, automatic: p.Plan.Follow}
	upserts := slices.DeleteFunc(slices.Clone(rule.Sinks), func(s plan.Sink) bool { return !s.Upserts() })
	wouldDuplicate := p.Plan.Incremental != nil && slices.ContainsFunc(rule.Sinks, accumulates)
	if len(upserts) == 0 || wouldDuplicate || p.Plan.CapturesChanges() {
		return m
	}
	record, exported := p.Records[t.Ref]
	needsKey := slices.ContainsFunc(upserts, func(s plan.Sink) bool { return s.Shape["primary_key"] == nil })
	lacksKey := needsKey && exportedAs(t, p.Plan.WithRule(rule)).PrimaryKey == nil
	lacksCursor := rule.Cursor != nil && !slices.Contains(t.Columns, rule.Cursor.Column)
	switch {
	case lacksKey:
		m.lacks = "an exported primary key"
	case lacksCursor:
		m.lacks = "the column " + rule.Cursor.Column
	case record.Replaced && m.automatic: // once more, since the old rows lack the new key or cursor
		m.fallback = Replace
		return m
	default:
		return m
	}
	keepsDeleted := slices.ContainsFunc(upserts, func(s plan.Sink) bool { return !s.Records.DeleteMissing })
	hasKept := keepsDeleted && exported && !record.Replaced && !replacedAll(p.Previous[t.Ref])
	if hasKept && !lacksKey {
		m.fallback = UpsertAll
	} else {
		m.fallback, m.deletesKept = Replace, hasKept
	}
	return m
}

// replacedAll reports whether a table's view of a commit, which may be nil, left no earlier rows.
func replacedAll(view *runstate.State) bool {
	if view == nil {
		return false
	}
	then, err := plan.Decode(view.Begun.Plan)
	keeps := func(s plan.Sink) bool { return s.Records != nil && !s.ReplacesAll() && !s.Records.DeleteMissing }
	return err == nil && !slices.ContainsFunc(then.RowSinks(), keeps)
}

// apply returns a rule as it would be with the fallback's setting.
func (f Fallback) apply(rule plan.TableRule) plan.TableRule {
	if f == "" {
		return rule
	}
	rule.Cursor, rule.StartFrom = nil, ""
	if f == UpsertAll {
		return rule
	}
	rule.Checkpoint, rule.Sinks = plan.Checkpoint{}, slices.Clone(rule.Sinks)
	for i, s := range rule.Sinks {
		if !s.Upserts() {
			continue
		}
		s.Shape, s.Reach = maps.Clone(s.Shape), maps.Collect(maps.All(s.Reach))
		if key := s.Shape["primary_key"]; key != nil && s.Reach["create_table"] == true {
			s.Reach["new_primary_key"] = key
		}
		for _, option := range []string{"primary_key", "delete_missing", "version_column", "queue"} {
			delete(s.Shape, option)
			delete(s.Reach, option)
		}
		s.Shape["mode"] = "replace"
		rule.Sinks[i] = s
	}
	return rule
}

// describe lists the tables by what they lack.
func describe(misfits []misfit) string {
	tables := map[string][]string{}
	for _, m := range misfits {
		tables[m.lacks] = append(tables[m.lacks], m.table.Ref)
	}
	var groups []string
	for _, lacks := range slices.Sorted(maps.Keys(tables)) {
		groups = append(groups, fmt.Sprintf("without %s: %s", lacks, listNames(tables[lacks])))
	}
	return strings.Join(groups, "; ")
}

// listNames names a few tables, and counts many.
func listNames(tables []string) string {
	if len(tables) <= bycause.Few {
		return strings.Join(tables, ", ")
	}
	return bycause.TableNames(tables)
}

// notice describes the tables that begin to use a fallback, or is empty.
func notice(misfits []misfit) string {
	var sentences []string
	for _, kind := range []struct {
		fallback Fallback
		text     string
	}{
		{Replace, "every run replaces the tables "},
		{UpsertAll, "every run upserts all rows, and deletes none, of the tables "},
	} {
		if some := slices.DeleteFunc(slices.Clone(misfits), func(m misfit) bool { return m.fallback != kind.fallback }); len(some) > 0 {
			sentences = append(sentences, kind.text+describe(some))
		}
	}
	return strings.Join(sentences, "; ")
}

// refusal names the tables that need a setting, and ends with the entries that give it.
func refusal(misfits []misfit, hasEntries bool) error {
	var kept, entries []string
	var edits string
	patterns := map[Fallback][]string{}
	for _, m := range misfits {
		if m.deletesKept {
			kept = append(kept, m.table.Ref)
		}
		// A new entry would hide the old one, and with it a choice of columns or rows.
		if m.match != nil {
			edits += fmt.Sprintf("\nFor %s, set `%s` in the entry for %s.", m.table.Ref, m.fallback, strings.Join(m.match, ", "))
		} else {
			patterns[m.fallback] = append(patterns[m.fallback], strconv.Quote(m.table.pattern()))
		}
	}
	for _, f := range slices.Sorted(maps.Keys(patterns)) {
		entries = append(entries, fmt.Sprintf("{match: [%s], %s}", strings.Join(patterns[f], ", "), f))
	}
	if entries != nil && !hasEntries { // the flag would take their place
		edits += "\nWithout a job file, add: --set " + shell.Quote("tables=["+strings.Join(entries, ", ")+"]")
	}
	if entries != nil {
		edits += "\nIn a job file, add:\ntables:\n  - " + strings.Join(entries, "\n  - ")
	}
	choice := advice.Textf("%s does that by itself.", advice.Flags("--on-schema-change follow"))
	if kept != nil {
		choice = advice.Textf("Earlier upserts may have kept rows of %s that the source has deleted, so not even %s replaces them unasked; to keep those rows, set %s in their entries instead.",
			strings.Join(kept, ", "), advice.Flags("--on-schema-change follow"), advice.Verbatim("primary_key"))
	}
	return advice.Errorf("cannot upsert the tables %s. Export them whole on every run, where a replace deletes the rows that the source lacks. %s Otherwise exclude them.%s",
		describe(misfits), choice, edits)
}

// pattern returns the text of a pattern that matches only the table.
func (t Table) pattern() string {
	quote := func(name string) string {
		if strings.ContainsAny(name, "*?.,{\"` ") {
			return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
		}
		return name
	}
	return quote(t.Schema) + "." + quote(t.Table)
}
