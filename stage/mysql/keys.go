package mysql

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
)

// primaryKeyQuery lists the columns of the primary key in key order, as the table spells them.
var primaryKeyQuery = catalogQuery{view: "statistics", output: "column_name", rest: "AND index_name = 'PRIMARY' ORDER BY seq_in_index"}

// Keys implements features.KeyReader. A surrogate does not count as a primary key.
func (t tables) Keys(ctx context.Context, at stage.Place) (features.Keys, error) {
	s, err := connect(ctx, t.shared, at)
	if err != nil {
		return features.Keys{}, err
	}
	defer s.Close()

	d, err := s.describe(ctx, uniqueQuery)
	if err != nil || d.columns == nil {
		return features.Keys{}, err
	}

	keys := features.Keys{Exists: true}
	for _, columns := range wholeColumns(d.unique) {
		keys.Unique = append(keys.Unique, columns)
	}
	if findSurrogate(d.columns, nil) != nil {
		return keys, nil
	}

	primary, err := s.queryCatalog(ctx, primaryKeyQuery)
	keys.Primary = primary.Values()
	return keys, dbconn.Refuse(err)
}
