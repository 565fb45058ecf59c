package tableset

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/stage"
)

// SourceKey stands for the source table's primary key until that is known. It is shown by plan.
const SourceKey = "{primary key of the source table}"

func needsKey(s plan.Sink) bool {
	return s.Records != nil && slices.Contains(s.Records.PrimaryKey, SourceKey)
}

func awaitsKey(s plan.Sink) bool {
	return needsKey(s) || s.Mirrors() && len(s.Records.PrimaryKey) == 0
}

// WithSourceKey gives the source's primary key to the sinks of a single table that await one, and
// connects only for that. The result is the plan of a job that names the same columns.
func WithSourceKey(ctx context.Context, p plan.Plan, sources source.Opener, backendOf func(to string) (stage.Backend, error)) (plan.Plan, error) {
	if p.ManyTables() || !slices.ContainsFunc(p.Sinks, awaitsKey) {
		return p, nil
	}
	key, err := readKey(ctx, p, sources)
	if err != nil && slices.ContainsFunc(p.Sinks, needsKey) {
		return p, err
	}
	if err != nil {
		return p, nil // a mirror may have none; its source refuses to be read if it should have one
	}
	p.Sinks = slices.Clone(p.Sinks)
	for i, s := range p.Sinks {
		if !awaitsKey(s) {
			continue
		}
		backend, err := backendOf(s.To)
		if err != nil {
			return p, err
		}
		s.Shape = maps.Clone(s.Shape)
		s.Shape["primary_key"] = key
		s.Records = new(backend.Capabilities(s.Place()))
		p.Sinks[i] = s
	}
	return p, nil
}

// readKey returns the exported names of the source table's primary key, as the value of an option.
func readKey(ctx context.Context, p plan.Plan, sources source.Opener) (key []any, _ error) {
	name := p.Source.Table
	lookup := plan.Plan{Name: p.Name, Source: p.Source, Incremental: p.Incremental, Subtasks: 1}
	lookup.Source.Table, lookup.Source.Tables = "", []string{tablename.Exact(name)}
	src, _, err := sources.Find(ctx, lookup)
	if err != nil {
		return nil, err
	}
	defer source.Close(src)
	refuse := func(why string) error {
		return stage.Refuse(advice.Errorf("upsert needs a primary key, but %s; set %s", why, advice.Key("primary_key")))
	}
	catalog, ok := src.(Source)
	if !ok {
		return nil, refuse("the source does not report one")
	}
	listing, err := catalog.List(ctx)
	if err != nil {
		return nil, err
	}
	if len(listing.Tables) != 1 {
		return nil, stage.Refuse(cause.MissingTable.Mark(fmt.Errorf("the source has no table %s; check the name, its case and the role's privileges", name)))
	}
	table := listing.Tables[0]
	if p.CapturesChanges() { // nothing else can do without a key
		table.PrimaryKey = table.chooseKey(p, keyHistory{mayBeKeyless: true}) // its commits are not read yet
	}
	if len(table.PrimaryKey) == 0 {
		return nil, refuse("the source table " + name + " has none")
	}
	for _, column := range exportedAs(table, p).PrimaryKey {
		key = append(key, column)
	}
	if key == nil {
		return nil, refuse(fmt.Sprintf("that of the source table (%s) is not exported unchanged", strings.Join(table.PrimaryKey, ", ")))
	}
	return key, nil
}
