package job

import (
	"cmp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
)

// MaxSQLBytes limits the size of a SQL job file.
const MaxSQLBytes = sqlparse.MaxBytes

// sqlKey is the setting under which FromSQL passes its binder to Decode.
const sqlKey = "sql"

// maxSQLProblems bounds the length of a report and the time to produce it.
const maxSQLProblems = 100

// FromSQL translates a SQL job file into settings for Decode, and their places by path. It fails,
// with *Problems, only on syntax errors. Decode reports the other problems together with its own.
func FromSQL(text string, env Env) (map[string]any, map[string]Place, error) {
	b := newBinder(text, env)
	if !b.bind() {
		return nil, nil, &Problems{List: b.problems}
	}
	return b.settings, b.places, nil
}

func newBinder(text string, env Env) *binder {
	return &binder{
		text:     text,
		env:      env,
		keys:     Keys(env.Kinds, env.Backends),
		settings: map[string]any{},
		labels:   map[string]string{},
		places:   map[string]Place{"": {Name: env.File, Line: 1, Column: 1}},
	}
}

// bind fills in the settings, and reports whether the syntax is valid.
func (b *binder) bind() bool {
	script, errs := sqlparse.ParseScript(b.text)
	b.report(errs...)
	if script == nil {
		return false
	}

	for _, o := range b.distinct(script.Settings) {
		b.set(o)
	}
	for _, t := range script.Tables {
		b.declare(t)
	}

	b.inserts(script.Inserts)

	// The options of a table that no statement uses are still checked.
	for _, t := range b.tables {
		if !t.used {
			b.options(t, "unused."+t.Text, asUnused)
		}
	}

	b.settings[sqlKey] = b
	return true
}

// binder resolves the names in a SQL job and produces the settings of the equivalent YAML job.
type binder struct {
	text string
	env  Env
	keys []setting.Key

	tables []*sqlTable
	names  []string // of the tables
	sinks  []*sqlTable
	format string         // of the source, which is the default for file sinks
	query  *externalQuery // nil if the query runs in the pipeline
	moved  *movedQuery    // set if it does, but ran in DuckDB in earlier releases
	// external, unless it is empty, is why even such a query must run in DuckDB.
	external string
	// portable means that the query runs in DuckDB only because it did in earlier releases.
	portable bool
	// needsPipeline means that the job is incremental or commits per checkpoint, which DuckDB cannot do.
	needsPipeline bool

	exactlyOnce Place // of an option that asks for it, if any

	guarantees map[string]stage.Guarantee // what each sink asks for, by its path
	weaker     bool                       // some sink provides less

	settings map[string]any
	places   map[string]Place
	labels   map[string]string // what the SQL file calls a section
	muted    []string          // paths whose problems would only repeat the binder's
	problems []Problem
}

func (b *binder) place(at sqlparse.Pos) Place {
	return Place{Name: b.env.File, Line: at.Line, Column: at.Column}
}

func (b *binder) fail(at sqlparse.Pos, text string, args ...any) {
	if len(b.problems) < maxSQLProblems {
		b.problems = append(b.problems, Problem{Place: b.place(at), Text: advice.Textf(text, args...)})
	}
}

func (b *binder) report(errs ...*sqlparse.Error) {
	for _, err := range errs {
		b.fail(err.Pos, "%v", err)
	}
}

// unknown reports a name that is not among the known ones.
func (b *binder) unknown(what string, name sqlparse.Name, known []string) {
	if len(b.problems) < maxSQLProblems {
		known = slices.Compact(slices.Sorted(slices.Values(known)))
		b.fail(name.Pos, "unknown %s %.80q; available: %.1000s", what, name.Text, cmp.Or(strings.Join(known, ", "), "none"))
	}
}

// distinct reports and removes repeated options.
func (b *binder) distinct(options []sqlparse.Option) []sqlparse.Option {
	lines := map[string]int{}
	return slices.DeleteFunc(options, func(o sqlparse.Option) bool {
		first := lines[o.Text]
		lines[o.Text] = o.Pos.Line
		if first > 0 {
			b.fail(o.Pos, "%s is already set on line %d; remove one", o.Text, first)
		}
		return first > 0
	})
}

// set applies a SET statement.
func (b *binder) set(o sqlparse.Option) {
	var known []string
	if strings.HasPrefix(o.Text, "vars.") {
		b.put(b.settings, "", setting.Key{Path: o.Text}, o)
		return
	}

	for _, k := range b.keys {
		first, _, _ := strings.Cut(k.Path, ".")
		setByStatements := slices.Contains([]string{"source", "sinks", "where", "select"}, first)
		if isSection(k) || setByStatements {
			continue
		}

		known = append(known, k.Path)
		if k.Path == o.Text {
			b.put(b.settings, "", k, o)
			return
		}
	}
	b.unknown("setting", o.Name, append(known, "vars.NAME"))
}

// sqlTable is a declared table.
type sqlTable struct {
	*sqlparse.Table
	columns []string // names
	key     []string
	keyAt   sqlparse.Pos
	used    bool
}

// option returns the text and position of an option; if it is absent, "" and the table's position.
func (t *sqlTable) option(name string) sqlparse.Name {
	for _, o := range t.Options {
		if o.Text == name {
			texts, _ := decode.Strings(o.Value) // options hold only strings
			return sqlparse.Name{Pos: o.Pos, Text: strings.Join(texts, ",")}
		}
	}
	return sqlparse.Name{Pos: t.Pos}
}

// derived reports whether the table leaves its columns to the source or the query.
func (t *sqlTable) derived() bool { return len(t.Columns) == 0 }

func (t *sqlTable) upserts() bool { return t.option("mode").Text == "upsert" }

// declare applies a CREATE TABLE statement.
func (b *binder) declare(table *sqlparse.Table) {
	if i := sqlparse.Lookup(b.names, table.Text); i >= 0 {
		if !table.IfNotExists {
			b.fail(table.Pos, "table %s is already declared on line %d; rename one", table.Text, b.tables[i].Pos.Line)
		}
		return
	}

	t := &sqlTable{Table: table}
	seen := map[string]bool{}
	for i, c := range t.Columns {
		if seen[strings.ToLower(c.Name)] {
			b.fail(t.Positions[i], "column %s is declared twice; remove one", c.Name)
		}
		seen[strings.ToLower(c.Name)] = true
		t.columns = append(t.columns, c.Name)
	}

	t.Options = b.distinct(t.Options)
	b.primaryKey(t)
	b.tables = append(b.tables, t)
	b.names = append(b.names, t.Text)
}

// primaryKey combines a table's PRIMARY KEY clause with its primary_key option.
func (b *binder) primaryKey(t *sqlTable) {
	if len(t.Keys) > 1 {
		b.fail(t.Keys[1][0].Pos, "table %s has more than one primary key; for a composite key, write PRIMARY KEY (a, b)", t.Text)
	}

	option := t.option("primary_key")
	var listed []sqlparse.Name
	for name := range strings.SplitSeq(option.Text, ",") {
		if name = strings.TrimSpace(name); name != "" {
			listed = append(listed, sqlparse.Name{Pos: option.Pos, Text: name})
		}
	}
	t.key = b.columnsOf(t, listed)
	t.keyAt = option.Pos

	if len(t.Keys) == 0 {
		return
	}
	declared := b.columnsOf(t, t.Keys[0])
	if listed != nil && !slices.Equal(t.key, declared) {
		b.fail(option.Pos, "primary_key='%s' differs from PRIMARY KEY (%s); remove one", option.Text, strings.Join(declared, ", "))
	}
	t.key = declared
	t.keyAt = t.Keys[0][0].Pos
}

// columnsOf resolves a list of distinct columns, and omits the invalid entries.
func (b *binder) columnsOf(t *sqlTable, names []sqlparse.Name) (columns []string) {
	for _, name := range names {
		switch i := sqlparse.Lookup(t.columns, name.Text); {
		case t.derived():
			columns = append(columns, name.Text)
		case i < 0:
			b.unknown("column", name, t.columns)
		case slices.Contains(columns, t.columns[i]):
			b.fail(name.Pos, "column %s is listed twice; remove one", name.Text)
		default:
			columns = append(columns, t.columns[i])
		}
	}
	return columns
}

// use returns a declared table, or reports it and returns nil. Each table can be used once.
func (b *binder) use(name sqlparse.Name) *sqlTable {
	switch i := sqlparse.Lookup(b.names, name.Text); {
	case i < 0:
		b.unknown("table", name, b.names)
	case b.tables[i].used:
		b.fail(name.Pos, "table %s is already the target of an INSERT; a job can write a table once and cannot also read it", name.Text)
	default:
		b.tables[i].used = true
		return b.tables[i]
	}
	return nil
}
