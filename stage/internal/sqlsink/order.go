package sqlsink

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/loadorder"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// storesOf returns the store of each table of a table set. It refuses tables whose sessions differ.
func storesOf(tables []stage.Sink) (stores []Store, _ error) {
	for _, table := range tables {
		stores = append(stores, storeOf(table))
		first, own := stores[0].Info(), storeOf(table).Info()
		for option, value := range own.Session {
			if value != first.Session[option] {
				return nil, stage.Refuse(advice.Errorf("%s and %s have different values of %s; set one for all tables",
					first.Name, own.Name, advice.ConnectorKey(strings.ToLower(own.Server), option)))
			}
		}
	}
	return stores, nil
}

// Order implements features.JointLoader. It returns the indexes of the tables, each referenced
// table before those that refer to it. If the foreign keys make the load impossible, it returns
// stage.ErrRefused with all the problems that it has found.
func (r *Root) Order(ctx context.Context, tables []stage.Sink) ([]int, error) {
	stores, err := storesOf(tables)
	if err != nil {
		return nil, err
	}

	// Number the tables by name. Two names may be one table if the server ignores their case.
	var problems []error
	var replaced []upsert.Store
	numbers := map[string]int{}
	for i, s := range stores {
		s.ForgetKeys(ctx)
		info := s.Info()
		if other, taken := numbers[info.Catalog]; taken {
			problems = append(problems, fmt.Errorf("%s and %s are one table on this server; exclude one of their source tables", stores[other].Info().Name, info.Name))
		}
		numbers[info.Catalog] = i
		if info.Mode == "replace" {
			replaced = append(replaced, s)
		}
	}

	// Collect the foreign keys between the tables.
	var references []loadorder.Reference
	for i, s := range stores {
		keys, err := s.ReferringKeys(ctx)
		if err != nil {
			return nil, err
		}

		parent := s.Info()
		for _, fk := range keys {
			child, exported := numbers[fk.Child]
			if !exported {
				continue
			}

			references = append(references, loadorder.Reference{Child: child, Parent: i, Name: describeKey(fk)})
			if mode := stores[child].Info().Mode; (mode == "upsert") != (parent.Mode == "upsert") {
				problems = append(problems, tablename.Blame(parent.To, fmt.Errorf("the foreign key %s (mode %s) refers to %s (mode %s), but upserts are not in the transaction that loads the other tables; upsert both or neither",
					describeKey(fk), mode, fk.Parent, parent.Mode)))
			}
		}
	}

	order, cycle := loadorder.Sort(len(stores), references)
	if cycle != nil {
		problems = append(problems, fmt.Errorf("the foreign keys %s form a cycle, and a load into %s cannot defer them; drop one of them at the destination, or exclude one of the tables",
			upsert.Join(cycle, ", ", func(_ int, r loadorder.Reference) string { return r.Name }), r.store.Info().Server))
	}

	err = CheckDeletes(ctx, replaced...)
	if err != nil && !errors.Is(err, stage.ErrRefused) {
		return nil, err
	}

	if err := errors.Join(append(problems, err)...); err != nil {
		return nil, stage.Refuse(err)
	}
	return order, nil
}
