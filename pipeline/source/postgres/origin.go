package postgres

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// originsQuery describes the tables $1 in the form of tableOrigin. The storage of a table is the
// sum of its own file number and those of its partitions, so it changes if any of them is
// rewritten.
const originsQuery = `WITH RECURSIVE tree(root, member) AS (
		SELECT oid, oid FROM pg_catalog.pg_class WHERE oid = ANY ($1::oid[])
		UNION SELECT root, inhrelid FROM tree JOIN pg_catalog.pg_inherits ON inhparent = member)
	SELECT json_build_object('id', root, 'storage', sum(relfilenode::int8)::text, 'newest', max(relfilenode::int8)::text,
		'columns', (SELECT json_agg(json_build_object('number', attnum, 'version', a.xmin,
				'labels', (SELECT json_agg(enumlabel ORDER BY e.oid) FROM pg_catalog.pg_enum e WHERE enumtypid IN (t.oid, t.typelem, t.typbasetype))) ORDER BY attnum)
			FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_type t ON t.oid = atttypid WHERE attrelid = root AND attnum > 0))
	FROM tree JOIN pg_catalog.pg_class c ON c.oid = member GROUP BY root`

// tableOrigin is a row of originsQuery.
type tableOrigin struct {
	origin.Table
	Newest string // the highest of its file numbers, which the server assigns in ascending order
}

// Origins implements sqldb.OriginFinder. It returns the catalog's description of the tables and
// columns behind the fields, from which a later run can tell whether they were replaced or altered.
func (db *database) Origins(ctx context.Context, _ sqldb.Relation, fields []sqldb.Field) ([]origin.Table, error) {
	tables, err := queryJSON[tableOrigin](ctx, db, originsQuery, arrayOf(tableOIDs(fields)))
	return originsOf(fields, tables), err
}

// Origins implements sqldb.OriginFinder for one of many tables.
func (t *table) Origins(ctx context.Context, _ sqldb.Relation, fields []sqldb.Field) ([]origin.Table, error) {
	own, err := t.origin(ctx)
	return originsOf(fields, []tableOrigin{own}), err
}

// origin describes the table. The first call fetches the origins of all the catalog's tables in one query.
func (t *table) origin(ctx context.Context) (tableOrigin, error) {
	c := t.catalog
	if c.origins == nil {
		if err := dbconn.Exec(ctx, c.leader, toSavepoint+noJIT); err != nil {
			return tableOrigin{}, err
		}
		tables, err := queryJSON[tableOrigin](ctx, c.database, originsQuery, arrayOf(slices.Compact(tableOIDs(c.fields))))
		if err != nil {
			return tableOrigin{}, err
		}

		c.origins = map[string]tableOrigin{}
		for _, table := range tables {
			c.origins[table.ID] = table
		}
	}
	return c.origins[t.relation.oid], nil
}

// StorageMark implements sqldb.StorageMarker.
func (db *database) StorageMark(ctx context.Context, _ sqldb.Relation, fields []sqldb.Field) (string, error) {
	tables, err := queryJSON[tableOrigin](ctx, db, originsQuery, arrayOf(tableOIDs(fields)))
	if len(tables) != 1 {
		return "", err
	}
	return tables[0].Newest, err
}

// StorageMark implements sqldb.StorageMarker for one of many tables.
func (t *table) StorageMark(ctx context.Context, _ sqldb.Relation, _ []sqldb.Field) (string, error) {
	own, err := t.origin(ctx)
	return own.Newest, err
}

// IsStoredSince implements sqldb.StorageMarker. It keeps a new partition from casting doubt on the rows of the others.
func (db *database) IsStoredSince(ctx context.Context, rows sqldb.Relation, mark string) (bool, error) {
	// Privileges on single columns do not include tableoid.
	const showsPartitions = `SELECT FROM pg_catalog.pg_class
		WHERE oid = $1::regclass AND relhassubclass AND has_table_privilege(oid, 'SELECT')`
	found, err := db.Query(ctx, showsPartitions, rows.Table)
	if err != nil || len(found.Rows) == 0 {
		return true, err
	}

	isNewer := fmt.Sprintf("pg_relation_filenode(tableoid)::int8 > %d", dbconn.Integer(mark))
	found, err = db.Query(ctx, rows.Where(isNewer).Select("1")+" LIMIT 1", rows.Args...)
	return len(found.Rows) > 0, err
}

// tableOIDs returns the OID of each field's table, which is 0 for an expression.
func tableOIDs(fields []sqldb.Field) (oids []string) {
	for _, f := range fields {
		oids = append(oids, fmt.Sprint(f.Own.(wire).described.TableOID))
	}
	return oids
}

// originsOf narrows tables to the tables and columns that the fields come from. Each column gets
// the name of its field.
func originsOf(fields []sqldb.Field, tables []tableOrigin) (origins []origin.Table) {
	oids := tableOIDs(fields)
	for _, t := range tables {
		if !slices.Contains(oids, t.ID) {
			continue
		}

		own := origin.Table{ID: t.ID, Storage: t.Storage}
		for _, c := range t.Columns {
			for i, f := range fields {
				if oids[i] == t.ID && int(f.Own.(wire).described.TableAttributeNumber) == c.Number {
					c.Name = f.Name
					own.Columns = append(own.Columns, c)
				}
			}
		}
		origins = append(origins, own)
	}

	return origins
}
