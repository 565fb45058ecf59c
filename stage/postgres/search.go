package postgres

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// search implements features.Search. It finds a mirror's committed rows by the values of some
// columns, so that change capture can repeat the foreign key actions that a source's log omits.
type search struct {
	table        *sink
	by           []stage.QueryColumn // the columns that are searched
	arrays       []array             // a parameter for each column of by
	sql          string
	missingIndex string // a CREATE INDEX statement, or "" if the table has a suitable index
}

// notPlain is the value of looseKey for every text that is not features.IsPlain. A space is itself
// not plain, so no plain text has this key.
const notPlain = " "

// looseKey returns the expression by which a column is searched if the source's collation treats
// some different strings as equal (stage.QueryColumn.Loose). Plain ASCII text is lowercased. All
// other texts become notPlain, which every search includes, since they might equal anything.
func looseKey(name string) string {
	return fmt.Sprintf(`(CASE WHEN %s COLLATE "C" ~ '[^ -~]| $' THEN '%s' ELSE lower(%[1]s COLLATE "C") END)`, name, notPlain)
}

// Search implements features.JointMirror. It prepares a query, without running it.
func (m mirrorSink) Search(ctx context.Context, q features.Query) (features.Search, error) {
	s := &search{table: m.table, by: q.By}
	err := m.table.request(ctx, func(ctx context.Context, conn *pgconn.PgConn) error { return s.prepare(ctx, conn, q) })
	return s, err
}

// prepare matches the query's columns with the table's, builds the SELECT, and looks for an index.
func (s *search) prepare(ctx context.Context, conn *pgconn.PgConn, q features.Query) error {
	t := s.table
	all, err := t.columns(ctx, lookupOn(conn))
	if err != nil {
		return err
	}

	name := func(c column) string { return c.name }
	by, byErr := upsert.MatchQuery(t.name, all, name, q.By, t.returns)
	columns, err := upsert.MatchQuery(t.name, all, name, q.Columns, t.returns)
	if err = cmp.Or(byErr, err); err != nil {
		return err
	}

	var keys, conditions []string
	for i, c := range by {
		key, kind := dbconn.QuotePostgres(c.name), c.unmodified
		if q.By[i].Loose {
			key, kind = looseKey(key), "text"
		}
		if c.base == "int2" || c.base == "int4" { // the source's column may have grown
			kind = "bigint"
		}
		keys = append(keys, key)
		conditions = append(conditions, fmt.Sprintf("%s = ANY ($%d::%s[])", key, i+1, kind))
		s.arrays = append(s.arrays, newArray(column{base: "text"}))
	}

	outputs := upsert.Join(columns, ", ", func(_ int, c column) string { return c.searchOutput() })
	s.sql = "SELECT " + outputs + " FROM " + t.name + " WHERE " + strings.Join(conditions, " AND ")
	return s.findIndex(ctx, conn, keys)
}

// returns reports whether a column gives back the source's values unchanged.
func (s *sink) returns(c column, wanted stage.QueryColumn) bool {
	mayReplace := s.nul == "replace" && wanted.Kind == columnar.String
	return wanted.IsStoredAs(kinds[c.base]) && !c.array && !c.generated && !mayReplace
}

// searchOutput returns the expression that selects the column. Read in binary format, it yields
// what features.Search promises: the bytes of a bytea, and otherwise text, with instants in UTC.
func (c column) searchOutput() string {
	name := dbconn.QuotePostgres(c.name)
	switch kinds[c.base] {
	case columnar.Binary:
		return name
	case columnar.TimestampTZ:
		return "(" + name + " AT TIME ZONE 'UTC')::text"
	}
	return name + "::text"
}

// findIndex sets missingIndex, unless an index starts with the searched columns or expressions in
// keys.
func (s *search) findIndex(ctx context.Context, conn *pgconn.PgConn, keys []string) error {
	type indexPart struct{ TableOID, IndexName, ColumnName string }
	parts, err := dbconn.Collect[indexPart](dbconn.Query(ctx, conn, `SELECT t.oid AS table_oid, c.relname AS index_name, attname AS column_name
		FROM pg_class t LEFT JOIN pg_index ON indrelid = t.oid AND indisvalid AND indpred IS NULL LEFT JOIN pg_class c ON c.oid = indexrelid
			LEFT JOIN generate_series(0, indnkeyatts - 1) n ON true LEFT JOIN pg_attribute ON attrelid = t.oid AND attnum = indkey[n]
		WHERE t.oid = $1::regclass ORDER BY n`, s.table.name))
	if err != nil {
		return err
	}

	// The server rewrites the expressions of an index, so they cannot be compared with keys. An
	// index that a search has added is recognized by its name instead.
	list := strings.Join(keys, ", ")
	own := fmt.Sprintf("%s%.8x", upsert.SearchIndexPrefix, sha256.Sum256([]byte(parts[0].TableOID+list)))

	indexes := map[string][]string{}
	for _, part := range parts {
		indexes[part.IndexName] = append(indexes[part.IndexName], dbconn.QuotePostgres(part.ColumnName))
	}
	for name, columns := range indexes {
		if name == own || upsert.Leads(columns, keys) {
			return nil
		}
	}

	s.missingIndex = "CREATE INDEX " + own + " ON " + s.table.name + " (" + list + ")"
	return nil
}

// MissingIndex returns the statement without which each Find reads the whole table, or "".
func (s *search) MissingIndex() string { return s.missingIndex }

// AddIndex creates the missing index.
func (s *search) AddIndex(ctx context.Context) error {
	err := s.table.runSearch(ctx, s.missingIndex, nil, nil, nil)
	if err == nil {
		s.missingIndex = ""
	}
	return err
}

// Find visits at least the rows in which each searched column has one of its wanted values. values
// has a list for each column of s.by.
func (s *search) Find(ctx context.Context, values [][][]byte, visit func([][]byte) error) error {
	for i, wanted := range values {
		if s.by[i].Loose {
			wanted = append(slices.Clip(wanted), []byte(notPlain))
		}

		a := &s.arrays[i]
		a.start(len(wanted))
		for _, value := range wanted {
			switch {
			case s.by[i].Loose:
				value = bytes.ToLower(value)
			case s.by[i].Kind == columnar.Binary:
				value = fmt.Appendf(nil, `\x%x`, value)
			case s.by[i].Kind == columnar.TimestampTZ:
				value = fmt.Appendf(nil, "%sZ", value)
			}
			a.add(value)
		}
	}

	params, oids := parameters(s.arrays)
	return s.table.runSearch(ctx, s.sql, params, oids, visit)
}

// searchSettings is a statement whose settings last for the batch that it starts. It disables
// sequential scans, because without statistics the planner may prefer to read the whole table.
const searchSettings = `SELECT set_config('lock_timeout', $1, true), set_config('statement_timeout', '0', true),
	set_config('datestyle', 'ISO', true), set_config('extra_float_digits', '3', true),
	set_config('jit', 'off', true), set_config('enable_seqscan', 'off', true), ` + dbconn.LiftTransactionTimeout

// runSearch runs a statement in one round trip, and visits its rows. Parameters and results are in
// binary format.
func (c *client) runSearch(ctx context.Context, sql string, params [][]byte, oids []uint32, visit func([][]byte) error) error {
	conn, err := c.acquire(ctx)
	if err != nil {
		return err
	}
	defer c.release(conn)

	var batch pgconn.Batch
	batch.ExecParams(searchSettings, [][]byte{fmt.Append(nil, milliseconds(yield.LockTimeout(ctx, c.lockTimeout)))}, nil, nil, nil)
	batch.ExecParams(sql, params, oids, []int16{binaryFormat}, []int16{binaryFormat})

	results := conn.ExecBatch(ctx, &batch)
	for isSettings := true; err == nil && results.NextResult(); isSettings = false {
		rows := results.ResultReader()
		for err == nil && !isSettings && rows.NextRow() {
			err = visit(rows.Values())
		}
		_, _ = rows.Close() // results.Close returns the same error
	}

	err = c.noteLockTimeout(ctx, cmp.Or(err, results.Close()))
	if sqlState(err) == lockNotAvailable {
		return fmt.Errorf("%w: %w", stage.ErrBusy, err)
	}
	return upsert.UnsearchableIfRefused(dbconn.Refuse(err))
}

// dropIndexes returns the statements that drop the job's own indexes, whose names have a prefix, on
// the given columns. The columns' new types may not suit these indexes. The job adds again those
// that it still needs.
func (r relation) dropIndexes(ctx context.Context, conn *pgconn.PgConn, prefix string, columns []string) (statements []string, _ error) {
	if len(columns) == 0 {
		return nil, nil
	}

	type dependency struct{ IndexName, ColumnName string }
	rows, err := dbconn.Collect[dependency](dbconn.Query(ctx, conn, `SELECT quote_ident(relname) AS index_name, attname AS column_name
		FROM pg_depend JOIN pg_class c ON classid = 'pg_class'::regclass AND c.oid = objid JOIN pg_attribute ON attrelid = refobjid AND attnum = refobjsubid
		WHERE refclassid = 'pg_class'::regclass AND refobjid = $1::regclass AND starts_with(relname::text, $2) ORDER BY 1`,
		r.name, prefix))

	for _, row := range rows {
		if slices.Contains(columns, row.ColumnName) {
			statements = append(statements, "DROP INDEX "+r.schema+"."+row.IndexName)
		}
	}
	return slices.Compact(statements), err
}
