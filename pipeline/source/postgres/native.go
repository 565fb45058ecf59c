package postgres

import (
	"context"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// nativeTypes resolves each column's domains and array down to a scalar type. It returns that type's
// family, its name if another database can have a column of it, and the number of dimensions. The
// values of regclass, aclitem and the like name objects that only this database is sure to have.
const nativeTypes = `WITH RECURSIVE chain(n, oid, modifier, dimensions, declared, depth) AS (
		SELECT n, type_id, modifier, 0, attndims::int, 0
		FROM unnest($1::oid[], $2::int4[], $3::oid[], $4::int4[]) WITH ORDINALITY c(type_id, modifier, table_id, number, n)
			LEFT JOIN pg_catalog.pg_attribute ON attrelid = table_id AND attnum = number
		UNION ALL
		SELECT n, CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END, greatest(modifier, typtypmod),
			dimensions + (typtype <> 'd')::int, declared, depth + 1
		FROM chain JOIN pg_catalog.pg_type USING (oid) WHERE typtype = 'd' OR typinput = 'array_in'::regproc)
	SELECT DISTINCT ON (n) ` + dbconn.PostgresFamily + ` AS family,
		CASE WHEN typname = 'json' THEN 'jsonb'
			WHEN typnamespace = 'pg_catalog'::regnamespace AND typtype IN ('b', 'r', 'm') AND typname !~ '^(reg|acl|gts|pg_(?!lsn|snap))' THEN format_type(oid, modifier)
			WHEN typdelim = ',' THEN 'text' END AS type,
		dimensions, declared
	FROM chain JOIN pg_catalog.pg_type USING (oid) ORDER BY n, depth DESC`

// NativeTypes implements sqldb.NativeTyper. It returns the PostgreSQL type of each field, so that a
// PostgreSQL destination can give its column the same type.
func (db *database) NativeTypes(ctx context.Context, _ sqldb.Relation, fields []sqldb.Field) (types []columnar.Native, err error) {
	var columns []pgconn.FieldDescription
	for _, f := range fields {
		columns = append(columns, f.Own.(wire).described)
	}

	// Dimensions counts the array types that lead to the scalar type. Declared is the number of
	// dimensions in the column's definition, such as 2 for int[][].
	type nativeType struct {
		Family, Type         string
		Dimensions, Declared int
	}
	rows, err := dbconn.Collect[nativeType](db.Query(ctx, nativeTypes, columnArrays(columns)...))

	for i, row := range rows {
		read := fields[i].Own.(wire)
		offersBinary := read.format == binaryFormat && !read.array && row.Type != ""
		t := columnar.Native{Family: row.Family, Type: row.Type, Binary: offersBinary}

		switch {
		case row.Dimensions > 1: // the elements are arrays themselves, which is possible only through a domain
			t = columnar.Native{Family: t.Family + "[]"}
		case row.Dimensions == 1:
			if t.Type != "" {
				t.Type += strings.Repeat("[]", max(1, row.Declared))
			}
			t.Family += "[]"
		}
		types = append(types, t)
	}

	return types, err
}
