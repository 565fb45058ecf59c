package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/bycause"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/schema"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// plannedTable is one of many tables in the output of plan.
type plannedTable struct {
	Table    string            `json:"table"`
	Sinks    []plannedSink     `json:"sinks"`
	Cursor   string            `json:"cursor,omitempty"`
	Position string            `json:"position,omitempty"` // the cursor value after which the next run reads
	Where    string            `json:"where,omitempty"`
	Select   string            `json:"select,omitempty"`
	Columns  []runstate.Column `json:"columns"` // as exported
	Schema   []schema.Change   `json:"schema_changes,omitempty"`
	Warnings message.List      `json:"warnings,omitempty"`

	isMirror bool // of the first sink, which the summary shows
}

type plannedSink struct {
	To           string   `json:"to"`
	Mode         string   `json:"mode,omitempty"` // of a table
	PrimaryKey   []string `json:"primary_key,omitempty"`
	ReplaceWhere string   `json:"replace_where,omitempty"`
	PartitionBy  []string `json:"partition_by,omitempty"`
}

// addTables is addColumns for a job of many tables.
func (p *planReport) addTables(ctx context.Context, e *pipeline.Engine, o request, detailed bool) error {
	found, err := e.InspectTables(ctx, o.job.Plan, o.key, o.again)
	if err != nil {
		return err
	}

	for _, t := range found.Tables {
		table := plannedTable{
			Table:    t.Plan.Source.Table,
			Where:    t.Plan.Where,
			Select:   t.Plan.Select,
			Columns:  t.Plan.OutputColumns(),
			Schema:   t.Changes,
			Warnings: e.Sinks().Warnings(t.Plan),
			isMirror: t.Plan.RowSinks()[0].Mirrors(),
		}
		if t.Position != nil {
			table.Cursor = t.Position.Cursor
			table.Position = t.Position.High
		}
		for _, s := range t.Plan.RowSinks() {
			table.Sinks = append(table.Sinks, newPlannedSink(s))
		}
		for _, c := range t.Review {
			table.Warnings = append(table.Warnings, c.Message())
		}
		p.Tables = append(p.Tables, table)
	}

	p.Warnings = append(missingWarnings(found.Missing, detailed), p.Warnings...)
	return nil
}

// missingWarnings returns a warning for each table that the source no longer has, or one for many.
func missingWarnings(tables []string, detailed bool) (warnings []message.Message) {
	if len(tables) > bycause.Few && !detailed {
		all := bycause.TableNames(tables)
		return []message.Message{message.Warnf("missing_table", "the source no longer has %s, or the role cannot see them; their exported data stays", all)}
	}

	for _, table := range tables {
		warnings = append(warnings, message.Warnf("missing_table", "the source no longer has table %s, or the role cannot see it; its exported data stays", table))
	}
	return warnings
}

func newPlannedSink(s plan.Sink) plannedSink {
	sink := plannedSink{To: s.To, PartitionBy: s.PartitionBy}
	switch {
	case s.Records == nil:
	case s.Upserts():
		sink.Mode = "upsert"
		sink.PrimaryKey = s.Records.PrimaryKey
	case s.Records.Replaces:
		sink.Mode = "replace"
		sink.ReplaceWhere = s.Records.Scope
	default:
		sink.Mode = "append"
	}
	return sink
}

// storedColumns counts the columns that the first sink stores. A mirror omits those that describe a change.
func (t plannedTable) storedColumns() (count int64) {
	for _, c := range t.Columns {
		describesChange := c.Name == stage.RowKind || changecolumn.Is(c.Name)
		if !t.isMirror || !describesChange {
			count++
		}
	}
	return count
}

// settings describes in a few words how a table is exported.
func (t plannedTable) settings() string {
	var all []string
	add := func(what, value string) {
		if text := what + value; value != "" && !slices.Contains(all, text) {
			all = append(all, text)
		}
	}

	for _, s := range t.Sinks {
		add("", s.Mode)
		add("key ", strings.Join(s.PrimaryKey, ","))
		add("replaces where ", s.ReplaceWhere)
		add("partitioned by ", strings.Join(s.PartitionBy, ","))
	}
	add("cursor ", strings.TrimSuffix(t.Cursor+" > "+t.Position, " > "))
	add("where ", t.Where)
	return strings.Join(all, "; ")
}

// findings returns the lines about a table that the user should read before a run.
func (t plannedTable) findings() (lines []bycause.Key) {
	for _, change := range t.Schema {
		for _, text := range change.Lines() {
			lines = append(lines, bycause.Key{Table: t.Table, Kind: "difference", Text: text})
		}
		for _, text := range change.DDL {
			lines = append(lines, bycause.Key{Table: t.Table, Kind: "statement", Text: text})
		}
	}
	for _, w := range t.Warnings {
		lines = append(lines, bycause.Key{Table: t.Table, Kind: "warning", Text: "warning: " + w.String()})
	}
	return lines
}

// findingRows returns the tables and the text of each cause among findings or, with detailed, of each finding.
func findingRows(findings []bycause.Key, detailed bool) (rows [][]string) {
	groups := bycause.GroupUnless(detailed, findings, func(k bycause.Key) bycause.Key { return k })
	for _, group := range groups {
		tables, text := group[0].Table, group[0].Text
		if len(group) > 1 {
			tables = bycause.Tables(group, func(k bycause.Key) string { return k.Table })
		}
		if slices.ContainsFunc(group, func(k bycause.Key) bool { return k.Text != text }) {
			text = "for example, " + text
		}
		rows = append(rows, []string{tables, text})
	}
	return rows
}

// summarizeTables renders the tables for a terminal. In a long list, those with uncommon settings come first.
func (p planReport) summarizeTables(text *strings.Builder, detailed bool) {
	if len(p.Tables) == 0 {
		return
	}

	var rows [][]string
	var findings []bycause.Key
	common := map[string]int{}
	for _, t := range p.Tables {
		settings := t.settings()
		rows = append(rows, []string{t.Table, ui.Plural(t.storedColumns(), "column", "columns"), t.Sinks[0].To, settings})
		findings = append(findings, t.findings()...)
		common[settings]++
	}
	if len(rows) > maxTablesListed {
		slices.SortStableFunc(rows, func(a, b []string) int { return cmp.Compare(common[a[3]], common[b[3]]) })
	}

	fmt.Fprintf(text, "%-13s%d\n", "Tables:", len(rows))
	writeTables(text, rows, detailed)
	if len(findings) > 0 {
		text.WriteString("Schema changes and warnings:\n")
		writeTables(text, findingRows(findings, detailed), detailed)
	}
}
