package postgres

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tabledef"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// maxName is the length in bytes at which the server truncates identifiers.
const maxName = 63

// relation is a resolved table name.
type relation struct {
	schema, name string // quoted for SQL; name includes the schema
	bareName     string // without schema or quotes; the column target of the bookkeeping tables
	exists       bool   // the table existed when the name was resolved
	created      bool   // it has features.CreatedComment
}

// resolve has the server look up the configured table. A missing table is not an error: it gets the
// schema in which it would be created. Unusable names, views and the like are refused.
func (s settings) resolve(ctx context.Context, lookup lookupFunc) (relation, error) {
	if s.root {
		return resolveRoot(ctx, lookup, s.Table)
	}

	result, err := lookup(ctx, findRelation, s.Table)
	if err != nil {
		return relation{}, err
	}
	return relationOf(s.Table, result)
}

// findRelation is the lookup of a table by its name in SQL.
const findRelation = `SELECT quote_ident(coalesce(nspname, p[cardinality(p) - 1], current_schema())) AS schema,
		quote_ident(p[cardinality(p)]) AS quoted, p[cardinality(p)] AS bare_name, relkind AS kind,
		coalesce(obj_description(c.oid, 'pg_class'), '') AS comment
	FROM parse_ident(arg1) p LEFT JOIN pg_class c ON c.oid = to_regclass(arg1) LEFT JOIN pg_namespace n ON n.oid = relnamespace`

// relationOf interprets the result of findRelation.
func relationOf(table string, result dbconn.Result) (relation, error) {
	type resolved struct{ Schema, Quoted, BareName, Kind, Comment string }
	found, err := dbconn.CollectOne[resolved](result, nil)
	if err != nil {
		return relation{}, err
	}

	r := relation{schema: found.Schema, name: found.Schema + "." + found.Quoted, bareName: found.BareName, exists: found.Kind != ""}
	r.created = strings.Contains(found.Comment, features.CreatedComment)
	switch {
	case r.schema == "":
		err = errors.New("search_path has no usable schema; write the table as SCHEMA.TABLE")
	case len(r.bareName) > maxName:
		err = fmt.Errorf("the table name %s is longer than %d bytes; shorten it", table, maxName)
	case reserved(r.bareName):
		err = fmt.Errorf("the table name %s is reserved; choose another", table)
	case r.exists && found.Kind != "r" && found.Kind != "p":
		err = fmt.Errorf("%s is not an ordinary or partitioned table; load the underlying table instead", r.name)
	}
	return r, stage.Refuse(err)
}

// reserved reports whether a name is that of a bookkeeping table.
func reserved(table string) bool { return table == "clinkctl_metadata" || table == "clinkctl_commits" }

// missing returns the error for a table that does not exist.
func (r relation) missing() error { return upsert.MissingTable(r.name) }

// column is a table's column. For a domain or array, base and modifier describe the underlying type.
type column struct {
	name, declared   string // declared is the type as written in SQL, such as numeric(10,2)
	base             string // name of a built-in type, "text" for an enum, or ""
	modifier         int    // typmod; for money, the scale
	array, generated bool

	unmodified          string // declared without its modifier
	domain              bool   // the type is a domain or an array
	notNull             bool
	alwaysIdentity      bool // GENERATED ALWAYS AS IDENTITY
	hasDefault, primary bool
	collation           string // a COLLATE clause if it is not the type's, or ""
	family              string // see dbconn.PostgresFamily
	delimiter           byte   // separates an array's elements
	money               moneyNotation
	inferred            bool // clinkctl inferred the type from text; see features.InferredComment

	kept             tabledef.Column // its enum, json or extension type, and its collation
	nondeterministic bool            // that collation lets different strings be equal
	isUsersType      bool            // a domain or composite type, which no job creates
}

// typeOfColumn is a FROM item for the row of pg_type with the OID type_id. OFFSET 0 makes the join
// always use the index, which matters because pg_type grows with the number of tables.
const typeOfColumn = "LATERAL (SELECT * FROM pg_type WHERE oid = type_id OFFSET 0) t"

// columnRow is the catalog's description of a column.
type columnRow struct {
	Name, Declared, Unmodified, Base, Family       string
	Modifier                                       int
	IsArray, IsGenerated, IsDomain, IsPrimary      bool
	NotNull, AlwaysIdentity, HasDefault            bool
	CollateClause, Delimiter, MoneySample, Comment string
	Kept                                           string
	Nondeterministic, IsUsersType                  bool
}

// columns reads the table's columns in order. It returns none if the table does not exist.
func (r relation) columns(ctx context.Context, lookup lookupFunc) (columns []column, err error) {
	// The recursion unwraps domains and arrays, and DISTINCT ON keeps each column's innermost type.
	rows, err := dbconn.Collect[columnRow](lookup(ctx, `WITH RECURSIVE c AS (
			SELECT attnum, attname, format_type(atttypid, atttypmod) declared, attgenerated <> '' is_generated,
				atttypid type_id, atttypmod modifier, false is_array, 0 depth
			FROM pg_attribute WHERE attrelid = to_regclass(arg1) AND attnum > 0 AND NOT attisdropped
		UNION ALL
			SELECT attnum, attname, declared, is_generated, CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END,
				greatest(modifier, typtypmod), is_array OR typtype <> 'd', depth + 1
			FROM c, `+typeOfColumn+` WHERE typtype = 'd' OR typinput = 'array_in'::regproc)
		SELECT DISTINCT ON (c.attnum) c.attname AS name, declared, is_array, is_generated,
			CASE WHEN typtype = 'e' THEN 'text' WHEN typnamespace = 'pg_catalog'::regnamespace THEN typname END AS base,
			CASE typname WHEN 'money' THEN scale(0::money::numeric) ELSE modifier END AS modifier,
			format_type(atttypid, -1) AS unmodified, depth > 0 AS is_domain, attnotnull AS not_null, attidentity = 'a' AS always_identity,
			atthasdef OR attidentity <> '' OR (SELECT typdefault IS NOT NULL FROM pg_type WHERE oid = atttypid) AS has_default,
			EXISTS (SELECT FROM pg_constraint WHERE conrelid = attrelid AND contype = 'p' AND a.attnum = ANY (conkey)) AS is_primary,
			(SELECT ' COLLATE ' || collnamespace::regnamespace || '.' || quote_ident(collname)
				FROM pg_collation WHERE oid = attcollation AND oid <> typcollation) AS collate_clause,
			`+dbconn.PostgresFamily+` AS family, typdelim AS delimiter,
			CASE typname WHEN 'money' THEN 1234.5::money::text END AS money_sample, col_description(attrelid, a.attnum) AS comment,
			CASE WHEN kind IS NOT NULL OR attcollation <> typcollation THEN json_build_object(
				'type', CASE WHEN kind IS NOT NULL THEN json_build_object(`+dbconn.PostgresTypeName+`, 'array', is_array) END,
				'collation', (SELECT json_build_object('schema', (parse_ident(collnamespace::regnamespace::text))[1], 'name', collname)
					FROM pg_collation WHERE oid = attcollation AND oid <> typcollation)) END AS kept,
			(SELECT NOT collisdeterministic FROM pg_collation WHERE oid = attcollation) AS nondeterministic,
			depth > is_array::int OR kind = 'composite' AS is_users_type
		FROM c CROSS JOIN `+typeOfColumn+` JOIN pg_attribute a ON attrelid = to_regclass(arg1) AND a.attnum = c.attnum
			CROSS JOIN LATERAL (SELECT `+dbconn.PostgresKind+` AS kind) k
		ORDER BY c.attnum, depth DESC`, r.name))

	for _, row := range rows {
		columns = append(columns, column{
			name:           row.Name,
			declared:       row.Declared,
			base:           row.Base,
			modifier:       row.Modifier,
			array:          row.IsArray,
			generated:      row.IsGenerated,
			unmodified:     row.Unmodified,
			domain:         row.IsDomain,
			notNull:        row.NotNull,
			alwaysIdentity: row.AlwaysIdentity,
			hasDefault:     row.HasDefault,
			primary:        row.IsPrimary,
			collation:      row.CollateClause,
			family:         row.Family,
			delimiter:      row.Delimiter[0],
			money:          moneyNotationOf(row.MoneySample),
			inferred:       strings.Contains(row.Comment, features.InferredComment),

			kept:             tabledef.Decode[tabledef.Column](row.Kept),
			nondeterministic: row.Nondeterministic,
			isUsersType:      row.IsUsersType,
		})
	}
	return columns, err
}

// match returns the table's column for each source column.
func (r relation) match(ctx context.Context, lookup lookupFunc, source []columnar.Column) ([]column, error) {
	columns, err := r.columns(ctx, lookup)
	if err != nil {
		return nil, err
	}

	matched, err := upsert.Match(r.name, columns, func(c column) string { return c.name }, source)
	if err != nil && len(columns) == 0 {
		err = advice.Errorf("table %s does not exist, or has no columns; create it, or use %s", r.name, advice.Flags("--create-table"))
	}
	if err != nil {
		return nil, permanent{err}
	}
	return matched, nil
}

// sourceColumns implements stage.Backend.Columns. It returns the inferred columns of a text source
// with the types in which to parse them for the table, or nil if the table does not exist.
func (b *backend) sourceColumns(ctx context.Context, at stage.Place, inferred []columnar.Column) (columns []columnar.Column, err error) {
	c, err := b.newClient(at)
	if err != nil {
		return nil, err
	}
	defer c.close()

	r, err := c.resolve(ctx, c.lookup)
	if err != nil || !r.exists {
		return nil, dbconn.Refuse(err)
	}

	matched, err := r.match(ctx, c.lookup, inferred)
	if len(inferred) == 0 { // an empty source can still replace the table's rows
		matched, err = r.columns(ctx, c.lookup)
		for _, to := range matched {
			inferred = append(inferred, columnar.Column{Name: to.name})
		}
	}

	for i, to := range matched {
		columns = append(columns, columnar.Column{Name: inferred[i].Name, Type: to.sourceType(inferred[i].Type)})
	}
	return columns, dbconn.Refuse(err)
}

// CheckSchema implements stage.Table. It creates a missing table if the job asks for that,
// checks that the table has the source's columns and that a replace is safe, and records warnings.
func (s *sink) CheckSchema(ctx context.Context, schema *columnar.Schema) error {
	_, err := s.prepareTable(ctx, schema)
	return dbconn.Refuse(err)
}

// prepareTable does the work of CheckSchema, and returns the table's column for each of the source's.
func (s *sink) prepareTable(ctx context.Context, schema *columnar.Schema) ([]column, error) {
	if !s.exists {
		if err := s.create(ctx, schema); err != nil {
			return nil, err
		}
	}

	matched, err := s.match(ctx, s.lookup, schema.Columns)
	if err != nil {
		return nil, err
	}

	if s.Mode == "replace" && (!s.member || s.ReplaceWhere != "") {
		if err := s.transact(ctx, s.checkReplaceable); err != nil {
			return nil, err
		}
	}

	t, err := s.readTraits(ctx, s.lookup)
	s.setWarnings(matched, t)
	if err != nil {
		return nil, err
	}
	if err := s.checkPolicy(t); err != nil {
		return nil, err
	}
	return matched, s.checkZone(ctx, newFields(schema.Columns, matched))
}

// lockCreation returns a statement that waits for others who are creating the same table. It also covers
// tables that would compete for the name of an index or array type, which the server derives by
// shortening the table's name or prefixing underscores.
func (r relation) lockCreation() string {
	const keptBytes = maxName - len("_pkey99")
	stem := strings.TrimLeft(r.bareName, "_")
	stem = stem[:min(len(stem), keptBytes)]
	return fmt.Sprintf("SELECT pg_advisory_xact_lock(x'636c696e%08x'::bigint);", crc32.ChecksumIEEE([]byte(r.schema+"."+stem)))
}

// create creates the table for the source's columns, unless another session has just done so. It
// fails without the option create_table.
func (s *sink) create(ctx context.Context, schema *columnar.Schema) error {
	if !s.CreateTable {
		return s.missing()
	}

	var definitions []string
	comments := []string{"COMMENT ON TABLE " + s.name + " IS '" + features.CreatedComment + "'"}
	for _, c := range schema.Columns {
		if len(c.Name) > maxName && s.member {
			return stage.Refuse(fmt.Errorf("the column name %q is longer than %d bytes; %s",
				c.Name, maxName, renameAdvice(c.Name, c.Type)))
		}
		if len(c.Name) > maxName || strings.ContainsRune(c.Name, 0) {
			return stage.Refuse(advice.Errorf("the column name %q is longer than %d bytes or contains NUL; rename it with %s",
				c.Name, maxName, advice.Key("source.columns")))
		}

		if c.Native.Type == "json" && slices.Contains(s.CreatedKey(), c.Name) { // json has no equality
			c.Native.Type = "jsonb"
		}

		definition := dbconn.QuotePostgres(c.Name) + " " + withDefinition(createdType(c), c.Native)
		if s.IsRequired(c) {
			definition += " NOT NULL"
		}
		definitions = append(definitions, definition)
		if c.Inferred {
			comments = append(comments, s.markInferred(c.Name))
		}
	}
	if key := s.CreatedKey(); len(key) > 0 {
		keyColumns := upsert.Join(key, ", ", func(_ int, name string) string { return dbconn.QuotePostgres(name) })
		definitions = append(definitions, "PRIMARY KEY ("+keyColumns+")")
	}

	create := "CREATE TABLE " + s.name + " (" + strings.Join(definitions, ", ") + ")"
	ddl := slices.Concat([]string{s.lockCreation(), create}, comments)
	explain := func(err error) error {
		if err == nil {
			return nil
		}
		return fmt.Errorf("create table %s: %w", s.name, err)
	}

	var err error
	if s.ReplaceWhere == "" {
		err = explain(s.define(ctx, ddl...))
	} else {
		err = s.transact(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
			if err := dbconn.Exec(ctx, conn, strings.Join(ddl, "; ")); err != nil {
				return explain(err)
			}
			_, err := s.bindScope(ctx, conn, s.ReplaceWhere) // an invalid one leaves no table behind
			return err
		})
	}

	const duplicateTable = "42P07"
	if sqlState(err) == duplicateTable { // another session has created it first, so the comments would not be true
		return nil
	}
	return err
}

// setWarnings replaces the sink's warnings with those for the written columns and the table's
// traits.
func (s *sink) setWarnings(columns []column, t traits) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.warnings = nil
	if s.twoPhase == "auto" && s.Mode != "upsert" && !s.prepares {
		s.warnings = append(s.warnings, message.Notef(message.OfDestination, "%s", "prepared transactions are disabled (max_prepared_transactions = 0), so the load uses an ordinary transaction "+
			"backed by a spool file; use --set sinks.0.postgres.two_phase=off to hide this message"))
	}
	if t.notifies && s.Mode != "upsert" {
		s.warnings = append(s.warnings, message.Notef(message.OfDestination, "%s", "a trigger of "+s.name+" may use NOTIFY or a temporary table, which a prepared transaction cannot, so the load uses an "+
			"ordinary transaction backed by a spool file; use --set sinks.0.postgres.two_phase=off to hide this message"))
	}

	if t.unlogged {
		s.warnings = append(s.warnings, message.Warnf(message.OfDestination, "%s is unlogged: a server crash empties it, but its keys stay committed", s.name))
	}

	for _, c := range columns {
		if c.generated {
			s.warnings = append(s.warnings, message.Notef(message.OfDestination, "column %q is generated, so the source's values are ignored", c.name))
		}
	}
}

// Warnings implements stage.Warner. It returns the warnings of the latest check of the table.
func (s *sink) Warnings() []message.Message {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.warnings
}
