package tableset

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/stage"
)

// These stand for the primary key of an upsert until that is known.
const (
	SourceKey      = "{primary key of the source table}"
	DestinationKey = "{primary key of the destination table}"
)

// IsPlaceholder reports whether a key is SourceKey or DestinationKey.
func IsPlaceholder(key []string) bool {
	return slices.Contains(key, SourceKey) || slices.Contains(key, DestinationKey)
}

// AwaitsKey reports whether a sink upserts, and has no primary key yet.
func AwaitsKey(s plan.Sink) bool {
	return s.Upserts() && (len(s.Records.PrimaryKey) == 0 || IsPlaceholder(s.Records.PrimaryKey))
}

// NoKeyError says why a source table has no key that an upsert can use.
type NoKeyError string

func (e NoKeyError) Error() string { return string(e) }

// ReadKey returns the exported names of the source table's primary key, or a NoKeyError.
func ReadKey(ctx context.Context, p plan.Plan, sources source.Opener) ([]string, error) {
	name := p.Source.Table
	lookup := plan.Plan{Name: p.Name, Source: p.Source, Incremental: p.Incremental, Subtasks: 1}
	lookup.Source.Table, lookup.Source.Tables = "", []string{tablename.Exact(name)}
	src, _, err := sources.Find(ctx, lookup)
	if err != nil {
		return nil, err
	}
	defer source.Close(src)
	catalog, ok := src.(Source)
	if !ok {
		return nil, NoKeyError("the source does not report one")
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
		return nil, NoKeyError("the source table " + name + " has none")
	}
	key := exportedAs(table, p).PrimaryKey
	if key == nil {
		return nil, NoKeyError(fmt.Sprintf("that of the source table (%s) is not exported unchanged", strings.Join(table.PrimaryKey, ", ")))
	}
	return key, nil
}
