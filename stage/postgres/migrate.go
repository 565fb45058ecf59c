package postgres

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/alter"
)

// Migrate implements features.Migrator. It changes only the catalog, where the server keeps a
// constant default for the existing rows.
func (b tables) Migrate(ctx context.Context, at stage.Place, m features.Migration, dryRun bool) ([]string, error) {
	return b.alterTable(ctx, at, dryRun, func(_ context.Context, _ *pgconn.PgConn, r relation) ([]string, error) {
		statements, err := migrationSQL(r.name, m)
		return statements, stage.Refuse(err)
	})
}

func migrationSQL(table string, m features.Migration) (statements []string, _ error) {
	for _, former := range slices.Sorted(maps.Keys(m.Rename)) {
		if len(m.Rename[former]) > maxName {
			return nil, fmt.Errorf("the name of column %s has more than %d bytes", m.Rename[former], maxName)
		}
		statements = append(statements, fmt.Sprintf("ALTER TABLE %s RENAME COLUMN %s TO %s",
			table, dbconn.QuotePostgres(former), dbconn.QuotePostgres(m.Rename[former])))
	}

	var add, dropDefaults []string
	for _, c := range m.Add {
		clause, err := addColumn(c.ColumnChange)
		if err != nil {
			return nil, err
		}
		if c.NotNull {
			clause += " NOT NULL"
		}

		add = append(add, clause+" DEFAULT "+stringLiteral(inputText(c.Type.Kind, *c.Value)))
		dropDefaults = append(dropDefaults, "ALTER COLUMN "+dbconn.QuotePostgres(c.Name)+" DROP DEFAULT")
	}
	return slices.Concat(statements, alter.Statement(table, add), alter.Statement(table, dropDefaults)), nil
}

// inputText returns a value of package migration as the server reads it.
func inputText(kind columnar.Kind, value string) string {
	switch kind {
	case columnar.TimestampTZ:
		return value + "Z"
	case columnar.List:
		return "{}"
	}
	return value
}

// IsFilled implements features.Migrator. It compares texts, because not every type has an equality.
func (b tables) IsFilled(ctx context.Context, at stage.Place, wanted features.FilledColumn) (isFilled bool, err error) {
	c, err := b.newClient(at)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, c.close()) }()

	r, err := c.resolve(ctx, c.lookup)
	if err != nil {
		return false, err
	}
	columns, err := r.columns(ctx, c.lookup)
	i := r.alterable(columns).Column(wanted.Name)
	if err != nil || i < 0 {
		return false, err
	}

	var value []byte
	if wanted.Value != nil {
		value = []byte(inputText(wanted.Type.Kind, *wanted.Value))
	}
	query := fmt.Sprintf(`SELECT FROM %s WHERE %s::text COLLATE "C" IS DISTINCT FROM $1::text::%s::text LIMIT 1`,
		r.name, dbconn.QuotePostgres(columns[i].name), columns[i].unmodified)

	hasOther := false
	err = c.runSearch(ctx, query, [][]byte{value}, nil, func([][]byte) error {
		hasOther = true
		return nil
	})
	return err == nil && !hasOther, err
}
