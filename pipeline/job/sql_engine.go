package job

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// externalQuery is a query for DuckDB.
type externalQuery struct {
	sqlparse.Query
	departure *sqlparse.Error           // why the pipeline cannot run it
	inputs    map[string]map[string]any // source settings by table
}

// externalQuery makes the query's result the job's source.
func (b *binder) externalQuery(q sqlparse.Query, departure *sqlparse.Error, targets []columnar.Column) (items []sqlparse.Item) {
	b.query = &externalQuery{q, departure, map[string]map[string]any{}}
	for _, t := range b.tables {
		if !t.used && q.MayRead(t.Text) {
			b.query.inputs[t.Text] = b.sourceSettings(t, inputPath(t.Text)+".source")
			t.used = true
		}
	}

	b.format = databaseOutput
	b.places["source"] = b.place(q.Pos(0))
	b.labels["source"] = "select"
	b.settings["source"] = b.withColumns(map[string]any{}, "source", targets)

	for _, c := range targets {
		items = append(items, sqlparse.Item{Expr: &sqlparse.Expr{Op: sqlparse.Column, Text: c.Name}})
	}
	return items
}

func inputPath(table string) string { return "inputs." + table }

// departure returns why a query that computes values must run in DuckDB, or nil if the pipeline can run
// it. The query may use more of DuckDB's dialect than the pipeline has. If all its columns are declared,
// earlier releases ran it in DuckDB, so it stays there wherever the pipeline's rows would differ.
func (b *binder) departure(s *sqlparse.Select, targets []columnar.Column) *sqlparse.Error {
	i := sqlparse.Lookup(b.names, s.From.Text)
	switch {
	case b.external != "":
		return sqlparse.Errorf(s.From.Pos, "%s applies to its result", b.external)
	case i < 0:
		return sqlparse.Errorf(s.From.Pos, "unknown table %.80q", s.From.Text)
	}

	from := b.tables[i]
	s.Unqualify(from.columns)
	items, errs := b.assign(s, from, targets)
	errs = slices.Concat(s.Errors, errs, checkFilter(s.Where, from))
	if len(errs) == 0 && targets != nil && !from.derived() {
		program, _ := transform.Compile(s.Where, items, transform.Scope{Columns: from.Columns})
		errs = program.Differences
	}
	if len(errs) > 0 || b.needsPipeline {
		return cmp.Or(errs...)
	}

	if call := transform.FormerlyExternal(s, from.Columns); call != nil {
		b.portable = true
		return sqlparse.Errorf(call.Pos, "%s runs there only in --select, --where and incremental jobs", cmp.Or(call.Text, call.String()))
	}
	return nil
}

// movedQuery is a query that runs in the pipeline, but ran in DuckDB in earlier releases.
type movedQuery struct {
	sqlparse.Query
	table string
	// These are the file's own settings.
	source        map[string]any
	where, output string
}

func newMovedQuery(q sqlparse.Query, from *sqlTable, source map[string]any, where *sqlparse.Expr, items []sqlparse.Item) *movedQuery {
	return &movedQuery{q, from.Text, maps.Clone(source), where.String(), sqlparse.FormatItems(items)}
}

// chooseEngine returns a job's settings, changed if flags need another engine than the SQL file alone. A
// movedQuery goes back to DuckDB if a setting applies to its result, because the pipeline applies such
// settings to the rows of the source.
func (d *decoding) chooseEngine(settings map[string]any) map[string]any {
	b, _ := settings[sqlKey].(*binder)
	if b != nil && b.portable {
		return d.moveToPipeline(b, settings)
	}
	if b == nil || b.moved == nil {
		return settings
	}

	where, _ := settings["where"].(string)
	external := newBinder(b.text, b.env)
	switch {
	case where != b.moved.where:
		external.external = "--where"
	case settings["select"] != b.moved.output:
		external.external = "--select"
	case settings["expect_rows"] != nil && where != "":
		external.external = "expect_rows"
	default:
		return settings
	}

	external.bind() // the text has been parsed before

	// The file's own filter and select list are now part of the query. Those from flags remain.
	changed := maps.Clone(settings)
	if where == b.moved.where {
		delete(changed, "where")
	}
	if settings["select"] == b.moved.output {
		changed["select"] = external.settings["select"]
	}
	copySourceFlags(external.settings["source"].(map[string]any), settings, b.moved.source)
	changed[sqlKey] = external
	changed["source"] = external.settings["source"]

	given := d.where
	d.where = func(path string) Place { return cmp.Or(given(path), external.places[path]) }
	return changed
}

// moveToPipeline changes the settings of a portable query to run it in the pipeline, if DuckDB cannot
// serve the job and none of them is about the query's result.
func (d *decoding) moveToPipeline(b *binder, settings map[string]any) map[string]any {
	if settings["incremental"] == nil && settings["cursor"] == nil && settings["commit"] != "checkpoint" {
		return settings
	}

	own := newBinder(b.text, b.env)
	own.bind() // flags have changed the settings of b
	if settings["where"] != nil || settings["select"] != own.settings["select"] {
		b.query.departure.Text = "--where and --select apply to its result"
		return settings
	}

	inner := newBinder(b.text, b.env)
	inner.needsPipeline = true
	inner.bind()
	inner.moved = nil // no release has run this job
	table, ok := inner.settings["source"].(map[string]any)
	if !ok {
		return settings
	}

	copySourceFlags(table, settings, own.settings["source"].(map[string]any))
	changed := maps.Clone(settings)
	for _, name := range []string{sqlKey, "source", "where", "select"} {
		delete(changed, name)
		if value, set := inner.settings[name]; set {
			changed[name] = value
		}
	}

	given := d.where
	d.where = func(path string) Place {
		place := given(path)
		if strings.HasPrefix(path, "source") && place.Line > 0 { // not from a flag
			return cmp.Or(inner.places[path], inner.places["source"])
		}
		return cmp.Or(place, inner.places[path])
	}
	return b.env.withEnvLocations("", changed).(map[string]any)
}

// copySourceFlags copies to dst those of a job's source settings that are not the file's own.
func copySourceFlags(dst, settings, own map[string]any) {
	source, _ := settings["source"].(map[string]any)
	for name, value := range source {
		if fmt.Sprint(value) != fmt.Sprint(own[name]) {
			dst[name] = value
		}
	}
}

// former returns what earlier releases planned for a moved query, given the plan of its only table.
func (q *movedQuery) former(table plan.Plan) *plan.Former {
	return &plan.Former{Query: q.String(), Input: newInput(q.table, table), Origin: originOf(table.Origin)}
}
