package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/internal/table/masking"
	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/runstate"
)

// The plan of a job with Source.Tables has no columns, and its sinks are the roots of the tables'
// destinations; see stage.TableSets. What applies to a table is in its rule. When a run begins, each
// table gets a single-table plan of its own, which is journaled with its stream.

// The template variables of such a job.
const (
	VarSchema = "schema"
	VarTable  = "table"
)

// IsTableVariable reports whether name is VarSchema or VarTable.
func IsTableVariable(name string) bool { return name == VarSchema || name == VarTable }

// DefaultTableSubtasks is the default number of concurrent readers.
const DefaultTableSubtasks = 4

// ManyTables reports whether the plan selects its tables by pattern.
func (p Plan) ManyTables() bool { return len(p.Source.Tables) > 0 }

// TableRule is the settings of the tables that match it first. The fields are as in Plan.
type TableRule struct {
	Match      []string          `json:"match,omitempty"` // empty in the last rule, which matches the rest
	Columns    []runstate.Column `json:"columns,omitempty"`
	Selected   []runstate.Column `json:"selected,omitempty"`
	Types      []runstate.Column `json:"types,omitempty"`
	Infer      bool              `json:"infer,omitempty"`
	Where      string            `json:"where,omitempty"`
	Select     string            `json:"select,omitempty"`
	Cursor     *Cursor           `json:"cursor,omitempty"`
	StartFrom  string            `json:"start_from,omitempty"`
	Checkpoint Checkpoint        `json:"checkpoint,omitzero"`
	Checks     Checks            `json:"checks,omitzero"`
	// Sinks has one for each root. Directories and tables still have the table variables in their names.
	Sinks []Sink `json:"sinks"`
}

// RuleOf returns the settings of a single-table plan that can differ between tables.
func RuleOf(p Plan) TableRule {
	rule := TableRule{Columns: p.Columns, Selected: p.Selected, Types: p.Types, Infer: p.Infer, Where: p.Where, Select: p.Select,
		Cursor: p.Source.Cursor, Checkpoint: p.Checkpoint, Checks: p.Checks, Sinks: p.RowSinks()}
	if p.Incremental != nil {
		rule.StartFrom = p.Incremental.Start
	}
	return rule
}

// WithRule is the inverse of RuleOf. The result has no rules and names no table yet.
func (p Plan) WithRule(rule TableRule) Plan {
	p.Columns = slices.Clone(rule.Columns)
	p.Selected = rule.Selected
	p.Types = rule.Types
	p.Infer = rule.Infer
	p.Where = rule.Where
	p.Select = rule.Select
	p.Source.Cursor = rule.Cursor
	p.Checkpoint = rule.Checkpoint
	p.Checks = rule.Checks
	p.Sinks = slices.Concat(rule.Sinks, slices.DeleteFunc(slices.Clone(p.Sinks), func(s Sink) bool { return !s.Rejects }))
	p.Rules = nil
	p.Source.Tables = nil
	p.Source.ExcludeTables = nil
	p.Source.SkipWorkTables = false
	p.History = nil
	if rule.Cursor != nil {
		p.Incremental = &Incremental{Start: rule.StartFrom}
	} else if !p.CapturesChanges() {
		p.Incremental = nil
	}
	return p
}

// SinksUnder returns what the plan writes at one of its sinks: that sink, or each rule's under that root.
func (p Plan) SinksUnder(sink int) (sinks []Sink) {
	if p.Sinks[sink].Tables == "" {
		return p.Sinks[sink : sink+1]
	}
	for _, rule := range p.Rules {
		sinks = append(sinks, rule.Sinks[sink])
	}
	return sinks
}

// rootFile is the name that gives a root in a directory its own identity, so that jobs with different
// paths below one directory have separate keys. No such file is written.
func (s Sink) rootFile() string {
	_, digest, _ := strings.Cut(runstate.DigestOf([]byte(s.Tables)), ":")
	return "tables-" + digest
}

// filter returns the text of the plan's conditions.
func (p Plan) filter() string {
	text := p.Where
	if slices.ContainsFunc(p.Rules, func(rule TableRule) bool { return rule.Where != "" }) {
		for _, rule := range p.Rules {
			text += fmt.Sprintf("/* %x */ %s ", rule.Match, rule.Where)
		}
	}
	return text
}

// withoutTables returns p as digests see it: without the tables that a run has found, and without
// what its roots already say or what does not affect digests in a single table's plan.
func (p Plan) withoutTables() Plan {
	if !p.ManyTables() {
		return p
	}
	p.Sinks = slices.DeleteFunc(slices.Clone(p.Sinks), func(s Sink) bool { return s.Under != "" })
	p.Rules = slices.Clone(p.Rules)
	for i, rule := range p.Rules {
		p.Rules[i] = RuleOf(Plan{}.WithRule(rule).withoutTuning().withoutConnections().withoutDetection().withoutOwnership())
		p.Rules[i].Match = rule.Match
		p.Rules[i].Checks = Checks{}
		for j := range rule.Sinks {
			p.Rules[i].Sinks[j].To, p.Rules[i].Sinks[j].ManifestTo = "", nil
		}
	}
	return p
}

// TableRecord is what a commit hands on about a table to the job's next run.
type TableRecord struct {
	Table  string `json:"table"` // as in Source.Table
	Schema string `json:"schema"`
	Name   string `json:"name"`
	ID     string `json:"id,omitempty"` // at the source; it survives renaming
	// Missing is the run that first found it gone from the source. If it returns, that stays until its
	// position is known to fit it.
	Missing runstate.Token `json:"missing,omitempty"`
	// LackingKeys has the keys that were exported while it was missing, and not again since.
	LackingKeys []string `json:"lacking_keys,omitempty"`
	// RenamedTo is the Table that had its ID then, if any.
	RenamedTo string `json:"renamed_to,omitempty"`
	// Partitions has the IDs of its partitions, by which a later run recognizes one that was detached.
	Partitions []string `json:"partitions,omitempty"`
	// PartitionOf is the Table of which it is or once was a partition. It is then expected to go missing.
	PartitionOf string `json:"partition_of,omitempty"`
	// Postponed is set if the run has left the table out, because it had failed.
	Postponed *Postponement `json:"postponed,omitempty"`
	// NotNull has the source's NOT NULL columns when it was last exported to a table.
	NotNull []string        `json:"not_null,omitempty"`
	Written *origin.Written `json:"written,omitempty"`
	// Absent has the columns that its last export wrote as NULL, because the source had lost them.
	Absent []string `json:"absent,omitempty"`
	// Masked is set if the job is incremental, and has a select list with * EXCLUDE or * REPLACE.
	Masked *masking.Record `json:"masked,omitempty"`
	// Replaced means that it lacked a key or the cursor column, so its last export replaced its rows.
	Replaced bool `json:"replaced,omitempty"`
	// Unrestricted is the last run that read it without a row-level security policy, unless one was accepted since.
	Unrestricted runstate.Token `json:"unrestricted,omitempty"`
	Position     *TablePosition `json:"position,omitempty"`
}

// TableName returns the table's name, for matching patterns.
func (r TableRecord) TableName() tablename.Name {
	return tablename.Name{Schema: r.Schema, Table: r.Name}
}

// TableSelector returns a function that reports whether the job's patterns select a recorded table.
func (p Plan) TableSelector() func(TableRecord) bool {
	included, _ := tablename.ParseAll(p.Source.Tables) // decoding the job has checked them
	excluded, _ := tablename.ParseAll(p.Source.ExcludeTables)
	return func(r TableRecord) bool {
		matches := func(p tablename.Pattern) bool { return p.Match(r.TableName()) }
		return slices.ContainsFunc(included, matches) && !slices.ContainsFunc(excluded, matches)
	}
}

// Postponement describes a table that runs leave out until it stops failing.
type Postponement struct {
	Since  time.Time `json:"since"`
	Reason string    `json:"reason,omitempty"` // of the latest failure, without any value of a row
	New    bool      `json:"new,omitempty"`    // it has never been exported
	// RetryAt is the time before which no run tries again, because the failed attempt was expensive.
	RetryAt time.Time `json:"retry_at,omitzero"`
}

// TablePosition is the position of one table's cursor.
type TablePosition struct {
	Cursor string `json:"cursor"`
	// Run read the rows with Low < Cursor <= High. Read counts them; it is filled in by the next commit.
	Low  string         `json:"low,omitempty"`
	High string         `json:"high,omitempty"`
	Run  runstate.Token `json:"run,omitempty"`
	Read int64          `json:"read,omitempty"`
	// Sinks holds the identities of the sinks that LastRows wrote to.
	Sinks []string `json:"sinks,omitempty"`
	// These are as in History.
	LastRows runstate.Token       `json:"last_rows,omitempty"`
	Losses   []cursorcheck.Loss   `json:"losses,omitempty"`
	Accepted string               `json:"accepted,omitempty"`
	Highest  string               `json:"highest,omitempty"`
	Lowest   string               `json:"lowest,omitempty"`
	Identity cursorcheck.Identity `json:"identity,omitzero"`
}

// ExportedName returns the name under which the plan exports a source column unchanged, or "" if it
// does not. It does not need the source's columns.
func (p Plan) ExportedName(column string) string {
	declared := p.Columns
	if len(p.Selected) > 0 {
		declared = p.Selected
	}
	all := slices.Concat(declared, p.Types)
	if i := p.Source.declarationOf(all, column); i >= 0 {
		column = all[i].Name
	} else if len(declared) > 0 {
		return ""
	} else {
		column = p.Source.ConvertName(column)
	}
	items, _ := sqlparse.ParseItems(p.Select) // decoding the job has checked it
	for _, item := range items {
		if item.Expr.Op == sqlparse.Star && item.Expr.Text == "" && !item.Expr.Changes(column) {
			return column
		}
		if item.Expr.Op == sqlparse.Column && item.Expr.Text == column {
			return cmp.Or(item.Name, column)
		}
	}
	if len(items) > 0 {
		return ""
	}
	return column
}

// TypeAdvice returns a --type flag as the job can take it. In a job of many tables, the flag would apply to all.
func (p Plan) TypeAdvice(flag string) string {
	if len(p.Sinks) == 0 || p.Sinks[0].Under == "" {
		return flag
	}
	return "`types: " + strings.TrimPrefix(flag, "--type ") + "` in this table's entry of the job file"
}
