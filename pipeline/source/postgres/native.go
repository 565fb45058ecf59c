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
const nativeTypes = `WITH RECURSIVE chain(n, oid, modifier, dimensions, declared, depth, collation_id, table_id) AS (
		SELECT n, type_id, modifier, 0, attndims::int, 0, attcollation, table_id
		FROM unnest($1::oid[], $2::int4[], $3::oid[], $4::int4[]) WITH ORDINALITY c(type_id, modifier, table_id, number, n)
			LEFT JOIN pg_catalog.pg_attribute ON attrelid = table_id AND attnum = number
		UNION ALL
		SELECT n, CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END, greatest(modifier, typtypmod),
			dimensions + (typtype <> 'd')::int, declared, depth + 1, collation_id, table_id
		FROM chain JOIN pg_catalog.pg_type USING (oid) WHERE typtype = 'd' OR typinput = 'array_in'::regproc)
	SELECT ` + dbconn.PostgresFamily + ` AS family,
		CASE WHEN typnamespace = 'pg_catalog'::regnamespace AND typtype IN ('b', 'r', 'm') AND typname !~ '^(reg|acl|gts|pg_(?!lsn|snap))' THEN format_type(oid, modifier)
			WHEN typdelim = ',' THEN 'text' END AS type,
		dimensions, declared, ` + columnDefinition + ` AS definition
	FROM (SELECT DISTINCT ON (n) * FROM chain ORDER BY n, depth DESC) innermost JOIN pg_catalog.pg_type t USING (oid)
		CROSS JOIN LATERAL (SELECT ` + dbconn.PostgresKind + ` AS kind) k ORDER BY n`

// columnDefinition is the part of nativeTypes that yields a tabledef.Source as JSON, or NULL for a
// built-in type that has no collation. It reads through to_jsonb the columns that some versions lack.
const columnDefinition = `CASE WHEN kind IS NOT NULL OR collation_id <> typcollation THEN
			jsonb_build_object('kind', kind,
				'type', CASE WHEN kind IS NOT NULL THEN json_build_object(` + dbconn.PostgresTypeName + `, 'array', dimensions > 0) END,
				'table_schema', (SELECT nspname FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace s ON s.oid = relnamespace WHERE c.oid = table_id),
				'labels', (SELECT json_agg(enumlabel ORDER BY enumsortorder) FROM pg_catalog.pg_enum WHERE enumtypid = t.oid),
				'extension', (SELECT min(extname::text) FROM pg_catalog.pg_depend JOIN pg_catalog.pg_extension e ON e.oid = refobjid
					WHERE classid = 'pg_catalog.pg_type'::regclass AND objid = t.oid AND deptype = 'e'))
			|| coalesce((SELECT jsonb_build_object('collation', json_build_object('schema', nspname, 'name', collname),
					'nondeterministic', j ->> 'collisdeterministic' = 'false',
					'icu_locale', CASE WHEN j ->> 'collprovider' = 'i' AND j ->> 'collicurules' IS NULL
						THEN coalesce(j ->> 'colllocale', j ->> 'colliculocale', j ->> 'collcollate') END)
				FROM pg_catalog.pg_collation c JOIN pg_catalog.pg_namespace s ON s.oid = collnamespace, to_jsonb(c) j
				WHERE c.oid = collation_id AND c.oid <> typcollation), '{}')
		WHEN typcollation <> 0 THEN jsonb_build_object('database_locale', ` + dbconn.PostgresLocale + `) END`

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
		Family, Type, Definition string
		Dimensions, Declared     int
	}
	rows, err := dbconn.Collect[nativeType](db.Query(ctx, nativeTypes, columnArrays(columns)...))

	for i, row := range rows {
		read := fields[i].Own.(wire)
		offersBinary := read.format == binaryFormat && !read.array && row.Type != ""
		t := columnar.Native{Family: row.Family, Type: row.Type, Binary: offersBinary, Definition: row.Definition}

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
