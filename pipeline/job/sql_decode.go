package job

import (
	"cmp"
	"errors"
	"maps"
	"os/exec"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// input decodes the job's source, which for a SQL job may be a query over several others.
func (d *decoding) input(top *section, p *plan.Plan) sourceFormat {
	b, _ := top.values[sqlKey].(*binder)
	if b != nil && b.query != nil {
		return d.duckDBSource(top, p, b)
	}

	from := d.source(top, p)
	if b != nil && b.moved != nil {
		p.Former = b.moved.former(*p)
	}
	return from
}

// duckDBSource decodes a source that is the result of a query in DuckDB, and the tables that it reads.
func (d *decoding) duckDBSource(top *section, p *plan.Plan, b *binder) sourceFormat {
	names := slices.Sorted(maps.Keys(b.query.inputs))
	var origins []string
	repeatable := len(names) > 0 && !b.query.Volatile()
	for _, name := range names {
		var table plan.Plan
		d.source(d.sectionOf(inputPath(name), map[string]any{"source": b.query.inputs[name]}), &table)
		if table.Source.Capabilities().Piped {
			d.problem(inputPath(name)+".source", "a DuckDB query cannot read a pipe, whose end may be a failure; use connector='command'")
		}
		if table.Source.DownloadTo != "" {
			d.problem(inputPath(name)+".source", "a DuckDB query cannot use download_to, which needs an incremental job; export the files first, and query the result")
		}

		p.Inputs = append(p.Inputs, newInput(name, table))
		origins = append(origins, table.Origin)
		repeatable = repeatable && table.Source.Traits().Fingerprinted
	}

	p.Source = plan.Source{Connector: plan.ConnectorDuckDB, Path: "duckdb:" + strings.Join(names, ","), Query: b.query.String(), Repeatable: repeatable}
	if _, ok := sqlparse.EnvNames(p.Source.Query); !ok {
		d.problems = append(d.problems, Problem{Place: b.place(b.query.Pos(0)), Text: advice.Plain(sqlparse.GetenvUsage)})
	}
	d.identify(p, "query", origins...)
	d.bindVariables("source", p.Source.Query, &p.Source)

	// The source section describes the query's result, which has only columns.
	s := top.section("source")
	p.Columns = d.columns(s)
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(s.values)), func(name string) bool { return name == "columns" })
	s.forbid(others, "cannot be set for a query that runs in DuckDB; use a variable in the table's options")

	if top.values["incremental"] != nil || top.values["cursor"] != nil || p.CommitCheckpoints {
		d.problems = append(d.problems, b.needsDuckDB("cannot be incremental or commit per checkpoint"))
		b.muted = append(b.muted, "incremental", "commit", "cursor", "lag")
	}
	return sourceFormat{database: true, declared: s.values["columns"] != nil, typed: true}
}

// newInput returns a table of a query, given its plan.
func newInput(name string, table plan.Plan) plan.Input {
	in := plan.Input{Name: name, Source: table.Source, Columns: slices.Clone(table.Columns), Reach: table.Source.Reach}
	in.Source.Reach = nil
	in.Source.Declared = nil // inputs are part of the plan's digest

	// DuckDB receives the values in their types, without the hidden columns that have their spelling.
	in.Source.KeepSpelling = false
	if len(in.Columns) > 0 {
		in.Source.SampleRows = 0
	}
	return in
}

// needsDuckDB returns the problem that the query runs in DuckDB, which does not suit for the given reason.
func (b *binder) needsDuckDB(reason string) Problem {
	return Problem{Place: b.place(b.query.departure.Pos), Flag: true,
		Text: advice.Textf("the built-in SQL engine cannot run this query (%s), so it needs DuckDB, which %s", b.query.departure.Text, reason)}
}

// checkSQL completes the checks of a SQL job, and words all problems in terms of its tables.
func (d *decoding) checkSQL(top *section, p *plan.Plan) {
	b, _ := top.values[sqlKey].(*binder)
	if b == nil {
		return
	}
	top.value(sqlKey)

	if b.exactlyOnce.Line > 0 {
		p.ExactlyOnce = p.ExactlyOnce || !b.weaker
		if p.Source.Capabilities().Piped && p.ExpectRows == nil && !d.env.Loose {
			d.problems = append(d.problems, Problem{Place: b.exactlyOnce,
				Text: advice.Textf("exactly_once cannot be met, because a failed producer looks like the end of a pipe; use connector='command', or set %s", advice.Verbatim("expect_rows"))})
		}
	}

	// No table that the query reads may match the job's own output.
	for _, in := range p.Inputs {
		one := *p
		one.Source = in.Source
		before := len(d.problems)
		d.apart(&one)
		for i, problem := range d.problems[before:] {
			if problem.Path == "source.path" {
				at := inputPath(in.Name) + "." + problem.Path
				d.problems[before+i] = Problem{Place: d.where(at), Path: at, Text: problem.Text}
			}
		}
	}

	if b.query != nil && !d.env.Loose {
		d.checkQuery(b, *p)
	}
	d.problems = b.mergeProblems(d.problems)
}

// mergeProblems returns the binder's own problems and those from decoding its settings, without repeats.
func (b *binder) mergeProblems(decoded []Problem) []Problem {
	problems := slices.Clone(b.problems)
	for _, problem := range decoded {
		if slices.ContainsFunc(b.muted, func(at string) bool { return strings.HasPrefix(problem.Path+".", at+".") }) {
			continue
		}
		problem = b.relabel(problem)
		if !slices.ContainsFunc(problems, func(p Problem) bool { return p.String() == problem.String() }) {
			problems = append(problems, problem)
		}
	}
	slices.SortStableFunc(problems, func(a, b Problem) int { return cmp.Compare(a.Place.Column, b.Place.Column) })
	return problems
}

// relabel replaces a path such as sinks.0.to with the table's and option's names.
func (b *binder) relabel(p Problem) Problem {
	for at, table := range b.labels {
		p.Text = advice.Plain(strings.ReplaceAll(p.Text.String(), at+".to", "table "+table))
	}

	for at, table := range b.labels {
		if option, ok := strings.CutPrefix(p.Path+".", at+"."); ok && p.Place.Line > 0 {
			if option == "to." {
				option = "path"
			}
			p.Path = strings.TrimSuffix(table+"."+option, ".")
			break
		}
	}
	return p
}

// checkQuery has DuckDB bind the query to the declared columns, unless those are invalid.
func (d *decoding) checkQuery(b *binder, p plan.Plan) {
	for _, in := range append([]plan.Input{{Columns: p.Columns}}, p.Inputs...) {
		if _, err := (plan.Plan{Columns: in.Columns}).Schema(); err != nil {
			return
		}
	}
	if slices.Contains(b.muted, "select") && len(p.Columns) == 0 { // the sinks are invalid
		return
	}

	p.Name = d.named
	p.Vars = p.RunVars(d.env.Key, d.next)
	err := exec.ErrNotFound
	if c := d.env.connectorNamed(plan.ConnectorDuckDB); c != nil {
		err = c.Check(p)
	}

	if errors.Is(err, exec.ErrNotFound) {
		d.problems = append(d.problems, b.needsDuckDB("is not on PATH; install it with `pip install duckdb-cli` or from https://duckdb.org/install"))
		return
	}

	for _, err := range each(err) {
		if e, ok := errors.AsType[*sqlparse.TokenError](err); ok {
			d.problems = append(d.problems, Problem{Place: b.place(b.query.Pos(e.Token)), Text: advice.Plain(e.Text)})
		} else if err != nil {
			d.fail(err)
		}
	}
}
