package postgres

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
)

// Keys implements features.KeyReader. It lists the primary key, and the indexes that ON CONFLICT can use.
func (b tables) Keys(ctx context.Context, at stage.Place) (features.Keys, error) {
	c, err := b.newClient(at)
	if err != nil {
		return features.Keys{}, err
	}
	defer c.close()

	r, err := c.resolve(ctx, c.lookup)
	if err != nil || !r.exists {
		return features.Keys{}, dbconn.Refuse(err)
	}

	type indexColumn struct {
		Name               string
		IsPrimary, IsFirst bool
	}
	rows, err := dbconn.Collect[indexColumn](c.lookup(ctx, `SELECT attname AS name, indisprimary AS is_primary, n = 0 AS is_first
		FROM pg_index CROSS JOIN generate_series(0, indnkeyatts - 1) n JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[n]
		WHERE indrelid = to_regclass(arg1) AND (indisprimary OR indisunique AND indimmediate AND indisvalid AND indpred IS NULL AND indexprs IS NULL)
		ORDER BY indexrelid, n`, r.name))

	keys := features.Keys{Exists: true}
	for _, row := range rows {
		switch last := len(keys.Unique) - 1; {
		case row.IsPrimary:
			keys.Primary = append(keys.Primary, row.Name)
		case row.IsFirst:
			keys.Unique = append(keys.Unique, []string{row.Name})
		default:
			keys.Unique[last] = append(keys.Unique[last], row.Name)
		}
	}
	return keys, dbconn.Refuse(err)
}
