package cassandra

import (
	"context"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/alter"
)

// tables implements stage.Tables. It changes no table, because concurrent schema changes can leave
// the nodes of a cluster in disagreement.
type tables struct{}

func (tables) Describe(ctx context.Context, at stage.Place) ([]stage.TableColumn, error) {
	_, columns, err := describe(ctx, at)
	return columns, err
}

func (tables) Alter(ctx context.Context, at stage.Place, changes []stage.ColumnChange, _ bool) ([]string, error) {
	s, columns, err := describe(ctx, at)
	if err != nil {
		return nil, err
	} else if columns == nil {
		return nil, s.missing()
	}
	return alter.Table{Name: s.name, Columns: columns,
		Add: func(to stage.ColumnChange) (string, error) {
			return "", fmt.Errorf("clinkctl does not alter Cassandra tables; run ALTER TABLE %s ADD %s %s", s.name, quoteName(to.Name), cqlType(to.Type))
		},
		Widen: func(int, stage.ColumnChange) (string, error) {
			return "", errors.New("a Cassandra column's type cannot change")
		},
	}.Clauses(changes)
}

// describe returns a closed store and its table's columns.
func describe(ctx context.Context, at stage.Place) (s *store, described []stage.TableColumn, err error) {
	if s, err = connect(ctx, at); err != nil {
		return nil, nil, err
	}
	defer s.Close()
	described, err = s.describe(ctx)
	return s, described, err
}

func (s *store) describe(ctx context.Context) (described []stage.TableColumn, err error) {
	all, err := s.columns(ctx, s.bareName)
	for _, c := range all {
		described = append(described, stage.TableColumn{Name: c.name, Declared: c.declared, Type: columnar.Type{Kind: sourceKinds[c.declared]},
			Nullable: !c.inKey(), Key: c.inKey()})
	}
	return described, err
}
