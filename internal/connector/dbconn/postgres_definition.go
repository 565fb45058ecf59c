package dbconn

// PostgresKind is an expression over a row t of pg_type that is neither a domain nor an array. It
// yields the type's tabledef.Kind, or NULL.
const PostgresKind = `CASE WHEN t.typnamespace = 'pg_catalog'::regnamespace AND t.typname = 'json' THEN 'json'
	WHEN t.oid < 16384 THEN NULL WHEN t.typtype = 'e' THEN 'enum' WHEN t.typtype = 'b' THEN 'extension' ELSE 'composite' END`

// PostgresTypeName is the arguments of json_build_object for a tabledef.Type without its Array.
// It refers to the same row t, and to the type's modifier.
const PostgresTypeName = `'schema', (SELECT nspname FROM pg_catalog.pg_namespace WHERE oid = t.typnamespace), 'name', t.typname,
	'modifier', substr(format_type(t.oid, modifier), length(format_type(t.oid, -1)) + 1)`

// PostgresLocale is an expression for the locale of the database's default collation, without its
// encoding. It reads through to_jsonb the columns that some versions lack.
const PostgresLocale = `(SELECT split_part(coalesce(to_jsonb(d) ->> 'datlocale', to_jsonb(d) ->> 'daticulocale', datcollate::text), '.', 1)
	FROM pg_catalog.pg_database d WHERE datname = current_database())`

// PostgresIndexes is a query for the valid indexes without a predicate or an expression. It yields
// each one's table, and a tabledef.Index as JSON. Append further conditions on pg_index.
//
// Outside a B-tree, an operator class other than the default makes another kind of index, as for
// trigrams, so those are left out too.
const PostgresIndexes = `SELECT indrelid AS table_oid, json_build_object('name', relname, 'method', amname,
		'parts', (SELECT json_agg(json_build_object('column', attname) ORDER BY n) FROM generate_series(0, cardinality(indclass::oid[]) - 1) n
			JOIN pg_catalog.pg_attribute ON attrelid = indrelid AND attnum = indkey[n])) AS description
	FROM pg_catalog.pg_index JOIN pg_catalog.pg_class c ON c.oid = indexrelid JOIN pg_catalog.pg_am m ON m.oid = relam
	WHERE indisvalid AND indpred IS NULL AND indexprs IS NULL
		AND (amname = 'btree' OR NOT EXISTS (SELECT FROM pg_catalog.pg_opclass o WHERE o.oid = ANY (indclass::oid[]) AND NOT opcdefault))`
