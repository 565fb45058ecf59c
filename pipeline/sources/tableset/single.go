package tableset

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/stage"
)

// Constrain makes a plan of one source table create the same tables as a job of many would, if it
// follows the source's schema or loads whole tables. It reads the catalog on a connection of its own.
func Constrain(ctx context.Context, p plan.Plan, sources source.Opener, backendOf func(to string) (stage.Backend, error)) (plan.Plan, error) {
	isWhole := loadsWholeTables(p, p.Vars[plan.VarKey])
	creates := func(s plan.Sink) bool {
		getsConstraints := p.Follow && !s.Appends() || isWhole && !s.Upserts() && !s.Scoped()
		return s.Under == "" && s.Reach["create_table"] == true && getsConstraints
	}
	if p.Source.Table == "" || !slices.ContainsFunc(p.Sinks, creates) {
		return p, nil
	}

	t, err := LookUp(ctx, p, sources)
	if err != nil {
		return p, err
	}
	p.Sinks = slices.Clone(p.Sinks)
	for i, s := range p.Sinks {
		backend, _ := backendOf(s.To) // opening the sink reports the error
		if !creates(s) {
			continue
		}
		p.Sinks[i], err = constrained(backend, s, exportedAs(t, p))
		if err != nil {
			return p, err
		}
	}
	return p, nil
}

// loadsWholeTables reports whether a run appends only to empty tables, so that its rows are all that
// they will have. The source's constraints then hold there, as after a replace.
func loadsWholeTables(p plan.Plan, key string) bool {
	return p.FailExisting && key == "" && p.Incremental == nil
}

// constrained returns a sink that creates its table with the source's constraints. An append to a
// database server is treated as a replace.
func constrained(backend stage.Backend, s plan.Sink, t stage.SourceTable) (plan.Sink, error) {
	sets := backend.TableSets
	if sets == nil || s.Appends() && backend.Columns == nil {
		return s, nil
	}

	at := s.Place()
	if s.Appends() {
		at.Shape = maps.Collect(maps.All(at.Shape))
		at.Shape["mode"] = "replace"
	}
	at, err := sets.Constrain(at, t)
	s.Reach = at.Reach
	return s, err
}

// LookUp describes a plan's only table. One that is not listed has no constraints, and reading it
// reports why.
func LookUp(ctx context.Context, p plan.Plan, sources source.Opener) (Table, error) {
	name := p.Source.Table
	p.Source.Table = ""
	p.Source.Cursor = nil
	p.Incremental = nil
	p.Source.Tables = []string{tablename.Exact(name)}
	tables, err := list(ctx, p, sources)
	if len(tables) == 0 && err == nil { // the server may ignore case, which a pattern does not
		p.Source.Tables = []string{"*"}
		tables, err = list(ctx, p, sources)
		tables = slices.DeleteFunc(tables, func(t Table) bool { return !strings.EqualFold(t.Ref, name) })
	}
	if len(tables) == 0 {
		return Table{}, err
	}
	return tables[0], nil
}

// All returns the tables and views of the database that a plan of many tables reads.
func All(ctx context.Context, p plan.Plan, sources source.Opener) ([]Table, error) {
	p.Source.Views = true
	return list(ctx, p, sources)
}

func list(ctx context.Context, p plan.Plan, sources source.Opener) ([]Table, error) {
	src, _, err := sources.Find(ctx, p)
	if err != nil {
		return nil, err
	}
	defer source.Close(src)
	catalog, ok := src.(Source)
	if !ok {
		return nil, nil
	}
	listing, err := catalog.List(ctx)
	return listing.Tables, err
}
