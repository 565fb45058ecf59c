// Package schema resolves a job's columns and compares them with those of its earlier exports.
package schema

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/process"
	"github.com/clinkctl/clinkctl/pipeline/internal/runstore"
	"github.com/clinkctl/clinkctl/pipeline/internal/sinks"
	"github.com/clinkctl/clinkctl/pipeline/internal/streams"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// Resolver resolves columns.
type Resolver struct {
	*process.Env
	Store *runstore.Store
	Sinks *sinks.Opener
	// Latest is the job's latest commit according to its destinations, or nil if that is not known.
	Latest *runstate.State
}

// ResolveStreams replaces the plan and source of each stream with the result of Resolve.
func (resolver *Resolver) ResolveStreams(ctx context.Context, all []*streams.Stream) (err error) {
	for _, s := range all {
		if s.Plan, s.Source, err = resolver.Resolve(ctx, s.Plan, s.Source); err != nil {
			return err
		}
	}
	return nil
}

// Resolve fills in undeclared columns and returns the plan with a source opened for them. It fails
// if they are incompatible with those of the job's previous run.
func (resolver *Resolver) Resolve(ctx context.Context, spec plan.Plan, src source.Source) (plan.Plan, source.Source, error) {
	defer stall.Wait(ctx, "read the columns of source", spec.Source.Path)()
	previous := &previousExport{resolver: resolver, plan: spec}
	spec, src, err := resolver.detect(ctx, spec, src, previous)
	if err != nil {
		return spec, src, err
	}
	if !spec.Infer {
		if err := checkChangelog(ctx, spec, src, nil); err != nil || spec.Source.Traits().Files {
			return spec, src, err
		}
		src, err := resolver.Bind(ctx, spec, src)
		return spec, src, err
	}
	columns, err := src.Infer(ctx)
	if err != nil {
		return spec, src, outcome.SourceFailure(err)
	}
	all := slices.Clone(columns)
	if columns, err = resolver.wantedColumns(spec, columns); err != nil {
		return spec, src, err
	}
	defer func() { resolver.warnAboutTypes(columns, spec.Copied) }() // they also explain a schema change
	if spec.Columns, err = resolver.tableColumns(ctx, spec, columns); err == nil && spec.Columns == nil {
		spec.Columns, err = resolver.inferredColumns(ctx, spec, columns, previous, false)
	}
	if err != nil {
		return spec, src, err
	}
	spec.Columns = withDeclared(spec)
	spec.AddRowKind()
	if err := checkChangelog(ctx, spec, src, all); err != nil {
		return spec, src, err
	}
	if len(spec.Columns) == 0 && spec.OnEmpty == plan.EmptyWrite {
		return spec, src, outcome.Failf(outcome.Usage, "", "cannot infer columns from an empty source, and on_empty: write needs them; declare the columns")
	}
	if err := spec.CheckPartitions(); err != nil {
		return spec, src, outcome.Fail(outcome.Usage, "", err)
	}
	if spec.MayCopy(columns) {
		if spec.Copied, err = src.Copies(ctx); err != nil {
			return spec, src, outcome.SourceFailure(err)
		}
	}
	src, err = resolver.Bind(ctx, spec, src)
	return spec, src, err
}

// GuessColumns returns column declarations for a source. Columns without values have Kind 0.
func (resolver *Resolver) GuessColumns(ctx context.Context, spec plan.Plan, src source.Source) ([]columnar.Column, error) {
	spec, src, err := resolver.detect(ctx, spec, src, &previousExport{resolver: resolver, plan: spec})
	if err != nil {
		return nil, err
	}
	columns, err := src.Infer(ctx)
	if err != nil {
		return nil, outcome.SourceFailure(err)
	}
	resolver.warnAboutTypes(columns, false)
	k, err := resolver.evolution(spec)
	for i, c := range columns {
		if c.Type.Kind != 0 {
			columns[i].Type = k.room(c.Type)
		}
	}
	return columns, err
}

// inferredColumns reconciles the inferred columns with those of the job's latest run that was not
// aborted and wrote the same kind of format. Incompatible runs with declared columns are skipped,
// which takes the full history. If the state has no such run, the destination's manifest stands in.
func (resolver *Resolver) inferredColumns(ctx context.Context, spec plan.Plan, now []columnar.Column, previous *previousExport, fullHistory bool) ([]runstate.Column, error) {
	k, err := resolver.evolution(spec)
	if err != nil {
		return nil, err
	}
	runs, err := resolver.Store.WorkingSet(spec.Name)
	if fullHistory {
		runs, err = resolver.Store.Runs(spec.Name)
	}
	if err != nil {
		return nil, err
	}
	for _, r := range slices.Backward(resolver.Store.WithCommit(runs, resolver.Latest)) {
		b := r.Begun()
		if b == nil || r.View.State.Decision == runstate.Abort {
			continue
		}
		then, err := plan.Decode(b.Plan)
		if err != nil {
			return nil, err
		}
		if was, err := resolver.evolution(then); err != nil || was.fixedSchema != k.fixedSchema || !then.Infer && len(then.Columns) == 0 {
			continue
		}
		columns, differs := resolver.evolve(k, spec, now, then.Columns, r.View.State.Totals().Rows+r.View.State.Totals().Rejected+r.View.State.Totals().Filtered > then.Source.SampleRows)
		if differs == "" {
			return columns, nil
		}
		if then.Infer {
			spec.Columns = k.fresh(now)
			return nil, schemaChanged(r.Run, spec, then, differs)
		}
		if !fullHistory {
			return resolver.inferredColumns(ctx, spec, now, previous, true)
		}
	}
	if fullHistory {
		return k.fresh(now), nil
	}
	return resolver.manifestColumns(k, spec, now, previous.closest(ctx))
}

// Role names the committed runs that inferredColumns treats alike, so that the state's working
// set keeps the latest of each kind.
func (resolver *Resolver) Role(s *runstate.State) string {
	p, err := plan.Decode(s.Begun.Plan)
	k, unknown := resolver.evolution(p)
	return fmt.Sprint("schema ", err == nil, unknown == nil, k.fixedSchema, p.Infer || len(p.Columns) > 0)
}

// manifestColumns reconciles the inferred columns with those of an earlier export, which may be nil.
// Only the job's own are binding. Another job's matter only in a format with a schema. They are an
// error if they evidently describe the same table, and are adopted only if that job may be this one.
func (resolver *Resolver) manifestColumns(k evolution, spec plan.Plan, now []columnar.Column, x *history.Previous) ([]runstate.Column, error) {
	if x == nil || len(x.Manifest.Columns) == 0 || x.Kinship != history.Own && (!k.fixedSchema || len(now) == 0 || spec.Select != "") {
		return k.fresh(now), nil
	}
	m := x.Manifest
	recorded := m.Columns
	if m.SourceColumns != nil {
		recorded = m.SourceColumns
	}
	var then plan.Plan
	shared, numbers := 0, columnar.Numbers(now)
	for _, c := range recorded {
		then.Columns = append(then.Columns, runstate.Column{Name: c.Name, Type: c.Type, Unseen: c.Unseen})
		if _, ok := numbers[c.Name]; ok {
			shared++
		}
	}
	columns, differs := resolver.evolve(k, spec, now, then.Columns, m.Rows+m.Rejected > spec.Source.SampleRows)
	spec.Columns = k.fresh(now)
	switch {
	case differs == "" && x.Kinship > history.Unrelated:
		return columns, nil
	case differs == "":
		if !slices.EqualFunc(spec.Columns, then.Columns, func(a, b runstate.Column) bool { return a.Name == b.Name && a.Type == b.Type }) {
			resolver.Log.Warn(fmt.Sprintf("the destination has another job's files, whose columns differ in order or type; use one directory per table, "+
				"or add `owns: [%s]` to the job file to keep that job's columns", m.Job), "job", m.Job)
		}
	case x.Kinship == history.Own || shared == min(len(now), len(recorded)):
		return nil, schemaChanged(m.Run, spec, then, differs)
	default:
		resolver.Log.Warn("the destination has another job's files with different columns; use one directory per table", "job", m.Job, "difference", differs)
	}
	return spec.Columns, nil
}

// evolve is evolution.columns under the plan's on_schema_change policy.
func (resolver *Resolver) evolve(k evolution, spec plan.Plan, now []columnar.Column, then []runstate.Column, beyond bool) (columns []runstate.Column, differs string) {
	now, types := slices.Clone(now), map[string]string{}
	for _, c := range then {
		types[c.Name] = c.Type
	}
	var added []string
	extended := slices.Clone(then)
	for i, c := range now {
		if types[c.Name] == "" && len(then) > 0 {
			c.Required = false // earlier files lack it
			added, extended = append(added, c.Name), append(extended, k.fresh([]columnar.Column{c})...)
		} else if types[c.Name] == "string" && slices.Contains(spec.Source.Detected.Partitions, c.Name) {
			now[i].Type = columnar.Type{Kind: columnar.String} // month=10 after month=09
		}
	}
	columns, differs = k.columns(now, extended, beyond)
	switch {
	case len(added) == 0 || differs != "" && spec.AddColumns:
	case differs != "":
		differs = added[0] + " is new"
	case spec.AddColumns:
		resolver.Log.Warn("added nullable columns, which earlier files lack", "columns", outcome.Abbreviate(added))
	default:
		return nil, added[0] + " is new; --on-schema-change add accepts new columns"
	}
	return columns, differs
}

// schemaChanged returns the failure for columns that differ from the previous run's.
func schemaChanged(run runstate.Token, now, then plan.Plan, differs string) error {
	is, err := now.ColumnsLine()
	if err != nil {
		return err
	}
	was, err := then.ColumnsLine()
	if err != nil {
		return err
	}
	return outcome.Failf(outcome.Usage, "", "the source's columns differ from those of the previous run %s: %s\n  now     --columns '%s'\n  before  --columns '%s'\n"+
		"declare the columns with one of these flags, or as source.columns in the job file", run, differs, is, was)
}

// Bind returns a source that reads the columns of p: src itself if it is a snapshot.
func (resolver *Resolver) Bind(ctx context.Context, p plan.Plan, src source.Source) (_ source.Source, err error) {
	if snapshot, ok := src.(source.Snapshot); ok {
		err = snapshot.Bind(ctx, p)
	} else if files, ok := src.(source.Rebinder); ok {
		src, err = files.Rebind(ctx, p)
	} else {
		src, _, err = resolver.Catalog.Sources().Find(ctx, p)
	}
	if err != nil {
		return src, outcome.SourceFailure(err)
	}
	return src, nil
}
