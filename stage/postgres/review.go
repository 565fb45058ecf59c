package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/dbconn"
	"github.com/clinkctl/clinkctl/runstate"
)

// Review implements stage.Reviewer. It reports rows that a trigger has skipped, and sequences.
func (s *sink) Review(ctx context.Context, handles []runstate.Handle, written []string) (warnings []string, err error) {
	for _, h := range handles {
		a, _, err := s.decode(h)
		if err != nil {
			return nil, err
		}
		stored, err := s.list(ctx, "SELECT row_count FROM "+s.commits+" WHERE target = $1 AND run = $2 AND artifact = $3 AND row_count < $4", s.bareName, a.Run, a.Name(), h.Rows)
		if err != nil {
			return nil, err
		}
		if len(stored) > 0 {
			warnings = append(warnings, fmt.Sprintf("PostgreSQL stored %s of %d rows in %s; a trigger skipped the others or wrote them to another table", stored[0], h.Rows, s.name))
		}
	}
	behind, err := s.checkSequences(ctx, written)
	return append(warnings, behind...), err
}

// Review implements stage.Reviewer.
func (s upsertSink) Review(ctx context.Context, _ []runstate.Handle, written []string) ([]string, error) {
	return s.table.checkSequences(ctx, written)
}

// sequence is the source of a column's default.
type sequence struct {
	name, literal, column string // quoted
	descending            bool
	min, max, increment   string
	selectable, checkable bool // by this role
}

// checkSequences warns about the written columns whose sequence has yet to reach a value in the table.
func (s *sink) checkSequences(ctx context.Context, written []string) (warnings []string, err error) {
	if len(written) == 0 {
		return nil, nil
	}
	err = s.transact(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
		rows, err := dbconn.Query(ctx, conn, `SELECT attname, name, quote_literal(name), quote_ident(attname), seqincrement < 0, seqmin, seqmax, seqincrement,
				has_sequence_privilege(seqrelid, 'SELECT'), has_sequence_privilege(seqrelid, 'SELECT, USAGE') AND has_column_privilege(attrelid, attnum, 'SELECT')
			FROM pg_attribute LEFT JOIN pg_attrdef d ON adrelid = attrelid AND adnum = attnum
				JOIN pg_sequence ON pg_get_expr(adbin, adrelid) = format('nextval(%L::regclass)', seqrelid::regclass)
					OR attidentity <> '' AND seqrelid IN (SELECT objid FROM pg_depend
						WHERE classid = 'pg_class'::regclass AND refobjid = attrelid AND refobjsubid = attnum AND deptype = 'i')
				JOIN pg_class c ON c.oid = seqrelid, concat(relnamespace::regnamespace, '.', quote_ident(relname)) name
			WHERE attrelid = $1::regclass AND NOT attisdropped AND NOT seqcycle AND atttypid = ANY ('{int2,int4,int8,numeric}'::regtype[]) ORDER BY attnum`, s.name)
		if err != nil || len(rows) == 0 {
			return err
		}
		if err := conn.Exec(ctx, "SET LOCAL statement_timeout = '10s'").Close(); err != nil { // a column may have no index
			return err
		}
		for _, row := range rows {
			if !slices.ContainsFunc(written, func(name string) bool { return strings.EqualFold(name, row[0]) }) {
				continue
			}
			warning, err := s.checkSequence(ctx, conn, sequence{row[1], row[2], row[3], row[4] == "t", row[5], row[6], row[7], row[8] == "t", row[9] == "t"})
			if err != nil {
				return fmt.Errorf("check whether the sequence %s is behind: %w", row[1], err)
			}
			if warning != "" {
				warnings = append(warnings, warning)
			}
		}
		return nil
	})
	return warnings, err
}

func (s *sink) checkSequence(ctx context.Context, conn *pgconn.PgConn, q sequence) (string, error) {
	extreme, further, reached := "max", "greatest", ">="
	if q.descending {
		extreme, further, reached = "min", "least", "<="
	}
	value := fmt.Sprintf("%s(%s)", extreme, q.column)
	from := fmt.Sprintf(" FROM %s WHERE %s BETWEEN %s AND %s", s.name, q.column, q.min, q.max)
	fix := fmt.Sprintf("SELECT setval(%[1]s, %s(%s::bigint, nextval(%[1]s)))%[4]s;", q.literal, further, value, from)
	if !q.checkable {
		return fmt.Sprintf("the load wrote to %s without advancing the sequence %s, and needs SELECT on both to compare them; "+
			"if other inserts use that default, have its owner run: %s", q.column, q.name, fix), nil
	}
	next := fmt.Sprintf("coalesce(pg_sequence_last_value(%[1]s)::numeric + %s, (SELECT seqstart FROM pg_sequence WHERE seqrelid = %[1]s::regclass))", q.literal, q.increment)
	if q.selectable { // this also sees a restart
		next = fmt.Sprintf("(SELECT last_value::numeric + is_called::int * %s FROM %s)", q.increment, q.name)
	}
	behind, err := dbconn.Query(ctx, conn, "SELECT "+value+reached+next+from)
	if err != nil || behind[0][0] != "t" {
		return "", err
	}
	return fmt.Sprintf("the sequence %s is behind the values in column %s, so an insert that uses it may repeat one; to advance it, have its owner run: %s", q.name, q.column, fix), nil
}
