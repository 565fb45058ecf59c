package postgres

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

// sequence is a PostgreSQL sequence that supplies a column's default or identity. A load that
// writes the column does not advance the sequence, so a later insert could repeat a value.
type sequence struct {
	table, name, literal, column string // quoted for SQL; literal is name as a string literal
	descending                   bool
	min, max, increment          string

	// These say whether the role may select from the sequence, compare it with the column, and call
	// setval.
	selectable, checkable, settable bool

	// These say whether the role may call nextval, and read the column.
	usable, readable bool
	role             string // quoted for SQL
}

// missingGrants returns the statements that let the role advance the sequence by any distance, or "".
func (q sequence) missingGrants() string {
	var grants []string
	if !q.usable || !q.settable {
		grants = append(grants, fmt.Sprintf("GRANT USAGE, UPDATE ON SEQUENCE %s TO %s", q.name, q.role))
	}
	if !q.readable {
		grants = append(grants, fmt.Sprintf("GRANT SELECT (%s) ON TABLE %s TO %s", q.column, q.table, q.role))
	}
	return strings.Join(grants, "; ")
}

// These patterns match a default as the server prints it.
const (
	// plainNextval is the next value of a sequence, perhaps with casts.
	plainNextval = `^\(*nextval\(\(?'(?:[^']|'')+'(?:::text\))?::regclass\)(?:\)::[^()+*/-]+(?:\([0-9,]+\))?)*$`
	// nextvalOfText captures the name in nextval('s'::text), of which the catalog records no dependency.
	nextvalOfText = `nextval\(\('((?:[^']|'')+)'::text`
)

// findSequences returns the sequences of the written numeric columns, except sequences that cycle.
// written maps each table's quoted name to the names of its columns.
func findSequences(ctx context.Context, lookup lookupFunc, written map[string][]string) (found []sequence, _ error) {
	type sequenceRow struct {
		TableName, ColumnName, QuotedColumn         string
		Name, Literal, Min, Max, Increment          string
		Descending, Selectable, Checkable, Settable bool
		Usable, Readable                            bool
		Role                                        string
	}
	rows, err := dbconn.Collect[sequenceRow](lookup(ctx, `SELECT t AS table_name, attname AS column_name, quote_ident(attname) AS quoted_column,
			name, quote_literal(name) AS literal, seqincrement < 0 AS descending, seqmin AS min, seqmax AS max, seqincrement AS increment,
			has_sequence_privilege(seqrelid, 'SELECT') AS selectable,
			has_sequence_privilege(seqrelid, 'SELECT, USAGE') AND has_column_privilege(attrelid, attnum, 'SELECT') AS checkable,
			has_sequence_privilege(seqrelid, 'UPDATE') AS settable, has_sequence_privilege(seqrelid, 'USAGE') AS usable,
			has_column_privilege(attrelid, attnum, 'SELECT') AS readable, quote_ident(current_user) AS role
		FROM json_array_elements_text(arg1::json) t JOIN pg_attribute ON attrelid = to_regclass(t) CROSS JOIN LATERAL (
				SELECT coalesce(refobjid, to_regclass(replace(substring(expression FROM $r$`+nextvalOfText+`$r$), '''''', ''''))::oid)
					FROM (SELECT tableoid, oid, pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = attrelid AND adnum = attnum
						UNION ALL SELECT tableoid, oid, pg_get_expr(typdefaultbin, 0) FROM pg_type WHERE oid = atttypid AND NOT atthasdef) d (class, id, expression)
					LEFT JOIN pg_depend ON classid = d.class AND objid = d.id AND refclassid = 'pg_class'::regclass AND refobjid <> attrelid
					WHERE expression ~ $r$`+plainNextval+`$r$
				UNION SELECT objid FROM pg_depend WHERE attidentity <> '' AND classid = 'pg_class'::regclass AND refclassid = classid
					AND refobjid = attrelid AND refobjsubid = attnum AND deptype = 'i') used (id)
			JOIN pg_sequence ON seqrelid = used.id JOIN pg_class c ON c.oid = seqrelid, concat(relnamespace::regnamespace, '.', quote_ident(relname)) name
		WHERE NOT attisdropped AND NOT seqcycle AND (SELECT coalesce(nullif(typbasetype, 0), oid) FROM pg_type WHERE oid = atttypid)
			= ANY ('{int2,int4,int8,numeric}'::regtype[]) ORDER BY t, attnum`,
		jsonList(slices.Collect(maps.Keys(written)))))

	for _, row := range rows {
		if slices.ContainsFunc(written[row.TableName], func(name string) bool { return strings.EqualFold(name, row.ColumnName) }) {
			found = append(found, sequence{table: row.TableName, name: row.Name, literal: row.Literal, column: row.QuotedColumn,
				descending: row.Descending, min: row.Min, max: row.Max, increment: row.Increment,
				selectable: row.Selectable, checkable: row.Checkable, settable: row.Settable,
				usable: row.Usable, readable: row.Readable, role: row.Role})
		}
	}
	return found, err
}

// extreme returns the expression and the FROM clause of a query for the column's highest value, or
// its lowest if the sequence descends. Values outside the sequence's range do not count.
func (q sequence) extreme() (value, from string) {
	value = "max(" + q.column + ")"
	if q.descending {
		value = "min(" + q.column + ")"
	}
	return value, fmt.Sprintf(" FROM %s WHERE %s BETWEEN %s AND %s", q.table, q.column, q.min, q.max)
}

// behind returns the column's extreme value, and whether the sequence has yet to pass that value.
func (q sequence) behind(ctx context.Context, conn *pgconn.PgConn) (string, bool, error) {
	next := fmt.Sprintf("coalesce(pg_sequence_last_value(%[1]s)::numeric + %s, (SELECT seqstart FROM pg_sequence WHERE seqrelid = %[1]s::regclass))",
		q.literal, q.increment)
	if q.selectable { // unlike pg_sequence_last_value, the sequence's row also shows a restart
		next = fmt.Sprintf("(SELECT last_value::numeric + is_called::int * %s FROM %s)", q.increment, q.name)
	}

	value, from := q.extreme()
	type comparison struct {
		Extreme string
		Behind  bool
	}
	sql := fmt.Sprintf("SELECT %[1]s AS extreme, (%[1]s::numeric - %s) * sign(%s::numeric) >= 0 AS behind%s",
		value, next, q.increment, from)
	row, err := dbconn.CollectOne[comparison](dbconn.Query(ctx, conn, sql))
	return row.Extreme, row.Behind, err
}
