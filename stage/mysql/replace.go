package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/dbconn"
	"github.com/clinkctl/clinkctl/internal/scope"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

const rowIsReferenced = 1451

// removal selects the rows that a replace deletes.
type removal struct {
	from            string // FROM and WHERE
	args            []any
	selfReferencing bool
}

// removal validates the scope, the foreign keys and the privilege.
func (s *store) removal(ctx context.Context, all []*column) (r removal, err error) {
	conditions, err := scope.Parse(s.ReplaceWhere)
	if err != nil {
		return r, stage.Refuse(err)
	}
	where := []string{"true"}
	for _, condition := range conditions {
		matched, err := s.match(all, []columnar.Column{{Name: condition.Column}})
		if err != nil {
			return r, err
		}
		text, args, err := s.predicate(matched[0], condition)
		if err != nil {
			return r, stage.Refuse(fmt.Errorf("replace_where: column %q of %s %w", matched[0].name, s.name, err))
		}
		where, r.args = append(where, text), append(r.args, args...)
	}
	r.from = " FROM " + s.name + " WHERE " + strings.Join(where, " AND ")
	if r.selfReferencing, err = s.checkReferences(ctx); err != nil {
		return r, err
	}
	return r, s.check(ctx, "DELETE"+r.from)
}

// predicate returns a condition that can use an index on the column.
func (s *store) predicate(c *column, condition scope.Condition) (text string, args []any, err error) {
	name := quoteName(c.name)
	switch {
	case c.kind == columnar.JSON:
		return "", nil, errors.New("is JSON, which cannot be compared; use another column")
	case condition.Day && c.kind != columnar.Date && c.kind != columnar.Timestamp:
		return "", nil, fmt.Errorf("is %s, so it has no day; remove day()", c.declared)
	case condition.Day && c.kind == columnar.Timestamp:
		day, ok := (&column{kind: columnar.Date}).appendCanonical(nil, []byte(condition.Value))
		if !ok {
			return "", nil, fmt.Errorf("cannot have the day %q; write it as 2026-11-30", condition.Value)
		}
		return name + " BETWEEN ? AND ?", []any{string(day) + " 00:00:00", string(day) + " 23:59:59.999999"}, nil
	}
	value, ok := c.appendCanonical([]byte{}, []byte(condition.Value))
	if !ok {
		return "", nil, fmt.Errorf("is %s, so it cannot equal %q; correct the value", c.declared, condition.Value)
	}
	text, args = name+" = "+c.operand(), []any{c.argument(value)}
	if c.charset != "" { // the collation may equate values that belong to different scopes
		text, args = text+" AND CAST(CONVERT("+name+" USING utf8mb4) AS binary) = CAST(? AS binary)", append(args, value)
	}
	return text, args, nil
}

// checkReferences refuses foreign keys through which the delete would change rows outside the scope.
func (s *store) checkReferences(ctx context.Context) (selfReferencing bool, err error) {
	rows, err := s.query(ctx, `SELECT constraint_name, constraint_schema, table_name, delete_rule,
			BINARY constraint_schema = unique_constraint_schema AND BINARY table_name = referenced_table_name
		FROM information_schema.referential_constraints WHERE unique_constraint_schema = ? AND referenced_table_name = ? ORDER BY 2, 3, 1`, s.database, s.bareName)
	for _, row := range rows {
		self, modified := row[4] == "1", "another table"
		if self {
			selfReferencing, modified = true, "rows outside the scope"
		}
		if row[3] != "RESTRICT" && row[3] != "NO ACTION" && (!self || s.ReplaceWhere != "") {
			return false, stage.Refuse(fmt.Errorf("replacing rows of %s would modify %s through the foreign key %s of %s.%s; use --mode upsert, or remove its ON DELETE %s",
				s.name, modified, quoteName(row[0]), quoteName(row[1]), quoteName(row[2]), row[3]))
		}
	}
	return selfReferencing, err
}

// Replace implements upsert.Replacer.
func (s *store) Replace(ctx context.Context, r upsert.Replacement) error {
	if _, err := s.Table(ctx, r.Columns); err != nil {
		return err
	}
	all, err := s.columns(ctx)
	if err != nil {
		return err
	}
	old, err := s.removal(ctx, all)
	if err != nil {
		return err
	}
	tx, err := s.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := s.swapIn(ctx, tx, r.Start); err != nil {
		return err
	}
	removed, err := old.delete(ctx, tx)
	if errorNumber(err) == rowIsReferenced {
		instead := "--mode upsert"
		if s.ReplaceWhere == "" {
			instead += " --delete-missing"
		}
		return fmt.Errorf("%w; MySQL cannot defer a foreign key, so use %s for rows that others refer to", asRejection(err), instead)
	} else if err != nil {
		return asRejection(err)
	}
	if err := r.Rows(func(ops []upsert.Op) error { return s.table.insertAll(ctx, tx, ops) }); err != nil {
		return err
	}
	if err := s.swapIn(ctx, tx, r.Finish(removed)); err != nil {
		return err
	}
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	_, err = tx.ExecContext(ctx, "COMMIT") // unlike Commit, it observes the deadline
	return err
}

func (s *store) swapIn(ctx context.Context, tx *sql.Tx, swap upsert.Swap) error {
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	return swapped(tx.ExecContext(ctx, s.updateRecord(), swap.New, s.bareName, swap.Name, swap.Old))
}

// delete has no deadline, because its duration depends on the size of the table.
func (r removal) delete(ctx context.Context, tx *sql.Tx) (removed int64, err error) {
	exec := func(verb string) (int64, error) {
		result, err := tx.ExecContext(ctx, verb+r.from, r.args...)
		if err != nil {
			return 0, err
		}
		return result.RowsAffected()
	}
	if !r.selfReferencing {
		return exec("DELETE")
	}
	// InnoDB does not count cascaded deletes. It also checks foreign keys row by row, so each pass
	// deletes the rows that are no longer referenced, and the last statement reports any that remain.
	err = tx.QueryRowContext(ctx, "SELECT count(*)"+r.from+" FOR UPDATE", r.args...).Scan(&removed)
	for deleted := removed; deleted > 0 && err == nil; {
		deleted, err = exec("DELETE IGNORE")
	}
	if err == nil {
		_, err = exec("DELETE")
	}
	return removed, err
}

// insertAll inserts a batch. If the server refuses it, it finds the row.
func (t *table) insertAll(ctx context.Context, tx *sql.Tx, ops []upsert.Op) error {
	ctx, cancel := t.deadline(ctx)
	defer cancel()
	if _, err := tx.ExecContext(ctx, "SAVEPOINT batch"); err != nil {
		return err
	}
	_, err := t.write(ctx, tx, ops)
	if err = asRejection(err); !errors.Is(err, stage.ErrRejected) {
		return err
	}
	if len(ops) == 1 {
		return &stage.Violation{Seq: ops[0].Seq, Err: err}
	}
	if _, err := tx.ExecContext(ctx, "ROLLBACK TO batch"); err != nil {
		return err
	}
	if err := t.insertAll(ctx, tx, ops[:len(ops)/2]); err != nil {
		return err
	}
	return t.insertAll(ctx, tx, ops[len(ops)/2:])
}

// asRejection turns an error that only an operator can fix into stage.ErrRejected.
func asRejection(err error) error {
	if e, ok := errors.AsType[*mysql.MySQLError](err); ok && (dbconn.Permanent(e) || slices.Contains(rejections, e.Number)) {
		return fmt.Errorf("%w: error %d: %.400q", stage.ErrRejected, e.Number, e.Message)
	}
	return err
}
