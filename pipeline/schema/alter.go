package schema

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/stage"
)

// Alter makes the changes that were resolved for a destination, and reports whether there are any. If
// so, an open sink must be opened again.
func (resolver *Resolver) Alter(ctx context.Context, changes []Change, to string) (altered bool, _ error) {
	for _, c := range changes {
		if c.Table != to {
			continue
		}

		altered = altered || c.DDL != nil
		if len(c.alter) == 0 { // Loosen has made the rest
			continue
		}

		backend, err := resolver.Catalog.Backend(to)
		if err != nil {
			return false, err
		}

		done := stall.Wait(ctx, "alter the table of destination", to)
		statements, err := backend.Tables.Alter(ctx, resolver.Sinks.Localize(c.sink.Place()), c.alter, false)
		done()
		if err != nil {
			return false, alterFailure(to, err)
		}

		for _, statement := range statements {
			message.Warnf("altered_destination", "altered the table: %s", statement).Log(resolver.Log, "destination", to)
		}
	}
	return altered, nil
}

// tryAlter returns the statements that would resolve differences.
func (r *resolution) tryAlter(ctx context.Context, t *table, differences []Difference) ([]string, error) {
	if len(differences) == 0 {
		return nil, nil
	}
	defer stall.Wait(ctx, "read the columns of destination", t.sink.To)()
	return t.tables.Alter(ctx, r.Sinks.Localize(t.sink.Place()), changesOf(differences), true)
}

func changesOf(differences []Difference) (changes []stage.ColumnChange) {
	for _, d := range differences {
		changes = append(changes, d.change)
	}
	return changes
}
