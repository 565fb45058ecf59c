package mysql

import (
	"context"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/loadorder"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// tableStore gives storesOf the store of any kind of table sink, since they all embed status.
func (s status) tableStore() *store { return s.store }

// blame attributes an error, which may be nil, to the table.
func (s *store) blame(err error) error { return tablename.Blame(s.to, err) }

// storesOf returns the store of each table of a table set. It refuses tables with different time
// zones, because they are loaded in one session.
func storesOf(tables []stage.Sink) (stores []*store, _ error) {
	for _, table := range tables {
		s := features.Of(table).Sink.(interface{ tableStore() *store }).tableStore()
		stores = append(stores, s)
		if s.timeZone != stores[0].timeZone {
			return nil, stage.Refuse(advice.Errorf("%s and %s have different values of %s; set one for all tables",
				stores[0].name, s.name, advice.ConnectorKey("mysql", "time_zone")))
		}
	}
	return stores, nil
}

// Order implements features.JointLoader. It returns the indexes of the tables, each referenced
// table before those that refer to it. If the foreign keys make the load impossible, it returns
// stage.ErrRefused with all the problems that it has found.
func (r *root) Order(ctx context.Context, tables []stage.Sink) ([]int, error) {
	stores, err := storesOf(tables)
	if err != nil {
		return nil, err
	}

	// Number the tables by name. Two names may be one table if the server ignores their case.
	var problems []error
	var replaced []*store
	numbers := map[string]int{}
	for i, s := range stores {
		s.catalog.forget(ctx) // the foreign keys may have changed since they were cached
		if other, taken := numbers[s.catalogName()]; taken {
			problems = append(problems, fmt.Errorf("%s and %s are one table on this server; exclude one of their source tables", stores[other].name, s.name))
		}
		numbers[s.catalogName()] = i
		if s.Mode == "replace" {
			replaced = append(replaced, s)
		}
	}

	// Collect the foreign keys between the tables.
	var references []loadorder.Reference
	for i, parent := range stores {
		keys, err := parent.referencesTo(ctx, parent.database, parent.catalogName())
		if err != nil {
			return nil, err
		}
		for _, fk := range keys {
			child, exported := numbers[fk.Child]
			if !exported {
				continue
			}

			references = append(references, loadorder.Reference{Child: child, Parent: i, Name: fk.String()})
			if mode := stores[child].Mode; (mode == "upsert") != (parent.Mode == "upsert") {
				problems = append(problems, parent.blame(fmt.Errorf("the foreign key %s (mode %s) refers to %s (mode %s), but upserts are not in the transaction that loads the other tables; upsert both or neither",
					fk, mode, fk.Parent, parent.Mode)))
			}
		}
	}

	order, cycle := loadorder.Sort(len(stores), references)
	if cycle != nil {
		problems = append(problems, fmt.Errorf("the foreign keys %s form a cycle, and MySQL cannot defer them; drop one of them at the destination, or exclude one of the tables",
			upsert.Join(cycle, ", ", func(_ int, r loadorder.Reference) string { return r.Name })))
	}

	err = checkDeletes(ctx, replaced)
	if err != nil && !errors.Is(err, stage.ErrRefused) {
		return nil, err
	}

	if err := errors.Join(append(problems, err)...); err != nil {
		return nil, stage.Refuse(err)
	}
	return order, nil
}
